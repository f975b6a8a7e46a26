"""A job scheduler. Start several: one leads and runs the jobs, and another takes over when it dies.

python3 scheduler.py add NAME SECONDS    # schedules a job
python3 scheduler.py run NODE
"""

import sys
import time

import kahuna


def add(db: kahuna.Client, name: str, seconds: float) -> None:
    # The keys of a bucket are in order, so the next job comes first.
    db.put(f"jobs/{time.time() + seconds:015.3f}-{name}", name)


def run_due_jobs(db: kahuna.Client, leadership: kahuna.Lock) -> None:
    for job in db.scan("jobs", end=f"jobs/{time.time():015.3f}"):
        leadership.check()
        # A leader that dies here leaves the job to the next one, so a job runs at least once.
        print("runs", job.text, flush=True)
        db.delete(job.key, if_lock=leadership)


def run(db: kahuna.Client, node: str) -> None:
    while True:
        try:
            with db.election("scheduler").campaign(node, ttl=5) as leadership:
                print(node, "leads", flush=True)
                while not leadership.lost.wait(0.2):
                    run_due_jobs(db, leadership)
        except (kahuna.LockLost, kahuna.Unavailable, kahuna.UnknownOutcome) as error:
            print(f"{node} campaigns again: {error}", file=sys.stderr)


if __name__ == "__main__":
    with kahuna.Client() as client:
        match sys.argv[1:]:
            case ["add", job_name, delay]:
                add(client, job_name, float(delay))
            case ["run", node_name]:
                run(client, node_name)
            case _:
                sys.exit(__doc__)
