"""Combines the checks of `fuzz doctor`."""

from __future__ import annotations

import pathlib

from fuzzfarm.harness.commands.doctor import libraries, machine, project, servers, toolchains
from fuzzfarm.harness.jobs import sandbox_probe
from fuzzfarm.harness.jobs.prerequisites import Prerequisite
from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.discovery.registry import Registry


def examine(home: pathlib.Path, registry: Registry, *, everything: bool) -> list[Prerequisite]:
    """Check the basics and the project. With `everything`, add what the project does not use."""
    basics, protections = machine.basics(home), sandbox_probe.protections()
    of_project, used = project.of_project(registry)
    of_libraries = libraries.of_slow_libraries(used, everything=everything)
    found = [*basics, *of_libraries, *protections]
    known = {item.detail for item in found}
    found += [item for item in of_project if item.detail not in known]
    if not everything:
        return found
    others = [
        servers.of_partitions(),
        servers.of_valkey(),
        project.of_cluster_extra(),
        *toolchains.of_toolchains(),
        *of_subjects(registry),
        *servers.of_flags(),
    ]
    checked = {item.what for item in found}
    return [*found, *(item for item in others if item.what not in checked)]


def of_subjects(registry: Registry) -> list[Prerequisite]:
    """Check whether the requirements of each subject are met."""
    findings = []
    for found in registry.found.values():
        install = requirements.installer(is_users=not found.built_in)
        for name, subject in found.target.subjects.items():
            what = f"{found.name}@{name}"
            if missing := requirements.check_requirements(subject):
                detail = requirements.line_of(name, found.name, missing, install)
                findings.append(Prerequisite(what, "missing", detail))
                continue
            version = requirements.installed(subject.package) if subject.package else None
            detail = f"{subject.package} {version}" if version else "no package needed"
            findings.append(Prerequisite(what, "ok", detail))
    return findings
