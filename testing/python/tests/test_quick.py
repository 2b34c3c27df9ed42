"""Each consumer begins with timers that outlast the waits, so only the quick ones end them.

Each also holds a record as a slow handler does, and must not commit it meanwhile.
"""

import asyncio
from contextlib import closing

import pytest
from aiokafka import AIOKafkaConsumer  # type: ignore[import-untyped]
from confluent_kafka import Consumer
from kafka import KafkaConsumer  # type: ignore[import-untyped]

from weir_testing import Weir, quick_consumer_config, quick_consumer_kwargs

SLOW_KWARGS = {
    "group_id": "billing",
    "auto_offset_reset": "earliest",
    "auto_commit_interval_ms": 3_600_000,
    "heartbeat_interval_ms": 20_000,
    "session_timeout_ms": 25_000,
}


def handle_slowly(kafka: Weir, *requests: str) -> None:
    """Hold the record while the client's quick timers fire three times."""
    counters = [kafka.fault(key, count=True) for key in requests]
    for counter in counters:
        counter.wait(3)
    assert [p.lag for p in kafka.group("billing").describe().partitions] == [1]


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_confluent(kafka_broker: Weir, protocol: str, capfd: pytest.CaptureFixture[str]) -> None:
    kafka_broker.produce("orders", "tea")
    slow = {"group.id": "billing", "group.protocol": protocol, "auto.commit.interval.ms": 3_600_000}
    requests = ["Metadata"]
    if protocol == "classic":
        slow["heartbeat.interval.ms"] = 20_000
        requests.append("Heartbeat")
    config = {**kafka_broker.client_config, **slow, **quick_consumer_config(protocol)}
    with closing(Consumer({**config, "auto.offset.reset": "earliest"})) as consumer:
        consumer.subscribe(["orders"])
        assert consumer.poll(60)
        handle_slowly(kafka_broker, *requests)
    kafka_broker.group("billing").wait_caught_up()
    assert "CONFWARN" not in capfd.readouterr().err


def test_kafka_python(kafka_broker: Weir) -> None:
    kafka_broker.produce("orders", "tea")
    kwargs = {**kafka_broker.client_kwargs, **SLOW_KWARGS, **quick_consumer_kwargs()}
    with closing(KafkaConsumer("orders", **kwargs, consumer_timeout_ms=60_000)) as consumer:
        # Without the topic's metadata, the leader's first assignment would be empty.
        assert consumer.partitions_for_topic("orders") == {0}
        next(consumer)
        handle_slowly(kafka_broker, "Metadata", "Heartbeat")
    kafka_broker.group("billing").wait_caught_up()


@pytest.mark.asyncio
async def test_aiokafka(kafka_broker: Weir) -> None:
    kafka_broker.produce("orders", "tea")
    kwargs = {**kafka_broker.client_kwargs, **SLOW_KWARGS, **quick_consumer_kwargs()}
    async with AIOKafkaConsumer("orders", **kwargs) as consumer:
        await asyncio.wait_for(consumer.getone(), 60)
        await asyncio.to_thread(handle_slowly, kafka_broker, "Metadata", "Heartbeat")
    await kafka_broker.group("billing").wait_caught_up_async()


SLOW_WAITS = """
from weir_testing import Group

class SlowControl:
    def call(self, *args, **fields):
        return dict(group="g", type="", state="", members=[], partitions=[], hint="it was slow")

def test_first():
    Group(SlowControl(), "g").wait_caught_up()

def test_second():
    test_first()

if __name__ == "__main__":
    test_first()
    test_second()
"""


@pytest.mark.parametrize("option", ["-q", "-s", "-n2"])
def test_pytest_prints_one_hint(pytester: pytest.Pytester, option: str) -> None:
    pytester.makepyfile(SLOW_WAITS)
    result = pytester.runpytest_subprocess("-Werror", "-pno:asyncio", option)
    result.assert_outcomes(passed=2)
    assert (result.outlines + result.errlines).count("weir-testing: it was slow") == 1


def test_script_prints_one_hint(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("PYTEST_CURRENT_TEST")
    result = pytester.runpython(pytester.makepyfile(SLOW_WAITS))
    assert result.errlines == ["weir-testing: it was slow"]
