"""A payment service for the test. Its requests and replies cross the simulated network."""

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


def start(port):
    """Returns the list of its charges."""
    charges, keys = [], set()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            charge = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            key = self.headers["Idempotency-Key"]
            if key is None or key not in keys:
                keys.add(key)
                charges.append(charge)
            self.send_response(204)
            self.end_headers()

        def log_message(self, *_):
            pass

    threading.Thread(target=ThreadingHTTPServer(("localhost", port), Handler).serve_forever).start()
    return charges
