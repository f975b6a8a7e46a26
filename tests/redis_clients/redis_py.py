"""redis-py, and its Lock."""

import sys
import time

import redis
from redis.exceptions import LockError, LockNotOwnedError, ResponseError, WatchError


def check_keys(client):
    assert client.ping()
    assert client.set("py:a", "hello \u00fc", ex=100)
    assert client.get("py:a") == "hello \u00fc"
    assert 0 < client.ttl("py:a") <= 100
    assert client.set("py:a", "other", nx=True) is None
    assert client.set("py:short", "1", px=50)
    time.sleep(0.2)
    assert client.get("py:short") is None
    assert client.persist("py:a") == 1 and client.ttl("py:a") == -1
    assert client.mset({"py:b": 1, "py:c": 2})
    assert client.mget("py:b", "py:none", "py:c") == ["1", None, "2"]
    assert client.delete("py:b", "py:none") == 1
    assert client.exists("py:b", "py:c") == 1


def check_counters(client):
    client.delete("py:n")
    assert client.incr("py:n") == 1
    assert client.incrby("py:n", 41) == 42
    assert client.decr("py:n") == 41
    assert client.get("py:n") == "41"


def check_pipeline(client):
    with client.pipeline(transaction=False) as pipe:
        for number in range(200):
            pipe.set(f"py:p:{number}", number)
        for number in range(200):
            pipe.get(f"py:p:{number}")
        assert pipe.execute()[200:] == [str(number) for number in range(200)]
    assert sorted(client.scan_iter("py:p:1?", count=7)) == [f"py:p:{number}" for number in range(10, 20)]


def check_transaction(client):
    client.set("py:from", 10)
    client.set("py:to", 0)

    def move(pipe):
        left = int(pipe.get("py:from"))
        pipe.multi()
        pipe.set("py:from", left - 3)
        pipe.incrby("py:to", 3)

    assert client.transaction(move, "py:from", "py:to") == [True, 3]
    with client.pipeline() as pipe:
        pipe.watch("py:from")
        client.set("py:from", 100)
        pipe.multi()
        pipe.set("py:from", 0)
        try:
            pipe.execute()
        except WatchError:
            pass
        else:
            raise AssertionError("a watched key had changed")
    assert client.mget("py:from", "py:to") == ["100", "3"]


def check_lock(client):
    mine = client.lock("py:lock", timeout=1000)
    other = client.lock("py:lock", timeout=1000, blocking_timeout=0.1)
    assert mine.acquire()
    assert not other.acquire()
    assert mine.owned() and mine.locked() and not other.owned()
    assert mine.extend(1000)
    assert client.pttl("py:lock") > 1_500_000
    assert mine.extend(500, replace_ttl=True)
    assert client.pttl("py:lock") <= 500_000
    assert mine.reacquire()
    assert client.pttl("py:lock") > 500_000
    other.local.token = b"not the owner's"
    try:
        other.release()
    except LockNotOwnedError:
        pass
    else:
        raise AssertionError("released by another")
    mine.release()
    try:
        mine.release()
    except LockError:
        pass
    else:
        raise AssertionError("released twice")
    assert other.acquire()
    other.release()


def check_errors(client):
    client.set("py:text", "x")
    for wrong in (
        lambda: client.incr("py:text"),
        lambda: client.execute_command("SET", "py:text"),
        lambda: client.execute_command("NOSUCH", "a"),
        lambda: client.eval("return 'a'.x", 0),
    ):
        try:
            wrong()
        except ResponseError:
            continue
        raise AssertionError("no error")
    assert client.ping()


def main():
    host, port = sys.argv[1], int(sys.argv[2])
    for protocol in (2, 3):
        client = redis.Redis(host, port, protocol=protocol, decode_responses=True, client_name="checks")
        for check in (check_keys, check_counters, check_pipeline, check_transaction, check_lock, check_errors):
            check(client)
        client.close()


main()
