"""Runs the program, and keeps its log."""

import json
import logging
import os
import re
import subprocess
import threading
import time
import warnings
import weakref
from collections import deque
from typing import IO, Any, cast

from weir_testing._errors import WeirError
from weir_testing._program import explain

_STOP_SECONDS = 10

#: The variables that configure the tests, and so are never dropped.
_OWN_VARIABLES = {
    "WEIR_ADDRESSES",
    "WEIR_BINARY",
    "WEIR_KEEP_FAILED",
    "WEIR_REPORT_DIR",
    "WEIR_TEST_TIMING",
}

#: A new broker avoids these ports, to which a client that a test has leaked still connects. Threads
#: only extend it by a list and copy it, which is atomic. A lock could stay held in a fork.
_used_ports: deque[str] = deque(maxlen=4000)

#: All processes that this one has started.
processes: weakref.WeakSet[Process] = weakref.WeakSet()


class Process:
    """A process that ends when its standard input is closed, also if the test is killed."""

    def __init__(self, command: list[str], timeout: float, inherit_env: bool = False) -> None:
        self.log = Log()
        environment = os.environ if inherit_env else _environment(self.log)
        try:
            # Without buffers, a fork can close its copy of standard input at any time.
            self._popen = subprocess.Popen(
                command,
                bufsize=0,
                env={**environment, "WEIR_USED_PORTS": ",".join(_used_ports.copy())},
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
            )
        except OSError as error:
            raise WeirError(explain(command[0], error)) from error
        processes.add(self)
        self.log.follow(cast(IO[bytes], self._popen.stderr))
        self.addresses = self._read_addresses(timeout)
        _used_ports.extend(re.findall(r":(\d+)(?:,|$)", self.addresses["bootstrap_servers"]))
        self._warn()

    def _warn(self) -> None:
        """Warn in the caller's thread, where pytest collects warnings and filters apply."""
        self.log.read()
        while self.log.config_warnings:
            warnings.warn(self.log.config_warnings.popleft(), stacklevel=4)

    def _read_addresses(self, timeout: float) -> dict[str, Any]:
        is_late = threading.Event()

        def kill() -> None:
            is_late.set()
            self._popen.kill()

        timer = threading.Timer(timeout, kill)
        timer.daemon = True  # or else Python waits for the timer after Ctrl-C
        timer.start()
        try:
            line = cast(IO[bytes], self._popen.stdout).readline()
        finally:
            timer.cancel()
        if line.startswith(b"{") and not is_late.is_set():
            return cast("dict[str, Any]", json.loads(line))
        self._end()  # the error has the warnings, which -W error would raise in its place
        if is_late.is_set():
            reason = f"was not ready after {timeout} seconds"
        elif line:
            reason = f"may be another program, because it printed {line!r} instead of addresses"
        elif self._popen.returncode < 0:
            reason = f"was terminated by signal {-self._popen.returncode}"
        else:
            reason = "did not start"
        raise WeirError(f"weir {reason}: {str(self.log) or 'its log is empty'}")

    def stop(self) -> None:
        """End the process. It removes its files."""
        self._end()
        self._warn()

    def _end(self) -> None:
        end: Any
        for end in (self.close_input, self._popen.terminate, self._popen.kill):
            end()
            try:
                self._popen.wait(_STOP_SECONDS)
                break
            except subprocess.TimeoutExpired:
                pass
        self.log.read()
        cast(IO[bytes], self._popen.stdout).close()

    def close_input(self) -> None:
        """Close this process's end of the pipe. The broker ends when all ends are closed."""
        cast(IO[bytes], self._popen.stdin).close()


class Log:
    """The newest lines that a process has written to standard error."""

    _lines_kept = 10_000

    def __init__(self) -> None:
        self._lines: deque[str] = deque(maxlen=self._lines_kept)
        self.length = 0
        #: The lines about mistaken configs, which matter to tests that pass too.
        self.config_warnings: deque[str] = deque()
        self._pipe: IO[bytes] | None = None  # until the process has closed it
        self._partial = b""  # the last line, while it is incomplete
        self._lock = threading.Lock()
        self._owner = os.getpid()

    def follow(self, pipe: IO[bytes]) -> None:
        """Keep emptying a pipe, because the broker waits while it is full."""
        os.set_blocking(pipe.fileno(), False)
        self._pipe = pipe
        threading.Thread(target=self._poll, name="weir log", daemon=True).start()

    def _poll(self) -> None:
        # A thread that blocks in a read could hold a line that since() cannot see yet.
        while self._pipe:
            self.read()
            time.sleep(0.01)

    def read(self) -> None:
        """Take what the process has written so far. It never waits for more."""
        if os.getpid() != self._owner:  # a fork would take its parent's lines
            return
        with self._lock:
            while self._pipe and (data := cast("bytes | None", self._pipe.read())) is not None:
                if not data:
                    self._pipe.close()
                    self._pipe, data = None, b"\n" if self._partial else b""
                *lines, self._partial = (self._partial + data).split(b"\n")
                for line in (each.decode("utf-8", "replace").rstrip() for each in lines):
                    self.add(line)
                    if "WARN" in line and "(set by " in line:
                        self.config_warnings.append(line)

    def add(self, line: str) -> None:
        """Keep a line."""
        self._lines.append(line)
        self.length += 1

    def since(self, length: int) -> str:
        """Return the lines that came after the log had this length."""
        self.read()
        lines = list(self._lines)
        return "\n".join(lines[max(0, len(lines) - (self.length - length)) :])

    def __str__(self) -> str:
        return self.since(0)


def brief(log: str) -> str:
    """Remove the routine lines, which would hide a summary. The broker's address is not routine."""
    return re.sub(r'(?m)^\S+ level=(INFO|DEBUG) (?!msg="ready: |.* finding=).*\n?', "", log)


def _environment(log: Log) -> dict[str, str]:
    """Leave out the variables that are meant for the application or the developer's own broker."""
    dropped = sorted(
        name
        for name in os.environ.keys() - _OWN_VARIABLES
        if name.startswith(("KAFKA_", "WEIR_")) or name == "CLUSTER_ID"
    )
    if dropped:
        notice = (
            f"weir-testing: the broker does not get the variables {', '.join(dropped)}; to pass "
            "them, use the option inherit_env"
        )
        logging.getLogger("weir_testing").warning(notice)
        log.add(notice)
    return {name: value for name, value in os.environ.items() if name not in dropped}


def _close_inputs() -> None:
    for process in processes:
        process.close_input()


# Without this, a fork that outlives the test would keep the broker alive.
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_close_inputs)
