"""Surveys the nodes of a cluster for `fuzz distributed check`. Nothing is sent, built or run."""

from __future__ import annotations

import concurrent.futures
import dataclasses
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.distributed.coordinator.connection import connect
from fuzzfarm.harness.distributed.coordinator.nodes import ClusterMember, Nodes, call_of
from fuzzfarm.harness.distributed.messages import NodeError
from fuzzfarm.harness.distributed.project.machine import Machine
from fuzzfarm.harness.distributed.project.shipment import Shipment, describe, shipped
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.frontends.project_parts import Parts

ALL_BUILT_IN: Final = "*@*"
AT_ONCE: Final = 32
_LISTED: Final = 6
_SANDBOXES: Final = {"kernel": "kernel sandbox", "python": "Python-level sandbox only"}


@dataclasses.dataclass(frozen=True, slots=True)
class NodeCheck:
    """The result for one node."""

    name: str
    address: str
    cores: int
    machine: Machine | None = None
    """The node's description, or None if it gave none."""
    error: str = ""
    """The reason why the node would be left out of a run."""
    can_run: Sequence[str] = ()
    cannot_run: Mapping[str, str] = dataclasses.field(default_factory=dict)
    """The reason for each job that the node cannot run."""


@dataclasses.dataclass(frozen=True, slots=True)
class ClusterCheck:
    """The result for a cluster."""

    nodes: Sequence[NodeCheck]
    nowhere: Sequence[str]
    """The jobs that no node can run."""
    is_ready: bool
    """Whether every node is usable, and some node can run each job that a run would require."""
    files: int
    """The number of files that a run would send."""
    builds_environment: bool


def check(request: RunRequest, warn: Callable[[str], None]) -> ClusterCheck:
    """Survey all nodes. Without selections, use the project's jobs or else the built-in ones."""
    if not request.selections and not Parts().default():
        request = dataclasses.replace(request, selections=[ALL_BUILT_IN])
    with connect(request) as nodes, shipped(request, "fuzz distributed check", warn) as shipment:
        members = sorted(nodes.members(), key=lambda it: (len(it.name), it.name))
        pool = concurrent.futures.ThreadPoolExecutor(AT_ONCE)
        try:
            results = list(pool.map(lambda it: _check_node(it, nodes, shipment), members))
        finally:
            pool.shutdown(wait=False, cancel_futures=True)  # Ctrl-C must not wait for a frozen node
    runnable = {name for node in results for name in node.can_run}
    nowhere = [job for job in shipment.plan.jobs if job.name not in runnable]
    optional, is_own = shipment.plan.options.optional, not request.selections
    required = [it for it in nowhere if (is_own or it.selected.named) and it.name not in optional]
    return ClusterCheck(
        nodes=results,
        nowhere=[job.name for job in nowhere],
        is_ready=bool(runnable) and not required and not any(node.error for node in results),
        files=len(shipment.manifest.files),
        builds_environment=bool(shipment.manifest.project and not shipment.manifest.python),
    )


def lines_of(result: ClusterCheck) -> Iterator[str]:
    """Yield the result as text."""
    for node in result.nodes:
        address = f" ({node.address})" if node.address != node.name else ""
        yield f"{node.name}{address}: {', '.join(_facts(node))}"
        if node.error:
            yield f"  left out: {node.error}"
            continue
        total = len(node.can_run) + len(node.cannot_run)
        yield f"  can run {len(node.can_run)} of {_count(total, 'job')}{_listed(node.can_run)}"
        for reason in dict.fromkeys(node.cannot_run.values()):
            jobs = [job for job, why in node.cannot_run.items() if why == reason]
            yield f"  cannot run{_listed(jobs)[1:]}: {reason}"
    usable = [node for node in result.nodes if not node.error]
    cores = _count(sum(node.cores for node in usable), "core")
    nodes = _count(len(result.nodes), "node")
    yield f"usable: {len(usable)} of {nodes}, with {cores}; to send: {_count(result.files, 'file')}"
    if result.builds_environment:
        yield "each node builds the project's environment in a run, so packages were not checked"
    if result.nowhere:
        yield f"no node can run {_count(len(result.nowhere), 'job')}{_listed(result.nowhere)}"


def _check_node(member: ClusterMember, nodes: Nodes, shipment: Shipment) -> NodeCheck:
    call, result = (
        call_of(nodes, member.address),
        NodeCheck(member.name, member.address, member.cores),
    )
    try:
        result = dataclasses.replace(result, machine=describe(call))
        missing = shipment.survey(call).missing
    except NodeError as error:
        return dataclasses.replace(result, error=str(error))
    can_run = [job.name for job in shipment.plan.jobs if job.name not in missing]
    return dataclasses.replace(result, can_run=can_run, cannot_run=missing)


def _facts(node: NodeCheck) -> Iterator[str]:
    yield _count(node.cores, "core")
    if (it := node.machine) is not None:
        yield f"{it.system} {it.architecture}, {it.libc}, Python {it.python}"
        yield f"fuzzfarm {it.fuzzfarm} (code {it.code})"
        yield _SANDBOXES.get(it.sandbox, "no sandbox")


def _listed(jobs: Sequence[str]) -> str:
    more = f" and {len(jobs) - _LISTED} more" if jobs[_LISTED:] else ""
    return f": {', '.join(map(short_form, jobs[:_LISTED]))}{more}" if jobs else ""


def _count(number: int, noun: str) -> str:
    return f"{number} {noun}{'s' * (number != 1)}"
