"""The client: its settings, operations on keys, and the way to all other features."""

import inspect
import os
import ssl
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import TypeVar

from . import _schema
from ._connection import read_endpoints
from ._dispatcher import Dispatcher
from ._errors import ConditionFailed, InvalidRequest, LockLost
from ._listings import list_keys, scan_bucket
from ._locks import Lock
from ._protocol import FRESH, Kind, Outcome
from ._schema import Request
from ._scripts import ScriptResult, run_script
from ._sequences import Sequence
from ._transactions import Transaction, run_transaction
from ._values import Entry, check_flags, seconds, to_bytes, to_text, ttl_ms, version
from ._watches import Watch

T = TypeVar("T")
LOCAL_ENDPOINTS = "127.0.0.1:2073,127.0.0.1:2083,127.0.0.1:2093"
TIMEOUT_S_MAX = 300
_IF_EXISTS, _IF_ABSENT, _IF_VALUE, _IF_REVISION = 1, 2, 4, 8


class Client:
    """A client of one cluster. Threads can share it. It connects at its first request.

    Args:
        endpoints: the nodes' --listen addresses, as a list or separated by commas. The default is
            KAHUNA_ENDPOINTS, or else the nodes of `kahuna local`.
        timeout: seconds for a request with all its retries.
        tls: turns on TLS, for example `ssl.create_default_context(cafile="ca.pem")`.
        user, password, token: a user with a password, or a token.
    """

    def __init__(
        self,
        endpoints: str | Iterable[str] | None = None,
        *,
        timeout: float = 10,
        tls: ssl.SSLContext | None = None,
        user: str = "",
        password: str = "",
        token: str = "",
    ) -> None:
        if endpoints is None:
            endpoints = os.environ.get("KAHUNA_ENDPOINTS", "").strip() or LOCAL_ENDPOINTS
        nodes = read_endpoints(endpoints, has_tls=tls is not None)
        if bool(user) != bool(password) or (user and token):
            raise InvalidRequest("pass either a user with a password, or a token")
        if tls is not None and not isinstance(tls, ssl.SSLContext):
            raise InvalidRequest("tls takes a context: ssl.create_default_context(cafile=...)")
        if not all(isinstance(each, (str, bytes)) for each in (user, password or token)):
            raise InvalidRequest("user, password and token are texts; is a variable unset?")
        credentials = to_bytes(user), to_bytes(password or token.strip("\ufeff \r\n"))
        timeout = seconds("timeout", timeout, most=TIMEOUT_S_MAX)
        self._dispatcher = Dispatcher(nodes, timeout, tls, credentials)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the connections and ends all watches. Locks that are still held expire."""
        self._dispatcher.close()

    @property
    def endpoint(self) -> str:
        """The node that gets the next request."""
        return self._dispatcher.endpoint

    def now(self) -> int:
        """Returns a version for `at` and `after` that follows all completed writes."""
        return self._dispatcher.ask(Request(kind=Kind.TIMESTAMP)).version

    def get(self, key: str, *, at: int | None = None) -> Entry | None:
        """Reads the key, now or `at` a version. Returns None if there is no such key."""
        request = Request(kind=Kind.GET, key=to_bytes(key))
        if at is not None:
            request.kind, request.at, request.body = Kind.READ, version(at), _schema.Read().encode()
        response = self._dispatcher.ask(request)
        found = response.outcome == Outcome.FOUND
        return Entry(key, response.value, response.revision) if found else None

    def put(
        self,
        key: str,
        value: str | bytes,
        *,
        ttl: float | None = None,
        keep_ttl: bool = False,
        if_absent: bool = False,
        if_exists: bool = False,
        if_value: str | bytes | None = None,
        if_revision: int | None = None,
    ) -> int:
        """Writes the key, to expire in `ttl` seconds. Returns its revision.

        Raises ConditionFailed unless all `if_` arguments hold.
        """
        check_flags(keep_ttl=keep_ttl, if_absent=if_absent, if_exists=if_exists)
        if ttl is not None and keep_ttl:
            raise InvalidRequest("ttl and keep_ttl exclude each other")
        if if_absent and if_exists:
            raise InvalidRequest("if_absent and if_exists exclude each other")
        request = Request(kind=Kind.SET, key=to_bytes(key), value=to_bytes(value))
        if ttl is not None or keep_ttl:
            request.kind, request.body = Kind.PUT, _schema.Put(ttl_ms(ttl), keep_ttl).encode()
        request.flags = (_IF_ABSENT if if_absent else 0) | (_IF_EXISTS if if_exists else 0)
        return self._write_if(request, if_value, if_revision).revision

    def delete(
        self, key: str, *, if_value: str | bytes | None = None, if_revision: int | None = None
    ) -> bool:
        """Returns False if there was no such key. Raises ConditionFailed as put() does."""
        request = Request(kind=Kind.DELETE, key=to_bytes(key))
        return self._write_if(request, if_value, if_revision).outcome == Outcome.DONE

    def add(self, key: str, amount: int = 1) -> int:
        """Adds to a decimal 64-bit number and returns the sum. An absent key counts as 0."""
        request = Request(kind=Kind.ADD, key=to_bytes(key), body=_schema.Add(amount).encode())
        return _schema.Added.decode(self._dispatcher.ask(request).body).value

    def extend(self, key: str, ttl: float | None) -> bool:
        """Lets the key expire in `ttl` seconds, or never. Returns False if there is no such key."""
        body = _schema.Extend(ttl_ms(ttl)).encode()
        request = Request(kind=Kind.EXTEND, key=to_bytes(key), body=body)
        return self._dispatcher.ask(request).outcome == Outcome.DONE

    def keys(self, prefix: str = "", *, at: int | None = None) -> Iterator[str]:
        """Yields all keys that begin with `prefix`, in order, as of one moment."""
        snapshot = self.now() if at is None else version(at)
        yield from list_keys(self._dispatcher, to_bytes(prefix), snapshot)

    def scan(self, bucket: str, *, at: int | None = None) -> Iterator[Entry]:
        """Yields the entries directly in a bucket, in order, as of one moment.

        The buckets "a" and "a/" hold "a/b", but not "a/b/c".
        """
        yield from scan_bucket(
            self._dispatcher, to_bytes(bucket), FRESH if at is None else version(at)
        )

    def lock(
        self,
        name: str,
        *,
        ttl: float = 10,
        wait: float | None = None,
        shared: bool = False,
        on_lost: Callable[[LockLost], object] | None = None,
    ) -> Lock:
        """Returns a lock that `with` acquires, renews and releases.

        Args:
            ttl: seconds for which the lock outlives a holder that has died.
            wait: seconds to wait for other holders; None sets no limit, and 0 tries once.
            shared: hold it together with other shared holders.
            on_lost: called once if the hold ends early, usually from the renewing thread.
        """
        check_flags(shared=shared)
        return Lock(self._dispatcher, name, ttl=ttl, wait=wait, shared=shared, on_lost=on_lost)

    def sequence(self, name: str) -> Sequence:
        """Returns a handle of the sequence, without a request."""
        return Sequence(self._dispatcher, name)

    def transaction(self, body: Callable[[Transaction], T], *, timeout: float | None = None) -> T:
        """Runs `body` as a serializable transaction and returns its result.

        After a conflict `body` runs again, until `timeout` seconds are over: then Conflict is
        raised. An exception from `body` discards its writes.
        """
        if inspect.iscoroutinefunction(body) or inspect.isgeneratorfunction(body):
            raise InvalidRequest("the body would never run: pass a function without async or yield")
        return run_transaction(self._dispatcher, body, self._timeout(timeout))

    def run(
        self,
        script: str,
        parameters: Mapping[str, str | bytes | int] | None = None,
        *,
        timeout: float | None = None,
    ) -> ScriptResult:
        """Runs a script, which sees each parameter as the text `@name`. Raises ScriptError.

        Conflicts are retried as in transaction().
        """
        return run_script(self._dispatcher, script, parameters or {}, self._timeout(timeout))

    def watch(self, key: str, *, prefix: bool = False, after: str | int | None = None) -> Watch:
        """Reports changes from this call on, or `after` an event's token or a version."""
        check_flags(prefix=prefix)
        return Watch(self._dispatcher, key, prefix, after)

    def _timeout(self, timeout: float | None) -> float:
        if timeout is None:
            return self._dispatcher.timeout
        return seconds("timeout", timeout, most=TIMEOUT_S_MAX)

    def _write_if(
        self, request: Request, value: str | bytes | None, revision: int | None
    ) -> _schema.Response:
        if value is not None:
            request.flags |= _IF_VALUE
            request.compare_value = to_bytes(value)
        if revision is not None:
            request.flags |= _IF_REVISION
            request.compare_revision = revision
        response = self._dispatcher.ask(request)
        if request.flags and response.outcome != Outcome.DONE:
            raise ConditionFailed(f"the condition on {to_text(request.key)!r} does not hold")
        return response
