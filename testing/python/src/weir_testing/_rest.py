"""Creates topics, and writes and reads records, through the REST proxy of the broker."""

import json
import time
import uuid
from collections.abc import Iterable, Iterator, Mapping
from itertools import batched
from typing import Any
from urllib.parse import quote

from weir_testing._errors import WeirError
from weir_testing._http import request, send
from weir_testing._records import NewRecord, Record, Written, decode, encode, encode_headers

_CONSUMER = "application/vnd.kafka.v2+json"
_BINARY = "application/vnd.kafka.binary.v2+json"

# The proxy reads only so many records ahead of its responses, which are read after the request.
_MAX_RECORDS = 1000


class RestProxy:
    """A client of a REST proxy."""

    def __init__(self, url: str) -> None:
        self._url = url
        self._cluster = ""

    def create_topic(self, name: str, partitions: int, config: Mapping[str, str]) -> None:
        """Create a topic."""
        configs = [{"name": key, "value": value} for key, value in config.items()]
        body = {"topic_name": name, "partitions_count": partitions, "configs": configs}
        request("POST", f"{self._cluster_url()}/topics", body)

    def produce(self, topic: str, records: Iterable[NewRecord]) -> list[Written]:
        """Write records, and return their positions in the same order."""
        lines = [json.dumps(_encode_record(record)) for record in records]
        url = f"{self._cluster_url()}/topics/{quote(topic, '')}/records"
        written: list[Written] = []
        for batch in batched(lines, _MAX_RECORDS, strict=False):
            for result in map(json.loads, send("POST", url, "\n".join(batch)).splitlines()):
                if result["error_code"] != 200:
                    raise WeirError(f"{topic}: record {len(written)}: {result['message']}")
                written.append(Written(result["partition_id"], result["offset"]))
        return written

    def wait_for_records(self, topic: str, count: int, timeout: float) -> list[Record]:
        """Read a topic until it has enough records. If count is not 0, it need not exist yet."""
        end = time.monotonic() + timeout
        while True:
            found, reason = [], ""
            try:
                found = self._records(topic)
            except WeirError as error:
                if not count:
                    raise
                reason = f": {error}"
            if len(found) >= count:
                return found
            if time.monotonic() > end:
                raise WeirError(
                    f"topic {topic} has {len(found)} records instead of {count}{reason}"
                )
            time.sleep(0.05)

    def _records(self, topic: str) -> list[Record]:
        url = f"{self._url}/topics/{quote(topic, '')}/partitions"
        ends = {}
        for found in request("GET", url):
            partition = found["partition"]
            offsets = request("GET", f"{url}/{partition}/offsets")
            if offsets["beginning_offset"] < offsets["end_offset"]:
                ends[partition] = offsets["end_offset"]
        if not ends:
            return []
        group = f"{self._url}/consumers/weir-testing-{uuid.uuid4()}"
        # By default, a request for records lasts until its timeout.
        settings = {"format": "binary", "auto.offset.reset": "earliest", "fetch.min.bytes": "1"}
        instance = request("POST", group, settings, _CONSUMER)["instance_id"]
        consumer = f"{group}/instances/{instance}"
        try:
            partitions = [{"topic": topic, "partition": partition} for partition in ends]
            request("POST", f"{consumer}/assignments", {"partitions": partitions}, _CONSUMER)
            return sorted(self._read(consumer, ends), key=lambda r: (r.partition, r.offset))
        finally:
            request("DELETE", consumer)

    def _read(self, consumer: str, ends: dict[int, int]) -> Iterator[Record]:
        while ends:
            batch = request("GET", f"{consumer}/records?timeout=1000", accept=_BINARY)
            if not batch:
                return  # the partitions end with markers of transactions
            for found in batch:
                partition, offset = found["partition"], found["offset"]
                if partition in ends and offset < ends[partition]:
                    yield Record(
                        found["topic"],
                        partition,
                        offset,
                        decode(found["key"]),
                        decode(found["value"]),
                    )
                if offset + 1 >= ends.get(partition, 0):
                    ends.pop(partition, None)

    def _cluster_url(self) -> str:
        if not self._cluster:
            self._cluster = request("GET", f"{self._url}/v3/clusters")["data"][0]["cluster_id"]
        return f"{self._url}/v3/clusters/{self._cluster}"


def _encode_record(record: NewRecord) -> dict[str, Any]:
    body: dict[str, Any] = {
        "headers": [{"name": name, "value": data} for name, data in encode_headers(record)]
    }
    for field in "key", "value":
        if (data := record.get(field)) is not None:
            body[field] = {"type": "BINARY", "data": encode(data)}
    if (partition := record.get("partition")) is not None:
        body["partition_id"] = partition
    elif "key" not in body:
        body["partition_id"] = 0  # as in the control API; the proxy would spread such records
    return body
