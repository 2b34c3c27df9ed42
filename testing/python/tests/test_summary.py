import os
import signal
import subprocess
import sys
import threading
from itertools import takewhile
from urllib.request import ProxyHandler, build_opener

import pytest

FAILING = """
import pytest
from weir_testing import Weir

@pytest.fixture
def app():
    yield
    raise OSError

def test_fixture(kafka_broker, app):
    kafka_broker.produce("orders", "tea")
    raise KeyError

def test_own():
    with Weir.start() as kafka:
        kafka.produce("orders", "tea")
        raise KeyError

def test_stopped():
    with Weir.start() as kafka:
        kafka.produce("orders", "tea")
    raise KeyError
"""


@pytest.fixture(autouse=True)
def failing(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("WEIR_ADDRESSES", raising=False)
    pytester.makepyfile(FAILING)


@pytest.mark.parametrize("test", ["test_fixture", "test_own", "test_stopped"])
def test_one_summary(pytester: pytest.Pytester, test: str) -> None:
    text = pytester.runpytest_subprocess("-k", test).stdout.str()
    assert [text.count(part) for part in ("Clients: none", "value tea", "level=INFO")] == [1, 1, 1]


def test_reports(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("WEIR_REPORT_DIR", "new/reports")
    pytester.makepyfile(test_passing="def test_passes(kafka_broker): pass")
    text = pytester.runpytest_subprocess().stdout.str()
    files = sorted((pytester.path / "new/reports").iterdir())
    tests = [path.name.partition("_py_")[2].partition("-")[0] for path in files]
    assert tests == ["test_fixture", "test_own", "test_stopped"]
    assert all(str(path) in text and "<bdi>tea</bdi>" in path.read_text("utf-8") for path in files)


@pytest.mark.parametrize(
    "arguments", ["-k test_fixture", "-k test_own", "-k test_fixture -n 1 -o kafka_reuse=true"]
)
def test_keep_failed(arguments: str) -> None:
    with subprocess.Popen(
        [sys.executable, "-m", "pytest", *arguments.split()],
        env={**os.environ, "WEIR_KEEP_FAILED": "1"},
        stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
    ) as run:
        watchdog = threading.Timer(120, os.killpg, [run.pid, signal.SIGKILL])
        watchdog.start()
        try:
            text = "".join(takewhile(lambda line: "Ctrl-C" not in line, run.stderr or []))
            assert "KeyError" in text
            assert "value tea" in text
            assert "does not get the variables WEIR_KEEP_FAILED" not in text
            with build_opener(ProxyHandler({})).open(text.split()[-1], timeout=60) as console:
                assert console.status == 200
        finally:
            os.killpg(run.pid, signal.SIGTERM)
            watchdog.cancel()
