"""Checks the commands that start the project's servers and clusters, without running them."""

from __future__ import annotations

import os
import pathlib
import shutil
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.jobs.prerequisites import Prerequisite, of_error
from fuzzfarm.targets.discovery import attached_servers
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit.servers import postgresql, prerequisites, python_probe
from fuzzfarm.targets.toolkit.servers.coverage import programs
from fuzzfarm.targets.toolkit.servers.settings import POSTGRESQL, ServerSettings, filled

NOT_INSTRUMENTED: Final = "give it `build` and `coverage = true`"


def of_servers() -> list[Prerequisite]:
    """Report whether each of the project's servers can start, and whether it offers coverage."""
    try:
        return [_server(entry) for entry in attached_servers.entries().values()]
    except FarmError as error:
        return [of_error("servers", error)]


def of_cluster(entry: ClusterSettings) -> Prerequisite:
    """Report whether the programs of all commands of a cluster exist."""
    what = f"cluster {entry.name}"
    commands = (entry.command, entry.sidecar, entry.setup, entry.admit, entry.join, entry.leave)
    absent = _absent(what, (*commands, entry.members, entry.leader), entry)
    detail = f"{entry.nodes} nodes of {entry.command[0]}"
    return absent or Prerequisite(what, "ok", detail, required=True)


def of_valkey() -> Prerequisite:
    """Report the Valkey program with which the target `kv` compares servers."""
    from fuzzfarm.targets.toolkit import references

    oracle_program = references.load("fuzzfarm.targets.kv.subjects.adapters:oracle_program")
    try:
        return Prerequisite("valkey", "ok", f"{oracle_program()}; the target kv compares with it")
    except MissingError as error:
        return Prerequisite("valkey", "missing", str(error))


def of_partitions() -> Prerequisite:
    """Report whether the nodes of a cluster get network namespaces, which partitions need."""
    from fuzzfarm.targets.toolkit.world import lans

    if obstacle := lans.obstacle():
        detail = f"not available, because {obstacle}; clusters get process faults only"
        return Prerequisite("partitions", "ok", detail, "see docs/reference/platforms.md")
    return Prerequisite(
        "partitions", "ok", "available; each node of a cluster gets a network namespace"
    )


def _server(entry: ServerSettings) -> Prerequisite:
    what = f"server {entry.name}"
    try:
        entry.secret()
    except FarmError as error:
        return of_error(what, error)
    if not entry.address and (absent := _absent_for_start(what, entry)):
        return absent
    if entry.app:
        return Prerequisite(what, "ok", f"{entry.app} runs in process, with coverage")
    if not entry.command:
        return Prerequisite(
            what, "ok", "unguided at its address", "give it a `command` for coverage"
        )
    if python_probe.is_python(entry):
        return Prerequisite(what, "ok", "Python code is instrumented when it starts", required=True)
    if entry.coverage:
        return Prerequisite(what, "ok", "a run builds it with coverage", required=True)
    found = [_program(word, entry) for word in entry.command]
    if entry.build and not found[0]:
        return Prerequisite(what, "ok", f"a run builds {entry.command[0]}", required=True)
    libraries = _variable("LD_LIBRARY_PATH", entry.environment, entry.project)
    # A wrapper such as `env` has the real program among its arguments.
    for path in filter(None, found):
        if file := programs.instrumented_with_libraries(path, libraries):
            return Prerequisite(
                what, "ok", f"{file.path} is instrumented ({file.kind})", required=True
            )
    detail = f"{found[0] or entry.command[0]} is not instrumented (a program that it starts may be)"
    return Prerequisite(what, "ok", detail, NOT_INSTRUMENTED, required=True)


def _absent_for_start(what: str, entry: ServerSettings) -> Prerequisite | None:
    """Return the finding for a missing program of the entry's command, backend or setup."""
    commands = [entry.command]
    if entry.backend != POSTGRESQL:
        commands.append(entry.backend)
    elif postgresql.programs_folder() is None:
        return Prerequisite(
            what, "missing", "PostgreSQL was not found", postgresql.INSTALL, required=True
        )
    if entry.setup:
        commands.append((prerequisites.setup_program(entry.setup[0]), *entry.setup[1:]))
    return _absent(what, commands, entry)


def _absent(
    what: str, commands: Sequence[Sequence[str]], entry: ServerSettings | ClusterSettings
) -> Prerequisite | None:
    """Return the finding for the programs and scripts that are not there, if there are any."""
    names = dict.fromkeys(name for words in commands if words for name in _lacking(words, entry))
    if entry.build:  # each run builds the project's own files first
        names = {name: None for name in names if "/" not in name and "." not in name}
    if not names:
        return None
    fix = "build or install it, make it executable, or correct the command"
    return Prerequisite(what, "missing", f"{', '.join(names)} was not found", fix, required=True)


def _lacking(words: Sequence[str], entry: ServerSettings | ClusterSettings) -> Iterator[str]:
    """Yield the program if it is missing, and the script that an interpreter would not find."""
    program, script, *_ = (filled(word, {"project": entry.project}) for word in (*words, ""))
    # A path with another placeholder, such as {dir}, exists only during a run.
    if "{" not in program and _program(program, entry) is None:
        yield program
    is_script = script.endswith((".py", ".js", ".mjs", ".rb", ".sh")) and script[0] != "-"
    if is_script and "{" not in script and not pathlib.Path(entry.project, script).exists():
        yield script


def _program(word: str, entry: ServerSettings | ClusterSettings) -> str | None:
    word = filled(word, {"project": entry.project})
    path = _variable("PATH", entry.environment, entry.project)
    return shutil.which(pathlib.Path(entry.project, word) if "/" in word else word, path=path)


def _variable(name: str, environment: Mapping[str, object], project: str) -> str:
    return filled(str(environment.get(name, os.environ.get(name, ""))), {"project": project})
