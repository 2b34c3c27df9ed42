"""Keeps idle HTTP connections for later requests.

1. A connection belongs either to the pool or to one request, so threads never share one.
2. A request is never sent again, because the broker may have done its work. So the pool hands out
   only connections that are open, and that the broker is not about to close.
3. The pool is bounded, also if nobody says that a broker has ended.
"""

import atexit
import os
import ssl
import threading
import time
from http.client import HTTPConnection, HTTPSConnection
from typing import NamedTuple
from urllib.parse import urlsplit

_MAX_IDLE = 8
_MAX_IDLE_SECONDS = 30  # the broker closes a connection after two minutes


class _Idle(NamedTuple):
    origin: tuple[str, str]
    connection: HTTPConnection
    since: float


_lock = threading.Lock()
_idle: list[_Idle] = []  # the oldest is first


def take(url: str, timeout: float) -> HTTPConnection:
    """Return an idle connection, or a new one. The caller closes it, or passes it to ``keep``."""
    while idle := _pop(url):
        if time.monotonic() - idle.since < _MAX_IDLE_SECONDS and _is_open(idle.connection):
            idle.connection.sock.settimeout(timeout)
            return idle.connection
        idle.connection.close()
    scheme, host = urlsplit(url)[:2]
    return (HTTPSConnection if scheme == "https" else HTTPConnection)(host, timeout=timeout)


def keep(url: str, connection: HTTPConnection) -> None:
    """Take back a connection whose response was read completely."""
    if connection.sock is None:  # the response has closed it
        return
    with _lock:
        _idle.append(_Idle(urlsplit(url)[:2], connection, time.monotonic()))
        if len(_idle) > _MAX_IDLE:
            _idle.pop(0).connection.close()


def close(url: str) -> None:
    """Close the idle connections to a server."""
    while idle := _pop(url):
        idle.connection.close()


def _pop(url: str) -> _Idle | None:
    origin = urlsplit(url)[:2]
    with _lock:
        for index in reversed(range(len(_idle))):
            if _idle[index].origin == origin:
                return _idle.pop(index)
    return None


def _is_open(connection: HTTPConnection) -> bool:
    """Return whether there is nothing to read, not even the end of the stream."""
    try:
        connection.sock.setblocking(False)
        connection.sock.recv(1)
    except OSError as error:
        return isinstance(error, (BlockingIOError, ssl.SSLWantReadError))
    return False


@atexit.register
def _close_all() -> None:
    global _lock, _idle
    closing, _idle = _idle, []
    _lock = threading.Lock()  # in a fork, the thread that holds the old lock does not exist
    for idle in closing:
        idle.connection.close()


# A fork would read its parent's responses. Closing its copies leaves the parent's open.
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_close_all)
