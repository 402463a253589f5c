"""Decides which jobs a node can run, from its platform and its answer about requirements."""

from __future__ import annotations

import pathlib
import sys
import threading
from collections.abc import Mapping, Sequence
from typing import Any

from fuzzfarm.harness.distributed.messages import NodeError
from fuzzfarm.harness.distributed.project import machine
from fuzzfarm.harness.distributed.project.abilities import Question
from fuzzfarm.harness.distributed.project.needs import Needs
from fuzzfarm.harness.distributed.project.packing import released_version
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.discovery.requirements import PROGRAM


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
