"""The mistakes of clients that a broker has seen, which docs/troubleshooting.md explains."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from weir_testing import _http

#: The control_url of each broker that this process uses.
urls: set[str] = set()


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
    """Return the findings as text. The broker also logs the new ones.

    It never fails, and waits only briefly: the broker may be stopped, frozen, or too old.
    """
    try:
        found = _http.request("POST", f"{url}/findings/list?timeout_ms=2000", {}, timeout=3)
        return str(found["text"])
    except Exception:
        return ""
