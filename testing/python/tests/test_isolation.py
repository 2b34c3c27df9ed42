"""Which tests share a broker. pytest runs in this process, which saves its start."""

import os
from pathlib import Path

import pytest

from weir_testing import _findings

TESTS = """
import unittest, pytest

@pytest.mark.parametrize("number", range(2))
def test_order(kafka_broker, number):
    kafka_broker.create_topic("orders")  # fails if the last test's topic is left
    with open("brokers", "a") as file:
        print(kafka_broker._process._popen.pid, file=file)
"""

APP = """
@pytest.fixture(scope="module")
def app(kafka_server): pass
"""

OVERRIDE = """
import pytest
from weir_testing import Weir

@pytest.fixture(scope="session", params=["sasl"])
def kafka_server(request):
    with Weir.start(secure=request.param) as kafka:
        yield kafka
"""


@pytest.fixture(autouse=True)
def own_broker(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("WEIR_ADDRESSES", raising=False)
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    monkeypatch.setattr(_findings, "urls", set())


def run(pytester: pytest.Pytester, source: str, *arguments: str) -> pytest.RunResult:
    pytester.makepyfile(test_shop=source)
    ignore = "-Wignore::pytest.PytestAssertRewriteWarning"
    return pytester.runpytest_inprocess("-pweir_testing.plugin", ignore, *arguments)


def brokers() -> int:
    return len(set(Path("brokers").read_text().split()))


def test_each_test_has_a_new_broker(pytester: pytest.Pytester) -> None:
    run(pytester, TESTS + APP).assert_outcomes(passed=2)
    assert brokers() == 2


@pytest.mark.parametrize(
    ("source", "arguments"),
    [
        ("def test_app(app): pass", "-k test_order"),
        ("def test_app(app): pass", "test_shop.py::test_order"),
        ("@pytest.fixture(autouse=True)\ndef always(app): pass", ""),
        (
            "@pytest.mark.usefixtures('app')\n"
            "class TestApp(unittest.TestCase):\n"
            "    def test_app(self): pass",
            "-k test_order",
        ),
        ("", "-o kafka_reuse=true"),
        ("", "-o kafka_reset_all_members=true"),
    ],
    ids=["deselected", "node id", "autouse", "unittest", "reuse", "all members"],
)
def test_sharing(pytester: pytest.Pytester, source: str, arguments: str) -> None:
    run(pytester, TESTS + APP + source, *arguments.split()).assert_outcomes(passed=2)
    assert brokers() == 1


def test_overridden_server(pytester: pytest.Pytester) -> None:
    pytester.makeconftest(OVERRIDE)
    source = TESTS + "def test_secure(kafka_broker): assert kafka_broker.security"
    run(pytester, source).assert_outcomes(passed=3)
    assert brokers() == 1


@pytest.mark.parametrize("fixtures", ["app, kafka_broker", "kafka_broker"])
def test_server_that_collection_cannot_see(pytester: pytest.Pytester, fixtures: str) -> None:
    source = f"""
        import pytest

        @pytest.fixture(scope="module")
        def app(request):
            return request.getfixturevalue("kafka_server")

        @pytest.mark.parametrize("number", range(2))
        def test_order(request, {fixtures}, number):
            assert request.getfixturevalue("app") is kafka_broker
            kafka_broker.create_topic("orders")
        """
    run(pytester, source).assert_outcomes(passed=2)
    assert not _findings.urls


def test_workers_share_with_their_application(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD")
    pytester.makepyfile(TESTS + APP + "def test_app(app): pass")
    pytester.runpytest_subprocess("-n1", "-k", "test_order").assert_outcomes(passed=2)
    assert brokers() == 1


@pytest.mark.parametrize("reuse", [False, True])
def test_failure_shows_only_its_broker(pytester: pytest.Pytester, reuse: bool) -> None:
    source = """
        import pytest

        @pytest.fixture
        def app(kafka_broker):
            yield
            raise OSError

        def test_call(kafka_broker):
            kafka_broker.produce("orders", "tea")
            raise KeyError

        def test_teardown(kafka_broker, app):
            kafka_broker.produce("orders", "coffee")

        def test_fault(kafka_broker):
            kafka_broker.produce("orders", "milk")
            kafka_broker.fault("Fetch", disconnect=True)
        """
    result = run(pytester, source, f"-okafka_reuse={reuse}")
    result.assert_outcomes(passed=1, failed=2, errors=1)
    parts = "value tea", "value coffee", "value milk", "Clients: none"
    assert [result.stdout.str().count(part) for part in parts] == [1, 1, 1, 3]
    result.stdout.fnmatch_lines(["E * a fault never fired*"])


@pytest.mark.parametrize("reuse", [False, True])
def test_passing_test_needs_no_summary(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch, reuse: bool
) -> None:
    monkeypatch.delattr(_findings, "summary")
    run(pytester, TESTS, f"-okafka_reuse={reuse}").assert_outcomes(passed=2)


@pytest.mark.skipif(not os.path.isdir("/proc/self/fd"), reason="only Linux has /proc")
def test_brokers_leave_no_descriptors(pytester: pytest.Pytester) -> None:
    source = """
        import os, pytest

        counts = []

        @pytest.mark.parametrize("number", range(3))
        def test_order(kafka_broker, number):
            kafka_broker.produce("orders", "tea")
            kafka_broker.records("orders", readable=True)
            counts.append(len(os.listdir("/proc/self/fd")))
            assert counts[-1] <= counts[0]
        """
    run(pytester, source).assert_outcomes(passed=3)
