"""The HTML report of a failed test, which WEIR_REPORT_DIR asks for."""

import os
import re
import secrets
from collections.abc import Iterable
from pathlib import Path

from weir_testing import _http

# It is resolved before a test can change the working directory.
_DIRECTORY = Path(text).absolute() if (text := os.environ.get("WEIR_REPORT_DIR")) else None

#: The reports of the brokers that the current test has stopped. None outside of pytest.
stopped: list[str | Exception] | None = None


def _fetch(url: str) -> str | Exception:
    try:
        found = _http.request("POST", f"{url}/report/get?timeout_ms=2000", {}, timeout=3)
        return str(found["html"])
    except Exception as error:
        return error


def keep(url: str) -> None:
    """Keep the report of a broker that is about to stop: its test can still fail."""
    if _DIRECTORY and stopped is not None:
        stopped.append(_fetch(url))


def save(test: str, urls: Iterable[str]) -> str:
    """Save a report for each broker, and return a line about each. It never fails."""
    if not _DIRECTORY:
        return ""
    name = re.sub(r"\W+", "_", test, flags=re.ASCII)[-100:]
    lines = ""
    for page in [*(stopped or []), *map(_fetch, urls)]:
        path = _DIRECTORY / f"{name}-{secrets.token_hex(4)}.html"
        try:
            if isinstance(page, Exception):
                raise page
            _DIRECTORY.mkdir(parents=True, exist_ok=True)
            path.write_text(page, encoding="utf-8")
            lines += f"report of the Kafka broker: {path}\n"
        except Exception as error:
            lines += f"cannot save the report of the Kafka broker: {error}\n"
    return lines
