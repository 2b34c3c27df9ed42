import json
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

MISTAKE = """
from contextlib import closing
from confluent_kafka import Consumer
from weir_testing import Weir

def start_at_end(kafka, group):
    kafka.produce("orders", "tea")
    with closing(Consumer({**kafka.client_config, "group.id": group})) as consumer:
        consumer.list_topics("ordres", 60)
        consumer.subscribe(["orders"])
        for _ in range(1200):
            if consumer.poll(0.05) or consumer.assignment():
                break
        kafka.group(group).wait_positions()
"""


@pytest.fixture(autouse=True)
def own_broker(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("WEIR_ADDRESSES", raising=False)


def test_failed_test_shows_findings(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        MISTAKE
        + """
def test_passes(kafka_broker):
    start_at_end(kafka_broker, "passing")
    [found] = kafka_broker.findings()
    assert (found.name, found.group, found.topic) == ("starts-at-end", "passing", "orders")

def test_fixture(kafka_broker):
    start_at_end(kafka_broker, "billing")
    raise KeyError

def test_own(kafka_broker):
    with Weir.start() as kafka:
        start_at_end(kafka, "own")
        raise KeyError
"""
    )
    result = pytester.runpytest_subprocess("-rA")
    result.assert_outcomes(passed=1, failed=2)
    text = result.stdout.str()
    assert text.count("- summary of the Kafka broker -") == 2  # both tests have kafka_broker
    assert 'notice starts-at-end (group "billing", topic "orders"): The group had no' in text
    assert "finding=starts-at-end group=own" in text  # in the log, because the broker has ended
    assert text.count("missing-topic") == 2  # a fact, which the broker does not log


def test_broker_without_findings_is_silent(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    with HTTPServer(("127.0.0.1", 0), BaseHTTPRequestHandler) as old:  # rejects all requests
        threading.Thread(target=old.serve_forever, daemon=True).start()
        address = f"127.0.0.1:{old.server_port}"
        addresses = {"bootstrap_servers": address, "control_url": f"http://{address}/control"}
        monkeypatch.setenv("WEIR_ADDRESSES", json.dumps(addresses))
        pytester.makepyfile("def test_fails(kafka_broker): raise KeyError")
        result = pytester.runpytest_subprocess()
        old.shutdown()
    result.assert_outcomes(failed=1)
    result.stdout.no_fnmatch_line("*findings of*")
    result.stdout.no_fnmatch_line("*summary of*")
