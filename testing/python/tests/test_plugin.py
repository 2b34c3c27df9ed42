import json
import os
import sys

import pytest

from weir_testing import Weir
from weir_testing._program import find_program


@pytest.fixture(autouse=True)
def own_broker(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("WEIR_ADDRESSES", raising=False)


def test_a_shared_broker_is_reset(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        def test_first(kafka_server, kafka_broker, kafka_topic):
            assert kafka_server is kafka_broker
            kafka_broker.create_topic("orders")

        def test_second(kafka_broker, kafka_topic):
            kafka_broker.create_topic("orders")
            assert kafka_topic.startswith("test_second-")
        """
    )
    pytester.runpytest_subprocess().assert_outcomes(passed=2)


def test_older_pytest(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> None:
    """Leave only the names that pytest 5 has too."""
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    script = """
        import sys, types, pytest

        old = sys.modules["pytest"] = types.ModuleType("pytest")
        for name in "fixture", "hookimpl", "Collector", "Item", "Session", "UsageError":
            setattr(old, name, getattr(pytest, name))
        from weir_testing import plugin
        sys.modules["pytest"] = pytest
        sys.exit(pytest.main([], [plugin]))
        """
    pytester.makepyfile("def test_plain(): pass")
    pytester.runpython(pytester.makepyfile(script=script)).assert_outcomes(passed=1)


def test_settings(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("WEIR_SCHEMA_REGISTRY_LISTENERS", "")
    pytester.makeini(
        """
        [pytest]
        kafka_fixtures = fixtures
        kafka_secure = sasl
        kafka_inherit_env = true
        kafka_reset_all_members = true
        kafka_settings =
            num.partitions=2
            auto.create.topics.enable=false
        """
    )
    records = pytester.mkdir("fixtures") / "records"
    records.mkdir()
    (records / "orders.jsonl").write_text('{"value": "tea", "partition": 1}')
    pytester.mkdir("below")
    pytester.makepyfile(
        """
        def test_fixtures(kafka_broker):
            assert [r.partition for r in kafka_broker.records("orders")] == [1]
            assert kafka_broker.security["protocol"] == "SASL_PLAINTEXT"
            assert kafka_broker.schema_registry_url is None
        """
    )
    pytester.runpytest_subprocess("--rootdir", "below").assert_outcomes(passed=1)


def test_failed_test_shows_the_log(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        from weir_testing import Weir

        def test_fixture(kafka_broker):
            assert False

        def test_later(kafka_broker):
            assert False

        def test_own():
            with Weir.start(settings={"num.partitions": 7}) as kafka:
                assert False
        """
    )
    result = pytester.runpytest_subprocess()
    result.assert_outcomes(failed=3)
    result.stdout.re_match_lines_random([".*_ test_fixture _.*", ".*log of the Kafka broker.*"])
    text = result.stdout.str()
    assert text.count("ready: broker") == 3


def test_workers_have_a_broker_each(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        import pytest, time

        @pytest.mark.parametrize("number", range(4))
        def test_topic(kafka_broker, number):
            kafka_broker.create_topic("orders")
            kafka_broker.produce("orders", str(number))
            assert len(kafka_broker.records("orders")) == 1
        """
    )
    pytester.runpytest_subprocess("-n", "2").assert_outcomes(passed=4)


def test_workers_share_a_broker(pytester: pytest.Pytester) -> None:
    pytester.makeini("[pytest]\nkafka_shared = true")
    pytester.makepyfile(
        """
        import os, pytest

        @pytest.mark.parametrize("number", range(4))
        def test_topic(kafka_broker, kafka_topic, number):
            assert "WEIR_ADDRESSES" in os.environ
            kafka_broker.produce(kafka_topic, str(number))
            assert len(kafka_broker.records(kafka_topic)) == 1

        def test_failed(kafka_topic):
            assert False
        """
    )
    result = pytester.runpytest_subprocess("-n", "2")
    result.assert_outcomes(passed=4, failed=1)
    assert result.stdout.str().count("ready: broker") == 1
    assert "WEIR_ADDRESSES" not in os.environ


def test_workers_do_not_reset_a_running_broker(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    pytester.makepyfile("def test_kept(kafka_broker): assert kafka_broker.records('orders')")
    with Weir.start() as kafka:
        kafka.produce("orders", "tea")
        monkeypatch.setenv("WEIR_ADDRESSES", json.dumps(kafka.addresses))
        result = pytester.runpytest_subprocess("-n", "2")
    result.assert_outcomes(passed=1)
    result.stdout.fnmatch_lines(["*2 workers share the broker in WEIR_ADDRESSES*"])


def test_fault_that_never_fires_fails_its_test(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        import pytest
        from weir_testing import Weir

        @pytest.fixture
        def broken(kafka_broker):
            kafka_broker.fault("Fetch", disconnect=True)

        def test_left(kafka_server):
            kafka_server.fault("Produce", disconnect=True)

        def test_fixture(broken):
            pass

        def test_earlier_failure(kafka_broker, broken):
            kafka_broker.fault("Produce", disconnect=True)
            raise KeyError

        def test_earlier_failure_with_own_broker():
            with Weir.start() as kafka:
                kafka.fault("Produce", disconnect=True)
                raise KeyError

        def test_skipped(broken):
            pytest.skip("its fault cannot fire")

        def test_subtest(kafka_server, subtests):
            kafka_server.fault("Produce", disconnect=True)
            with subtests.test():
                pytest.skip("the next subtest needs the fault")
            assert kafka_server.faults()

        def test_next(kafka_server):
            assert kafka_server.faults() == []
        """
    )
    result = pytester.runpytest_subprocess("-vv")
    result.assert_outcomes(passed=3, failed=3, errors=1, skipped=2)
    result.stdout.fnmatch_lines_random(
        [
            "FAILED *::test_left - *never fired*Produce*",
            "ERROR *::test_fixture - *never fired*Fetch*",
            "FAILED *::test_earlier_failure - KeyError",
            "FAILED *::test_earlier_failure_with_own_broker - KeyError",
        ]
    )


def test_stopped_broker_runs_again_before_teardown(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        import pytest

        @pytest.fixture
        def app(kafka_broker):
            yield
            kafka_broker.produce("orders", "last words")

        def test_failed(kafka_broker, app):
            kafka_broker.stop_broker()
            raise KeyError

        def test_without_reset(kafka_server):
            kafka_server.create_topic()

        def test_started_again(kafka_broker, app):
            kafka_broker.stop_broker(1)
            kafka_broker.start_broker()
        """
    )
    pytester.runpytest_subprocess().assert_outcomes(passed=2, failed=1)


def test_the_broker_of_weir_run_needs_the_options(pytester: pytest.Pytester) -> None:
    fixtures = pytester.mkdir("fixtures").resolve()
    pytester.makeini("[pytest]\nkafka_fixtures = fixtures\nkafka_settings =\n  num.partitions=3\n")
    pytester.makepyfile("def test_it(kafka_broker): kafka_broker.produce('t', 'x', partition=2)")
    weir, suite = find_program(None), ["--", sys.executable, "-m", "pytest"]
    flags = "--fixtures", "fixtures", "--set", "num.partitions=3"

    for arguments, error in [
        (suite, f"these flags: *--fixtures={fixtures}* --set=num.partitions=3"),
        ([*flags, "--set", "num.partitions=6", *suite], "these flags: --set=num.partitions=3"),
        ([*flags, *suite, "-o", "kafka_inherit_env=true"], "inherits no variables*"),
    ]:
        result = pytester.run(weir, "run", *arguments)
        assert result.ret == pytest.ExitCode.USAGE_ERROR
        result.stderr.fnmatch_lines([f"*{error}"])
    pytester.run(weir, "run", *flags, *suite).assert_outcomes(passed=1)
