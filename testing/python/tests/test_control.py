import dataclasses
import json
import math
import os
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path
from queue import Queue
from threading import Event
from typing import Any
from uuid import UUID

import pytest
from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.admin import AdminClient, ConfigResource  # type: ignore[attr-defined]

from weir_testing import NewRecord, Record, Weir, WeirError
from weir_testing._http import request

TIMEOUT = 60


@contextmanager
def consuming(kafka: Weir) -> Iterator[Queue[object]]:
    """Run a member of the group billing, which commits each record before it reports it."""
    values: Queue[object] = Queue()
    stop = Event()
    config = {"group.id": "billing", "client.id": "app", "heartbeat.interval.ms": 50}

    def run() -> None:
        with closing(Consumer({**kafka.client_config, **config, "enable.auto.commit": False})) as c:
            c.subscribe(["orders"])
            while not stop.is_set():
                if message := c.poll(0.05):
                    c.commit(message=message, asynchronous=False)
                    values.put(message.value())

    with ThreadPoolExecutor() as pool:
        running = pool.submit(run)
        try:
            yield values
        finally:
            stop.set()
            running.result()


def test_readable_records(kafka_broker: Weir) -> None:
    order = {"type": "record", "name": "Order", "fields": [{"name": "order_id", "type": "long"}]}
    for part, schema in ("key", "string"), ("value", order):
        url = f"{kafka_broker.schema_registry_url}/subjects/orders-{part}/versions"
        request("POST", url, {"schema": json.dumps(schema)})
    kafka_broker.produce("orders", {"order_id": 7}, "anna", readable=True)
    kafka_broker.produce("orders", None, "anna", readable=True)
    with pytest.warns(UserWarning, match="subject orders-value has a schema"):
        kafka_broker.produce("orders", {"order_id": 8})
    with pytest.raises(WeirError, match="order_id"):
        kafka_broker.produce("orders", {"order_id": "x"}, readable=True)
    found = kafka_broker.records("orders", 3, readable=True)
    decoded = [(record.readable_key, record.readable_value) for record in found]
    assert decoded == [("anna", {"order_id": 7}), ("anna", None), (None, None)]


def test_registry_fault(kafka_broker: Weir) -> None:
    url = f"{kafka_broker.schema_registry_url}/subjects"
    with kafka_broker.fault(registry="GET /subjects", status=503):
        with pytest.raises(WeirError, match="injected by fault"):
            request("GET", url)
        request("GET", url)


def test_failing_registry_is_not_a_missing_schema(
    kafka_broker: Weir, monkeypatch: pytest.MonkeyPatch
) -> None:
    def reject(*_: object) -> None:
        raise WeirError("Unauthorized")

    kafka_broker.produce("orders", {"order_id": 7})
    monkeypatch.setattr("weir_testing._broker.request", reject)
    [found] = kafka_broker.records("orders", readable=True)
    assert found.readable_value is None


def test_decimals_uuids_and_times(kafka_broker: Weir) -> None:
    at = datetime(2025, 1, 31, 12, 30, tzinfo=UTC)
    key = UUID(int=7)
    order = {"id": key, "total": Decimal("12.50"), "at": at}
    kafka_broker.produce("plain", order, key, timestamp=at)
    kafka_broker.produce("plain", "not JSON")
    plain, text = kafka_broker.records("plain", readable=True)
    assert (plain.key, plain.timestamp) == (str(key).encode(), 1738326600000)
    assert plain.readable_value == {"id": str(key), "total": "12.50", "at": at.isoformat()}
    assert text.readable_value is None
    with pytest.raises(TypeError, match="cannot write a set as JSON"):
        kafka_broker.produce("plain", {"items": {1}})

    types = {
        "id": {"type": "string", "logicalType": "uuid"},
        "total": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
        "at": {"type": "long", "logicalType": "timestamp-millis"},
    }
    fields = [{"name": name, "type": kind} for name, kind in types.items()]
    schema = json.dumps({"type": "record", "name": "Order", "fields": fields})
    url = f"{kafka_broker.schema_registry_url}/subjects/orders-value/versions"
    request("POST", url, {"schema": schema})
    kafka_broker.produce("orders", order, key, readable=True)
    [avro] = kafka_broker.records("orders", readable=True)
    assert avro.readable_value == {"id": str(key), "total": 12.5, "at": "2025-01-31T12:30:00Z"}


def test_records_have_headers_and_timestamps(kafka_broker: Weir) -> None:
    kafka_broker.create_topic("orders", 2)
    headers = [("id", b"\xff"), ("id", b""), ("none", None)]
    written = kafka_broker.produce(
        "orders", bytearray(b"tea"), b"", headers=headers, partition=1, timestamp=1234
    )
    assert (written.partition, written.offset) == (1, 0)
    [record] = kafka_broker.records("orders", count=1, timeout=0)
    assert (record.headers, record.timestamp) == (headers, 1234)
    assert record == Record("orders", 1, 0, b"", b"tea")
    assert dataclasses.astuple(record) == ("orders", 1, 0, b"", b"tea")
    assert kafka_broker.records("orders", count=1, timeout=math.inf) == [record]
    assert kafka_broker.records("orders", partition=0) == []
    assert kafka_broker.records("orders.dlq", missing_ok=True) == []


def test_records_without_keys_keep_their_order(kafka_broker: Weir) -> None:
    kafka_broker.create_topic("orders", 2)
    for value in "abc":
        kafka_broker.produce("orders", value)
    assert [r.value for r in kafka_broker.records("orders")] == [b"a", b"b", b"c"]


@pytest.mark.parametrize("url", ["control_url", "rest_url"])
def test_produce_many(kafka_broker: Weir, url: str) -> None:
    kafka = Weir.connect(kafka_broker.bootstrap_servers, **{url: kafka_broker.addresses[url]})
    kafka.create_topic("orders", 2)
    assert kafka.produce_many("orders", []) == []
    records = (
        NewRecord(value=n, key="17", headers={"id": n}, partition=n % 2) for n in range(1002)
    )
    assert kafka.produce_many("orders", records) == [(n % 2, n // 2) for n in range(1002)]
    last = kafka_broker.records("orders")[-1]
    assert (last.key, last.value, last.headers) == (b"17", b"1001", [("id", b"1001")])

    mistake: Any
    for mistake in "tea", {"key": "17"}, {"value": "tea", "kye": "17"}:
        with pytest.raises(TypeError, match=r"cannot write record 1, .* pass a dict with value"):
            kafka.produce_many("orders", [{"value": "tea"}, mistake])
    assert len(kafka_broker.records("orders")) == 1002
    with pytest.raises(WeirError, match=r"(?i)partition"):
        kafka.produce_many("orders", [{"value": "tea"}, {"value": "tea", "partition": 7}])


@pytest.mark.parametrize("url", ["control_url", "rest_url"])
def test_records_without_a_key_go_to_partition_0(kafka_broker: Weir, url: str) -> None:
    kafka = Weir.connect(kafka_broker.bootstrap_servers, **{url: kafka_broker.addresses[url]})
    kafka.create_topic("orders", 7)
    assert [kafka.produce("orders", n) for n in range(10)] == [(0, n) for n in range(10)]
    assert kafka.produce("orders", "tea", partition=3).partition == 3
    assert kafka.produce("orders", "tea", key="").partition != 0


def test_oversized_request_names_the_limit(kafka_broker: Weir) -> None:
    with pytest.raises(WeirError, match="the limit is 64 MiB"):
        kafka_broker.produce_many("orders", [{"value": b"x" * 900_000}] * 100)
    assert kafka_broker.produce("orders", "tea") == (0, 0)


def test_crc32_places_keys_as_librdkafka_does(kafka_broker: Weir) -> None:
    kafka_broker.create_topic("orders", 7)
    producer = Producer(kafka_broker.client_config)
    for key in "abcde":
        producer.produce("orders", key=key)
        kafka_broker.produce("orders", None, key, partitioner="crc32")
    assert producer.flush(TIMEOUT) == 0
    assert len({(r.key, r.partition) for r in kafka_broker.records("orders", count=10)}) == 5


def test_clean(kafka_broker: Weir) -> None:
    topic = kafka_broker.create_topic(config={"cleanup.policy": "compact"})
    kafka_broker.produce(topic, "tea", "17")
    kafka_broker.produce(topic, "coffee", "17")
    kafka_broker.clean(topic)
    assert [r.value for r in kafka_broker.records(topic)] == [b"coffee"]


def test_group(kafka_broker: Weir) -> None:
    kafka_broker.create_topic("orders")
    group = kafka_broker.group("billing")
    with consuming(kafka_broker) as values:
        [member] = group.wait_positions(members=1, timeout=TIMEOUT).members
        assert member.client_id == "app"
        kafka_broker.produce("orders", "tea")
        assert values.get(timeout=TIMEOUT) == b"tea"
        assert [(p.committed, p.lag) for p in group.wait_caught_up().partitions] == [(1, 0)]
        group.rewind("orders", 0, 0)
        assert values.get(timeout=TIMEOUT) == b"tea"
        [member] = group.describe().members
        group.evict("app")
        assert group.wait_positions(timeout=TIMEOUT).members != [member]
        group.rebalance()
        with pytest.raises(WeirError, match="timed out"):
            group.wait_positions(members=2, timeout=0.01)


def test_reset_of_all_members(kafka_broker: Weir) -> None:
    kafka_broker.produce("orders", "tea")
    config = {**kafka_broker.client_config, "group.id": "left", "auto.offset.reset": "earliest"}
    with closing(Consumer(config)) as consumer:
        consumer.subscribe(["orders"])
        assert consumer.poll(TIMEOUT)
        kafka_broker.reset(all_members=True)
        with pytest.raises(WeirError, match="does not exist"):
            kafka_broker.group("left").describe()


def test_fault(kafka_broker: Weir) -> None:
    topic = kafka_broker.create_topic()
    selectors: dict[str, Any] = {"topic": topic, "partition": 0, "client_id": "app", "broker": 1}
    fault = kafka_broker.fault(
        ["Produce"], **selectors, times=2, error="NOT_ENOUGH_REPLICAS", delay=0.001, after=True
    )
    assert len(kafka_broker.faults()) == 1
    with pytest.raises(WeirError, match=r"timed out waiting for 1 hits: fault \d+ .*Produce"):
        fault.wait(timeout=0)
    producer = Producer({**kafka_broker.client_config, "client.id": "app"})
    producer.produce(topic, "tea")
    fault.wait(2, TIMEOUT)
    assert producer.flush(TIMEOUT) == 0
    assert len(kafka_broker.records(topic)) == 3
    kafka_broker.reset()
    assert (fault.hits, kafka_broker.faults()) == (2, [])
    with pytest.raises(WeirError, match="removed before it had 3 hits"):
        fault.wait(3)
    with pytest.raises(WeirError, match="Produce"):
        kafka_broker.fault("Send", disconnect=True)


def test_fault_that_never_fires() -> None:
    never = r"never fired: fault \d+ .*EndTxn"
    with Weir.start() as kafka:
        with pytest.raises(AssertionError, match=never), kafka.fault("EndTxn", disconnect=True):
            pass
        with pytest.raises(KeyError), kafka.fault("EndTxn", disconnect=True):
            raise KeyError
        with kafka.fault("EndTxn", transactional_id="shop", disconnect=True, optional=True):
            assert len(kafka.faults()) == 1
        for end in (kafka.reset, kafka.stop):
            fault = kafka.fault("EndTxn", disconnect=True)
            with pytest.raises(AssertionError, match=never):
                end()
            assert fault.hits == 0
        with pytest.raises(WeirError, match="does not respond"):
            kafka.brokers()


def test_fence_producer(kafka_broker: Weir) -> None:
    producer = Producer({**kafka_broker.client_config, "transactional.id": "fenced"})
    producer.init_transactions(TIMEOUT)
    producer.begin_transaction()
    producer.produce(kafka_broker.create_topic(), "tea")
    assert producer.flush(TIMEOUT) == 0
    kafka_broker.fence_producer("fenced")
    with pytest.raises(KafkaException, match="fenced"):
        producer.commit_transaction(TIMEOUT)


def test_cluster() -> None:
    with Weir.start(nodes=3) as kafka:
        topic = kafka.create_topic(replication_factor=3)
        assert kafka.move_leader(topic, 0, 2) == 2
        admin = AdminClient(kafka.client_config)
        assert len(admin.list_topics(topic, TIMEOUT).topics[topic].partitions[0].replicas) == 3
        kafka.stop_broker(2)
        assert [b.id for b in kafka.brokers() if b.state == "stopped"] == [2]
        kafka.start_broker(2)
        assert ",".join(b.address for b in kafka.brokers()) == kafka.bootstrap_servers
        assert {b.state for b in kafka.brokers()} == {"running"}


def test_secure() -> None:
    with Weir.start(secure="both") as kafka:
        assert (kafka.security["protocol"], kafka.rest_url) == ("SASL_SSL", None)
        producer = Producer(kafka.client_config)
        producer.produce(kafka.create_topic("orders"), "tea")
        assert producer.flush(TIMEOUT) == 0
        kafka.produce("orders", "coffee")
        assert [r.value for r in kafka.records("orders")] == [b"tea", b"coffee"]


def test_without_control_url(kafka_broker: Weir) -> None:
    kafka = Weir.connect(
        kafka_broker.bootstrap_servers,
        rest_url=kafka_broker.rest_url,
        reset_url=kafka_broker.reset_url,
    )
    topic = kafka.create_topic(settings={"cleanup.policy": "compact"})
    assert kafka.produce(topic, "tea", "17", headers={"source": "web"}) == (0, 0)
    [record] = kafka.records(topic, count=1, timeout=TIMEOUT)
    assert record == Record(topic, 0, 0, b"17", b"tea")
    assert kafka_broker.records(topic)[0].headers == [("source", b"web")]
    for call in (
        lambda: record.headers,
        lambda: kafka.create_topic(replication_factor=1),
        lambda: kafka.produce(topic, "tea", timestamp=0),
        lambda: kafka.records(topic, partition=0),
        lambda: kafka.group("billing"),
    ):
        with pytest.raises(WeirError, match="no control_url"):
            call()


def test_variables_of_the_application_are_dropped(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setenv("KAFKA_LOG_DIRS", str(tmp_path))
    monkeypatch.setenv("WEIR_RESET_ENABLE", "false")
    monkeypatch.setenv("CLUSTER_ID", "MkU3OEVBNTcwNTJENDM2Qg")
    with Weir.start() as kafka:
        assert kafka.reset_url
        assert not any(tmp_path.iterdir())
    for name in ("KAFKA_LOG_DIRS", "WEIR_RESET_ENABLE", "CLUSTER_ID"):
        assert name in kafka.log
        assert name in caplog.text
    assert str(tmp_path) not in caplog.text
    with Weir.start(inherit_env=True):
        assert any(tmp_path.iterdir())


def test_timing_variable_reaches_the_broker(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("WEIR_TEST_TIMING", "kafka")
    with Weir.start() as kafka:
        admin = AdminClient(kafka.client_config)
        [configs] = admin.describe_configs([ConfigResource("broker", "1")]).values()
        assert configs.result(TIMEOUT)["group.initial.rebalance.delay.ms"].value == "3000"
    assert "WEIR_TEST_TIMING" not in kafka.log


@pytest.mark.skipif(os.name == "nt", reason="the program is a shell script")
@pytest.mark.parametrize("inherit_env", [False, True])
def test_broker_gets_the_last_ports(tmp_path: Path, inherit_env: bool) -> None:
    ports = [str(port) for port in range(1, 4002)]
    servers = ",".join(f"[::1]:{port}" for port in ports)
    program = tmp_path / "weir"
    line = f'{{"bootstrap_servers": "{servers}", "used": "%s"}}'
    program.write_text(f"#!/bin/sh\nprintf '{line}\\n' \"$WEIR_USED_PORTS\"\n")
    program.chmod(0o755)
    Weir.start(program=program).stop()
    with Weir.start(program=program, inherit_env=inherit_env) as kafka:
        assert kafka.addresses["used"].split(",") == ports[1:]


def test_skip_and_count(kafka_broker: Weir) -> None:
    kafka_broker.fault("EndTxn", count=True)  # may stay without hits
    requests = kafka_broker.fault("Produce", count=True)
    fault = kafka_broker.fault("Produce", skip=1, error="NOT_ENOUGH_REPLICAS")
    producer = Producer(kafka_broker.client_config)
    for hits in (1, 0), (3, 1):
        producer.produce("orders", "tea")
        assert producer.flush(TIMEOUT) == 0
        assert (requests.hits, fault.hits) == hits


def test_a_wait_covers_the_named_topics(kafka_broker: Weir) -> None:
    kafka_broker.create_topic("orders")
    kafka_broker.produce("refunds", "tea")
    with consuming(kafka_broker):
        kafka_broker.group("billing").wait_caught_up(topics="orders")
        with pytest.raises(WeirError, match="timed out"):
            kafka_broker.group("billing").wait_caught_up(timeout=0.2, topics=["orders", "refunds"])


def test_an_unknown_field_suggests_a_newer_binary(kafka_broker: Weir) -> None:
    with pytest.raises(WeirError, match="older than this package"):
        kafka_broker._control("").call("faults/add", future=True)
