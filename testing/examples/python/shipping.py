"""Ships an order when it has been both placed and paid."""

import json
import threading
from typing import Any

from confluent_kafka import Consumer, Producer

TOPICS = ["orders", "payments"]


def run(bootstrap_servers: str, stop: threading.Event) -> None:
    """Process records until stop is set."""
    address = {"bootstrap.servers": bootstrap_servers}
    producer = Producer(address)
    consumer = Consumer({**address, "group.id": "shipping", "auto.offset.reset": "earliest"})
    pending: dict[bytes | None, dict[str, Any]] = {}  # a real service keeps this in a database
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
                event = json.loads(value or b"")
            except ValueError as reason:
                producer.produce("shipping.DLT", value, key, headers={"error": str(reason)})
            else:
                parts = pending.setdefault(key, {})
                parts[str(message.topic())] = event
                if len(parts) == len(TOPICS):
                    producer.produce("shipments", json.dumps(shipment(pending.pop(key))), key)
            if producer.flush(30):
                raise TimeoutError("cannot write the result")
    finally:
        consumer.close()


def shipment(parts: dict[str, Any]) -> dict[str, Any]:
    """Combine an order and its payment."""
    return {"item": parts["orders"]["item"], "amount": parts["payments"]["amount"]}
