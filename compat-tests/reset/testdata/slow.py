"""slow.py LIBRARY ADDRESS RESET prints each record of the topic orders, and then stays busy with it."""

import asyncio
import sys
import time

library, address, reset = sys.argv[1:]
BUSY = 0.1


def with_confluent() -> None:
    from confluent_kafka import Consumer, KafkaError, KafkaException

    consumer = Consumer({
        "bootstrap.servers": address, "group.id": "app", "auto.offset.reset": reset, "enable.auto.commit": False,
        "group.protocol": "consumer" if library.endswith("848") else "classic",
    })
    consumer.subscribe(["orders"])
    while True:
        record = consumer.poll(1)
        if record and not record.error():
            print(record.value().decode(), flush=True)
            time.sleep(BUSY)
            consumer.commit(record, asynchronous=False)
        elif record and record.error().code() != KafkaError.UNKNOWN_TOPIC_OR_PART:
            raise KafkaException(record.error())


def with_kafka_python() -> None:
    from kafka import KafkaConsumer

    for record in KafkaConsumer(
        "orders", bootstrap_servers=address, group_id="app", auto_offset_reset=reset, auto_commit_interval_ms=100
    ):
        print(record.value.decode(), flush=True)
        time.sleep(BUSY)


async def with_aiokafka() -> None:
    from aiokafka import AIOKafkaConsumer

    async with AIOKafkaConsumer(
        "orders", bootstrap_servers=address, group_id="app", auto_offset_reset=reset, auto_commit_interval_ms=100
    ) as consumer:
        async for record in consumer:
            print(record.value.decode(), flush=True)
            await asyncio.sleep(BUSY)


if library == "aiokafka":
    asyncio.run(with_aiokafka())
elif library == "kafka-python":
    with_kafka_python()
else:
    with_confluent()
