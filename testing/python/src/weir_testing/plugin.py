"""The pytest plugin: fixtures, and the broker's log and summary beside a test that fails.

Each test has its own broker, but a test and its application are never on different brokers:

1. ``kafka_broker`` is ``kafka_server`` if a collected test uses that, or if it is overridden.
2. Collection cannot see ``getfixturevalue``. So ``kafka_server`` takes over the broker of the test
   that is running, and all later tests share it.

pytest loads this module into every run of the environment, whatever its release. So annotations are
not evaluated, and the state is not in a stash, which pytest 6 does not have.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import warnings
from collections.abc import Generator, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from weir_testing import _fault, _findings, _group, _process, _report
from weir_testing._broker import ADDRESSES, Weir
from weir_testing._errors import WeirError

_SECTION = "log of the Kafka broker"


@dataclass
class _Test:
    """The state of a test, from its setup to the report of its teardown."""

    logs: dict[_process.Log, int] = field(
        default_factory=lambda: {process.log: process.log.length for process in _process.processes}
    )
    faults_before_setup: list[_fault.Fault] = field(default_factory=_fault.active.copy)
    faults_before_call: list[_fault.Fault] = field(default_factory=_fault.active.copy)
    broker: Weir | None = None
    has_summary: bool = False


@dataclass
class _Run:
    """The state of a run, or of a worker of pytest-xdist."""

    is_shared: bool = False
    #: The broker of the running test alone. It outlives the test's fixtures, because a failed
    #: teardown needs its summary.
    own_broker: Weir | None = None

    def stop_own_broker(self) -> None:
        kafka, self.own_broker = self.own_broker, None
        if kafka:
            _findings.urls.discard(kafka.control_url or "")  # nobody would read its summary
            kafka.stop()


def _run(config: pytest.Config) -> _Run:
    run: _Run = vars(config).setdefault("_weir_run", _Run())
    return run


def _test(item: pytest.Item) -> _Test:
    if "_weir_test" not in vars(item):
        vars(item)["_weir_test"] = _Test()
    test: _Test = vars(item)["_weir_test"]
    return test


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the settings, which pytest reads from pyproject.toml or pytest.ini."""
    parser.addini("kafka_fixtures", "directory with the topics and records of the Kafka broker")
    parser.addini("kafka_emulate", "Kafka release that the broker emulates, such as 2.8")
    parser.addini("kafka_nodes", "number of brokers, which form a cluster", default="1")
    parser.addini("kafka_settings", "broker configs: name=value", type="linelist")
    parser.addini("kafka_secure", "what the broker requires: sasl, tls or both")
    for name, text in {
        "kafka_inherit_env": "pass KAFKA_* and WEIR_* to the broker",
        "kafka_reuse": "tests share a broker, which is reset before each",
        "kafka_reset_all_members": "like kafka_reuse, and a reset removes connected consumers",
        "kafka_shared": "all workers of pytest-xdist share a broker, which is not reset",
    }.items():
        parser.addini(name, text, type="bool", default=False)  # before pytest 8, it would be []


def pytest_configure() -> None:
    """Keep standard error for a paused test. At this point, pytest does not capture it."""
    if _findings.keeps_failed():
        _findings.uncaptured = os.dup(2)


def pytest_unconfigure(config: pytest.Config) -> None:
    """Stop the broker of a test that was interrupted, whose faults may not have fired."""
    with suppress(AssertionError, WeirError):
        _run(config).stop_own_broker()


@pytest.hookimpl(tryfirst=True)
def pytest_pycollect_makeitem(collector: pytest.Collector) -> None:
    """Notice an override before pytest resolves the fixtures of the next test."""
    with suppress(Exception):  # kafka_broker repeats it, so only its tests fail if pytest changes
        _depend_on_override(collector)


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """See the test functions of a module, also those that a node id or ``--lf`` leaves out."""
    _run(metafunc.config).is_shared |= "kafka_server" in metafunc.fixturenames


def pytest_itemcollected(item: pytest.Item) -> None:
    """See the other tests, such as those of unittest, before ``-k`` or ``-m`` deselects them."""
    _run(item.config).is_shared |= "kafka_server" in getattr(item, "fixturenames", ())


def _depend_on_override(node: Any) -> None:
    """Share, if the project has overridden ``kafka_server`` for a node.

    ``kafka_broker`` then requests it as an argument, because ``getfixturevalue`` rejects a fixture
    with parameters. pytest has no public API for this.
    """
    find = node.session._fixturemanager.getfixturedefs
    where = node if getattr(pytest, "version_tuple", ()) >= (8, 1) else node.nodeid
    if len(find("kafka_server", where)) > 1:
        _run(node.config).is_shared = True
        for definition in find("kafka_broker", where):
            if definition.func.__module__ == __name__:
                definition.argnames = ("kafka_server", "request")


@pytest.fixture(scope="session")
def kafka_server(pytestconfig: pytest.Config) -> Iterator[Weir]:
    """A Kafka broker for the whole run, or for each worker of pytest-xdist."""
    run = _run(pytestconfig)
    run.is_shared = True
    kafka, run.own_broker = run.own_broker or _open(pytestconfig), None
    with kafka:
        yield kafka
        if kafka._process:
            _findings.urls.discard(kafka.control_url or "")  # nobody would read its summary


@pytest.fixture
def kafka_broker(
    request: pytest.FixtureRequest,
    kafka_server: Weir | None = None,  # pytest passes it only after _depend_on_override
) -> Iterator[Weir]:
    """A Kafka broker that has only the topics and records of ``kafka_fixtures``."""
    _depend_on_override(request.node)
    config, run = request.config, _run(request.config)
    options = "kafka_reuse", "kafka_reset_all_members", "kafka_shared"
    if run.is_shared or ADDRESSES in os.environ or any(map(config.getini, options)):
        kafka = kafka_server or request.getfixturevalue("kafka_server")
        _reset(kafka, config)
    else:
        run.stop_own_broker()  # a plugin may repeat a test without its teardown hook
        kafka = run.own_broker = _open(config)
    _test(request.node).broker = kafka
    before = list(_fault.active)
    yield kafka
    _fault.remove_all(f for f in _fault.added_through(kafka._api) if f not in before)


def _reset(kafka: Weir, config: pytest.Config) -> None:
    if not kafka.reset_url or config.getini("kafka_shared"):
        return
    workers = getattr(config, "workerinput", {}).get("workercount", 1)
    if workers > 1 and not kafka._process:
        warnings.warn(
            f"{workers} workers share the broker in {ADDRESSES}, so it is not reset. Give each "
            "test its own topics, and set kafka_shared = true",
            stacklevel=1,
        )
    else:
        kafka.reset(all_members=config.getini("kafka_reset_all_members"))


@pytest.fixture
def kafka_topic(kafka_broker: Weir, request: pytest.FixtureRequest) -> str:
    """The name of a new topic that no other test uses. It is on ``kafka_broker``."""
    name = re.sub("[^A-Za-z0-9_.-]+", "-", request.node.name)[:150]
    return kafka_broker.create_topic(f"{name}-{os.urandom(4).hex()}")


def _open(config: pytest.Config) -> Weir:
    if ADDRESSES in os.environ:
        return Weir.connect()
    inherit_env = config.getini("kafka_inherit_env")
    return Weir.start(**_options(config), arguments=_settings(config), inherit_env=inherit_env)


def _options(config: pytest.Config) -> dict[str, Any]:
    fixtures = config.getini("kafka_fixtures")
    return {
        "fixtures": (_ini_directory(config) / fixtures).resolve() if fixtures else None,
        "emulate": config.getini("kafka_emulate") or None,
        "nodes": int(config.getini("kafka_nodes")),
        "secure": config.getini("kafka_secure") or None,
    }


def _settings(config: pytest.Config) -> list[str]:
    return [f"--set={setting}" for setting in config.getini("kafka_settings")]


def _require_options(config: pytest.Config, run_flags: str) -> None:
    """Fail if ``weir run`` has started the broker without the options of the configuration."""
    if config.getini("kafka_inherit_env"):
        raise pytest.UsageError(
            "the broker of weir run inherits no variables. Run pytest without weir run, or give "
            "weir run their configs with --set, and pytest -o kafka_inherit_env=false"
        )
    options = _options(config).items()
    flags = [f"--{name}={value}" for name, value in options if value not in (None, 1)]
    if missing := [flag for flag in flags + _settings(config) if flag not in run_flags.split("\n")]:
        raise pytest.UsageError(
            "pytest's configuration has options that the broker of weir run lacks. Run pytest "
            f"without weir run, or give weir run these flags: {shlex.join(missing)}"
        )


def _ini_directory(config: Any) -> Path:
    if hasattr(config, "inipath"):
        return Path(config.inipath.parent if config.inipath else config.rootpath)
    return Path(config.inifile.dirname if config.inifile else config.rootdir)  # before pytest 6.1


@pytest.hookimpl(tryfirst=True)
def pytest_sessionstart(session: pytest.Session) -> None:
    """Check the broker of ``weir run``, or start one that the workers of pytest-xdist inherit."""
    config = session.config
    if '"run_flags"' in os.environ.get(ADDRESSES, ""):
        _require_options(config, json.loads(os.environ[ADDRESSES])["run_flags"])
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
    vars(item)["_weir_test"] = _Test()
    _report.stopped = []


@pytest.hookimpl(trylast=True)
def pytest_runtest_call(item: pytest.Item) -> None:
    """Remove the faults that a test has left. pytest calls this only if the test has passed."""
    _fault.remove_all(_faults_since(_test(item).faults_before_call))


@pytest.hookimpl(trylast=True)
def pytest_runtest_teardown(item: pytest.Item) -> None:
    """Stop the test's own broker. pytest calls this only if no teardown has failed."""
    _run(item.config).stop_own_broker()


def _faults_since(before: list[_fault.Fault]) -> list[_fault.Fault]:
    return [fault for fault in _fault.active if fault not in before]


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, Any]:
    """Add the summaries and logs of brokers to a test that has failed, and release its faults."""
    report: pytest.TestReport = (yield).get_result()
    test = _test(item)
    if _group.first_hint:
        vars(report)["weir_hint"] = _group.first_hint  # pytest-xdist forwards a report's attributes
    if report.when == "setup":
        test.faults_before_call = list(_fault.active)
        if test.broker:
            # The last finalizer runs first, so fixtures can close their clients without a timeout.
            item.addfinalizer(test.broker._start_stopped)
    if not report.passed:
        # The test has ended early, so its faults may have had no chance to fire.
        for fault in _faults_since(test.faults_before_setup):
            fault.optional = True

        def remove() -> None:
            _fault.remove_all(_faults_since(test.faults_before_call), has_failed=True)

        if report.when == "call":
            item.addfinalizer(remove)  # after the report of a subtest, the test continues
        else:
            remove()
    # After a failed test, a failed teardown would repeat the summary.
    if report.failed and (report.when != "teardown" or not test.has_summary):
        test.has_summary = True
        _explain(item, report)
    if report.when == "teardown":
        del vars(item)["_weir_test"]  # pytest keeps all items, which would keep all brokers' logs
        with suppress(Exception):  # the broker is left only if the teardown has already failed
            _run(item.config).stop_own_broker()


def pytest_terminal_summary(terminalreporter: Any) -> None:
    """Print one hint about a slow wait, whichever worker has got it."""
    reports = (report for group in terminalreporter.stats.values() for report in group)
    if hint := next((r.weir_hint for r in reports if hasattr(r, "weir_hint")), None):
        terminalreporter.write_line(hint, yellow=True)


def _explain(item: pytest.Item, report: pytest.TestReport) -> None:
    urls = sorted(_findings.urls)
    summaries = [_findings.summary(url).partition(":\n") for url in urls]
    lengths = _test(item).logs
    for process in _process.processes:
        if text := _process.brief(process.log.since(lengths.get(process.log, 0))):
            report.sections.append((_SECTION, text))
    report.sections += [(heading, text) for heading, _, text in summaries if text]
    if saved := _report.save(item.nodeid, urls):
        report.sections.append(("WEIR_REPORT_DIR", saved))
    if urls and _findings.keeps_failed():
        sections = [f"{title}:\n{text}" for title, text in report.sections]
        with suppress(KeyboardInterrupt):  # pytest warns if a hook wrapper raises it
            _findings.pause("\n".join([report.nodeid, report.longreprtext, *sections]), urls)
        item.session.shouldstop = "interrupted"
