"""The driver of three libraries. Its first argument is in LIBRARIES; ../doc.go has the rest."""

import asyncio
import queue
import ssl
import sys
import threading
import time
import traceback
from collections.abc import Coroutine, Iterator
from importlib import import_module
from typing import Any

Pair = tuple[bytes | None, bytes | None]
Record = tuple[int, int, bytes | None, bytes | None]

library, bootstrap, protocol, user, password, ca, *subscription = sys.argv[1:]


class _ConfluentKafka:
    def __init__(self) -> None:
        self.module = import_module("confluent_kafka")
        config = {"bootstrap.servers": bootstrap, "security.protocol": protocol}
        if ca:
            config |= {"ssl.ca.location": ca}
        if user:
            config |= {"sasl.mechanism": "PLAIN"}
            config |= {"sasl.username": user, "sasl.password": password}
        if subscription:
            self.client = self.consumer(config | {"group.id": subscription[0]})
            self.client.subscribe(subscription[1:])
        else:
            self.client = self.module.Producer(config)

    def consumer(self, config: dict[str, str]) -> Any:
        return self.module.Consumer(config | {"auto.offset.reset": "earliest"})

    def send(self, topic: str, pairs: list[Pair]) -> None:
        results = []
        for key, value in pairs:
            self.client.produce(topic, value, key, on_delivery=lambda e, _: results.append(e))
        self.client.flush()
        for error in filter(None, results):
            raise self.module.KafkaException(error)

    def poll(self) -> Iterator[Record]:
        if (r := self.client.poll(0.1)) is not None:
            if r.error():
                raise self.module.KafkaException(r.error())
            yield r.partition(), r.offset(), r.key(), r.value()

    def commit(self) -> None:
        try:
            partitions = self.client.commit(asynchronous=False)
        except self.module.KafkaException as e:
            if e.args[0].code() == self.module.KafkaError._NO_OFFSET:  # nothing new to commit
                return
            raise
        for error in filter(None, (p.error for p in partitions)):
            raise self.module.KafkaException(error)

    def close(self) -> None:
        if subscription:
            self.client.close()


class _ConfluentKafkaShare(_ConfluentKafka):
    def consumer(self, config: dict[str, str]) -> Any:
        return self.module.ShareConsumer(config)

    def poll(self) -> Iterator[Record]:
        records = self.client.poll(0.1)
        for r in records:
            if not r.error():
                yield r.partition(), r.offset(), r.key(), r.value()
        for error in filter(None, (r.error() for r in records)):
            raise self.module.KafkaException(error)

    def commit(self) -> None:
        for error in filter(None, self.client.commit_sync().values()):
            raise error


def _keyword_config() -> dict[str, Any]:
    """Return the configs of kafka-python and aiokafka."""
    config: dict[str, Any] = {"bootstrap_servers": bootstrap.split(",")}
    config |= {"security_protocol": protocol}
    if ca:
        config |= {"ssl_context": ssl.create_default_context(cafile=ca)}
    if user:
        config |= {"sasl_mechanism": "PLAIN"}
        config |= {"sasl_plain_username": user, "sasl_plain_password": password}
    if subscription:
        config |= {"group_id": subscription[0], "auto_offset_reset": "earliest"}
    return config


class _KafkaPython:
    def __init__(self) -> None:
        module = import_module("kafka")
        create = module.KafkaConsumer if subscription else module.KafkaProducer
        self.client = create(*subscription[1:], **_keyword_config())

    def send(self, topic: str, pairs: list[Pair]) -> None:
        results = [self.client.send(topic, value, key) for key, value in pairs]
        self.client.flush()
        for result in results:
            result.get()

    def poll(self) -> Iterator[Record]:
        # If a poll times out while the leader rejoins for new metadata, version 3.0 never completes
        # the join. The README's iterator has no timeout, but would keep the driver from committing.
        if self.client._coordinator.rejoining:
            self.client._coordinator.request_rejoin()
        for records in self.client.poll(timeout_ms=100).values():
            yield from ((r.partition, r.offset, r.key, r.value) for r in records)

    def commit(self) -> None:
        self.client.commit()

    def close(self) -> None:
        self.client.close()


class _AIOKafka:
    def __init__(self) -> None:
        # The library's tasks must also run while the driver waits for a command.
        self.loop = asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()
        self.run(self.start())

    def run(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop).result()

    async def start(self) -> None:
        module = import_module("aiokafka")
        create = module.AIOKafkaConsumer if subscription else module.AIOKafkaProducer
        self.client = create(*subscription[1:], **_keyword_config())
        await self.client.start()

    def send(self, topic: str, pairs: list[Pair]) -> None:
        async def send_all() -> None:
            await asyncio.gather(*[await self.client.send(topic, v, k) for k, v in pairs])

        self.run(send_all())

    def poll(self) -> Iterator[Record]:
        for records in self.run(self.client.getmany(timeout_ms=100)).values():
            yield from ((r.partition, r.offset, r.key, r.value) for r in records)

    def commit(self) -> None:
        self.run(self.client.commit())

    def close(self) -> None:
        self.run(self.client.stop())


def _decode(pair: str) -> Pair:
    key, value = pair.split(":")
    return bytes.fromhex(key) or None, bytes.fromhex(value) or None


def _main() -> None:
    commands: queue.Queue[list[str]] = queue.Queue()

    def read_commands() -> None:
        for line in sys.stdin:
            commands.put(line.split())
        commands.put([])

    client = LIBRARIES[library]()
    threading.Thread(target=read_commands, daemon=True).start()
    print("ok", flush=True)
    while command := ["poll"] if subscription and commands.empty() else commands.get():
        try:
            if command[0] == "poll":
                for partition, offset, key, value in client.poll():
                    pair = f"{(key or b'').hex()}:{(value or b'').hex()}"
                    print("record", partition, offset, pair, flush=True)
                continue
            if command[0] == "send":
                client.send(command[1], [_decode(pair) for pair in command[2:]])
            else:
                client.commit()
            print("ok", flush=True)
        except Exception as e:
            traceback.print_exc()
            print("error" if command[0] == "poll" else "failed", *repr(e).split(), flush=True)
            time.sleep(0.1)  # a permanent error would cause a busy loop
    client.close()


LIBRARIES: dict[str, type[_ConfluentKafka | _KafkaPython | _AIOKafka]] = {
    "confluent-kafka": _ConfluentKafka,
    "confluent-kafka-share": _ConfluentKafkaShare,
    "kafka-python": _KafkaPython,
    "aiokafka": _AIOKafka,
}

_main()
