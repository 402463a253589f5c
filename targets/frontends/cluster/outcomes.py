"""The results of running a schedule once."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from typing import Literal

from fuzzfarm.targets.frontends.cluster.interfaces import Event
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure


@dataclasses.dataclass(frozen=True, slots=True)
class Operation:
    """One read or write by a client."""

    client: int
    node: str
    kind: Literal["read", "write"]
    key: str
    value: str | None
    began_s: float
    ended_s: float
    outcome: Literal["ok", "rejected", "unknown"]


@dataclasses.dataclass(frozen=True, slots=True)
class Broken:
    """A promise that a trial broke."""

    promise: str
    summary: str
    """A fixed phrase for the kind of violation, without names or numbers. It is the crash key."""
    detail: str = ""
    operations: tuple[Operation, ...] = ()
    """The few operations that contradict each other."""


@dataclasses.dataclass(frozen=True, slots=True)
class Verdict:
    """The result of one trial. It is a pass only without `broken`, `death` and `undecided`."""

    broken: tuple[Broken, ...] = ()
    death: ServerFailure | None = None
    undecided: tuple[str, ...] = ()
    """A fixed phrase, with the cause and the fix, for each promise that could not be checked."""
    timeline: tuple[Event, ...] = ()
    logs: Mapping[str, str] = dataclasses.field(default_factory=dict)
    counts: Mapping[str, int] = dataclasses.field(default_factory=dict)
    """The number of operations with each outcome."""
