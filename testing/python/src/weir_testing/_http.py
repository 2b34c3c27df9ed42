"""Sends requests to the broker.

It connects directly, because variables such as HTTP_PROXY can name a proxy that does not know the
addresses of this machine.
"""

import json
from datetime import date, time
from decimal import Decimal
from typing import Any
from urllib.parse import urlsplit
from uuid import UUID

from weir_testing import _pool
from weir_testing._awaitable import hint, interruptible
from weir_testing._errors import WeirError

__tracebackhide__ = True  # pytest shows the test's line, not this module's source

TIMEOUT = 60


class TimedOutError(WeirError):
    """The broker has given up waiting."""


#: The types that JSON lacks, and whose text the broker accepts for a schema's logical types.
AS_TEXT = (Decimal, UUID, date, time)


def to_text(value: object) -> str:
    """Convert a value of ``AS_TEXT``. A decimal is not a JSON number, which readers would round."""
    if not isinstance(value, AS_TEXT):
        raise TypeError(f"cannot write a {type(value).__name__} as JSON: convert it, or pass bytes")
    if isinstance(value, (date, time)):
        return value.isoformat()
    return f"{value:f}" if isinstance(value, Decimal) else str(value)


def request(
    method: str,
    url: str,
    body: object = None,
    content_type: str = "application/json",
    accept: str = "*/*",
    timeout: float = TIMEOUT,
) -> Any:
    """Send a request whose body is JSON, and return the JSON of the response."""
    text = None if body is None else json.dumps(body, default=to_text)
    answer = send(method, url, text, content_type, accept, timeout)
    return json.loads(answer) if answer else None


def send(
    method: str,
    url: str,
    text: str | None,
    content_type: str = "application/json",
    accept: str = "*/*",
    timeout: float = TIMEOUT,
) -> bytes:
    """Send a request once, and return the body of the response if its type is JSON."""
    headers = {"Accept": accept}
    if text is not None:
        headers["Content-Type"] = content_type
    connection = _pool.take(url, timeout)
    try:
        try:
            try:
                connection.request(method, url.partition(urlsplit(url).netloc)[2], text, headers)
            except ConnectionError:
                # The broker stops reading a request that is too large, and its response says so.
                if connection.sock is None:
                    raise
            interruptible(connection.sock)
            response = connection.getresponse()
            answer = response.read()
        finally:
            interruptible(None)
    except BaseException as error:
        connection.close()  # or the next request would get this one's response
        if isinstance(error, OSError):
            raise WeirError(f"{url} does not respond: {error}") from error
        raise
    _pool.keep(url, connection)
    is_json = "json" in response.headers.get("Content-Type", "")
    if response.status >= 300:
        found = json.loads(answer) if is_json else {}
        message = found.get("message") or found.get("error") or answer.decode().strip()
        if response.status == 504:
            raise TimedOutError(message + hint())
        if "unknown field" in message:
            message += "; the weir binary may be older than this package"
        raise WeirError(message)
    return answer if is_json else b""
