import asyncio
import threading

import pytest
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer  # type: ignore[import-untyped]

from weir_testing import Weir, WeirError

pytestmark = pytest.mark.asyncio


async def bill_one_order(address: str) -> None:
    consumer = AIOKafkaConsumer("orders", bootstrap_servers=address, group_id="billing")
    producer = AIOKafkaProducer(bootstrap_servers=address, enable_idempotence=True)
    async with consumer, producer:
        await producer.send_and_wait("invoices", (await consumer.getone()).value)
        await consumer.commit()


async def test_the_application_runs_during_waits(kafka_broker: Weir) -> None:
    kafka_broker.create_topic("orders")
    app = asyncio.create_task(bill_one_order(kafka_broker.bootstrap_servers))
    await kafka_broker.group("billing").wait_positions_async()
    with kafka_broker.fault("Produce", topic="invoices", lose_response=True) as fault:
        kafka_broker.produce("orders", "tea")
        await asyncio.gather(
            fault.wait_async(),
            kafka_broker.records_async("invoices", 1, 60),
            kafka_broker.group("billing").wait_caught_up_async(topics="orders"),
        )
    assert len(kafka_broker.records("invoices")) == 1
    await app


@pytest.mark.parametrize("after", [0.0001, 0.2])
async def test_a_cancelled_wait_leaves_no_thread(kafka_broker: Weir, after: float) -> None:
    rest = Weir.connect(kafka_broker.bootstrap_servers, rest_url=kafka_broker.rest_url)
    before = set(threading.enumerate())
    for wait in (
        kafka_broker.group("absent").wait_caught_up_async(timeout=120),
        kafka_broker.records_async("absent", 1, 120),
        rest.records_async("absent", 1, 120),
    ):
        with pytest.raises(asyncio.TimeoutError):
            await asyncio.wait_for(wait, after)
    for thread in set(threading.enumerate()) - before:
        thread.join(60)
        assert not thread.is_alive()


async def test_only_a_blocking_wait_blames_the_event_loop(kafka_broker: Weir) -> None:
    group = kafka_broker.group("absent")
    with pytest.raises(WeirError, match="wait_caught_up_async"):
        group.wait_caught_up(timeout=0)
    with pytest.raises(WeirError, match="timed out") as raised:
        await group.wait_caught_up_async(timeout=0)
    assert "event loop" not in str(raised.value)
