import json
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from weir_testing import Weir

import shipping


@pytest.fixture
def kafka(kafka_broker: Weir) -> Iterator[Weir]:
    """An empty broker, with a new instance of the service."""
    for topic in "orders", "payments", "shipments", "shipping.DLT":
        kafka_broker.create_topic(topic)
    stop = threading.Event()
    with ThreadPoolExecutor() as executor:
        service = executor.submit(shipping.run, kafka_broker.bootstrap_servers, stop)
        yield kafka_broker
        stop.set()
        service.result()  # raises the service's exception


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
