"""Records, and their encoding in JSON."""

import base64
import json
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from typing import Any, NamedTuple, Required, TypedDict

from weir_testing._control import needs_control
from weir_testing._http import AS_TEXT, to_text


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
        """The decoded value if it was read with ``readable``, or else ``None``.

        Plain JSON is decoded only in a topic without a schema: a deserializer would reject it.
        """
        return self._detail("readable_value")

    def _detail(self, name: str) -> Any:
        if name not in vars(self):
            raise needs_control(f"Record.{name}")
        return vars(self)[name]


class NewRecord(TypedDict, total=False):
    """A record for :meth:`Weir.produce_many`. The fields are those of :meth:`Weir.produce`."""

    value: Required[object]
    key: object
    headers: Mapping[str, object] | Iterable[tuple[str, object]] | None
    partition: int | None
    timestamp: int | datetime | None


class Written(NamedTuple):
    """Where a record was written."""

    partition: int
    offset: int


def parse_record(found: Mapping[str, Any], *, plain_json: bool = False) -> Record:
    """Convert a record of the control API."""
    key, value = decode(found["key_base64"]), decode(found["value_base64"])
    record = Record(found["topic"], found["partition"], found["offset"], key, value)
    vars(record).update(headers=found["headers"], timestamp=found["timestamp"])
    vars(record).update(readable_key=found.get("key"), readable_value=found.get("value"))
    if plain_json and value and record.readable_value is None:
        with suppress(ValueError, RecursionError):
            vars(record).update(readable_value=json.loads(value.decode()))
    return record


def check_record(index: int, record: object) -> None:
    """Reject a bare value or a misspelled field, which would write a different record."""
    fields = NewRecord.__required_keys__ | NewRecord.__optional_keys__
    if not isinstance(record, Mapping) or "value" not in record or record.keys() - fields:
        raise TypeError(
            f"cannot write record {index}, {record!r:.200}: pass a dict with value, and optionally "
            "key, headers, partition and timestamp"
        )


def encode_record(record: NewRecord, *, readable: bool) -> dict[str, object]:
    """Convert a record for the control API."""
    timestamp = record.get("timestamp")
    if isinstance(timestamp, datetime):
        timestamp = round(timestamp.timestamp() * 1000)
    return {
        **_data_field("key", record.get("key"), readable=readable),
        **_data_field("value", record["value"], readable=readable),
        "headerList": [
            {"name": name, "valueBase64": data} for name, data in encode_headers(record)
        ],
        "partition": record.get("partition"),
        "timestamp": timestamp,
    }


def encode_headers(record: NewRecord) -> list[tuple[str, str | None]]:
    """Return the names of a record's headers, with their values in Base64."""
    headers = record.get("headers") or ()
    pairs = headers.items() if isinstance(headers, Mapping) else headers
    return [(name, encode(data)) for name, data in pairs]


def _data_field(name: str, data: object, *, readable: bool) -> dict[str, object]:
    """Return the field of a key or a value for the control API."""
    if readable and not isinstance(data, (bytes, bytearray, memoryview)):
        return {name: data}
    return {f"{name}_base64": encode(data)}


def encode(data: object) -> str | None:
    """Return the Base64 of bytes, of text as UTF-8, or of another object as JSON."""
    if data is None:
        return None
    if isinstance(data, AS_TEXT):
        data = to_text(data)
    if not isinstance(data, (bytes, bytearray, memoryview)):
        data = (data if isinstance(data, str) else json.dumps(data, default=to_text)).encode()
    return base64.b64encode(bytes(data)).decode()


def decode(data: str | None) -> bytes | None:
    """Return the bytes of Base64."""
    return None if data is None else base64.b64decode(data)
