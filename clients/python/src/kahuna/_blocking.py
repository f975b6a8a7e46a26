"""The blocking client. Each class wraps its namesake, whose coroutines run on _threads.py."""

import inspect
import ssl
import threading
from collections.abc import Callable, Coroutine, Iterable, Iterator
from functools import wraps
from typing import Any, Concatenate, Self, cast

from . import _client, _elections, _holds, _leases, _locks, _sequences, _transactions, _watches
from ._errors import InvalidRequest
from ._pages import Pages
from ._runtime import Runtime
from ._threads import Threads, finish
from ._transactions import Isolation, Options
from ._watches import Event


class _Wrapper[C]:
    def __init__(self, core: C) -> None:
        self._core = core


def _returning[**P, T, R](
    convert: Callable[[T], R], method: Callable[Concatenate[Any, P], T]
) -> Callable[Concatenate[Any, P], R]:
    """The method is looked up at each call, since kahuna.testing wraps it to record calls."""

    @wraps(method, assigned=("__name__", "__qualname__", "__doc__"))
    def call(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return convert(getattr(self._core, method.__name__)(*args, **kwargs))

    return call


def _plain[**P, T](method: Callable[Concatenate[Any, P], T]) -> Callable[Concatenate[Any, P], T]:
    return _returning(lambda result: result, method)


def _waiting[**P, T](
    method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[Any, P], T]:
    return _returning(lambda work: finish(work), method)


def _iterating[**P, T](
    method: Callable[Concatenate[Any, P], Pages[T]],
) -> Callable[Concatenate[Any, P], Iterator[T]]:
    def items(pages: Pages[T]) -> Iterator[T]:
        try:
            while (page := finish(pages.next_page())) is not None:
                yield from page
        finally:
            pages.close()

    return _returning(items, method)


class _Hold[H: _holds.Hold[Any]](_Wrapper[H]):
    def __enter__(self) -> Self:
        finish(self._core.acquire())
        return self

    def __exit__(self, kind: object, error: object, traceback: object) -> None:
        finish(self._core.__aexit__(kind, error, traceback))

    @property
    def held(self) -> bool:
        """Whether the hold lasts, by this machine's clock and the latest renewal."""
        return self._core.held

    @property
    def lost(self) -> threading.Event:
        """Set when the hold ends before its release."""
        return cast(threading.Event, self._core.lost)

    check = _plain(_holds.Hold.check)
    acquire = _waiting(_holds.Hold.acquire)
    release = _waiting(_holds.Hold.release)


class Lock(_Hold[_locks.Lock]):
    """One hold of a lock, from Client.lock(). It is neither reentrant nor reusable.

    It belongs to the process that acquired it. A forked child neither holds nor releases it.
    """

    @property
    def name(self) -> str:
        return self._core.name

    @property
    def ephemeral(self) -> bool:
        return self._core.ephemeral

    @property
    def token(self) -> int:
        """The fencing token, once acquired. Each new holder gets a higher one."""
        return self._core.token


class Lease(_Hold[_leases.Lease]):
    """A lease, from Client.lease(). Its release deletes its keys."""

    @property
    def id(self) -> str:
        """Other processes, and the command line, name the lease by this."""
        return self._core.id


class Election(_Wrapper[_elections.Election]):
    """It comes from Client.election()."""

    @property
    def name(self) -> str:
        return self._core.name

    campaign = _returning(Lock, _elections.Election.campaign)
    leader = _waiting(_elections.Election.leader)
    observe = _iterating(_elections.Election.observe)


class Sequence(_Wrapper[_sequences.Sequence]):
    """Gives out each number once. It comes from Client.sequence()."""

    @property
    def name(self) -> str:
        return self._core.name

    create = _waiting(_sequences.Sequence.create)
    alter = _waiting(_sequences.Sequence.alter)
    next = _waiting(_sequences.Sequence.next)
    reserve = _waiting(_sequences.Sequence.reserve)
    delete = _waiting(_sequences.Sequence.delete)


class Transaction(_Wrapper[_transactions.Transaction]):
    """One attempt of Client.transaction(), for one thread. Reads see its own writes."""

    get = _waiting(_transactions.Transaction.get)
    scan = _waiting(_transactions.Transaction.scan)
    put = _plain(_transactions.Transaction.put)
    delete = _plain(_transactions.Transaction.delete)
    add = _waiting(_transactions.Transaction.add)
    next = _waiting(_transactions.Transaction.next)
    lock = _waiting(_transactions.Transaction.lock)
    lock_bucket = _waiting(_transactions.Transaction.lock_bucket)
    require = _waiting(_transactions.Transaction.require)


class Watch(_Wrapper[_watches.Watch]):
    """An iterator of events, from Client.watch(). One thread reads it; any thread may close it."""

    def __init__(self, core: _watches.Watch) -> None:
        super().__init__(finish(core.begin()))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Event:
        event = self.poll(None)
        if event is None:
            raise StopIteration
        return event

    close = _plain(_watches.Watch.close)
    poll = _waiting(_watches.Watch.poll)


class Client(_Wrapper[_client.Client]):
    __doc__ = _client.Client.__doc__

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
        self._core = _client.Client(
            endpoints,
            timeout=timeout,
            tls=tls,
            user=user,
            password=password,
            token=token,
            ephemeral=ephemeral,
            runtime=runtime or Threads(),
        )

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def endpoint(self) -> str:
        """The node that gets the next request whose leader is not known."""
        return self._core.endpoint

    def transaction[T](
        self,
        body: Callable[[Transaction], T],
        *,
        isolation: Isolation = "serializable",
        locks: bool = False,
        read_only: bool = False,
        timeout: float | None = None,
    ) -> T:
        if inspect.iscoroutinefunction(body) or inspect.isgeneratorfunction(body):
            raise InvalidRequest("the body would never run: pass a function without async or yield")
        run = self._core._start(Options(isolation, locks, read_only), timeout)
        try:
            while True:
                attempt = finish(run.begin())
                with run:
                    result = body(Transaction(attempt))
                if finish(run.commit()):
                    run.raise_error()
                    return result
        finally:
            finish(run.close())

    transaction.__doc__ = _client.Client.transaction.__doc__

    def close(self, *, release: bool = True) -> None:
        async def wait() -> None:
            await self._core.close(release=release)

        finish(wait())

    close.__doc__ = _client.Client.close.__doc__

    now = _waiting(_client.Client.now)
    get = _waiting(_client.Client.get)
    put = _waiting(_client.Client.put)
    delete = _waiting(_client.Client.delete)
    add = _waiting(_client.Client.add)
    extend = _waiting(_client.Client.extend)
    get_many = _waiting(_client.Client.get_many)
    put_many = _waiting(_client.Client.put_many)
    delete_many = _waiting(_client.Client.delete_many)
    lease_info = _waiting(_client.Client.lease_info)
    revoke = _waiting(_client.Client.revoke)
    lock_info = _waiting(_client.Client.lock_info)
    run = _waiting(_client.Client.run)
    keys = _iterating(_client.Client.keys)
    scan = _iterating(_client.Client.scan)
    history = _iterating(_client.Client.history)
    locks = _iterating(_client.Client.locks)
    lease = _returning(Lease, _client.Client.lease)
    lock = _returning(Lock, _client.Client.lock)
    election = _returning(Election, _client.Client.election)
    sequence = _returning(Sequence, _client.Client.sequence)
    watch = _returning(Watch, _client.Client.watch)
