import json
import threading
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager

import pytest
from confluent_kafka import KafkaException
from weir_testing import Weir

import shipping


@contextmanager
def running(kafka: Weir, database: shipping.Database) -> Iterator[Future[None]]:
    stop = threading.Event()
    with ThreadPoolExecutor() as executor:
        service = executor.submit(shipping.run, kafka.bootstrap_servers, database, stop)
        try:
            yield service
        finally:
            stop.set()
            service.result()  # raises the service's exception


@pytest.fixture(autouse=True)
def topics(kafka_broker: Weir) -> None:
    for topic in "orders", "payments", "shipments", "shipping.DLT":
        kafka_broker.create_topic(topic)


@pytest.fixture
def kafka(kafka_broker: Weir) -> Iterator[Weir]:
    """A new broker, with a new instance of the service."""
    with running(kafka_broker, {}):
        yield kafka_broker


def test_paid_order_ships(kafka: Weir) -> None:
    kafka.produce("orders", {"item": "tea"}, key="17")
    kafka.produce("payments", {"amount": 5}, key="17")

    [shipment] = kafka.records("shipments", count=1)
    assert shipment.key == b"17"
    assert json.loads(shipment.value or b"") == {"item": "tea", "amount": 5}


def test_bad_record_is_dead_lettered(kafka: Weir) -> None:
    kafka.produce("orders", "not JSON", key="18")

    [dead] = kafka.records("shipping.DLT", count=1)
    assert (dead.key, dead.value) == (b"18", b"not JSON")
    kafka.group("shipping").wait_caught_up()
    assert kafka.records("shipments") == []


def test_incomplete_record_changes_nothing(kafka_broker: Weir) -> None:
    database: shipping.Database = {b"18": {"orders": {"item": "tea"}}}
    kafka_broker.produce("orders", {"amount": 5}, key="18")
    for payment in "null", {}, {"item": "milk", "amount": "five"}:
        kafka_broker.produce("payments", payment, key="18")

    with running(kafka_broker, database):
        assert len(kafka_broker.records("shipping.DLT", count=4)) == 4
    assert database == {b"18": {"orders": {"item": "tea"}}}
    assert kafka_broker.records("shipments") == []


@pytest.mark.parametrize(
    ("payment", "output"), [({"amount": 5}, "shipments"), ("not JSON", "shipping.DLT")]
)
def test_failed_write_loses_nothing(kafka_broker: Weir, payment: object, output: str) -> None:
    database: shipping.Database = {}
    group = kafka_broker.group("shipping")
    kafka_broker.produce("orders", {"item": "tea"}, key="19")
    with running(kafka_broker, database):
        group.wait_caught_up()

    kafka_broker.fault("Produce", topic=output, error="INVALID_RECORD")
    kafka_broker.produce("payments", payment, key="19")
    with pytest.raises(KafkaException), running(kafka_broker, database) as service:
        service.result(timeout=30)
    assert [p.topic for p in group.describe().partitions if p.committed] == ["orders"]

    with running(kafka_broker, database):
        group.wait_caught_up(topics="payments")
    assert [record.key for record in kafka_broker.records(output)] == [b"19"]
