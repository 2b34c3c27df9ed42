"""Calls the operations of the control API, which docs/reference/control.md describes."""

import dataclasses
from collections.abc import Mapping
from typing import Any

from weir_testing import _http
from weir_testing._errors import WeirError

__tracebackhide__ = True  # pytest shows the test's line, not this module's source

#: The default limit of an operation, in seconds.
TIMEOUT = 30

_MAX_TIMEOUT = 1_000_000  # the broker takes milliseconds that fit into 31 bits


class Control:
    """A client of the control API."""

    def __init__(self, url: str) -> None:
        self._url = url

    def call(self, operation: str, timeout: float = TIMEOUT, **fields: object) -> Any:
        """Run an operation with the fields that are not ``None``."""
        timeout = min(max(timeout, 0.001), _MAX_TIMEOUT)
        url = f"{self._url}/{operation}?timeout_ms={round(timeout * 1000)}"
        body = {name: value for name, value in fields.items() if value is not None}
        # The broker has to time out first, because its error says what it saw.
        return _http.request("POST", url, body, timeout=timeout + _http.TIMEOUT)


def needs_control(feature: str) -> WeirError:
    """Return the error for a broker without the control API."""
    return WeirError(
        f"{feature} needs the control API, and this broker has no control_url: use a newer weir, "
        "or add control_url to WEIR_ADDRESSES"
    )


def parse[T](kind: type[T], found: Mapping[str, Any]) -> T:
    """Fill a dataclass from a response, to which later brokers may add fields."""
    fields = dataclasses.fields(kind)  # type: ignore[arg-type]
    return kind(**{field.name: found[field.name] for field in fields})
