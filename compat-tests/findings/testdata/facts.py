"""Runs a consumer that never commits. Its arguments are those of facts.js, after the library."""

import asyncio
import sys
import time

library, servers, group, topic, mode = sys.argv[1:]


def librdkafka():
    from confluent_kafka import Consumer, TopicPartition

    config = {"bootstrap.servers": servers, "client.id": group, "group.id": group}
    if mode == "short-session":
        config |= {"session.timeout.ms": 50, "heartbeat.interval.ms": 10}
    if library == "librdkafka-848":
        config["group.protocol"] = "consumer"
    consumer = Consumer(config | {"auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe([topic])
    while True:
        record = consumer.poll(0.2)
        if mode == "fails" and record and not record.error():
            time.sleep(0.1)  # the application's backoff
            consumer.seek(TopicPartition(topic, record.partition(), record.offset()))


async def aiokafka():
    from aiokafka import AIOKafkaConsumer, TopicPartition

    config = {"session_timeout_ms": 50, "heartbeat_interval_ms": 10} if mode == "short-session" else {}
    async with AIOKafkaConsumer(
        topic, bootstrap_servers=servers.split(","), client_id=group, group_id=group, auto_offset_reset="earliest",
        enable_auto_commit=False, isolation_level="read_committed", **config,
    ) as consumer:
        async for record in consumer:
            if mode == "fails":
                await asyncio.sleep(0.1)  # the application's backoff
                consumer.seek(TopicPartition(topic, record.partition), record.offset)


if library == "aiokafka":
    asyncio.run(aiokafka())
else:
    librdkafka()
