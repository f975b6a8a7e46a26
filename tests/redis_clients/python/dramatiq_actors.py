"""Dramatiq: messages, a delay, a retry, a dead letter and results."""

import sys
import time

import dramatiq
from dramatiq.brokers.redis import RedisBroker
from dramatiq.results import ResultFailure, Results
from dramatiq.results.backends import RedisBackend

HOST, PORT = sys.argv[1], int(sys.argv[2])
WAIT_MS = 120_000

broker = RedisBroker(host=HOST, port=PORT)
broker.add_middleware(Results(backend=RedisBackend(host=HOST, port=PORT)))
dramatiq.set_broker(broker)
calls: list[int] = []


@dramatiq.actor(store_results=True, max_retries=1, min_backoff=50, max_backoff=100)
def divide(x: int, y: int) -> int:
    calls.append(x)
    return x // y


def check() -> None:
    messages = [divide.send(number, 1) for number in range(20)]
    assert [message.get_result(block=True, timeout=WAIT_MS) for message in messages] == list(range(20))
    began = time.monotonic()
    assert divide.send_with_options(args=(20, 2), delay=300).get_result(block=True, timeout=WAIT_MS) == 10
    assert time.monotonic() - began >= 0.29
    failing = divide.send(21, 0)
    try:
        failing.get_result(block=True, timeout=WAIT_MS)
    except ResultFailure as failure:
        assert failure.orig_exc_type == "ZeroDivisionError"
    else:
        raise AssertionError("no failure")
    broker.join("default", timeout=WAIT_MS)
    assert sorted(calls) == [*range(22), 21], calls
    assert broker.client.zcard("dramatiq:default.XQ") == 1
    broker.flush_all()
    assert not broker.client.exists("dramatiq:default.XQ")


worker = dramatiq.Worker(broker, worker_threads=4, worker_timeout=100)
worker.start()
try:
    check()
finally:
    worker.stop()
