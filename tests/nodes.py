"""Three nodes of one cluster on free ports, for tests that speak with a node as other programs do."""
import http.client
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time


def free_ports(count: int) -> list[int]:
    sockets = [socket.socket() for _ in range(count)]
    for each in sockets:
        each.bind(("127.0.0.1", 0))
    ports = [each.getsockname()[1] for each in sockets]
    for each in sockets:
        each.close()
    return ports


def speaks_http(port):
    """Whether the node takes writes by HTTP, of keys of both kinds."""
    try:
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=5)
        body = '{"key":"ready-%d","value":"","durability":%d}'
        for durability in (0, 1):
            connection.request("POST", "/v1/kv/try-set", body % (port, durability), {"content-type": "application/json"})
            response = connection.getresponse()
            if response.status != 200 or b'"type":0' not in response.read():
                return False
        return True
    except (OSError, http.client.HTTPException):
        return False


def speaks_redis(port):
    """Whether the node takes commands of Redis clients, in whatever partition a key lies."""
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=5) as connection:
            for i in range(32):
                connection.sendall(b"SET ready-%d-%d 1\r\nDEL ready-%d-%d\r\n" % (port, i, port, i))
                reply = b""
                while reply.count(b"\n") < 2:
                    part = connection.recv(1000)
                    if not part:
                        return False
                    reply += part
                if reply != b"+OK\r\n:1\r\n":
                    return False
        return True
    except OSError:
        return False


class Cluster:
    """Each node has a port for `door`, "http" or "redis". They and their data are gone after the `with`."""

    def __init__(self, program, first_port=None, door="http"):
        self.program, self.door = program, door
        ports = list(range(first_port, first_port + 6)) if first_port else free_ports(6)
        self.peers, self.ports = ports[:3], ports[3:]
        self.place = tempfile.mkdtemp(prefix="kahuna-nodes-")
        self.nodes = [None] * 3

    def __enter__(self):
        try:
            for node in range(3):
                self.start(node)
            self.await_ready()
        except BaseException:
            self.end()
            raise
        return self

    def __exit__(self, *_):
        self.end()

    def end(self):
        for node in range(3):
            self.kill(node)
        shutil.rmtree(self.place, ignore_errors=True)

    def words(self, node):
        founders = ",".join(f"n{i + 1}=127.0.0.1:{port}" for i, port in enumerate(self.peers))
        return [self.program, "server", "--name", f"n{node + 1}", "--listen", f"127.0.0.1:{self.peers[node]}",
                f"--{self.door}", f"127.0.0.1:{self.ports[node]}", "--data", f"{self.place}/n{node + 1}",
                "--founders", founders]

    def start(self, node):
        with open(f"{self.place}/n{node + 1}.log", "a") as log:
            self.nodes[node] = subprocess.Popen(self.words(node), stdout=log, stderr=log)

    def kill(self, node):
        if self.nodes[node] and self.nodes[node].poll() is None:
            self.nodes[node].send_signal(signal.SIGKILL)
            self.nodes[node].wait()

    def log(self, node):
        with open(f"{self.place}/n{node + 1}.log") as log:
            return log.read()

    def await_ready(self):
        speaks = {"http": speaks_http, "redis": speaks_redis}[self.door]
        until = time.time() + 60
        while not all(speaks(port) for node, port in enumerate(self.ports) if self.nodes[node].poll() is None):
            if time.time() > until:
                sys.exit("the cluster has not begun to serve:\n" + self.log(0))
            time.sleep(0.2)

    def ended(self):
        """How many nodes have ended by themselves. Prints the ends of their logs."""
        count = 0
        for number, node in enumerate(self.nodes):
            if node.poll() is not None:
                count += 1
                print(f"a node has ended with {node.returncode}:\n{self.log(number)[-4000:]}")
        return count
