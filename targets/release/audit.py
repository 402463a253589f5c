"""The check `audit`, which examines the dependencies that are installed with the project.

Missing data is not the same as no findings. If no vulnerability data is available, the job reports
that and does not pass.
"""

from __future__ import annotations

import dataclasses
import json
import pathlib
import re
import tempfile
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.release import advisories
from fuzzfarm.targets.release.installed import installed, one_python
from fuzzfarm.targets.release.licences import is_allowed, licence
from fuzzfarm.targets.release.project import Project
from fuzzfarm.targets.release.scenarios import play
from fuzzfarm.targets.release.steps import LIMIT_S, RUN_TOOL, run
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.uv_program import find_uv, uv
from fuzzfarm.targets.toolkit.oracles import Violation

FAMOUS: Final = "jinja2==2.4.1"
"""A release with well-known vulnerabilities. A source that reports none for it has no data."""
AUDITOR: Final = "pip-audit>=2.7,<3"
_LIST: Final = """
import importlib.metadata, json
print(json.dumps([{
    "name": one.metadata["Name"], "version": one.version,
    "expression": one.metadata.get("License-Expression") or "",
    "text": one.metadata.get("License") or "",
    "classifiers": one.metadata.get_all("Classifier") or [],
    "origin": json.loads(one.read_text("direct_url.json") or "{}").get("url", ""),
} for one in importlib.metadata.distributions()]))
"""


@dataclasses.dataclass(frozen=True, slots=True)
class Audit:
    """The table `[tool.fuzzfarm.audit]`."""

    allowed: tuple[str, ...] = ()
    """The SPDX names of the allowed licences. An empty list allows all licences."""
    looked_at: tuple[str, ...] = ()
    """The distributions whose licence has been reviewed and is accepted regardless of `allowed`."""
    banned: tuple[str, ...] = ()
    """The distributions that must not be installed."""
    advisories: str = ""
    """A file, folder or zip archive of OSV advisories to use instead of the package index's
    data."""


@dataclasses.dataclass(frozen=True, slots=True)
class Distribution:
    """An installed distribution. `origin` is its direct URL, or empty if it came from an index."""

    name: str
    version: str
    licence: str
    origin: str


def check(data: bytes, project: Project) -> str:
    """Run the scenario that `data` names. Return its summary or raise a violation."""
    known = {
        "licences": _licences,
        "sources": _sources,
        "outdated": _outdated,
        "vulnerabilities": _vulnerabilities,
    }
    return play(data, project, known)


def _python(project: Project) -> pathlib.Path:
    """Return the interpreter of an environment with the project, which is created once per
    process."""
    folder = project.scratch("audit") / "environment"
    made = folder / "bin" / "python"
    return made if made.exists() else installed(project, one_python(project), folder)


def _distributions(project: Project) -> list[Distribution]:
    """Return the distributions that are installed with the project, excluding the project
    itself."""
    values = json.loads(
        run(
            [str(_python(project)), "-I", "-c", _LIST],
            "the installed distributions cannot be listed",
            key="what is installed",
        )
    )
    own = _plain(project.name)
    return [
        Distribution(
            one["name"],
            one["version"],
            licence(one["expression"], one["text"], one["classifiers"]),
            one["origin"],
        )
        for one in sorted(values, key=lambda one: str(one["name"]).casefold())
        if _plain(one["name"]) != own
    ]


def _plain(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name).casefold()


def _licences(project: Project) -> str:
    settings = project.table("audit", Audit)
    found = _distributions(project)
    looked_at = {_plain(name) for name in settings.looked_at}
    wrong = [
        f"{one.name} {one.version}: {one.licence}"
        for one in found
        if settings.allowed
        and _plain(one.name) not in looked_at
        and not is_allowed(one.licence, settings.allowed)
    ]
    if wrong:
        raise Violation("release: a licence is not allowed", "; ".join(wrong))
    values = ", ".join(sorted({one.licence for one in found}))
    return f"{len(found)} distributions: {values}"


def _sources(project: Project) -> str:
    banned = {_plain(name) for name in project.table("audit", Audit).banned}
    found = _distributions(project)
    wrong = [f"{one.name} {one.version} is banned" for one in found if _plain(one.name) in banned]
    wrong += [f"{one.name} {one.version} comes from {one.origin}" for one in found if one.origin]
    if wrong:
        raise Violation(
            "release: a dependency is banned or does not come from the index",
            "; ".join(wrong),
            key="release: something is installed that should not be",
        )
    return f"{len(found)} distributions, all from the index"


def _outdated(project: Project) -> str:
    words = [find_uv(), "pip", "list", "--outdated", "--format", "json"]
    values = json.loads(
        run(
            [*words, "--python", str(_python(project))],
            "the outdated distributions cannot be listed",
            key="what is outdated",
        )
    )
    shown = ", ".join(f"{one['name']} {one['version']} < {one['latest_version']}" for one in values)
    return f"{len(values)} outdated" + (f": {shown}" if shown else "")


def _vulnerabilities(project: Project) -> str:
    found = _distributions(project)
    settings = project.table("audit", Audit)
    if settings.advisories:
        known = advisories.read(project.folder / settings.advisories)
        holes = {one: advisories.affecting(known, one.name, one.version) for one in found}
        source = f"{len(known)} advisories in {settings.advisories}"
    else:
        pins = {f"{_plain(one.name)}=={one.version}": one for one in found}
        values = _query_index(list(pins))
        holes = {one: values[pin] for pin, one in pins.items()}
        source = "the package index"
    wrong = [f"{one.name} {one.version}: {', '.join(ids)}" for one, ids in holes.items() if ids]
    if wrong:
        raise Violation(
            "release: a dependency has a known vulnerability",
            "; ".join(wrong),
            key="release: something with a known hole is installed",
        )
    return f"{len(found)} distributions without known vulnerabilities, according to {source}"


def _query_index(pins: Sequence[str]) -> dict[str, list[str]]:
    """Return the vulnerability IDs of each pinned release.

    Raise MissingError if data is missing.
    """
    values = _audited(pins)
    unknown = [pin for pin in pins if values.get(pin) is None]
    if unknown or not _audited([FAMOUS]).get(FAMOUS):
        count = len(unknown) or len(pins)
        raise MissingError(
            f"the package index has no vulnerability data for {count} of {len(pins)} "
            "distributions: set `advisories` in [tool.fuzzfarm.audit] to a file of OSV advisories"
        )
    return {pin: ids or [] for pin, ids in values.items()}


def _audited(pins: Sequence[str]) -> dict[str, list[str] | None]:
    """Return pip-audit's vulnerability IDs by pinned release, omitting those it cannot look up."""
    with tempfile.NamedTemporaryFile("w", suffix=".txt") as file:
        file.write("\n".join(pins))
        file.flush()
        words = [*RUN_TOOL, AUDITOR, "--format", "json"]
        # pip-audit also exits with code 1 when it has findings, so only its output is used.
        done = uv([*words, "--disable-pip", "--no-deps", "--requirement", file.name], LIMIT_S)
    try:
        values = json.loads(done.stdout)["dependencies"]
    except (ValueError, KeyError):
        return {}
    return {
        f"{one['name']}=={one['version']}": [hole["id"] for hole in one["vulns"]]
        for one in values
        if "vulns" in one
    }
