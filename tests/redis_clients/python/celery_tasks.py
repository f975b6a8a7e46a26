"""Celery, with the server as its broker and as the store of its results, and a worker in another process."""

import os
import pathlib
import subprocess
import sys

from celery import Celery, chord

if __name__ == "__main__":
    os.environ["TASKS_URL"] = f"redis://{sys.argv[1]}:{sys.argv[2]}/0"
app = Celery("celery_tasks", broker=os.environ["TASKS_URL"], backend=os.environ["TASKS_URL"])


@app.task
def divide(x: int, y: int) -> int:
    return x // y


@app.task
def total(numbers: list[int]) -> int:
    return sum(numbers)


def check() -> None:
    results = [divide.delay(2 * number, 2) for number in range(20)]
    assert [result.get(timeout=120) for result in results] == list(range(20))
    # The worker is idle now, and waits in BRPOP.
    assert (divide.s(100, 5) | divide.s(4)).delay().get(timeout=120) == 5
    assert chord(divide.s(number, 1) for number in range(5))(total.s()).get(timeout=120) == 10
    failed = divide.delay(1, 0)
    assert isinstance(failed.get(timeout=120, propagate=False), ZeroDivisionError) and failed.state == "FAILURE"
    assert len(app.control.ping(timeout=120, limit=1)) == 1


def main() -> None:
    words = [sys.executable, "-m", "celery", "--app", "celery_tasks", "worker", "--concurrency", "2"]
    with subprocess.Popen(words, cwd=pathlib.Path(__file__).parent) as worker:
        try:
            check()
        finally:
            worker.terminate()
    assert worker.returncode == 0, worker.returncode


if __name__ == "__main__":
    main()
