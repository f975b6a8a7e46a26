"""driver.py threads|asyncio ENDPOINTS: runs the commands of ../behaviours.py with a Python client.

The two faces differ only in what is awaited, so one set of commands drives both.
"""

import asyncio
import inspect
import sys
from collections.abc import Coroutine
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import kahuna
import kahuna.aio

IS_ASYNC = sys.argv[1] == "asyncio"
TIMEOUT = 60


async def result(value):
    return await value if inspect.isawaitable(value) else value


async def listed(items):
    return [each async for each in items] if IS_ASYNC else list(items)


class Driver:
    def __init__(self, db):
        self.db, self.holds, self.events = db, {}, None

    async def transaction(self, body):
        def blocking(txn):
            try:
                body(txn).send(None)
            except StopIteration as ended:
                return ended.value

        return await result(self.db.transaction(body if IS_ASYNC else blocking, timeout=TIMEOUT))

    def put(self, key, value):
        return self.db.put(key, value)

    def create(self, key, value):
        return self.db.put(key, value, if_absent=True)

    def swap(self, key, value, revision):
        return self.db.put(key, value, if_revision=int(revision))

    def expiring(self, key, value, ttl_ms):
        return self.db.put(key, value, ttl=int(ttl_ms) / 1000)

    async def get(self, key):
        entry = await result(self.db.get(key))
        return entry.text if entry else "none"

    async def delete(self, key):
        return "deleted" if await result(self.db.delete(key)) else "none"

    def add(self, key, amount):
        return self.db.add(key, int(amount))

    async def list(self, prefix):
        return " ".join(await listed(self.db.keys(prefix)))

    async def history(self, key):
        return " ".join(each.value.decode() for each in await listed(self.db.history(key)))

    async def lease(self, key, value, ttl_ms):
        lease = self.db.lease(int(ttl_ms) / 1000)
        await result(lease.acquire())
        await result(self.db.put(key, value, lease=lease))
        return lease.id

    async def revoke(self, lease):
        return "revoked" if await result(self.db.revoke(lease)) else "none"

    async def lock(self, name, ttl_ms, wait_ms, limit=None):
        lock = self.db.lock(name, ttl=int(ttl_ms) / 1000, wait=int(wait_ms) / 1000, limit=limit and int(limit))
        await result(lock.acquire())
        self.holds[name] = lock
        return lock.token

    async def unlock(self, name):
        await result(self.holds[name].release())

    async def holder(self, name):
        info = await result(self.db.lock_info(name))
        return info.holders[0].token if info.holders else "none"

    async def fenced(self, key, value, lock, token):
        await result(self.db.put(key, value, if_lock=(lock, int(token))))

    def transfer(self, source, target, amount):
        async def body(txn):
            for key, sign in (source, -1), (target, 1):
                entry = await result(txn.get(key))
                txn.put(key, str((int(entry.text) if entry else 0) + sign * int(amount)))

        return self.transaction(body)

    async def bill(self, sequence, counter, card):
        async def body(txn):
            numbers = [await result(txn.next(sequence)), await result(txn.next(sequence))]
            await result(txn.add(counter))
            numbers.append(await result(txn.add(counter)))
            if card == "decline":
                raise PermissionError
            return ",".join(map(str, numbers))

        try:
            return await self.transaction(body)
        except PermissionError:
            return "declined"

    async def thrown(self, text):
        try:
            return await self.script(text)
        except kahuna.ScriptError as error:
            return error.thrown

    def sum(self, *buckets):
        async def body(txn):
            return sum([int(entry.text) for bucket in buckets for entry in await result(txn.scan(bucket))])

        return self.transaction(body)

    async def sequence(self, name):
        await result(self.db.sequence(name).create(gapless=True))

    def next(self, name):
        return self.db.sequence(name).next()

    async def script(self, text):
        return (await result(self.db.run(text, timeout=TIMEOUT))).text

    async def watch(self, prefix):
        self.events = await result(self.db.watch(prefix, prefix=True))

    async def crowd(self, name: str, watches: str, waiters: str) -> None:
        """Starts watches of a key, and waiters for the lock of that name."""

        async def see(watch: kahuna.Watch) -> None:
            assert await result(watch.poll(None))

        async def pass_lock() -> None:
            lock = self.db.lock(name, ttl=TIMEOUT)
            await result(lock.acquire())
            await result(lock.release())

        def blocking(work: Coroutine[None, None, None]) -> None:
            with suppress(StopIteration):
                work.send(None)

        works = [see(await result(self.db.watch(name))) for _ in range(int(watches))] + [
            pass_lock() for _ in range(int(waiters))
        ]
        threads = ThreadPoolExecutor(len(works))
        self.waits = asyncio.gather(
            *(each if IS_ASYNC else asyncio.wrap_future(threads.submit(blocking, each)) for each in works)
        )

    async def gather(self) -> int:
        return len(await self.waits)

    async def event(self):
        event = await result(self.events.poll(TIMEOUT))
        return f"{event.key}={event.text if event.type == 'put' else 'none'}"


ERRORS = {
    kahuna.ConditionFailed: "failed",
    kahuna.ScriptError: "failed",
    kahuna.InvalidRequest: "invalid",
    kahuna.LockBusy: "busy",
    kahuna.LockLost: "lost",
    kahuna.NotFound: "none",
}


async def main():
    driver = Driver((kahuna.aio if IS_ASYNC else kahuna).Client(sys.argv[2].split(","), timeout=TIMEOUT))
    while line := await asyncio.to_thread(sys.stdin.readline):
        verb, *words = line.rstrip("\n").split("\t")
        try:
            answer = await result(getattr(driver, verb)(*words))
        except kahuna.KahunaError as error:
            answer = ERRORS.get(type(error), repr(error))
        print("ok" if answer is None else answer, flush=True)


asyncio.run(main())
