"""The mistakes of clients that a broker has seen, which docs/reference/findings.md explains."""

import os
import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from weir_testing import _http

#: The control_url of each broker that this process uses.
urls: set[str] = set()

#: A file descriptor of standard error that pytest does not capture.
uncaptured = 2


@dataclass(frozen=True)
class Finding:
    """A mistake of a client, such as ``starts-at-end``. It is a ``warning`` or a ``notice``."""

    name: str
    severity: str
    group: str | None
    topic: str | None
    transactional_id: str | None
    evidence: str
    fix: str


def parse_finding(found: Mapping[str, Any]) -> Finding:
    return Finding(
        found["name"],
        found["severity"],
        found.get("group"),
        found.get("topic"),
        found.get("transactionalId"),
        found["evidence"],
        found["fix"],
    )


def summary(url: str) -> str:
    """Return the broker's summary with a heading.

    It never fails, and waits only briefly: the broker may be stopped or frozen.
    """
    try:
        text = _http.request("POST", f"{url}/summary/get?timeout_ms=2000", {}, timeout=3)["text"]
    except Exception:
        return ""
    return f"summary of the Kafka broker:\n{text}" if text else ""


def keeps_failed() -> bool:
    """Return whether a failed test pauses."""
    return os.environ.get("WEIR_KEEP_FAILED") == "1"


def pause(report: str, control_urls: Iterable[str]) -> None:
    """Print a failed test's report, and keep its brokers running until the user interrupts."""
    consoles = " ".join(url.partition("/control/")[0] for url in control_urls)
    with open(uncaptured, "w", errors="replace", closefd=False) as out:
        out.write(
            f"\n{report}\nWEIR_KEEP_FAILED: the broker keeps running. Its console is at {consoles}"
            "\nPress Ctrl-C to end the tests.\n"
        )
    while True:
        time.sleep(1)
