import os
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

import pytest

from weir_testing import Weir, WeirError


@pytest.fixture(scope="module")
def kafka() -> Weir:  # type: ignore[misc]
    with Weir.start() as kafka:
        yield kafka


def listens(address: str) -> bool:
    host, port = address.split(":")
    try:
        socket.create_connection((host, int(port)), timeout=5).close()
    except OSError:
        return False
    return True


def wait_until_gone(address: str) -> None:
    end = time.monotonic() + 30
    while listens(address):
        assert time.monotonic() < end, f"a broker still listens on {address}"
        time.sleep(0.01)


def test_records_come_back_in_order(kafka: Weir) -> None:
    topic = kafka.create_topic(partitions=2, settings={"cleanup.policy": "compact"})
    kafka.produce(topic, "tea", key="17", headers={"source": "web"}, partition=1)
    kafka.produce(topic, {"item": "tea"}, key=b"\xff", partition=0)
    kafka.produce(topic, None, key="17", partition=1)
    found = [(r.partition, r.offset, r.key, r.value) for r in kafka.records(topic)]
    assert found == [
        (0, 0, b"\xff", b'{"item": "tea"}'),
        (1, 0, b"17", b"tea"),
        (1, 1, b"17", None),
    ]


def test_empty_and_missing_topics(kafka: Weir) -> None:
    assert kafka.records(kafka.create_topic()) == []
    with pytest.raises(WeirError, match="missing has 0 records instead of 1: timed out"):
        kafka.records("missing", count=1, timeout=0)
    with pytest.raises(WeirError, match='topic "missing" does not exist'):
        kafka.records("missing")


def test_mistakes_have_the_brokers_words(kafka: Weir) -> None:
    with pytest.raises(WeirError, match="Topic name is invalid"):
        kafka.create_topic("a topic")
    kafka.create_topic("twice")
    with pytest.raises(WeirError, match="already exists"):
        kafka.create_topic("twice")


def test_reset_returns_to_the_fixtures(tmp_path: Path) -> None:
    (tmp_path / "topics.jsonl").write_text('{"topic": "orders", "partitions": 3}')
    (tmp_path / "records").mkdir()
    (tmp_path / "records" / "orders.jsonl").write_text('{"value": "tea"}')
    with Weir.start(fixtures=tmp_path, nodes=2) as kafka:
        assert len(kafka.bootstrap_servers.split(",")) == 2
        kafka.produce("orders", "milk")
        assert [r.value for r in kafka.records("orders", count=2)] == [b"tea", b"milk"]
        kafka.reset()
        assert [r.value for r in kafka.records("orders")] == [b"tea"]


def test_settings_and_arguments() -> None:
    settings = {
        "listeners": "PLAINTEXT://127.0.0.1:0",
        "rest.listeners": "",
        "reset.enable": False,
        "control.enable": False,
    }
    with Weir.start(settings=settings, arguments=["--emulate", "2.8"]) as kafka:
        with pytest.raises(WeirError, match="no reset_url"):
            kafka.reset()
        with pytest.raises(WeirError, match="no rest_url"):
            kafka.records("orders")


def test_taken_port_is_named(kafka: Weir) -> None:
    listeners = f"PLAINTEXT://{kafka.bootstrap_servers}"
    with pytest.raises(WeirError, match="in use"):
        Weir.start(settings={"listeners": listeners})


def test_program_that_cannot_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    text = tmp_path / "weir"
    text.write_text("not a program")
    with pytest.raises(WeirError, match="not executable"):
        Weir.start(program=text)
    text.chmod(0o755)
    with pytest.raises(WeirError, match="not a binary for"):
        Weir.start(program=text)
    monkeypatch.setenv("WEIR_BINARY", str(tmp_path / "gone"))
    with pytest.raises(WeirError, match=r"gone cannot run: .* Correct the variable WEIR_BINARY"):
        Weir.start()


@pytest.mark.skipif(os.name == "nt", reason="Windows has no sh")
@pytest.mark.parametrize(
    ("script", "reason"),
    [("echo hello; cat", "may be another program"), ("kill -9 $$", "terminated by signal 9")],
)
def test_program_that_prints_no_addresses(tmp_path: Path, script: str, reason: str) -> None:
    program = tmp_path / "weir"
    program.write_text(f"#!/bin/sh\n{script}\n")
    program.chmod(0o755)
    with pytest.raises(WeirError, match=reason):
        Weir.start(program=program)


def test_slow_start_ends() -> None:
    with pytest.raises(WeirError, match="not ready after 0 seconds"):
        Weir.start(timeout=0)


def test_running_broker(kafka: Weir, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("WEIR_ADDRESSES", raising=False)
    with pytest.raises(WeirError, match="set WEIR_ADDRESSES"):
        Weir.connect()
    monkeypatch.setenv("WEIR_ADDRESSES", "localhost:9092")
    with pytest.raises(WeirError, match="must be JSON"):
        Weir.connect()
    with Weir.connect(kafka.bootstrap_servers, rest_url=kafka.rest_url) as same:
        topic = same.create_topic()
    assert kafka.records(topic) == []


def test_proxy_variables_do_not_apply(kafka: Weir, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HTTP_PROXY", "http://127.0.0.1:1")
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:1")
    assert kafka.records(kafka.create_topic()) == []


@pytest.mark.skipif(os.name == "nt", reason="Windows has no fork")
def test_killed_test_leaves_nothing(tmp_path: Path) -> None:
    # The child of the test lives on, as one of multiprocessing can.
    source = """
import os, time
from weir_testing import Weir
kafka = Weir.start()
if os.fork() == 0:
    os.close(1)
    time.sleep(60)
    os._exit(0)
print(kafka.bootstrap_servers, flush=True)
time.sleep(60)
"""
    test = subprocess.Popen(
        [sys.executable, "-W", "ignore", "-c", source],
        stdout=subprocess.PIPE,
        env={**os.environ, "TMPDIR": str(tmp_path)},
        text=True,
        start_new_session=True,
    )
    assert test.stdout
    address = test.stdout.readline().strip()
    assert listens(address)
    try:
        test.kill()
        wait_until_gone(address)
        end = time.monotonic() + 30
        while any(tmp_path.iterdir()):
            assert time.monotonic() < end, f"files are left: {list(tmp_path.iterdir())}"
            time.sleep(0.01)
    finally:
        os.killpg(test.pid, signal.SIGKILL)
        test.stdout.close()
        test.wait()
