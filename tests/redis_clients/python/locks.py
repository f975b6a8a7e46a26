"""python-redis-lock, which waits with BLPOP, and pottery's lock and containers."""

import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager

import pottery
import redis
import redis_lock

HOST, PORT = sys.argv[1], int(sys.argv[2])


def check_exclusion(new_lock: Callable[[], AbstractContextManager[object]]) -> None:
    count = 0

    def add(_: int) -> None:
        nonlocal count
        with new_lock():
            before = count
            time.sleep(0.005)
            count = before + 1

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(add, range(20)))
    assert count == 20, count


def check_redis_lock(client: redis.Redis) -> None:
    mine, other = redis_lock.Lock(client, "prl", expire=600), redis_lock.Lock(client, "prl", expire=600)
    assert mine.acquire(blocking=False) and not other.acquire(blocking=False)
    assert other.get_owner_id() == mine.id
    mine.extend(expire=1000)
    assert client.ttl("lock:prl") > 600
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(other.acquire, timeout=300)
        time.sleep(0.2)
        assert not waiting.done()
        mine.release()
        assert waiting.result(timeout=100)
    redis_lock.reset_all(client)
    assert not other.locked()
    check_exclusion(lambda: redis_lock.Lock(client, "prl"))


def check_pottery(client: redis.Redis) -> None:
    def new_lock() -> pottery.Redlock:
        return pottery.Redlock(key="printer", masters={client}, auto_release_time=1000)

    mine, other = new_lock(), new_lock()
    assert mine.acquire() and not other.acquire(blocking=False)
    assert mine.locked() > 500 and not other.locked()
    mine.extend()
    mine.release()
    check_exclusion(new_lock)

    numbers = pottery.NextID(key="ids", masters={client})
    assert [next(numbers) for _ in range(3)] == [1, 2, 3]
    phones = pottery.RedisDict({"jack": 4098, "sape": 4139}, redis=client, key="phones")
    phones["guido"] = 4127
    del phones["sape"]
    assert dict(phones) == {"jack": 4098, "guido": 4127}
    basket = pottery.RedisSet({"apple", "pear"}, redis=client, key="basket")
    basket.add("apple")
    assert sorted(basket) == ["apple", "pear"] and "plum" not in basket
    squares = pottery.RedisList([1, 4, 9], redis=client, key="squares")
    squares.append(16)
    squares[0] = 0
    assert list(squares) == [0, 4, 9, 16] and squares.pop() == 16
    numbers.reset()
    assert client.delete("phones", "basket", "squares") == 3


check_redis_lock(redis.Redis(HOST, PORT))
check_pottery(redis.Redis(HOST, PORT, db=1))
