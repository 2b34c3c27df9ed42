"""Waits for a consumer group, and disturbs it."""

import os
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from weir_testing._awaitable import in_thread
from weir_testing._control import TIMEOUT, Control, parse

__tracebackhide__ = True  # pytest shows the test's line, not this module's source

#: The first hint about a slow wait. It is no warning, because ``-W error`` would fail the test.
first_hint: str | None = None


@dataclass(frozen=True)
class Member:
    """A member of a group."""

    member_id: str
    instance_id: str
    client_id: str


@dataclass(frozen=True)
class Position:
    """A group's progress in a partition. ``member_id`` is empty if it is not assigned."""

    topic: str
    partition: int
    member_id: str
    committed: int | None
    end: int
    lag: int
    caught_up: bool


@dataclass(frozen=True)
class GroupDescription:
    """The members and offsets of a group."""

    group: str
    type: str
    state: str
    members: list[Member]
    partitions: list[Position]


class Group:
    """A consumer group. A wait that times out reports the members, positions and lag."""

    def __init__(self, control: Control, group: str) -> None:
        self._control = control
        self._group = group

    def describe(self) -> GroupDescription:
        """Return the members and offsets."""
        return _description(self._call("describe"))

    def wait_positions(
        self, members: int = 0, timeout: float = TIMEOUT, *, topics: str | Sequence[str] = ()
    ) -> GroupDescription:
        """Wait until the group receives all records that are written from now on.

        Another thread must be polling. ``members`` is the least number of members to wait for.
        With ``topics``, the wait covers exactly those.
        """
        return self._wait("positions", members, timeout, topics)

    def wait_caught_up(
        self, members: int = 0, timeout: float = TIMEOUT, *, topics: str | Sequence[str] = ()
    ) -> GroupDescription:
        """Wait until the group has committed all records of its topics, or of ``topics``."""
        return self._wait("caught_up", members, timeout, topics)

    async def wait_positions_async(
        self, members: int = 0, timeout: float = TIMEOUT, *, topics: str | Sequence[str] = ()
    ) -> GroupDescription:
        """Like :meth:`wait_positions`, but other asyncio tasks keep running."""
        return await in_thread(lambda: self.wait_positions(members, timeout, topics=topics))

    async def wait_caught_up_async(
        self, members: int = 0, timeout: float = TIMEOUT, *, topics: str | Sequence[str] = ()
    ) -> GroupDescription:
        """Like :meth:`wait_caught_up`, but other asyncio tasks keep running."""
        return await in_thread(lambda: self.wait_caught_up(members, timeout, topics=topics))

    def rebalance(self) -> None:
        """Make the members join again."""
        self._call("rebalance")

    def evict(self, member: str | None = None) -> None:
        """Remove the members with this member id, instance id or client id, or all members."""
        self._call("evict", member=member)

    def rewind(
        self, topic: str | None = None, partition: int | None = None, offset: int | None = None
    ) -> None:
        """Set committed offsets, by default all to the beginning, so that records come again."""
        self._call("rewind", topic=topic, partition=partition, offset=offset)

    def _wait(
        self, until: str, members: int, timeout: float, topics: str | Sequence[str]
    ) -> GroupDescription:
        global first_hint
        names = [topics] if isinstance(topics, str) else list(topics) or None
        found = self._call("wait", timeout, until=until, members=members, topics=names)
        if "hint" in found and not first_hint:
            first_hint = f"weir-testing: {found['hint']}"
            if "PYTEST_CURRENT_TEST" not in os.environ:  # otherwise, the plugin prints it
                print(first_hint, file=sys.stderr)
        return _description(found)

    def _call(self, operation: str, timeout: float = TIMEOUT, **fields: object) -> Any:
        return self._control.call(f"groups/{operation}", timeout, group=self._group, **fields)


def _description(found: dict[str, Any]) -> GroupDescription:
    members = [parse(Member, member) for member in found["members"]]
    partitions = [parse(Position, position) for position in found["partitions"]]
    return GroupDescription(found["group"], found["type"], found["state"], members, partitions)
