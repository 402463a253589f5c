"""The settings of a user's cluster, from a `[tool.fuzzfarm.clusters.NAME]` table."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.support.settings_tables import COMMAND_LINE

TABLE: Final = "tool.fuzzfarm.clusters"
PROMISES: Final = ("membership", "convergence", "one-leader", "durable", "linearizable")
ROLES: Final = ("first", "found", "join", "restart")
"""The kinds of start: of the first founder, of any other, of a node without data, and with data."""
FAULTS: Final = ("kill", "stop", "pause", "wipe", "partition", "one-way", "join", "leave")


@dataclasses.dataclass(frozen=True, slots=True)
class ClusterSettings:
    """The settings of one cluster.

    Commands, variables and files may contain `{name}`, `{index}`, `{address}`, `{dir}`, `{peers}`,
    `{first}` and the other placeholders in docs/reference/configuration.md.
    """

    name: str
    project: str = ""
    """The absolute path of the folder with `pyproject.toml`, where relative paths start."""
    nodes: int = 3
    command: tuple[str, ...] = dataclasses.field(default=(), metadata=COMMAND_LINE)
    """The command line of a node."""
    build: str = ""
    """The shell command that builds the programs of the nodes."""
    sidecar: tuple[str, ...] = dataclasses.field(default=(), metadata=COMMAND_LINE)
    """The command line of a second process on each node, which shares the node's faults."""
    arguments: dict[str, Any] = dataclasses.field(default_factory=dict, hash=False)
    """Lists of arguments to append to `command`, by the kind of start: see `ROLES`."""
    peer: str = "{address}"
    """The form of one node in `{peers}`, which lists all nodes with commas between them."""
    environment: dict[str, Any] = dataclasses.field(default_factory=dict, hash=False)
    files: dict[str, Any] = dataclasses.field(default_factory=dict, hash=False)
    """Text files to write into an empty `{dir}`, by name."""
    setup: tuple[str, ...] = dataclasses.field(default=(), metadata=COMMAND_LINE)
    """A command that runs once, after the first nodes have started."""
    admit: tuple[str, ...] = dataclasses.field(default=(), metadata=COMMAND_LINE)
    """A command that must succeed before a later node without data starts."""
    join: tuple[str, ...] = dataclasses.field(default=(), metadata=COMMAND_LINE)
    """A command that introduces a started node without data, and founders if `setup` is empty."""
    leave: tuple[str, ...] = dataclasses.field(default=(), metadata=COMMAND_LINE)
    """A command that removes a node from the cluster."""

    client: str = ""
    """`resp://{address}:PORT`, `mysql://USER@{address}:PORT/SCHEMA` or `module:Class`."""
    members: tuple[str, ...] = dataclasses.field(default=(), metadata=COMMAND_LINE)
    """A command that prints the names or addresses of the members that a node considers alive."""
    leader: tuple[str, ...] = dataclasses.field(default=(), metadata=COMMAND_LINE)
    """A command that exits with 0 if a node considers itself the leader, and with 1 if not."""

    promises: tuple[str, ...] = ()
    """The properties to check, from `PROMISES`."""
    faults: tuple[str, ...] = ()
    """The faults to inject, from `FAULTS`. The default is all that the other settings allow."""
    limits: dict[str, Any] = dataclasses.field(default_factory=dict, hash=False)
    """Time limits in seconds, by the name of a promise or scenario, in place of the defaults."""
    parallel: int = 0
    """The number of trials that run at once, or 0 to choose it from the cores and the nodes."""
    start_seconds: float = 30.0
    memory_mib: int = 4096


def from_record(record: Mapping[str, Any]) -> ClusterSettings:
    """Return the settings that an adapter receives as JSON data."""
    values: dict[str, Any] = {
        key: tuple(it) if isinstance(it, list) else it for key, it in record["cluster"].items()
    }
    return ClusterSettings(**values)
