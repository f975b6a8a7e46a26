"""RQ: 20 worker processes. Each result is an entry of a stream."""

import logging
import multiprocessing
import os
import sys

from redis import Redis
from rq import Queue, SimpleWorker

HOST, PORT = sys.argv[1], int(sys.argv[2])
JOBS, WORKERS = int(os.environ["JOBS"]), 20


class ExitOnError(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        print(self.format(record), flush=True)
        os._exit(1)


def work(name: str) -> None:
    logging.getLogger("rq").addHandler(ExitOnError(logging.ERROR))
    SimpleWorker([name], connection=Redis(HOST, PORT)).work(logging_level="WARNING", max_idle_time=2)


queue = Queue(f"jobs-{os.getpid()}", connection=Redis(HOST, PORT))
jobs = queue.enqueue_many([Queue.prepare_data("operator.mul", (2, number)) for number in range(JOBS)])
workers = [
    multiprocessing.get_context("fork").Process(target=work, args=(queue.name,), daemon=True) for _ in range(WORKERS)
]
for worker in workers:
    worker.start()
for number, job in enumerate(jobs):
    while not (result := job.latest_result(timeout=2)):
        assert any(worker.is_alive() for worker in workers) or job.latest_result(), f"job {number} has no result"
    assert result.return_value == 2 * number, result.exc_string
for worker in workers:
    worker.join()
    assert worker.exitcode == 0
assert (queue.count, queue.failed_job_registry.count, queue.finished_job_registry.count) == (0, 0, JOBS)
