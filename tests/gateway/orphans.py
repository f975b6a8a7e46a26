#!/usr/bin/env python3
"""Interactive transactions whose node dies: another node says what became of them, and it stays so.

    orphans.py KAHUNA [FIRST_PORT]

KAHUNA is the program.
"""

import base64
import http.client
import json
import pathlib
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster

SET, COMMITTED, ROLLED_BACK, ABORTED, ERRORED, MISSING, LOCKED = 0, 8, 9, 102, 99, 103, 5
PERSISTENT = 1


class Session:
    def __init__(self, story, name, node, optimistic):
        self.story, self.name, self.operations, self.anchor = story, name, 0, None
        begun = story.ask(node, "kv/start-tx-session", coordinatorKey=name, timeout=60000, lockingType=int(optimistic))
        assert begun["type"] == SET, begun
        self.id = begun["transactionId"]

    def within(self):
        self.operations += 1
        return {
            "transactionId": self.id,
            "coordinatorKey": self.name,
            "operationIdHigh": 1,
            "operationIdLow": self.operations,
        }

    def set(self, node, key, value="1"):
        written = self.story.set(node, key, value, **self.within())
        assert written == SET, (key, written)
        self.anchor = self.anchor or key

    def end(self, node, how="commit"):
        return self.story.ask(
            node, f"kv/{how}-tx-session", coordinatorKey=self.name, transactionId=self.id, recordAnchorKey=self.anchor
        )["type"]


class Story:
    def __init__(self, cluster):
        self.cluster = cluster

    def ask(self, node, path, **body):
        connection = http.client.HTTPConnection("127.0.0.1", self.cluster.ports("http")[node], timeout=60)
        connection.request("POST", f"/v1/{path}", json.dumps(body), {"content-type": "application/json"})
        response = connection.getresponse()
        text = response.read()
        assert response.status == 200, text
        return json.loads(text)

    def set(self, node, key, value, **more):
        value = base64.b64encode(value.encode()).decode()
        return self.ask(node, "kv/try-set", key=key, value=value, durability=PERSISTENT, **more)["type"]

    def exists(self, node, key):
        return self.ask(node, "kv/try-get", key=key, durability=PERSISTENT)["type"] != MISSING

    def assert_type(self, wanted, found):
        assert found == wanted, f"{found}, not {wanted}"

    def run(self):
        # The first node holds all sessions. Each kind of them lies in one partition, and in several.
        committed, open_ones = [], []
        for optimistic in (False, True):
            for spread in (False, True):
                kind = f"{'optimistic' if optimistic else 'pessimistic'}-{'spread' if spread else 'near'}"
                keys = [f"{kind}{i if spread else ''}/{i}" for i in range(6)]
                for name, sessions in (("committed", committed), ("open", open_ones)):
                    session = Session(self, f"{name}-{kind}", 0, optimistic)
                    session.keys = [f"{name}-{key}" for key in keys]
                    for key in session.keys:
                        session.set(0, key)
                    sessions.append(session)
        for session in committed:
            self.assert_type(COMMITTED, session.end(0))
        frozen = Session(self, "frozen", 0, optimistic=True)
        frozen.set(0, "frozen/a")

        # It does not answer, and is told to commit later all the same.
        self.cluster.nodes[0].pause()
        self.assert_type(ABORTED, frozen.end(1))
        self.cluster.nodes[0].resume()
        self.cluster.await_ready()
        self.assert_type(ABORTED, frozen.end(0))
        assert not self.exists(0, "frozen/a")

        self.cluster.nodes[0].kill()
        for node in (1, 2):
            for session in committed:
                self.assert_type(COMMITTED, session.end(node))
                self.assert_type(COMMITTED, session.end(node, "rollback"))
        for session in open_ones:
            self.assert_type(ABORTED, session.end(1))
            self.assert_type(ABORTED, session.end(2))
            self.assert_type(ROLLED_BACK, session.end(2, "rollback"))
        # Its locks in the partition of the anchor are gone before that answer.
        for session in open_ones:
            self.assert_type(SET, self.set(2, session.keys[0], "2"))

        # The node has come back, and remembers no session.
        self.cluster.start()
        for session in committed:
            self.assert_type(COMMITTED, session.end(0))
            assert all(self.exists(0, key) for key in session.keys)
        for session in open_ones:
            self.assert_type(ABORTED, session.end(0))
            assert not any(self.exists(0, key) for key in session.keys[1:])
        # Without an anchor nobody can be asked.
        open_ones[0].anchor = None
        self.assert_type(ERRORED, open_ones[0].end(0))


def main():
    with Cluster(
        sys.argv[1], protocols=["http"], first_port=int(sys.argv[2]) if len(sys.argv) > 2 else None
    ) as cluster:
        try:
            Story(cluster).run()
        except Exception:
            print("\n".join(node.log()[-2000:] for node in cluster.nodes))
            raise


if __name__ == "__main__":
    main()
