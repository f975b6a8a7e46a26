"""The calls of a client, as coroutines on any runtime. aio.py and _blocking.py offer them."""

import inspect
import os
import ssl
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any, Self

from . import _batches, _leases, _schema, _writes
from ._dispatcher import Dispatcher
from ._elections import Election
from ._endpoints import read_endpoints, read_token
from ._errors import InvalidRequest, LeaseLost, LockLost
from ._leases import HasId, Lease, LeaseInfo
from ._listings import Change, Entries, History, Names
from ._locks import HeldLocks, Lock, LockInfo, show_lock
from ._pages import Pages
from ._protocol import CLOSED_TIMESTAMP, FRESH, Kind, Outcome
from ._runtime import Runtime
from ._schema import Request, Step
from ._scripts import ScriptResult, run_script
from ._sequences import Sequence
from ._transaction_run import Run
from ._transactions import Fence, Isolation, Options, Transaction
from ._values import (
    Entry,
    bounds_of,
    check_expiry,
    check_flags,
    lease_name,
    seconds,
    to_bytes,
    ttl_ms,
    version,
)
from ._watches import Watch

LOCAL_ENDPOINTS = "127.0.0.1:2073,127.0.0.1:2083,127.0.0.1:2093"
TIMEOUT_S_MAX = 300
_NO_DETAILS = _schema.Details()


class Client:
    """A client of one cluster. It connects at its first request.

    Args:
        endpoints: the nodes' --listen addresses, as a list or separated by commas. The default is
            KAHUNA_ENDPOINTS, or else the nodes of `kahuna local`.
        timeout: seconds for a request with all its retries.
        tls: turns on TLS, for example `ssl.create_default_context(cafile="ca.pem")`.
        user, password, token: a user with a password, or a token.
        ephemeral: all keys and locks are ephemeral. They have names of their own, and live in the
            memory of one node.
        runtime: the source of the clock, the sockets and the tasks, for tests.
    """

    _RUNTIME: Runtime

    def __init__(
        self,
        endpoints: str | Iterable[str] | None = None,
        *,
        timeout: float = 10,
        tls: ssl.SSLContext | None = None,
        user: str = "",
        password: str = "",
        token: str = "",
        ephemeral: bool = False,
        runtime: Runtime | None = None,
    ) -> None:
        check_flags(ephemeral=ephemeral)
        if endpoints is None:
            endpoints = os.environ.get("KAHUNA_ENDPOINTS", "").strip() or LOCAL_ENDPOINTS
        nodes = read_endpoints(endpoints, has_tls=tls is not None)
        if bool(user) != bool(password) or (user and token):
            raise InvalidRequest("pass either a user with a password, or a token")
        if tls is not None and not isinstance(tls, ssl.SSLContext):
            raise InvalidRequest("tls takes a context: ssl.create_default_context(cafile=...)")
        if not all(isinstance(each, (str, bytes)) for each in (user, password or token)):
            raise InvalidRequest("user, password and token are texts; is a variable unset?")
        credentials = to_bytes(user), to_bytes(password or read_token(token))
        timeout = seconds("timeout", timeout, most=TIMEOUT_S_MAX)
        self._dispatcher = Dispatcher(
            runtime or self._RUNTIME, nodes, timeout, tls, credentials, ephemeral
        )

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def close(self, *, release: bool = True) -> Awaitable[None]:
        """Ends all calls and watches, releases this client's locks and leases, and disconnects.

        The releases get 3 seconds at most. After that time, or with `release=False`, locks and
        leases expire by their ttl. With asyncio a task sends them; await the result to wait for it.
        """
        check_flags(release=release)
        return self._dispatcher.close(release)

    @property
    def endpoint(self) -> str:
        """The node that gets the next request whose leader is not known."""
        return self._dispatcher.endpoint

    async def now(self) -> int:
        """Returns a version for `at` and `after` between all completed writes and all later ones."""
        request = Request(kind=Kind.TIMESTAMP, limit=CLOSED_TIMESTAMP)
        return (await self._dispatcher.call(request)).version

    async def get(
        self, key: str, *, at: int | None = None, revision: int | None = None
    ) -> Entry | None:
        """Reads the key: now, `at` a version, or an earlier `revision`.

        Returns None if there is no such key.
        """
        if revision is not None and (at is not None or type(revision) is not int or revision < 0):
            raise InvalidRequest(f"revision is {revision!r}; pass 0 or more, and not with `at`")
        request = Request(kind=Kind.GET, key=to_bytes(key))
        if at is not None or revision is not None:
            request.kind, request.at = Kind.READ, 0 if at is None else version(at)
            request.body = _schema.Read(-1 if revision is None else revision).encode()
        found = await self._dispatcher.call(request)
        if found.outcome != Outcome.FOUND:
            return None
        its = _schema.Details.decode(found.body) if found.body else _NO_DETAILS
        ttl, lease = its.ttl_ms / 1000 or None, lease_name(its.lease)
        return Entry(key, found.value, found.revision, version=found.version, ttl=ttl, lease=lease)

    async def put(
        self,
        key: str,
        value: str | bytes,
        *,
        ttl: float | None = None,
        keep_ttl: bool = False,
        lease: HasId | str | None = None,
        if_absent: bool = False,
        if_exists: bool = False,
        if_value: str | bytes | None = None,
        if_revision: int | None = None,
        if_lock: Fence | None = None,
    ) -> int:
        """Writes the key, to expire in `ttl` seconds or with a lease. Returns its revision.

        Raises ConditionFailed unless all `if_` arguments hold. `if_lock` is a Lock, or a lock's
        name and a token; it raises LockLost if that hold has ended.
        """
        check_flags(if_absent=if_absent, if_exists=if_exists)
        check_expiry(ttl, keep_ttl, lease)
        if if_absent and if_exists:
            raise InvalidRequest("if_absent and if_exists exclude each other")
        if lease is not None and if_lock is not None:
            raise InvalidRequest("lease and if_lock exclude each other")
        request = Request(kind=Kind.SET, key=to_bytes(key), value=to_bytes(value))
        if ttl is not None or keep_ttl:
            request.kind, request.body = Kind.PUT, _schema.Put(ttl_ms(ttl), keep_ttl).encode()
        _writes.set_conditions(request, if_exists, if_absent, if_value, if_revision)
        if lease is None:
            return (await self._write(request, if_lock)).revision
        response = await _leases.put_under(self._dispatcher, lease, request)
        return _writes.checked(request, response).revision

    async def delete(
        self,
        key: str,
        *,
        if_value: str | bytes | None = None,
        if_revision: int | None = None,
        if_lock: Fence | None = None,
    ) -> bool:
        """Returns False if there was no such key. The conditions are those of put()."""
        request = Request(kind=Kind.DELETE, key=to_bytes(key))
        _writes.set_conditions(request, False, False, if_value, if_revision)
        return (await self._write(request, if_lock)).outcome == Outcome.DONE

    async def add(self, key: str, amount: int = 1) -> int:
        """Adds to a decimal 64-bit number and returns the sum. An absent key counts as 0."""
        request = Request(kind=Kind.ADD, key=to_bytes(key), body=_schema.Add(amount).encode())
        return _schema.Added.decode((await self._dispatcher.call(request)).body).value

    async def extend(self, key: str, ttl: float | None) -> bool:
        """Lets the key expire in `ttl` seconds, or never. Returns False if there is no such key."""
        body = _schema.Extend(ttl_ms(ttl)).encode()
        request = Request(kind=Kind.EXTEND, key=to_bytes(key), body=body)
        return (await self._dispatcher.call(request)).outcome == Outcome.DONE

    async def get_many(self, keys: Iterable[str]) -> list[Entry | None]:
        """Reads the keys in batches, and returns an entry or None for each."""
        return await _batches.read_many(self._dispatcher, _batches.names_of(keys))

    async def put_many(self, items: Mapping[str, str | bytes], *, ttl: float | None = None) -> None:
        """Writes the keys in batches. After UnknownOutcome only some may be written."""
        if not isinstance(items, Mapping):
            raise InvalidRequest("pass the keys and their values as a dict")
        expiry = ttl_ms(ttl)
        steps = [Step(_batches.PUT, to_bytes(k), to_bytes(v), expiry) for k, v in items.items()]
        with _batches.Writer(self._dispatcher) as writer:
            await writer.write(steps)

    async def delete_many(self, keys: Iterable[str]) -> None:
        """Deletes the keys in batches. After UnknownOutcome only some may be deleted."""
        with _batches.Writer(self._dispatcher) as writer:
            await writer.write(Step(_batches.DELETE, key) for key in _batches.names_of(keys))

    def keys(self, prefix: str = "", *, at: int | None = None) -> Pages[str]:
        """Yields all keys that begin with `prefix`, in order, as of one moment."""
        return Names(self._dispatcher, to_bytes(prefix), self._snapshot(at))

    def scan(
        self,
        bucket: str,
        *,
        start: str = "",
        end: str = "",
        reverse: bool = False,
        at: int | None = None,
    ) -> Pages[Entry]:
        """Yields the entries directly in a bucket, from `start` and below `end`, as of one moment.

        The buckets "a" and "a/" hold "a/b", but not "a/b/c".
        """
        check_flags(reverse=reverse)
        name, bounds = bounds_of(to_bytes(bucket), start, end)
        bounds.descending = reverse
        return Entries(self._dispatcher, name, bounds, self._snapshot(at))

    def history(self, key: str) -> Pages[Change]:
        """Yields the writes of the key that the cluster still keeps, the newest first."""
        return History(self._dispatcher, to_bytes(key))

    def lease(
        self, ttl: float = 10, *, on_lost: Callable[[LeaseLost], object] | None = None
    ) -> Lease:
        """Returns a lease that `with` grants, renews and revokes. It takes keys by put(lease=).

        Args:
            ttl: seconds for which the keys outlive a holder that has died; at least 1.
            on_lost: called once if the lease ends early.
        """
        return Lease(self._dispatcher, ttl, on_lost)

    async def lease_info(self, lease: HasId | str) -> LeaseInfo | None:
        """Returns None if the lease has ended."""
        return await _leases.show_lease(self._dispatcher, lease)

    async def revoke(self, lease: HasId | str) -> bool:
        """Ends anybody's lease, and deletes its keys. Returns False if it had ended before."""
        return await _leases.revoke_lease(self._dispatcher, lease)

    def lock(
        self,
        name: str,
        *,
        ttl: float = 10,
        wait: float | None = None,
        shared: bool = False,
        limit: int | None = None,
        about: str | None = None,
        on_lost: Callable[[LockLost], object] | None = None,
    ) -> Lock:
        """Returns a lock that `with` acquires, renews and releases.

        Args:
            ttl: seconds for which the lock outlives a holder that has died.
            wait: seconds to wait for other holders; None sets no limit, and 0 tries once.
            shared: hold it together with other shared holders.
            limit: a semaphore: share it among so many holders at most. All give the same limit.
            about: describes this holder to others. The default is the host and the process id.
            on_lost: called once if the hold ends early, usually from the renewing thread or task.
        """
        return Lock(
            self._dispatcher,
            name,
            ttl=ttl,
            wait=wait,
            shared=shared,
            limit=limit,
            about=about,
            on_lost=on_lost,
        )

    async def lock_info(self, name: str) -> LockInfo:
        """Returns the lock's holders and waiters."""
        return (await show_lock(self._dispatcher.call, name))[0]

    def locks(self, prefix: str = "") -> Pages[LockInfo]:
        """Yields the held locks whose names begin with `prefix`, in order."""
        return HeldLocks(self._dispatcher, to_bytes(prefix))

    def election(self, name: str) -> Election:
        """Returns a handle of the election, without a request."""
        return Election(self._dispatcher, name)

    def sequence(self, name: str) -> Sequence:
        """Returns a handle of the sequence, without a request."""
        return Sequence(self._dispatcher, name)

    async def transaction[T](
        self,
        body: Callable[[Transaction], Awaitable[T]],
        *,
        isolation: Isolation = "serializable",
        locks: bool = False,
        read_only: bool = False,
        timeout: float | None = None,
    ) -> T:
        """Runs `body` as a transaction and returns its result.

        After a conflict `body` runs again, until the timeout is over: then Conflict is raised.
        An exception from `body` discards its writes.

        Args:
            isolation: with "snapshot" only writes of one key conflict, which allows write skew.
            locks: lock each key and range before it is read, so that other writers wait.
            read_only: take no lock. A write raises InvalidRequest.
            timeout: seconds for the whole call. A commit that was sent gets one more second.
                Without it each request has the client's timeout, and no attempt begins after that.
        """
        run = self._start(Options(isolation, locks, read_only), timeout)
        try:
            while True:
                attempt = await run.begin()
                with run:
                    work: Any = body(attempt)
                    result: T = await work if inspect.isawaitable(work) else work
                if await run.commit():
                    run.raise_error()
                    return result
        finally:
            await run.close()

    async def run(
        self,
        script: str,
        parameters: Mapping[str, str | bytes | int] | None = None,
        *,
        timeout: float | None = None,
    ) -> ScriptResult:
        """Runs a script, which sees each parameter as the text `@name`. Raises ScriptError.

        Conflicts and `timeout` are as in transaction().
        """
        return await run_script(self._dispatcher, script, parameters or {}, self._timeout(timeout))

    def watch(self, key: str, *, prefix: bool = False, after: str | int | None = None) -> Watch:
        """Reports changes from its start on, or `after` an event's token or a version."""
        check_flags(prefix=prefix)
        return Watch(self._dispatcher, key, prefix, after)

    def _start(self, options: Options, timeout: float | None) -> Run:
        return Run(self._dispatcher, options, self._timeout(timeout))

    def _snapshot(self, at: int | None) -> int:
        if at is not None:
            return version(at)
        return 0 if self._dispatcher.ephemeral else FRESH

    def _timeout(self, timeout: float | None) -> float | None:
        return None if timeout is None else seconds("timeout", timeout, most=TIMEOUT_S_MAX)

    async def _write(self, request: Request, lock: Fence | None) -> _schema.Response:
        if lock is None:
            return _writes.checked(request, await self._dispatcher.call(request))
        return _writes.checked(request, await _writes.write_fenced(self._dispatcher, request, lock))
