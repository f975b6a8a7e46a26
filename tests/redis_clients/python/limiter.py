"""Flask-Limiter, with a fixed and with a moving window."""

import sys
import time
from concurrent.futures import ThreadPoolExecutor

from flask import Flask
from flask_limiter import Limiter
from flask_limiter.util import get_remote_address


def check(url: str, strategy: str) -> None:
    app = Flask(strategy)
    limiter = Limiter(get_remote_address, app=app, storage_uri=url, strategy=strategy, key_prefix=strategy)

    @app.route("/slow")
    @limiter.limit("10 per hour")
    def slow() -> str:
        return "slow"

    @app.route("/fast")
    @limiter.limit("1 per second")
    def fast() -> str:
        return "fast"

    def get(path: str, user: str = "127.0.0.1") -> int:
        return app.test_client().get(path, environ_base={"REMOTE_ADDR": user}).status_code

    with ThreadPoolExecutor(6) as pool:
        answers = sorted(pool.map(get, ["/slow"] * 30))
    assert answers == [200] * 10 + [429] * 20, (strategy, answers)
    assert get("/slow", user="127.0.0.2") == 200
    assert get("/fast") == 200
    assert any(get("/fast") == 429 for _ in range(30))  # a delayed request may begin the next window
    time.sleep(1.1)
    assert get("/fast") == 200
    assert get("/slow") == 429
    limiter.reset()
    assert get("/slow") == 200


for name in ("fixed-window", "moving-window"):
    check(f"redis://{sys.argv[1]}:{sys.argv[2]}", name)
