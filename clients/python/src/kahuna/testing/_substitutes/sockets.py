"""The methods of a socket. Its real descriptor keeps options and the timeout, and never connects."""

import _socket
import errno
import importlib
import io
import itertools
import os
import socket
import types
from select import POLLOUT
from typing import Any

from .._cluster import ClusterEndpoint
from .._endpoints import Endpoint, LocalEndpoint, attach, endpoint_of, release
from .._hosts import LOCALHOST, LOOPBACK
from .._kernel import Thread, notify
from .._servers import Listener
from .drivers import advice_for, is_database_port
from .patching import prepares, replaces
from .polling import await_real, real_waiters

__tracebackhide__ = True
_Socket = _socket.socket
_listeners: dict[object, Listener] = {}  # by port or path
_new_listeners: list[Thread] = []  # these threads wait for one
_START_S_MAX = 5
_free_ports = itertools.count(32768)


def _error(number: int) -> OSError:
    return OSError(number, os.strerror(number))


def _open(thread: Thread, sock: Any, address: Any) -> Endpoint:
    """Another process may yet start the server. If none does, the address is a real service's."""
    kernel, hosts = thread.kernel, thread.kernel.hosts
    host, port = address[:2] if isinstance(address, tuple) else (address, 0)
    name = hosts.name_of(os.fsdecode(host))
    target, target_port = hosts.route(name, port)
    keys: list[object] = [port or name] if name == LOCALHOST or not port else []
    keys += [target_port] if target == LOCALHOST else []

    def find() -> Listener | None:
        return next((_listeners[key] for key in keys if key in _listeners), None)

    own, is_stream = (LOOPBACK, next(_free_ports)), sock.type == socket.SOCK_STREAM
    if is_stream and not find() and hosts.is_cluster(target, target_port):
        return ClusterEndpoint(thread, target, target_port, own, address)
    may_start = is_stream and keys and not is_database_port(port) and len(kernel.machines) > 2
    if may_start and keys[-1] not in kernel.pending_refusals:
        thread.wait(find, _new_listeners, _START_S_MAX)
    if is_stream and (listener := find()):
        return listener.connect(thread, f"{name}:{port}" if port else LOCALHOST, own, address)
    shown = f"{host if name == LOCALHOST else name}:{port}" if port else name
    reason = f"opens a real socket to {shown}", advice_for(hosts, name, port)
    if not may_start:
        raise kernel.refuse(*reason)
    if not kernel.has_had_crash:
        kernel.pending_refusals.setdefault(keys[-1], kernel.refusal(*reason))
    raise _error(errno.ECONNREFUSED)


@replaces(_Socket, "connect")
def _connect(thread: Thread, _: Any, sock: Any, address: Any) -> None:
    thread.kernel.check_running()
    earlier = endpoint_of(sock.fileno())
    if earlier and earlier.peer:
        is_done = earlier.events(thread.machine) & POLLOUT
        raise _error(earlier.connect_error() or (errno.EISCONN if is_done else errno.EALREADY))
    endpoint = attach(sock.fileno(), _open(thread, sock, address))
    if sock.gettimeout() == 0:
        raise _error(errno.EINPROGRESS)
    endpoint.wait(thread, lambda: endpoint.events(thread.machine) & POLLOUT, sock.gettimeout())
    if number := endpoint.connect_error():
        release(sock.fileno())
        raise _error(number)


@replaces(_Socket, "connect_ex")
def _connect_ex(thread: Thread, original: Any, sock: Any, address: Any) -> int:
    try:
        _connect(thread, original, sock, address)
    except OSError as error:
        return error.errno or errno.EAGAIN
    return 0


@replaces(_socket, "socketpair")
def _socketpair(_: Thread, original: Any, *args: Any) -> Any:
    pair = original(*args)
    for sock, endpoint in zip(pair, LocalEndpoint.pair("", "")):
        attach(sock.fileno(), endpoint)
    return pair


@replaces(_Socket, "bind")
def _bind(thread: Thread, __: Any, sock: Any, address: Any) -> None:
    if isinstance(address, tuple):
        address = LOOPBACK, address[1] or next(_free_ports)
    attach(sock.fileno(), Listener(thread.machine, address))


@replaces(_Socket, "listen")
def _listen(thread: Thread, original: Any, sock: Any, backlog: int = 0) -> None:
    if not endpoint_of(sock.fileno()):
        _bind(thread, original, sock, ("", 0))
    listener = endpoint_of(sock.fileno())
    if not isinstance(listener, Listener):
        raise _error(errno.EINVAL)
    thread.machine.on_death[id(listener)] = listener.close
    key = listener.own[1] if isinstance(listener.own, tuple) else listener.own
    _listeners[key] = listener
    thread.kernel.pending_refusals.pop(key, None)
    notify(_new_listeners)


@replaces(_Socket, "_accept")
def _accept(thread: Thread, _: Any, sock: Any) -> tuple[int, Any]:
    endpoint = (endpoint_of(sock.fileno()) or Endpoint()).accept(thread, sock.gettimeout())
    descriptor = _Socket(sock.family).detach()
    return descriptor, attach(descriptor, endpoint).peer


@replaces(_Socket, "send")
def _send(thread: Thread, _: Any, sock: Any, data: Any, flags: int = 0) -> int:
    if endpoint := endpoint_of(sock.fileno()):
        return endpoint.send(thread, bytes(memoryview(data)))
    return os.write(sock.fileno(), data)


@replaces(_Socket, "sendall")
def _sendall(thread: Thread, original: Any, sock: Any, data: Any, flags: int = 0) -> None:
    _send(thread, original, sock, data)


@replaces(_Socket, "sendmsg")
def _sendmsg(thread: Thread, original: Any, sock: Any, buffers: Any, *rest: Any) -> Any:
    if any(rest[:1]) or rest[2:]:  # the guard refuses it
        return original(sock, buffers, *rest)
    return _send(thread, original, sock, b"".join(buffers))


@replaces(_Socket, "recv")
def _recv(thread: Thread, _: Any, sock: Any, size: int, flags: int = 0) -> bytes:
    timeout = 0 if flags & _socket.MSG_DONTWAIT else sock.gettimeout()
    if endpoint := endpoint_of(sock.fileno()):
        return endpoint.receive(thread, size, flags, timeout)
    if sock.fileno() >= 0 and not await_real(thread, sock.fileno(), timeout):
        raise TimeoutError("timed out") if timeout else _error(errno.EAGAIN)
    return os.read(sock.fileno(), size)


@replaces(_Socket, "recv_into")
def _recv_into(
    thread: Thread, original: Any, sock: Any, buffer: Any, nbytes: int = 0, flags: int = 0
) -> int:
    with memoryview(buffer).cast("B") as view:
        data = _recv(thread, original, sock, nbytes or len(view), flags)
        view[: len(data)] = data
    return len(data)


@replaces(_Socket, "recvfrom")
def _recvfrom(thread: Thread, original: Any, sock: Any, *args: int) -> tuple[bytes, None]:
    return _recv(thread, original, sock, *args), None


@replaces(_Socket, "getsockopt")
def _getsockopt(_: Thread, original: Any, sock: Any, *args: int) -> Any:
    endpoint = endpoint_of(sock.fileno())
    if endpoint and args == (socket.SOL_SOCKET, socket.SO_ERROR):
        return endpoint.connect_error()
    return original(sock, *args)


@replaces(_Socket, "getsockname")
def _getsockname(_: Thread, original: Any, sock: Any) -> Any:
    return getattr(endpoint_of(sock.fileno()), "own", None) or original(sock)


@replaces(_Socket, "getpeername")
def _getpeername(_: Thread, original: Any, sock: Any) -> Any:
    return getattr(endpoint_of(sock.fileno()), "peer", None) or original(sock)


@replaces(_Socket, "shutdown")
def _shutdown(_: Thread, original: Any, sock: Any, how: int) -> None:
    endpoint = endpoint_of(sock.fileno())
    if not endpoint:
        original(sock, how)
    elif how == socket.SHUT_WR:
        endpoint.end_writes()
    else:
        endpoint.close()


@replaces(_socket, "dup")
@replaces(os, "dup")
def _dup(_: Thread, original: Any, descriptor: int) -> Any:
    if endpoint := endpoint_of(descriptor):
        endpoint.descriptors += 1
    return original(descriptor)


def _close(sock: socket.socket) -> None:
    """An ended thread also calls this, when it drops its thread-local objects."""
    release(sock.fileno())
    notify(real_waiters)
    _Socket.close(sock)


@prepares
def _prepare(_: list[Any]) -> None:
    kind: Any = socket.socket
    kind._real_close = kind.__del__ = _close
    kind.sendfile = kind._sendfile_use_send
    # The native reader of makefile() would hold a native lock while it waits.
    reader = importlib.import_module("_pyio").BufferedReader
    vars(socket)["io"] = types.SimpleNamespace(**vars(io) | {"BufferedReader": reader})
