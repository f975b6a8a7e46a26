"""The lease of a lock expires while its holder is paused. A compare-and-swap stops the late write."""

import time

import etcd3gw
from kahuna.testing import simulate

client = etcd3gw.client()


def numbers_are_unique(sim, write):
    client.put("number", "0")
    issued = []

    def issue():
        lock = client.lock("turn", ttl=5)
        while not lock.acquire():
            time.sleep(1)
        last = client.get("number")[0].decode()
        if write(last, str(int(last) + 1)):
            issued.append(last)
        lock.release()

    for _ in range(3):
        sim.spawn(issue)
    sim.run()
    assert len(issued) == len(set(issued))


@simulate
def test_bug(sim):
    numbers_are_unique(sim, lambda _, number: client.put("number", number))


@simulate
def test_mended(sim):
    numbers_are_unique(sim, lambda last, number: client.replace("number", last, number))
