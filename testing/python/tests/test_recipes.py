"""Tests that break Kafka on purpose, with confluent-kafka. None of them sleeps."""

from contextlib import closing

import pytest
from confluent_kafka import Consumer, KafkaException, Producer

from weir_testing import Weir

TIMEOUT = 60
QUICK = {"retry.backoff.ms": 10, "reconnect.backoff.ms": 10}


@pytest.mark.parametrize(("idempotence", "copies"), [(False, 2), (True, 1)])
def test_lost_response(kafka_broker: Weir, idempotence: bool, copies: int) -> None:
    kafka_broker.create_topic("orders")
    producer = Producer({**kafka_broker.client_config, **QUICK, "enable.idempotence": idempotence})

    with kafka_broker.fault("Produce", topic="orders", lose_response=True):
        producer.produce("orders", "tea")
        assert producer.flush(TIMEOUT) == 0

    assert len(kafka_broker.records("orders")) == copies


def test_failed_commit_redelivers(kafka_broker: Weir) -> None:
    kafka_broker.produce("orders", "tea")
    kafka_broker.fault("OffsetCommit", group="billing", error="OFFSET_METADATA_TOO_LARGE")

    with closing(billing(kafka_broker)) as first:
        assert receive(first) == b"tea"
        with pytest.raises(KafkaException, match="OFFSET_METADATA_TOO_LARGE"):
            first.commit(asynchronous=False)

    with closing(billing(kafka_broker)) as second:
        assert receive(second) == b"tea"
        second.commit(asynchronous=False)
        kafka_broker.group("billing").wait_caught_up()


def test_consumer_survives_a_crash(kafka_broker: Weir) -> None:
    kafka_broker.produce("orders", "tea")
    with closing(billing(kafka_broker)) as consumer:
        assert receive(consumer) == b"tea"
        consumer.commit(asynchronous=False)

        kafka_broker.restart_broker(crash=True)

        kafka_broker.produce("orders", "coffee")
        assert receive(consumer) == b"coffee"


def test_aborted_transaction_shows_no_records(kafka_broker: Weir) -> None:
    kafka_broker.create_topic("orders")
    producer = Producer({**kafka_broker.client_config, **QUICK, "transactional.id": "shop"})
    producer.init_transactions(TIMEOUT)
    producer.begin_transaction()
    producer.produce("orders", "tea")
    assert producer.flush(TIMEOUT) == 0
    producer.abort_transaction(TIMEOUT)

    assert kafka_broker.records("orders") == []
    assert len(kafka_broker.records("orders", uncommitted=True)) == 1


def billing(kafka: Weir) -> Consumer:
    """Return a member of the group billing, which commits only when the test says so."""
    group = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
    consumer = Consumer({**kafka.client_config, **QUICK, **group})
    consumer.subscribe(["orders"])
    return consumer


def receive(consumer: Consumer) -> object:
    message = consumer.poll(TIMEOUT)
    assert message is not None
    assert message.error() is None
    return message.value()
