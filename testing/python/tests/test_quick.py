"""Each consumer begins with timers that outlast the waits, so only the quick ones end them."""

import asyncio
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

import pytest
from aiokafka import AIOKafkaConsumer  # type: ignore[import-untyped]
from confluent_kafka import Consumer
from kafka import KafkaConsumer  # type: ignore[import-untyped]

from weir_testing import Weir, quick_consumer_config, quick_consumer_kwargs

SLOW_KWARGS = {
    "group_id": "billing",
    "auto_commit_interval_ms": 3_600_000,
    "heartbeat_interval_ms": 20_000,
    "session_timeout_ms": 25_000,
}


def check_timers(kafka: Weir, *requests: str) -> None:
    kafka.group("billing").wait_positions()
    for key in requests:
        with kafka.fault(key, count=True) as counter:
            counter.wait(3)
    kafka.produce("orders", "tea")
    kafka.group("billing").wait_caught_up()


@contextmanager
def polling(poll: Callable[[], object]) -> Iterator[None]:
    stop = threading.Event()

    def run() -> None:
        while not stop.is_set():
            poll()

    with ThreadPoolExecutor() as executor:
        done = executor.submit(run)
        try:
            yield
        finally:
            stop.set()
            done.result()


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_confluent(kafka_broker: Weir, protocol: str, capfd: pytest.CaptureFixture[str]) -> None:
    kafka_broker.create_topic("orders")
    slow = {"group.id": "billing", "group.protocol": protocol, "auto.commit.interval.ms": 3_600_000}
    requests = ["Metadata"]
    if protocol == "classic":
        slow["heartbeat.interval.ms"] = 20_000
        requests.append("Heartbeat")
    config = {**kafka_broker.client_config, **slow, **quick_consumer_config(protocol)}
    with closing(Consumer(config)) as consumer:
        consumer.subscribe(["orders"])
        with polling(lambda: consumer.poll(0.1)):
            check_timers(kafka_broker, *requests)
    assert "CONFWARN" not in capfd.readouterr().err


def test_kafka_python(kafka_broker: Weir) -> None:
    kafka_broker.create_topic("orders")
    kwargs = {**kafka_broker.client_kwargs, **SLOW_KWARGS, **quick_consumer_kwargs()}
    with closing(KafkaConsumer("orders", **kwargs)) as consumer:
        # Without the topic's metadata, the leader's first assignment would be empty.
        assert consumer.partitions_for_topic("orders") == {0}
        with polling(lambda: consumer.poll(100)):
            check_timers(kafka_broker, "Metadata", "Heartbeat")


@pytest.mark.asyncio
async def test_aiokafka(kafka_broker: Weir) -> None:
    kafka_broker.create_topic("orders")
    kwargs = {**kafka_broker.client_kwargs, **SLOW_KWARGS, **quick_consumer_kwargs()}
    async with AIOKafkaConsumer("orders", **kwargs) as consumer:
        checked = asyncio.to_thread(check_timers, kafka_broker, "Metadata", "Heartbeat")
        await asyncio.gather(consumer.getone(), checked)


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
