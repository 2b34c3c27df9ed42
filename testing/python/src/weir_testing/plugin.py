"""The pytest plugin: fixtures, and the broker's log and summary beside a test that fails."""

import json
import os
import re
import warnings
from collections.abc import Generator, Iterator
from contextlib import suppress
from typing import Any

import pytest

from weir_testing import _fault, _findings, _group, _process
from weir_testing._broker import ADDRESSES, Weir
from weir_testing._errors import WeirError

_logs = pytest.StashKey[dict[_process.Log, int]]()
_faults_before_setup = pytest.StashKey[list[_fault.Fault]]()
_faults_before_call = pytest.StashKey[list[_fault.Fault]]()
_broker = pytest.StashKey[Weir]()
_has_summary = pytest.StashKey[bool]()
_SECTION = "log of the Kafka broker"


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the settings, which pytest reads from pyproject.toml or pytest.ini."""
    parser.addini("kafka_fixtures", "directory with the topics and records of the Kafka broker")
    parser.addini("kafka_emulate", "Kafka release that the broker emulates, such as 2.8")
    parser.addini("kafka_nodes", "number of brokers, which form a cluster", default="1")
    parser.addini("kafka_settings", "broker configs: name=value", type="linelist")
    parser.addini("kafka_shared", "all workers of pytest-xdist share a broker", type="bool")
    parser.addini("kafka_secure", "what the broker requires: sasl, tls or both")
    parser.addini("kafka_inherit_env", "pass KAFKA_* and WEIR_* to the broker", type="bool")
    parser.addini("kafka_reset_all_members", "a reset removes connected consumers", type="bool")


def pytest_configure() -> None:
    """Keep standard error for a paused test. At this point, pytest does not capture it."""
    if _findings.keeps_failed():
        _findings.uncaptured = os.dup(2)


@pytest.fixture(scope="session")
def kafka_server(pytestconfig: pytest.Config) -> Iterator[Weir]:
    """A Kafka broker for the whole run, or for each worker of pytest-xdist."""
    with _open(pytestconfig) as kafka:
        yield kafka


@pytest.fixture
def kafka_broker(
    kafka_server: Weir, pytestconfig: pytest.Config, request: pytest.FixtureRequest
) -> Iterator[Weir]:
    """A Kafka broker that has only the topics and records of ``kafka_fixtures``."""
    if kafka_server.reset_url and not pytestconfig.getini("kafka_shared"):
        workers = getattr(pytestconfig, "workerinput", {}).get("workercount", 1)
        if workers > 1 and not kafka_server._process:
            warnings.warn(
                f"{workers} workers share the broker in {ADDRESSES}, so it is not reset. Give each "
                "test its own topics, and set kafka_shared = true",
                stacklevel=1,
            )
        else:
            kafka_server.reset(all_members=pytestconfig.getini("kafka_reset_all_members"))
    request.node.stash[_broker] = kafka_server
    before = list(_fault.active)
    yield kafka_server
    _fault.remove_all(f for f in _fault.added_through(kafka_server._api) if f not in before)


@pytest.fixture
def kafka_topic(kafka_broker: Weir, request: pytest.FixtureRequest) -> str:
    """The name of a new topic that no other test uses. It uses ``kafka_broker``, which resets."""
    name = re.sub("[^A-Za-z0-9_.-]+", "-", request.node.name)[:150]
    return kafka_broker.create_topic(f"{name}-{os.urandom(4).hex()}")


def _open(config: pytest.Config) -> Weir:
    if ADDRESSES in os.environ:
        return Weir.connect()
    fixtures = config.getini("kafka_fixtures")
    folder = (config.inipath or config.rootpath / "x").parent
    return Weir.start(
        fixtures=folder / fixtures if fixtures else None,
        emulate=config.getini("kafka_emulate") or None,
        nodes=int(config.getini("kafka_nodes")),
        arguments=[f"--set={setting}" for setting in config.getini("kafka_settings")],
        secure=config.getini("kafka_secure") or None,
        inherit_env=config.getini("kafka_inherit_env"),
    )


@pytest.hookimpl(tryfirst=True)
def pytest_sessionstart(session: pytest.Session) -> None:
    """Start the broker that the workers of pytest-xdist share. They inherit the variable."""
    config = session.config
    if config.getini("kafka_shared") and ADDRESSES not in os.environ:
        try:
            kafka = _open(config)
        except WeirError as error:
            raise pytest.UsageError(str(error)) from error
        os.environ[ADDRESSES] = json.dumps(kafka.addresses)
        config.pluginmanager.register(_SharedBroker(kafka))


class _SharedBroker:
    def __init__(self, kafka: Weir) -> None:
        self._kafka = kafka

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """Add the log to reports of workers, which do not have it."""
        if report.failed and hasattr(report, "node"):
            report.sections.append((_SECTION, _process.brief(self._kafka.log)))

    def pytest_unconfigure(self) -> None:
        del os.environ[ADDRESSES]
        self._kafka.stop()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Remember where the logs and the faults of this test begin."""
    item.stash[_logs] = {process.log: process.log.length for process in _process.processes}
    item.stash[_faults_before_setup] = list(_fault.active)


@pytest.hookimpl(trylast=True)
def pytest_runtest_call(item: pytest.Item) -> None:
    """Remove the faults that a test has left. pytest calls this only if the test has passed."""
    _fault.remove_all(_faults_since(item, _faults_before_call))


def _faults_since(
    item: pytest.Item, before: pytest.StashKey[list[_fault.Fault]]
) -> list[_fault.Fault]:
    return [fault for fault in _fault.active if fault not in item.stash.get(before, [fault])]


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any]:
    """Add the summaries and logs of brokers to a test that has failed, and release its faults."""
    report: pytest.TestReport = (yield).get_result()
    if _group.first_hint:
        vars(report)["weir_hint"] = _group.first_hint  # pytest-xdist forwards a report's attributes
    if report.when == "setup":
        item.stash[_faults_before_call] = list(_fault.active)
        if _broker in item.stash:
            # The last finalizer runs first, so fixtures can close their clients without a timeout.
            item.addfinalizer(item.stash[_broker]._start_stopped)
    if not report.passed:
        # The test has ended early, so its faults may have had no chance to fire.
        for fault in _faults_since(item, _faults_before_setup):
            fault.optional = True

        def remove() -> None:
            _fault.remove_all(_faults_since(item, _faults_before_call), has_failed=True)

        if report.when == "call":
            item.addfinalizer(remove)  # after the report of a subtest, the test continues
        else:
            remove()
    # After a failed test, a failed teardown would repeat the summary.
    if report.failed and (report.when != "teardown" or _has_summary not in item.stash):
        item.stash[_has_summary] = True
        _explain(item, report)


def pytest_terminal_summary(terminalreporter: Any) -> None:
    """Print one hint about a slow wait, whichever worker has got it."""
    reports = (report for group in terminalreporter.stats.values() for report in group)
    if hint := next((r.weir_hint for r in reports if hasattr(r, "weir_hint")), None):
        terminalreporter.write_line(hint, yellow=True)


def _explain(item: pytest.Item, report: pytest.TestReport) -> None:
    urls = sorted(_findings.urls)
    summaries = [_findings.summary(url).partition(":\n") for url in urls]
    lengths = item.stash.get(_logs, {})  # empty if another plugin has refused the test
    for process in _process.processes:
        if text := _process.brief(process.log.since(lengths.get(process.log, 0))):
            report.sections.append((_SECTION, text))
    report.sections += [(heading, text) for heading, _, text in summaries if text]
    if urls and _findings.keeps_failed():
        sections = [f"{title}:\n{text}" for title, text in report.sections]
        with suppress(KeyboardInterrupt):  # pytest warns if a hook wrapper raises it
            _findings.pause("\n".join([report.nodeid, report.longreprtext, *sections]), urls)
        item.session.shouldstop = "interrupted"
