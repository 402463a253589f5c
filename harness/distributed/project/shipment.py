"""A run as the user's machine hands it to nodes: its plan, its files and its requirements."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import pathlib
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.harness.distributed.messages import NodeCall, NodeError, decode, encode
from fuzzfarm.harness.distributed.project import machine, needs, packing
from fuzzfarm.harness.distributed.project.abilities import Question
from fuzzfarm.harness.distributed.project.manifest import Manifest
from fuzzfarm.harness.distributed.project.needs import Needs
from fuzzfarm.harness.distributed.project.package import Package, Pieces
from fuzzfarm.harness.distributed.project.packing import released_version
from fuzzfarm.harness.distributed.settings import TABLE, settings
from fuzzfarm.harness.jobs.plan import Job, make_remote_jobs
from fuzzfarm.harness.planning.assignment import Assignment
from fuzzfarm.harness.planning.planning import Plan, planned
from fuzzfarm.harness.planning.project_python.installer import LIMIT_S
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.discovery.requirements import PROGRAM
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError

CALL_S: Final = deadlines.scaled(60.0)
"""The time limit of one call. A slow step, such as an installation, consists of many calls."""
BATCH_BYTES: Final = 4 << 20
BATCH_PIECES: Final = 2000


@dataclasses.dataclass(frozen=True, slots=True)
class Offer:
    """The result of a node's survey."""

    missing: Mapping[str, str]
    """The reason for each job that the node cannot run."""


@dataclasses.dataclass(frozen=True, slots=True)
class Delivery:
    """A node's finished workspace."""

    workspace: str
    missing: Mapping[str, str]
    """The reason for each job that the node cannot run, including those in its `Offer`."""
    sent_bytes: int = 0


class Shipment:
    """Everything that nodes need for one run. Any thread may call its methods."""

    def __init__(
        self, request: RunRequest, plan: Plan, pieces: Pieces, warn: Callable[[str], None]
    ) -> None:
        self.plan = plan
        self.request = _portable(request, plan)
        jobs = {job.selected.name: job for job in plan.jobs}
        reasons = {name: needs.obstacle(job.selected) for name, job in jobs.items()}
        self._obstacles = {name: reason for name, reason in reasons.items() if reason}
        self._require_any_job()
        needed = {name: needs.needs_of(job) for name, job in jobs.items() if not reasons[name]}
        chosen = settings()
        package = Package(pieces, chosen, plan.home.root, _tls_keys(request))
        self.manifest: Manifest = packing.pack(plan, needed, chosen, package, warn)
        for name in needed:
            if reason := packing.unsent_source(jobs[name], self.manifest):
                self._obstacles[name] = reason
        self._require_any_job()
        self._pieces = pieces
        self._manifest_pieces = pieces.add(self.manifest.to_bytes())
        self._empty_pieces = pieces.add(Manifest(root="/", cwd="/", files={}, links={}).to_bytes())
        self._matcher = Matcher(plan.jobs, needed)
        self._packages = {name: job.package for name, job in jobs.items()}
        self._closed = False

    def survey(self, call: NodeCall) -> Offer:
        """Ask a node what it can run, and send it nothing. Raise NodeError if it is unusable."""
        return Offer(self._survey(call)[1])

    def deliver(self, call: NodeCall) -> Delivery:
        """Send a node what it lacks, and let it make a workspace. Raise NodeError if that fails."""
        node, surveyed = self._survey(call)
        if len(surveyed) == len(self._packages):  # a node that can run nothing gets no files
            manifest = self._empty_pieces
            digests = self._empty_pieces
            question: Question = {"requirements": [], "packages": []}
        else:
            manifest = self._manifest_pieces
            digests = self._pieces.digests()
            question = self._matcher.question(has_environment=True)
        sent_bytes = self._send(call, digests)
        name = f"{self.plan.options.run}-{os.urandom(3).hex()}"
        task = {"workspace": name, "manifest": manifest, "question": question}
        deadline_s = time.monotonic() + LIMIT_S
        while not (answer := _ask(call, "prepare", task)):
            self._require_open()
            if time.monotonic() > deadline_s:
                raise NodeError(
                    f"it did not build the project's environment in {LIMIT_S:.0f} s: name an "
                    f"existing one with `python` in [{TABLE}]"
                )
        missing = {**self._missing(node, answer), **surveyed}
        learned = {job.selected.name: job.learned.to_record() for job in self.plan.jobs}
        jobs = Assignment([*missing], sorted(self.plan.options.optional), self._packages, learned)
        _ask(call, "assign", {"workspace": name, "jobs": dataclasses.asdict(jobs)})
        return Delivery(name, missing, sent_bytes)

    def close(self) -> None:
        """End the deliveries that are in progress, each after its current call."""
        self._closed = True

    def _survey(self, call: NodeCall) -> tuple[machine.Machine, dict[str, str]]:
        node = describe(call)
        machine.require_compatible(node, machine.this_machine())
        # A named environment exists already, so only one that will be built is still unknown.
        is_known = bool(self.manifest.python) or not self.manifest.project
        question = self._matcher.question(has_environment=is_known)
        answer = _ask(call, "examine", {"python": self.manifest.python, "question": question})
        return node, self._missing(node, answer)

    def _require_any_job(self) -> None:
        if len(self._obstacles) == len(self.plan.jobs):
            name, reason = next(iter(self._obstacles.items()))
            raise FarmError(f"{short_form(name)} cannot run on a cluster: {reason}")

    def _require_open(self) -> None:
        if self._closed:
            raise NodeError("the run ended before the node was ready")

    def _missing(self, node: machine.Machine, answer: Mapping[str, Any]) -> dict[str, str]:
        return {**self._matcher.missing(node, answer), **self._obstacles}

    def _send(self, call: NodeCall, digests: Sequence[str]) -> int:
        """Send the pieces that a node lacks, and return their size."""
        total = 0
        for start in range(0, len(digests), BATCH_PIECES):
            asked = digests[start : start + BATCH_PIECES]
            lacking = _ask(call, "lacking", {"digests": asked}).get("digests")
            if not isinstance(lacking, list):
                raise NodeError("it sent a malformed list of files")
            wanted = set(map(str, lacking))
            for batch in self._batches([digest for digest in asked if digest in wanted]):
                call("store", encode({}, batch), CALL_S)
                total += sum(map(len, batch))
        return total

    def _batches(self, digests: Sequence[str]) -> Iterator[list[bytes]]:
        batch: list[bytes] = []
        size = 0
        for digest in digests:
            self._require_open()
            batch.append(self._pieces.read(digest))
            size += len(batch[-1])
            if size >= BATCH_BYTES or digest == digests[-1]:
                yield batch
                batch = []
                size = 0


@contextlib.contextmanager
def shipped(request: RunRequest, command: str, warn: Callable[[str], None]) -> Iterator[Shipment]:
    """Plan a run for nodes, and yield its shipment. Raise FarmError if it cannot be distributed."""
    with (
        planned(request, command, warn, make_remote_jobs) as plan,
        tempfile.TemporaryFile(dir=plan.home.root) as file,
        contextlib.closing(Shipment(request, plan, Pieces(file), warn)) as shipment,
    ):
        yield shipment


def describe(call: NodeCall) -> machine.Machine:
    """Return a node's description of itself. Raise NodeError if it has no usable fuzzfarm."""
    return machine.Machine.from_record(_ask(call, "describe", {}))


def _ask(call: NodeCall, handler: str, header: Mapping[str, Any]) -> dict[str, Any]:
    return decode(call(handler, encode(header), CALL_S))[0]


def _portable(request: RunRequest, plan: Plan) -> RunRequest:
    """Return the request for a node. Job names already contain the options of the user's code."""
    return RunRequest(
        selections=[job.selected.name for job in plan.jobs],
        minutes=request.minutes,
        seconds=request.seconds,
        executions=plan.options.executions,
        scale=request.scale,
        jobs=request.jobs,
        engine=request.engine,
        seed=plan.options.seed,
        pins=request.pins,
        seeds=[os.path.relpath(folder) for folder in plan.options.seeds],
        fail_on=request.fail_on,
        sandbox=request.sandbox,
    )


def _tls_keys(request: RunRequest) -> list[pathlib.Path]:
    """Return the files of the private keys in the request and in dask's configuration."""
    import dask.config

    roles = ("client", "worker", "scheduler")
    configured = (dask.config.get(f"distributed.comm.tls.{role}.key", None) for role in roles)
    return [pathlib.Path(it).expanduser() for it in (request.tls_key, *configured) if it]


class Matcher:
    """The requirements of a run's jobs. Any thread may use it."""

    def __init__(self, jobs: Sequence[Job], needs: Mapping[str, Needs]) -> None:
        self._jobs = {job.selected.name: job for job in jobs if job.selected.name in needs}
        self._needs = needs
        self._own = machine.this_machine()
        self._required = {name: _required(job, needs[name]) for name, job in self._jobs.items()}
        self._packages = {name: it for name, job in self._jobs.items() if (it := _package(job))}
        self._versions = {
            package: (version, "this machine")
            for name, package in self._packages.items()
            if (version := released_version(self._jobs[name]))
        }
        self._lock = threading.Lock()

    def question(self, *, has_environment: bool) -> Question:
        """Return what to ask a node. Without its environment, that is only about programs."""
        texts = sorted({text for required in self._required.values() for text in required})
        if has_environment:
            return {"requirements": texts, "packages": sorted(set(self._packages.values()))}
        return {"requirements": [*filter(_is_system_program, texts)], "packages": []}

    def missing(self, node: machine.Machine, answer: Mapping[str, Any]) -> dict[str, str]:
        """Return the reason for each job that a node cannot run. Raise NodeError for bad data."""
        unmet, versions = answer.get("unmet"), answer.get("versions")
        if not isinstance(unmet, list) or not isinstance(versions, dict):
            raise NodeError("it sent a malformed description of itself")
        reasons = {
            name: self._platform(name, node)
            or self._unmet(name, unmet)
            or self._other_version(name, versions)
            for name in self._jobs
        }
        return {name: reason for name, reason in reasons.items() if reason}

    def _platform(self, name: str, node: machine.Machine) -> str:
        needs = self._needs[name]
        if not (needs.binaries or self._jobs[name].environment.builds):
            return ""
        return machine.binary_obstacle(node, self._own, (*needs.binaries, *needs.libraries))

    def _unmet(self, name: str, unmet: Sequence[str]) -> str:
        item = self._jobs[name].selected
        lacking = [text for text in self._required[name] if text in unmet]
        engine = item.check.engine_requires
        if engine and engine in lacking:
            return requirements.engine_line(item, _on_node)
        if not lacking:
            return ""
        return requirements.line_of(item.subject_name, item.found.name, lacking, _on_node)

    def _other_version(self, name: str, versions: Mapping[str, Any]) -> str:
        """Keep a job on one version: the user's, or else that of the first node that has one."""
        package = self._packages.get(name, "")
        if package not in versions:
            return ""
        theirs = str(versions[package])[:40]
        with self._lock:
            if theirs:
                self._versions.setdefault(package, (theirs, "another node"))
            wanted, owner = self._versions.get(package, (theirs, ""))
        if theirs == wanted:
            return ""
        has = f"{package} {theirs}" if theirs else f"no {package}"
        return (
            f"the node has {has}, and {owner} has {wanted}: install {package}=={wanted} there, "
            f"or pin that version by adding =={wanted} to the selection"
        )


def _on_node(packages: Sequence[str]) -> str:
    """Return an install command that names no path of the user's machine."""
    return " ".join(["pip install", *(f"'{package}'" for package in packages)])


def _required(job: Job, needs: Needs) -> list[str]:
    item = job.selected
    is_pinned = bool(item.version or job.with_)  # a pinned environment brings its own packages
    packages = [it for it in item.subject.requires if not is_pinned and not it.startswith(PROGRAM)]
    engine = (item.check.engine_requires,) if item.check.engine_requires else ()
    return [*dict.fromkeys((*engine, *packages, *(PROGRAM + it for it in needs.programs)))]


def _package(job: Job) -> str:
    """Return the released package whose version the job's results stand for, or else ""."""
    package = job.selected.subject.package
    if package is None or job.selected.version or job.with_ or job.environment.builds:
        return ""
    return package if released_version(job) or not requirements.installed(package) else ""


def _is_system_program(requirement: str) -> bool:
    """Return whether a requirement is a program that the project's environment will not bring."""
    if not requirement.startswith(PROGRAM):
        return False
    path = requirements.program(requirement.removeprefix(PROGRAM))
    return path is None or sys.prefix == sys.base_prefix or not _is_in_environment(path)


def _is_in_environment(path: str) -> bool:
    return pathlib.Path(path).is_relative_to(sys.prefix)
