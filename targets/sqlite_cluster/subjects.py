"""Adapters that run a node either in a simulated world or as a process."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from typing import Any

from fuzzfarm.targets.sqlite_cluster.reference.node import Node
from fuzzfarm.targets.support.processes.python_children import module_command


@dataclasses.dataclass(frozen=True, slots=True)
class Implementation:
    """A cluster implementation.

    `make(host, peers, founds=…)` creates the node for a simulated host.
    """

    make: Callable[..., Any]
    program: tuple[str, ...]
    """The command that runs one node as a process; `server.py` describes the arguments that
    follow."""


def reference() -> Implementation:
    """Return the adapter for the reference node."""
    return Implementation(Node, module_command(f"{__package__}.server"))
