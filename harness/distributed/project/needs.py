"""Works out, on the user's machine, which files and programs a job needs on a node."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import re
import shlex
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.crashes import rulings
from fuzzfarm.harness.distributed.project.package import absolute
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.targets.discovery import requirements, seed_settings, server_subjects
from fuzzfarm.targets.discovery.patterns import parse
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.frontends.cluster import describing as clusters
from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.foreign_folders import is_environment
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.binaries import elf
from fuzzfarm.targets.toolkit.front_ends import CommonSettings
from fuzzfarm.targets.toolkit.kinds import spelled

_SYSTEM: Final = ("/usr/", "/bin/", "/sbin/", "/lib/", "/lib64/", "/nix/", "/snap/")
"""The folders of installed programs and libraries, which a node must have itself."""
_WORD: Final = re.compile(r"[\w./+-]+")
_SCRIPT_BYTES: Final = 1 << 16
_SETTINGS: Final = ("seeds", "graph", "root", "schema", "response_schema")
"""The settings of a server that may name a file or a folder."""


@dataclasses.dataclass(slots=True)
class Needs:
    """The needs of one job."""

    files: list[pathlib.Path] = dataclasses.field(default_factory=list)
    """The files and folders to send even if they are ignored. They need not exist."""
    binaries: list[pathlib.Path] = dataclasses.field(default_factory=list)
    """The compiled programs among the files."""
    libraries: list[pathlib.Path] = dataclasses.field(default_factory=list)
    projects: list[pathlib.Path] = dataclasses.field(default_factory=list)
    """The folders whose files are sent unless they are ignored, such as a Go module."""
    environments: list[pathlib.Path] = dataclasses.field(default_factory=list)
    """The virtual environments whose programs a command names by their paths."""
    programs: list[str] = dataclasses.field(default_factory=list)
    """The names or paths of the programs that the node must have."""
    has_sources: bool = False
    """Whether the job needs the project's files."""
    has_python: bool = False
    """Whether the job needs the project's environment."""


def obstacle(item: Selected) -> str:
    """Return why a job cannot be distributed, or an empty string if it can."""
    entry = server_subjects.entry_of(item.subject)
    is_attached = item.subject.argument == server_subjects.ADDRESS or item.subject.changes
    if is_attached or (entry and entry.address):
        address = entry.address if entry else spelled(item.subject_name).argument
        return (
            f"it tests the server at {address}, which the nodes cannot reach: give the server a "
            "`command` in the settings, or run it without --distribute"
        )
    if item.program is not None:
        return "nodes receive no program of a built-in target: run it without --distribute"
    if entry and (entry.password or entry.login.get("passwords")):
        return (
            "its server needs a password from an environment variable, and variables are not sent "
            "to nodes: run it without --distribute"
        )
    return ""


def needs_of(job: Job) -> Needs:
    """Return the needs of a job."""
    item = job.selected
    described = job.selected.subject.described
    settings = CommonSettings.of_subject(item.subject)
    needs = Needs(has_sources=item.is_users or bool(item.subject.argument))
    needs.has_python = needs.has_sources and not front_ends.named(item.found.name).is_compiled
    needs.programs += (
        text.removeprefix(requirements.PROGRAM)
        for text in item.subject.requires
        if text.startswith(requirements.PROGRAM)
    )
    if (kept := rulings.place(item.found)) != item.found.corpus:
        needs.files.append(kept)
    needs.files += seed_settings.folders_of(item)
    if not item.found.built_in and item.found.sys_path:
        needs.files.append(item.found.corpus)
    if described is not None and not item.subject.shipped:
        needs.files += map(pathlib.Path, (*described.files, *settings.seeds))
        needs.files += filter(None, [job.own_dictionary])
        options = user_code.split_options(parse(item.name).argument)[1]
        needs.files += map(user_code.located, options.get("dict", ()))
    if described is not None and (compiler := front_ends.compiler_of(item.name)):
        build = front_ends.named(item.found.name).build_files(described)
        needs.programs.append(compiler)
        needs.projects += build.projects
        needs.files += build.files
    elif front_ends.is_one_binary(item.name):
        named = user_code.located(user_code.split_options(parse(item.name).argument)[0])
        needs.files += (named, named.with_name(f"{named.name}.options"))
        needs.has_sources = False
        _add_binary(needs, named)
    elif settings.path:
        needs.files.append(pathlib.Path(settings.path).with_suffix(".options"))
    elif job.engine.capabilities.tests_project and item.subject.argument:
        needs.files += _tests(spelled(item.subject_name).argument)
    _add_commands(needs, item)
    return needs


def _tests(arguments: str) -> Iterator[pathlib.Path]:
    """Yield the test files that pytest's arguments name."""
    paths = (absolute(word.partition("::")[0]) for word in shlex.split(arguments))
    return (path for path in paths if path.suffix == ".py")


def _add_commands(needs: Needs, item: Selected) -> None:
    """Add the programs and files in the commands of a server or of a system under test."""
    entry = server_subjects.entry_of(item.subject) or clusters.entry_of(item.subject)
    if entry is None:
        return
    project = pathlib.Path(entry.project)
    for field in dataclasses.fields(entry):
        value = getattr(entry, field.name)
        if field.metadata.get("command_line") and value:
            _add_command(needs, [it.replace("{project}", entry.project) for it in value], project)
        elif field.name in _SETTINGS and value:
            path = absolute(project / value.replace("{project}", entry.project))
            needs.files += [path] if path != project else []


def _add_command(needs: Needs, words: Sequence[str], project: pathlib.Path) -> None:
    program = absolute(project / words[0])
    if os.sep in words[0] and program.is_file() and not _is_systems(program):
        _add_file(needs, program, project)
    elif "{" not in words[0]:
        needs.programs.append(words[0])
    # An argument may be a path, an option with a path, or a command for a shell.
    for path in _files_named([*words[1:], *_WORD.findall(" ".join(words[1:]))], project):
        _add_file(needs, path, project)


def _add_file(needs: Needs, path: pathlib.Path, project: pathlib.Path) -> None:
    """Add a file that a command names and, if it is a script, the programs that it names."""
    if path.parent.name == "bin" and is_environment(path.parent.parent):
        needs.environments.append(path.parent.parent)
    elif path not in needs.files:
        needs.files.append(path)
        _add_binary(needs, path)
        head = _head(path)
        if head.startswith(b"#!") or path.suffix == ".sh":
            words = [word.lstrip("/") for word in _WORD.findall(head.decode(errors="replace"))]
            # A script may also name logs and data, which stay ignored.
            for named in (*_files_named(words, project), *_files_named(words, path.parent)):
                if os.access(named, os.X_OK):
                    _add_file(needs, named, project)


def _files_named(words: Sequence[str], folder: pathlib.Path) -> list[pathlib.Path]:
    paths = (absolute(folder / word) for word in words)
    # Unlike pathlib, os.path accepts a word that is too long for a file's name.
    return [*filter(os.path.isfile, (it for it in paths if it.is_relative_to(folder)))]


def _head(path: pathlib.Path) -> bytes:
    try:
        with path.open("rb") as file:
            return file.read(_SCRIPT_BYTES)
    except OSError:  # the package names the file as unreadable
        return b""


def _is_systems(path: pathlib.Path) -> bool:
    root = user_code.project_root()
    is_projects = len(root.parts) > 2 and path.is_relative_to(root)  # such as /usr/src/app
    return str(path).startswith(_SYSTEM) and not is_projects


def _add_binary(needs: Needs, program: pathlib.Path) -> None:
    """Add a compiled program and, recursively, the shared libraries that are not the system's."""
    if not elf.is_elf(program):
        return
    needs.binaries.append(program)
    pending = [program]
    search_path = os.environ.get("LD_LIBRARY_PATH", "")
    while pending:
        path = pending.pop()
        binary = elf.read(path)
        found = binary.own_libraries(path.resolve().parent, search_path) if binary else []
        for library in map(absolute, found):
            if library not in needs.libraries and not _is_systems(library):
                needs.libraries.append(library)
                pending.append(library)
