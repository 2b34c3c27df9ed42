"""Makes the blocking waits awaitable."""

import asyncio
import socket
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from contextvars import ContextVar


class _Wait:
    """Lets the event loop interrupt the requests of a thread."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._connection: socket.socket | None = None
        self._is_cancelled = False

    def use(self, connection: socket.socket | None) -> None:
        with self._lock:
            self._connection = None if self._is_cancelled else connection
            if self._is_cancelled:
                self._is_cancelled = False  # later requests only clean up
                raise asyncio.CancelledError

    def cancel(self) -> None:
        with self._lock, suppress(OSError):  # the broker may have closed the connection
            self._is_cancelled = True
            if self._connection:
                self._connection.shutdown(socket.SHUT_RDWR)


_current: ContextVar[_Wait | None] = ContextVar("wait", default=None)


async def in_thread[T](blocking: Callable[[], T]) -> T:
    """Run a wait without blocking the event loop. A cancellation ends it in the broker too."""
    wait = _Wait()
    # The loop's own executor is small, and the application needs it to resolve addresses.
    executor = ThreadPoolExecutor(1, "weir wait", _current.set, (wait,))
    try:
        return await asyncio.get_running_loop().run_in_executor(executor, blocking)
    finally:
        wait.cancel()
        executor.shutdown(wait=False)


def interruptible(connection: socket.socket | None) -> None:
    """Set the connection that a cancellation shuts down. Raise if the wait was cancelled."""
    if wait := _current.get():
        wait.use(connection)


def hint() -> str:
    """Explain a timeout, if this thread runs an event loop."""
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return ""
    return (
        "\nThis call has blocked the asyncio event loop, so no task could run. Await "
        "wait_caught_up_async, wait_positions_async, records_async or wait_async instead"
    )
