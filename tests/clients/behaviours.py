#!/usr/bin/env python3
"""behaviours.py KAHUNA CPP-DRIVER [CLIENT…]: one list of behaviours for every client, on three nodes.

A driver (drivers/) reads commands as lines of words with tabs between them, and answers each with a line. All clients work at once,
each below a prefix of its own. They then go on while each node is paused, and while each is killed.
At last another cluster takes the addresses.
"""

import concurrent.futures
import contextlib
import functools
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, python_client, spawn, until
from harness.toolchains import lack_of
from packed import CACHE, typescript_client

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent


class Driver:
    def __init__(self, name, command):
        self.name = name
        self.process = spawn(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def __call__(self, *words):
        """A ~ stands for the client's prefix, in the words and in the answer."""
        print("\t".join(map(str, words)).replace("~", self.name + "-"), file=self.process.stdin, flush=True)
        answer = self.process.stdout.readline()
        assert answer, f"the driver of {self.name} has ended at {words}"
        return answer.strip().replace(self.name + "-", "~")

    def expect(self, line, answer):
        got = self(*(line.split(" ") if isinstance(line, str) else line))
        assert got == str(answer), f"{self.name}: {line} gives {got!r}, and not {answer!r}"

    def eventually(self, line, answer):
        until(f"{self.name}: {line} gives {answer}", lambda: self(*line.split(" ")) == answer)

    def end(self):
        self.process.kill()
        self.process.wait()


# --- the behaviours; `other` is a second process with the same client ---


def keys_have_revisions_and_conditions(do, _):
    for line, answer in [
        ("get ~k", "none"),
        ("create ~k a", 0),
        ("create ~k b", "failed"),
        ("swap ~k b 7", "failed"),
        ("swap ~k b 0", 1),
        ("put ~k größe", 2),
        ("get ~k", "größe"),
        ("history ~k", "größe b a"),
        ("delete ~k", "deleted"),
        ("delete ~k", "none"),
        ("add ~n 5", 5),
        ("add ~n -7", -2),
        ("put ~text a", 0),
        ("add ~text 1", "invalid"),
        ("put __kahuna:k a", "invalid"),
    ]:
        do.expect(line, answer)


def a_list_is_whole_and_in_order(do, _):
    names = sorted(f"~list/{number % 7}/{number}" for number in range(1100))
    do.expect(
        ("script", "for i in 0..1099 do set ('~list/' + to_string(i % 7) + '/' + to_string(i)) i end return 1"), 1
    )
    do.expect("list ~list/", " ".join(names))


def keys_end_with_their_time_or_their_lease(do, other):
    do.expect("expiring ~short a 300", 0)
    lease = do("lease", "~leased", "a", 60_000)
    other.expect("get ~leased", "a")
    other.expect(f"revoke {lease}", "revoked")
    do.eventually("get ~leased", "none")
    do.eventually("get ~short", "none")


def a_lock_renews_itself_and_fences(do, other):
    first = do("lock", "~lock", 4000, 0)
    other.expect("lock ~lock 4000 5000", "busy")
    other.expect("holder ~lock", first)
    do.expect(f"fenced ~guarded a ~lock {first}", "ok")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiter = pool.submit(other, "lock", "~lock", 20_000, 60_000)
        do.expect("unlock ~lock", "ok")
        assert int(waiter.result()) > int(first)
    do.expect(f"fenced ~guarded b ~lock {first}", "lost")
    do.expect("get ~guarded", "a")
    other.expect("unlock ~lock", "ok")
    do.expect("holder ~lock", "none")


def a_semaphore_has_its_limit(do, other):
    first = do("lock", "~permits", 30_000, 0, 2)
    assert int(other("lock", "~permits", 30_000, 0, 2)) > int(first)
    other.expect("lock ~permits 30000 0 2", "busy")
    other.expect("lock ~permits 30000 5000 3", "invalid")
    do.expect("unlock ~permits", "ok")
    assert int(do("lock", "~permits", 30_000, 0, 2)) > int(first) + 1
    do.expect("unlock ~permits", "ok")
    other.expect("unlock ~permits", "ok")


def transactions_retry_and_see_one_instant(do, other):
    def work(client, source, target):
        for _ in range(30):
            client.expect(f"transfer {source} {target} 3", "ok")
            client.expect("sum ~left ~right", 0)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        for each in [pool.submit(work, do, "~left/a", "~right/a"), pool.submit(work, other, "~left/a", "~right/b")]:
            each.result()
    do.expect("get ~left/a", -180)


def a_script_computes_its_key(do, _):
    do.expect("next ~orders", "none")
    do.expect("sequence ~orders", "ok")
    do.expect(("script", "let id = next '~orders' set ('~order/' + to_string(id)) 'tea' return id"), 1)
    do.expect("get ~order/1", "tea")
    do.expect(("script", "set '~order/1' 'jam' throw 'no'"), "failed")
    do.expect(("thrown", "throw 'sold' + '-out'"), "sold-out")
    do.expect("get ~order/1", "tea")


def numbers_commit_with_their_transaction(do, other):
    def work(client):
        for _ in range(10):
            client("bill", "~bills", "~billed", "pay")
            client.expect("bill ~bills ~billed decline", "declined")

    do.expect("bill ~bills ~billed pay", "none")
    do.expect("sequence ~bills", "ok")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for each in [pool.submit(work, do), pool.submit(work, other)]:
            each.result()
    do.expect("bill ~bills ~billed pay", "41,42,42")
    do.expect("next ~bills", 43)


def a_watch_sees_what_follows_its_start(do, other):
    other.expect("put ~watched/k before", 0)
    do.expect("watch ~watched/", "ok")
    other.expect("put ~watched/k after", 1)
    other.expect("delete ~watched/k", "deleted")
    do.expect("event", "~watched/k=after")
    do.expect("event", "~watched/k=none")


BEHAVIOURS = [
    keys_have_revisions_and_conditions,
    a_list_is_whole_and_in_order,
    keys_end_with_their_time_or_their_lease,
    a_lock_renews_itself_and_fences,
    a_semaphore_has_its_limit,
    transactions_retry_and_see_one_instant,
    a_script_computes_its_key,
    numbers_commit_with_their_transaction,
    a_watch_sees_what_follows_its_start,
]


class Steady:
    """Each write happens once and is answered, the watch misses none, and the lock stays."""

    def __init__(self, do):
        self.do, self.rounds = do, 0
        self.token = do("lock", "~steady", 30_000, 0)
        do.expect("sequence ~steady", "ok")
        do.expect("watch ~steady/", "ok")

    def run(self, ends):
        while not ends.wait(0.005):
            number = self.rounds + 1
            self.do.expect("add ~steady/count 1", number)
            self.do.expect("next ~steady", number)
            self.do.expect("transfer ~from/a ~to/a 1", "ok")
            self.do.expect(("script", "let n = add '~scripts' 1 return n"), number)
            self.do.expect(f"fenced ~fenced {number} ~steady {self.token}", "ok")
            self.do.expect("event", f"~steady/count={number}")
            self.rounds = number
        self.do.expect("get ~to/a", self.rounds)
        self.do.expect("unlock ~steady", "ok")


def disturb(cluster, steadies, futures):
    def has_reached(steady, rounds):
        for future in futures:
            if future.done():
                future.result()
        return steady.rounds >= rounds

    def await_progress():
        for steady, rounds in [(each, each.rounds + 3) for each in steadies]:
            until(
                f"{steady.do.name} makes progress", functools.partial(has_reached, steady, rounds), interval_s_max=0.05
            )

    for node in cluster.nodes:
        await_progress()
        node.pause()
        await_progress()
        node.resume()
        cluster.await_ready()
    for node in cluster.nodes:
        node.kill()
        await_progress()
        cluster.start()


def replace_cluster(cluster, pool, drivers):
    """The clients first meet nodes without a cluster, which then found another one."""
    cluster.kill()
    for node in cluster.nodes:
        shutil.rmtree(node.data)
    for node in cluster.nodes[1:]:
        node.start()
    puts = [pool.submit(do, "put", "stray", do.name) for do in drivers]
    cluster.nodes[1].await_log("event=waiting")
    cluster.start()
    for do, put in zip(drivers, puts):
        assert "another cluster" in put.result(), f"{do.name}: {put.result()}"
    assert cluster.run("get", "stray", "--timeout=60", check=False).returncode == 1


def build_typescript():
    os.symlink(typescript_client(), "typescript")
    return ["node", shutil.copy(HERE / "drivers/driver.mjs", ".")]


def build_go():
    program = CACHE / f"go-{pathlib.Path(sys.argv[0]).stem}"  # tests run side by side
    subprocess.run(["go", "build", "-buildvcs=false", "-o", program, "."], cwd=HERE / "drivers/go", check=True)
    return [program]


def driver_builders():
    python_client.skip_if_unmet()
    os.environ["PYTHONPATH"] = str(ROOT / "clients/python/src")
    python = [sys.executable, "-B", HERE / "drivers/driver.py"]
    return {
        "python": lambda: [*python, "threads"],
        "asyncio": lambda: [*python, "asyncio"],
        "typescript": build_typescript,
        "go": build_go,
    }


def usable(names):
    """Leaves out each client whose toolchain is absent or too old, and reports it."""
    programs = {"typescript": "node", "go": "go"}
    reasons = {name: lack_of(programs[name]) for name in names if name in programs}
    for name, reason in reasons.items():
        if reason:
            print(f"left out {name}: {reason}", flush=True)
    return [name for name in names if not reasons.get(name)]


def main(program, cpp_driver, *wanted):
    builders = {"cpp": lambda: [cpp_driver]} | driver_builders()
    names = usable(wanted or builders)
    if not names:
        sys.exit(77)
    commands = {name: builders[name]() for name in names}
    with (
        Cluster(program, protocols=["http"]) as cluster,
        contextlib.ExitStack() as stack,
        concurrent.futures.ThreadPoolExecutor(len(names)) as pool,
    ):

        def start(name):
            driver = Driver(name, [*commands[name], cluster.endpoints("http" if name == "go" else "native")])
            stack.callback(driver.end)
            return driver

        pairs = [(start(name), start(name)) for name in names]
        for behaviour in BEHAVIOURS:
            list(pool.map(behaviour, *zip(*pairs)))
            print(behaviour.__name__.replace("_", " "), flush=True)
        steadies, ends = [Steady(do) for do, _ in pairs], threading.Event()
        futures = [pool.submit(each.run, ends) for each in steadies]
        try:
            disturb(cluster, steadies, futures)
        finally:
            ends.set()
        for future in futures:
            future.result()
        print("rounds under faults:", {each.do.name: each.rounds for each in steadies})
        replace_cluster(cluster, pool, [do for do, _ in pairs])
    if len(names) < len(wanted or builders):
        print("a client is left out, since its toolchain is absent or too old")
        sys.exit(77)


if __name__ == "__main__":
    programs = [os.path.abspath(each) for each in sys.argv[1:3]]
    with tempfile.TemporaryDirectory(prefix="kahuna-behaviours-") as place, contextlib.chdir(place):
        main(*programs, *sys.argv[3:])
