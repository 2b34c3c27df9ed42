"""Ships an order when it has been both placed and paid."""

import json
import threading
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer

TOPICS = ["orders", "payments"]

#: The events of each order, by topic. It stands in for a database, so it outlives the service.
type Database = dict[bytes | None, dict[str, Any]]


def run(bootstrap_servers: str, database: Database, stop: threading.Event) -> None:
    """Process records until stop is set, or a write fails."""
    address = {"bootstrap.servers": bootstrap_servers}
    producer = Producer({**address, "delivery.timeout.ms": 30_000})
    consumer = Consumer(
        {
            **address,
            "group.id": "shipping",
            "auto.offset.reset": "earliest",
            # By default, the timer and close() also commit a record that is not processed yet.
            "enable.auto.offset.store": False,
            "auto.commit.interval.ms": 100,
        }
    )
    try:
        consumer.subscribe(TOPICS)
        while not stop.is_set():
            message = consumer.poll(0.1)
            if message is None:
                continue
            if error := message.error():
                print(f"shipping: {error}")
                continue
            key, value = message.key(), message.value()
            try:
                event = parse(message.topic(), value)
            except ValueError as reason:
                headers = {"error": str(reason)}
                write(producer, "shipping.DLT", key=key, value=value, headers=headers)
            else:
                parts = database.setdefault(key, {})  # they stay, for a redelivered record
                parts[str(message.topic())] = event
                if len(parts) == len(TOPICS):
                    write(producer, "shipments", key=key, value=json.dumps(shipment(parts)))
            consumer.store_offsets(message)
    finally:
        consumer.close()
        producer.close()


def parse(topic: str | None, value: bytes | None) -> Any:
    """Return an order or a payment, or raise ValueError."""
    event = json.loads(value or b"")
    match topic, event:
        case ("orders", {"item": str()}) | ("payments", {"amount": int() | float()}):
            return event
    raise ValueError("an order needs an item, and a payment an amount")


def write(producer: Producer, topic: str, **record: Any) -> None:
    """Return when the broker has stored a record. flush() alone does not report a failure."""
    errors: list[KafkaError | None] = []
    producer.produce(topic, **record, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if errors[0]:
        raise KafkaException(errors[0])


def shipment(parts: dict[str, Any]) -> dict[str, Any]:
    """Combine an order and its payment."""
    return {"item": parts["orders"]["item"], "amount": parts["payments"]["amount"]}
