"""The worker of the Python clients. doc.go describes its arguments, commands and events."""

import asyncio
import os
import sys
import threading
from importlib import import_module
from typing import Any

from weir_testing import quick_consumer_config, quick_consumer_kwargs

POLL_MS = 20  # also the longest time until a consumer notices that it is stopped

client, bootstrap = sys.argv[1:]
library = client.removesuffix("-848")


class _Job:
    def __init__(self, name: str, command: str, topic: str, configs: str) -> None:
        self.name, self.topic = name, topic
        self.produces, self.txn = command.startswith("produce"), command.endswith("-txn")
        self.once = command != "subscribe"
        self.quick = configs == "quick" and not self.produces
        self.stopped = False

    def say(self, event: str) -> None:
        os.write(1, f"{self.name} {event}\n".encode())

    def assigned(self, partitions: Any) -> None:
        if partitions:
            self.say("assigned")

    def config(self) -> dict[str, Any]:
        protocol = "classic" if client == library else "consumer"
        config: dict[str, Any] = {"bootstrap.servers": bootstrap}
        if not self.produces:
            config |= {"group.id": self.topic, "auto.offset.reset": "earliest"}
            config |= {"isolation.level": "read_committed"} if self.txn else {}
            config |= {"group.protocol": protocol} if protocol != "classic" else {}
        elif self.txn:
            config |= {"transactional.id": self.topic}
        if library == "confluent-kafka":
            return config | (quick_consumer_config(protocol) if self.quick else {})
        config = {key.replace(".", "_"): value for key, value in config.items()}
        return config | (quick_consumer_kwargs() if self.quick else {})

    def listener(self, module: Any) -> Any:
        methods = {
            "on_partitions_assigned": lambda _, partitions: self.assigned(partitions),
            "on_partitions_revoked": lambda *_: None,
        }
        return type("Listener", (module.ConsumerRebalanceListener,), methods)()

    def produce(self) -> None:
        raise NotImplementedError

    def consume(self) -> None:
        raise NotImplementedError

    def run(self) -> None:
        try:
            self.produce() if self.produces else self.consume()
            self.say("closed")
        except Exception as error:
            self.say(f"error {error!r}")


class _ConfluentKafka(_Job):
    def produce(self) -> None:
        producer = import_module("confluent_kafka").Producer(self.config())
        if self.txn:
            producer.init_transactions()
            producer.begin_transaction()
        self.say("ready")
        producer.produce(self.topic, b"x")
        producer.commit_transaction() if self.txn else producer.flush()
        self.say("sent")

    def consume(self) -> None:
        consumer = import_module("confluent_kafka").Consumer(self.config())
        consumer.subscribe([self.topic], on_assign=lambda _, partitions: self.assigned(partitions))
        while not self.stopped:
            record = consumer.poll(POLL_MS / 1000)
            if record is not None and not record.error():
                self.say("received")
                if self.once:
                    consumer.commit(asynchronous=False)
                    self.say("committed")
                    break
        consumer.close()


class _KafkaPython(_Job):
    def produce(self) -> None:
        producer = import_module("kafka").KafkaProducer(**self.config())
        if self.txn:
            producer.init_transactions()
            producer.begin_transaction()
        self.say("ready")
        producer.send(self.topic, b"x").get()
        if self.txn:
            producer.commit_transaction()
        self.say("sent")
        producer.close()

    def consume(self) -> None:
        module = import_module("kafka")
        consumer = module.KafkaConsumer(**self.config())
        consumer.subscribe([self.topic], listener=self.listener(module))
        # It loses its assignment if a poll times out while it rejoins because of new metadata. So
        # it either polls for long, or has the metadata before it joins.
        if not self.once:
            consumer.partitions_for_topic(self.topic)
        while not self.stopped:
            if consumer.poll(1000 if self.once else POLL_MS):
                self.say("received")
                if self.once:
                    consumer.commit()
                    self.say("committed")
                    break
        consumer.close()


class _AIOKafka(_Job):
    def produce(self) -> None:
        asyncio.run(self.send())

    def consume(self) -> None:
        asyncio.run(self.receive())

    async def send(self) -> None:
        async with import_module("aiokafka").AIOKafkaProducer(**self.config()) as producer:
            if self.txn:
                await producer.begin_transaction()
            self.say("ready")
            await producer.send_and_wait(self.topic, b"x")
            if self.txn:
                await producer.commit_transaction()
            self.say("sent")

    async def receive(self) -> None:
        module = import_module("aiokafka")
        consumer = module.AIOKafkaConsumer(**self.config())
        consumer.subscribe([self.topic], listener=self.listener(module))
        async with consumer:
            while not self.stopped:
                if await consumer.getmany(timeout_ms=POLL_MS):
                    self.say("received")
                    if self.once:
                        await consumer.commit()
                        self.say("committed")
                        break


JOBS = {"confluent-kafka": _ConfluentKafka, "kafka-python": _KafkaPython, "aiokafka": _AIOKafka}

jobs: dict[str, _Job] = {}
for name, command, *arguments in map(str.split, sys.stdin):
    if command == "stop":
        jobs[name].stopped = True
    else:
        jobs[name] = JOBS[library](name, command, *arguments)
        threading.Thread(target=jobs[name].run, daemon=True).start()
