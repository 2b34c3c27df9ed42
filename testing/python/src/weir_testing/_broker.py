import json
import os
import ssl
import sys
import uuid
import warnings
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from types import TracebackType
from typing import Any

from weir_testing import _findings, _pool, _report
from weir_testing._awaitable import in_thread
from weir_testing._control import Control, needs_control
from weir_testing._errors import WeirError
from weir_testing._fault import Fault, added_through, remove_all
from weir_testing._group import Group
from weir_testing._http import TimedOutError, request
from weir_testing._options import check_addresses, check_configs, check_flags
from weir_testing._process import Process
from weir_testing._program import find_program
from weir_testing._records import (
    NewRecord,
    Record,
    Written,
    check_record,
    encode_record,
    parse_record,
)
from weir_testing._rest import RestProxy

__tracebackhide__ = True  # pytest shows the test's line, not this module's source

#: Names a server that already runs: the line of JSON that ``weir broker --ephemeral`` prints.
ADDRESSES = "WEIR_ADDRESSES"


@dataclass(frozen=True)
class Broker:
    """A broker of the cluster: its node id, and ``running``, ``starting`` or ``stopped``."""

    id: int
    address: str
    state: str


class Weir:
    """A Kafka broker for tests.

    :meth:`start` starts a broker, and :meth:`connect` uses a broker that already runs.
    """

    def __init__(self, addresses: Mapping[str, Any], process: Process | None = None) -> None:
        #: All addresses, as in ``WEIR_ADDRESSES``.
        self.addresses = dict(addresses)
        bootstrap_servers = addresses.get("bootstrap_servers")
        if not bootstrap_servers:
            raise WeirError(f"there is no address for Kafka clients in {self.addresses}")
        #: For Kafka clients, such as ``127.0.0.1:33483``.
        self.bootstrap_servers: str = bootstrap_servers
        self.schema_registry_url: str | None = addresses.get("schema_registry_url")
        self.rest_url: str | None = addresses.get("rest_url")
        self.console_url: str | None = addresses.get("console_url")
        self.reset_url: str | None = addresses.get("reset_url")
        self.control_url: str | None = addresses.get("control_url")
        #: With ``secure``: ``protocol``, ``mechanism``, ``username``, ``password`` and ``ca_file``.
        self.security: dict[str, str] = addresses.get("security") or {}
        self._process = process
        self._proxy = RestProxy(self.rest_url) if self.rest_url else None
        self._api = Control(self.control_url) if self.control_url else None
        self._stopped: set[int | None] = set()  # the arguments of stop_broker
        if self.control_url:
            _findings.urls.add(self.control_url)

    @classmethod
    def start(
        cls,
        *,
        fixtures: str | os.PathLike[str] | None = None,
        emulate: str | None = None,
        nodes: int = 1,
        settings: Mapping[str, object] | None = None,
        arguments: Sequence[str] = (),
        program: str | os.PathLike[str] | None = None,
        timeout: float = 60,
        secure: str | None = None,
        inherit_env: bool = False,
    ) -> Weir:
        """Start a broker.

        :param fixtures: a folder with the topics and records that the broker begins with
        :param emulate: the release of Kafka to behave like, such as ``"2.8"``
        :param nodes: the number of brokers, which form a cluster
        :param settings: the broker's settings, such as ``{"num.partitions": 3}``
        :param arguments: more arguments for ``weir broker``
        :param program: the file ``weir``, by default the one in the variable ``WEIR_BINARY``, in
            this package or in the ``PATH``
        :param timeout: how many seconds the start can take
        :param secure: require ``"sasl"``, ``"tls"`` or ``"both"``: see :attr:`client_config`
        :param inherit_env: pass the variables ``KAFKA_*``, ``WEIR_*`` and ``CLUSTER_ID`` to the
            broker, which reads its configs from them
        """
        check_flags(inherit_env=inherit_env)
        check_configs(settings)
        command = [find_program(program), "broker", "--ephemeral"]
        if fixtures is not None:
            command += ["--fixtures", os.fspath(fixtures)]
        if emulate is not None:
            command += ["--emulate", emulate]
        if nodes != 1:
            command += ["--nodes", str(nodes)]
        if secure is not None:
            command += ["--secure", secure]
        for name, value in _texts(settings).items():
            command += ["--set", f"{name}={value}"]
        process = Process([*command, *arguments], timeout, inherit_env)
        return cls(process.addresses, process)

    @classmethod
    def connect(cls, bootstrap_servers: str | None = None, **urls: str | None) -> Weir:
        """Use a broker that already runs.

        :param bootstrap_servers: its address; by default, the variable ``WEIR_ADDRESSES`` has all
            addresses, as ``weir broker --ephemeral`` prints them
        :param urls: further addresses, such as ``rest_url``
        """
        check_addresses(bootstrap_servers, urls)
        if bootstrap_servers is not None:
            return cls({"bootstrap_servers": bootstrap_servers, **urls})
        try:
            return cls(json.loads(os.environ[ADDRESSES]))
        except KeyError:
            raise WeirError(f"pass the address of the broker, or set {ADDRESSES}") from None
        except (ValueError, AttributeError) as error:
            raise WeirError(
                f'{ADDRESSES} must be JSON such as {{"bootstrap_servers": "localhost:9092"}}'
            ) from error

    @property
    def client_config(self) -> dict[str, Any]:
        """A new dict with all that confluent-kafka needs to connect and authenticate."""
        secured = (self.addresses.get("client_config") or {}).get("librdkafka", {})
        return {"bootstrap.servers": self.bootstrap_servers, **secured}

    @property
    def client_kwargs(self) -> dict[str, Any]:
        """A new dict with the keyword arguments that kafka-python and aiokafka need to connect."""
        names = {
            "protocol": "security_protocol",
            "mechanism": "sasl_mechanism",
            "username": "sasl_plain_username",
            "password": "sasl_plain_password",
        }
        kwargs: dict[str, Any] = {names[k]: v for k, v in self.security.items() if k in names}
        if self.security.get("protocol", "").endswith("SSL"):
            kwargs["ssl_context"] = ssl.create_default_context(cafile=self.security.get("ca_file"))
        return {"bootstrap_servers": self.bootstrap_servers.split(","), **kwargs}

    def create_topic(
        self,
        name: str | None = None,
        partitions: int = 1,
        settings: Mapping[str, object] | None = None,
        *,
        replication_factor: int | None = None,
        config: Mapping[str, object] | None = None,
    ) -> str:
        """Create a topic, and return its name. Without a name, it gets one that no topic has.

        ``config`` has configs such as ``cleanup.policy``. ``settings`` is another name for it.
        """
        name = name or f"topic-{uuid.uuid4()}"
        texts = {**_texts(settings), **_texts(config)}
        if self._api:
            self._api.call(
                "topics/create",
                topic=name,
                partitions=partitions,
                replication_factor=replication_factor,
                config=texts,
            )
        else:
            self._rest(replication_factor=replication_factor).create_topic(name, partitions, texts)
        return name

    def produce(
        self,
        topic: str,
        value: object,
        key: object = None,
        *,
        headers: Mapping[str, object] | Iterable[tuple[str, object]] | None = None,
        partition: int | None = None,
        timestamp: int | datetime | None = None,
        partitioner: str | None = None,
        readable: bool = False,
    ) -> Written:
        """Write a record, and return its partition and offset.

        Bytes are written as they are, a ``str`` as UTF-8, ``None`` as no value, and other objects
        as JSON. A ``Decimal``, a ``UUID``, a date or a time counts as its text, also inside JSON.

        :param timestamp: a ``datetime``, or milliseconds since 1970
        :param partitioner: ``"murmur2"`` as in Java (the default), or ``"crc32"`` as in librdkafka
        :param readable: encode the value with the topic's schema, and the key if it has one
        """
        check_flags(readable=readable)
        record = NewRecord(
            value=value, key=key, headers=headers, partition=partition, timestamp=timestamp
        )
        return self._produce(topic, [record], partitioner, readable)[0]

    def produce_many(
        self,
        topic: str,
        records: Iterable[NewRecord],
        *,
        partitioner: str | None = None,
        readable: bool = False,
    ) -> list[Written]:
        """Write records in one request, and return their partitions and offsets in the same order.

        Each record is a dict with arguments of :meth:`produce`, such as ``{"value": "tea"}``.
        The write is not atomic: after an error, some of the records may be stored.
        """
        check_flags(readable=readable)
        records = list(records)
        for index, record in enumerate(records):
            check_record(index, record)
        return self._produce(topic, records, partitioner, readable) if records else []

    def _produce(
        self, topic: str, records: list[NewRecord], partitioner: str | None, readable: bool
    ) -> list[Written]:
        form = "readable" if readable else None
        if not self._api:
            timestamp = any(record.get("timestamp") is not None for record in records) or None
            proxy = self._rest(timestamp=timestamp, partitioner=partitioner, readable=form)
            return proxy.produce(topic, records)
        encoded = [encode_record(record, readable=readable) for record in records]
        result = self._api.call(
            "records/write", topic=topic, records=encoded, partitioner=partitioner, form=form
        )
        for text in result.get("warnings", ()):
            warnings.warn(text, stacklevel=3)
        return [Written(done["partition"], done["offset"]) for done in result["records"]]

    def records(
        self,
        topic: str,
        count: int = 0,
        timeout: float = 10,
        *,
        partition: int | None = None,
        uncommitted: bool = False,
        missing_ok: bool = False,
        readable: bool = False,
    ) -> list[Record]:
        """Return the committed records of a topic, by partition and offset.

        :param count: wait until there are so many records
        :param timeout: how many seconds to wait for them
        :param uncommitted: include the records of aborted and open transactions
        :param missing_ok: a topic that does not exist has no records, instead of being an error
        :param readable: decode keys and values as ``readable_key`` and ``readable_value``
        """
        check_flags(missing_ok=missing_ok, readable=readable)
        form = "readable" if readable else None
        if not self._api:
            proxy = self._rest(
                partition=partition,
                uncommitted=uncommitted or None,
                missing_ok=missing_ok or None,
                readable=form,
            )
            return proxy.wait_for_records(topic, count, timeout)
        query: dict[str, Any] = {"topic": topic, "partition": partition, "uncommitted": uncommitted}
        query["form"] = form
        if not count:
            found = self._api.call("records/read", missing_ok=missing_ok, **query)["records"]
            return self._parse(topic, found, readable=readable)
        try:
            found = self._api.call("records/read", timeout, count=count, **query)["records"]
        except TimedOutError as error:
            # The timeout limits only the wait: even 0 returns the records that are already there.
            found = self._api.call("records/read", missing_ok=True, **query)["records"]
            if len(found) < count:
                raise WeirError(
                    f"topic {topic} has {len(found)} records instead of {count}: {error}"
                ) from None
        return self._parse(topic, found, readable=readable)

    async def records_async(
        self,
        topic: str,
        count: int = 0,
        timeout: float = 10,
        *,
        partition: int | None = None,
        uncommitted: bool = False,
        missing_ok: bool = False,
        readable: bool = False,
    ) -> list[Record]:
        """Like :meth:`records`, but other asyncio tasks keep running."""
        return await in_thread(
            lambda: self.records(
                topic,
                count,
                timeout,
                partition=partition,
                uncommitted=uncommitted,
                missing_ok=missing_ok,
                readable=readable,
            )
        )

    def clean(self, topic: str) -> None:
        """Run retention and compaction on a topic now."""
        self._control("clean()").call("topics/clean", topic=topic)

    def group(self, group_id: str) -> Group:
        """Return a handle for a consumer group, which need not exist yet."""
        return Group(self._control("group()"), group_id)

    def fault(
        self,
        keys: str | Sequence[str] = (),
        *,
        topic: str | None = None,
        partition: int | None = None,
        group: str | None = None,
        transactional_id: str | None = None,
        client_id: str | None = None,
        broker: int | None = None,
        times: int | None = None,
        skip: int = 0,
        count: bool = False,
        error: str | None = None,
        delay: float | None = None,
        disconnect: bool = False,
        lose_response: bool = False,
        after: bool = False,
        optional: bool = False,
        registry: str | None = None,
        status: int | None = None,
    ) -> Fault:
        """Inject a fault into the next requests that match.

        Unless it is ``optional``, it must have fired when it is removed: by :meth:`Fault.remove`,
        :meth:`reset`, :meth:`stop`, or the end of a pytest test.

        :param keys: request types, such as ``"Produce"``
        :param times: how many requests are affected: 1 by default, or -1 for all
        :param skip: how many matching requests pass first
        :param count: only count all matching requests in ``hits``, which may stay 0
        :param error: respond with this error, such as ``"NOT_ENOUGH_REPLICAS"``
        :param delay: delay the request by so many seconds
        :param disconnect: close the connection without doing the work
        :param lose_response: do the work, and then close the connection
        :param after: do the work before the error or the delay
        :param registry: routes of the schema registry instead of ``keys``, such as
            ``"GET /schemas/ids"``, or ``"/"`` for all
        :param status: the registry responds with this HTTP status, such as 503
        """
        check_flags(count=count, optional=optional)
        control = self._control("fault()")
        added = control.call(
            "faults/add",
            keys=[keys] if isinstance(keys, str) else list(keys),
            topic=topic,
            partition=partition,
            group=group,
            transactional_id=transactional_id,
            client_id=client_id,
            broker=broker,
            times=times,
            skip=skip,
            count=count,
            error=error,
            delay=None if delay is None else f"{delay:f}s",
            disconnect=disconnect,
            lose_response=lose_response,
            after=after,
            registry=registry,
            status=status,
        )
        return Fault(control, added["id"], optional or count)

    def faults(self) -> list[str]:
        """Return the broker's descriptions of all faults that were not removed."""
        return [f["description"] for f in self._control("faults()").call("faults/list")["faults"]]

    def findings(self) -> list[_findings.Finding]:
        """Return the mistakes of clients that the brokers have seen.

        If some may be missing, it prints why.
        """
        found = self._control("findings()").call("findings/list")
        for gap in found["gaps"]:
            print(f"weir-testing: findings may be missing from {gap}", file=sys.stderr)
        return [_findings.parse_finding(finding) for finding in found["findings"]]

    def brokers(self) -> list[Broker]:
        """Return the brokers of the cluster, by node id."""
        found = self._control("brokers()").call("brokers/list")["brokers"]
        return [Broker(b["broker"], b["address"], b["state"]) for b in found]

    def stop_broker(self, broker: int | None = None, *, crash: bool = False) -> None:
        """Stop one broker or all, and return when the others have taken over."""
        self._control("stop_broker()").call("brokers/stop", broker=broker, crash=crash)
        self._stopped.add(broker)

    def start_broker(self, broker: int | None = None) -> None:
        """Start one stopped broker or all, with the same ports and data."""
        self._control("start_broker()").call("brokers/start", broker=broker)

    def restart_broker(self, broker: int | None = None, *, crash: bool = False) -> None:
        """Stop and start one broker or all."""
        self._control("restart_broker()").call("brokers/restart", broker=broker, crash=crash)

    def move_leader(self, topic: str, partition: int = 0, broker: int | None = None) -> int:
        """Make a broker the leader, by default another running one, and return its id."""
        control = self._control("move_leader()")
        moved = control.call("leaders/move", topic=topic, partition=partition, broker=broker)
        return int(moved["broker"])

    def fence_producer(self, transactional_id: str) -> None:
        """Fence a producer as a new instance would, and abort its open transaction."""
        self._control("fence_producer()").call("producers/fence", transactional_id=transactional_id)

    def reset(self, *, all_members: bool = False) -> None:
        """Remove all topics, records and faults, start stopped brokers, and load the fixtures.

        :param all_members: also remove the group members that are still connected
        :raises AssertionError: after the reset, if a fault never fired
        """
        check_flags(all_members=all_members)
        if not self.reset_url:
            raise WeirError("this broker cannot be reset: it has no reset_url")
        request("POST", self.reset_url + ("?members=all" if all_members else ""))
        remove_all(added_through(self._api))

    @property
    def log(self) -> str:
        """The log of the broker, if this object has started it."""
        return str(self._process.log) if self._process else ""

    def stop(self) -> None:
        """Remove this object's faults. If it has started the broker, stop it and remove its data.

        :raises AssertionError: after the broker has stopped, if a fault never fired
        """
        self._stopped.clear()
        try:
            remove_all(added_through(self._api))
        finally:
            if self._process and self.control_url and self.control_url in _findings.urls:
                _findings.urls.remove(self.control_url)
                # The test may fail later, and the broker is gone by then.
                for line in _findings.summary(self.control_url).splitlines():
                    self._process.log.add(line)
                _report.keep(self.control_url)
            for url in self.control_url, self.reset_url, self.rest_url, self.schema_registry_url:
                if url:
                    _pool.close(url)
            if self._process:
                self._process.stop()

    def __enter__(self) -> Weir:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        # pytest.fail raises Failed, which like a skip or an interrupt is no Exception.
        has_failed = isinstance(error, Exception) or type(error).__name__ == "Failed"
        try:
            if has_failed and self.control_url and _report.stopped is None:
                sys.stderr.write(_report.save(type(error).__name__, [self.control_url]))
            if has_failed and self.control_url and _findings.keeps_failed():
                report = f"{error!r}\n{_findings.summary(self.control_url)}"
                _findings.pause(report, [self.control_url])
            if error is not None:
                remove_all(added_through(self._api), has_failed=True)
        finally:
            self.stop()

    def _parse(self, topic: str, found: list[Any], *, readable: bool) -> list[Record]:
        plain_json = readable
        if readable and self.schema_registry_url:
            try:
                request("GET", f"{self.schema_registry_url}/subjects/{topic}-value/versions")
                plain_json = False
            except WeirError as error:  # after any other error, the topic may have a schema
                plain_json = f"'{topic}-value' not found" in str(error)
        return [parse_record(record, plain_json=plain_json) for record in found]

    def _start_stopped(self) -> None:
        while self._stopped:
            self.start_broker(self._stopped.pop())

    def _control(self, feature: str) -> Control:
        if not self._api:
            raise needs_control(feature)
        return self._api

    def _rest(self, **unsupported: object) -> RestProxy:
        for option, value in unsupported.items():
            if value is not None:
                raise needs_control(option)
        if not self._proxy:
            raise WeirError(
                "topics and records need the control API or a REST proxy, and this broker has no "
                "control_url and no rest_url"
            )
        return self._proxy


def _texts(config: Mapping[str, object] | None) -> dict[str, str]:
    return {
        name: str(value).lower() if isinstance(value, bool) else str(value)
        for name, value in (config or {}).items()
    }
