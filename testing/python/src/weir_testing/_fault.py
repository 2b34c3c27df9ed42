"""Injected faults, and the check that they have fired."""

import logging
from collections.abc import Iterable
from typing import Any

from weir_testing._awaitable import in_thread
from weir_testing._control import TIMEOUT, Control
from weir_testing._errors import WeirError

__tracebackhide__ = True  # pytest shows the test's line, not this module's source

#: The faults of this process that were not removed.
active: list[Fault] = []


class Fault:
    """A fault that :meth:`Weir.fault` has injected. A ``with`` statement removes it at its end."""

    def __init__(self, control: Control, fault_id: int, optional: bool) -> None:
        #: Whether the fault may stay without hits.
        self.optional = optional
        self._control = control
        self._id = fault_id
        self._last: Any = None  # the state at the removal, which outlives the broker
        active.append(self)

    @property
    def hits(self) -> int:
        """How often the fault has fired. It also works after the removal."""
        return int((self._last or self._control.call("faults/get", id=self._id))["hits"])

    def wait(self, hits: int = 1, timeout: float = TIMEOUT) -> None:
        """Wait until the fault has fired at least so many times."""
        if not self._last:
            self._control.call("faults/get", timeout, id=self._id, hits=hits)
        elif self.hits < hits:
            raise WeirError(f"removed before it had {hits} hits: {self._last['description']}")

    async def wait_async(self, hits: int = 1, timeout: float = TIMEOUT) -> None:
        """Like :meth:`wait`, but other asyncio tasks keep running."""
        await in_thread(lambda: self.wait(hits, timeout))

    def remove(self) -> None:
        """Remove the fault and end its delays. Further calls have no effect.

        :raises AssertionError: if the fault never fired and is not optional
        """
        try:
            active.remove(self)
        except ValueError:
            return
        self._last = self._control.call("faults/remove", id=self._id)
        if not self.optional and not self.hits:
            raise AssertionError(
                f"a fault never fired: {self._last['description']}. If that is expected, pass "
                "optional=True"
            )

    def __enter__(self) -> Fault:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        remove_all([self], has_failed=kind is not None)


def added_through(control: Control | None) -> list[Fault]:
    """Return the active faults of one client."""
    return [fault for fault in active if fault._control is control]


def remove_all(faults: Iterable[Fault], has_failed: bool = False) -> None:
    """Remove all faults. Only a test's first failure is raised, and later ones are logged."""
    errors: list[Exception] = []
    for fault in faults:
        try:
            fault.remove()
        except (AssertionError, WeirError) as error:
            errors.append(error)
    for later in errors if has_failed else errors[1:]:
        logging.getLogger("weir_testing").warning("%s", later)
    if errors and not has_failed:
        raise errors[0]
