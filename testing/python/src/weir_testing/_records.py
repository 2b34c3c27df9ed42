"""Records, and their encoding in JSON."""

from __future__ import annotations

import base64
import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

from weir_testing._control import needs_control


@dataclass(frozen=True)
class Record:
    """A record of a topic.

    The properties are not fields, so they do not count in comparisons.
    """

    topic: str
    partition: int
    offset: int
    key: bytes | None
    value: bytes | None

    @property
    def headers(self) -> list[tuple[str, bytes | None]]:
        """The names and values of the headers, in order. A name can occur more than once."""
        return [(h["key"], decode(h["value_base64"])) for h in self._detail("headers")]

    @property
    def timestamp(self) -> int:
        """The milliseconds since 1970."""
        return int(self._detail("timestamp"))

    @property
    def readable_key(self) -> Any:
        """The decoded key if it has a schema and was read with ``readable``, or else ``None``."""
        return self._detail("readable_key")

    @property
    def readable_value(self) -> Any:
        """The decoded value if it has a schema and was read with ``readable``, or else ``None``."""
        return self._detail("readable_value")

    def _detail(self, name: str) -> Any:
        if name not in vars(self):
            raise needs_control(f"Record.{name}")
        return vars(self)[name]


class Written(NamedTuple):
    """Where a record was written."""

    partition: int
    offset: int


def parse_record(found: Mapping[str, Any]) -> Record:
    """Convert a record of the control API."""
    key, value = decode(found["key_base64"]), decode(found["value_base64"])
    record = Record(found["topic"], found["partition"], found["offset"], key, value)
    vars(record).update(headers=found["headers"], timestamp=found["timestamp"])
    vars(record).update(readable_key=found.get("key"), readable_value=found.get("value"))
    return record


def data_field(name: str, data: object, *, readable: bool) -> dict[str, object]:
    """Return the field of a key or a value for the control API."""
    if readable and not isinstance(data, (bytes, bytearray, memoryview)):
        return {name: data}
    return {f"{name}_base64": encode(data)}


def encode(data: object) -> str | None:
    """Return the Base64 of bytes, of text as UTF-8, or of another object as JSON."""
    if data is None:
        return None
    if not isinstance(data, (bytes, bytearray, memoryview)):
        data = (data if isinstance(data, str) else json.dumps(data)).encode()
    return base64.b64encode(bytes(data)).decode()


def decode(data: str | None) -> bytes | None:
    """Return the bytes of Base64."""
    return None if data is None else base64.b64decode(data)
