"""Accounts for the changed sources that are not Python, from what was built and loaded."""

from __future__ import annotations

import dataclasses
import functools
import os
import pathlib
import re
import time
from collections.abc import Collection, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.jobs import builder
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.obligations import not_tested, was_tested
from fuzzfarm.harness.revisions.provenance import scripts
from fuzzfarm.harness.revisions.provenance.scripts import Freshness, Script, Source
from fuzzfarm.harness.runs.run_status import NOT_TESTED
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.inventory import roles
from fuzzfarm.targets.support.user_code import corpus_name
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.binaries import cargo_messages, elf, go_sources
from fuzzfarm.targets.toolkit.binaries.elf import Elf
from fuzzfarm.targets.toolkit.front_ends import CommonSettings
from fuzzfarm.targets.toolkit.servers import loaded_files

COMPILED_SUFFIXES: Final = frozenset(
    (".rs", ".go", ".c", ".h", ".cc", ".cpp", ".cxx", ".hpp", ".hh")
)
_TABLES: Final = (".debug_line_str", ".debug_line", ".debug_str", ".strtab", ".gopclntab")
"""The sections that name source files. Even without `-g`, the symbols name each C file."""
NOT_SEEN: Final = "no job was seen to build or load it"
_FOLDER: Final = "loaded"
"""The folder in the gate's state directory with one log of loaded files for each subject."""
_SUFFIXES: Final = scripts.SUFFIXES | COMPILED_SUFFIXES
_INSTALLED: Final = frozenset(("node_modules", "site-packages"))

_Outputs = dict[pathlib.Path, Freshness]
"""The files that a subject has run, and that are a changed source or were made from it."""


class ChangedSources:
    """The sources of a change that a program, a server, a cluster or a native target may use."""

    def __init__(self, changes: Changes, jobs: Sequence[Job], home: Home) -> None:
        self._changes = changes
        self._home = home
        self._root = changes.root.resolve()
        self._files = [
            file for file in changes.files if file.suffix in _SUFFIXES and file.is_file()
        ]
        self._jobs = {
            job.name: job.selected
            for job in jobs
            if job.selected.command or builder.is_compiled_by_engine(job.selected)
        }

    def observed(self, job: Job) -> Job:
        """Return a job whose workers record what their programs load, if that matters."""
        if not (self._files and job.selected.command):
            return job
        log = self._log_of(job.selected)
        log.parent.mkdir(exist_ok=True)
        log.write_bytes(b"")
        return dataclasses.replace(job, loaded_files=str(log))

    def items(self, tested_jobs: Collection[str]) -> dict[pathlib.Path, Item]:
        """Return the item of each source, or none if all jobs are in Python."""
        if not (self._files and self._jobs):
            return {}
        ran = (selected for name, selected in self._jobs.items() if name in tested_jobs)
        items = {
            file: not_tested(Owed.FILE, os.path.relpath(file), NOT_SEEN) for file in self._files
        }
        for selected in {_subject(selected): selected for selected in ran}.values():
            for file, item in self._items_of(selected):
                # One subject's stale code is not excused by another subject.
                if not items[file]["exit_code"]:
                    items[file] = item
        return items

    def _items_of(self, selected: Selected) -> Iterator[tuple[pathlib.Path, Item]]:
        loaded = self._loaded_by(selected)
        outputs = self._in_executables(selected, loaded)
        for file, found in self._in_scripts(selected, loaded).items():
            outputs[file] |= found
        subject = short_form(_subject(selected))
        stale = [file for file, found in outputs.items() if _is_stale(found)]
        for file, found in outputs.items():
            name = os.path.relpath(file)
            if file in stale:
                reason = _stale_reason(selected, [path for one in stale for path in outputs[one]])
                yield file, not_tested(Owed.FILE, name, reason, NOT_TESTED)
            elif Freshness.CURRENT in found.values():
                evidence = f"{subject} ran with it; its lines are not traced"
                yield file, was_tested(Owed.FILE, name, evidence)

    def _loaded_by(self, selected: Selected) -> list[pathlib.Path]:
        if not selected.command:
            return [pathlib.Path(CommonSettings.of_subject(selected.subject).binary).resolve()]
        paths = loaded_files.read(self._log_of(selected))
        return [path for path in paths if _INSTALLED.isdisjoint(path.parts)]

    def _in_executables(
        self, selected: Selected, loaded: Sequence[pathlib.Path]
    ) -> dict[pathlib.Path, _Outputs]:
        outputs: dict[pathlib.Path, _Outputs] = {file: {} for file in self._files}
        # Only the original of a copied program has Cargo's list of sources next to it.
        originals = builder.cargo_outputs(selected, self._home.root)
        is_always_built = bool(front_ends.compiler_of(selected.name))
        is_never_built = not is_always_built and builder.own_build(selected) is None
        for path in loaded:
            original = originals.get(path.name, path)
            if (content := elf.read(original)) is None:
                continue
            executable = Executable(original, content, self._root, self._unignored)
            for file in self._files:
                is_stale = _is_older(original, file) and not is_always_built
                if executable.is_made_from(file.resolve()):
                    outputs[file][path] = Freshness.STALE if is_stale else Freshness.CURRENT
                elif (
                    is_stale
                    and is_never_built
                    and executable.is_opaque
                    and self._is_product(file, COMPILED_SUFFIXES)
                ):
                    outputs[file][path] = Freshness.STALE
        return outputs

    def _is_product(self, file: pathlib.Path, suffixes: Collection[str]) -> bool:
        """Return whether a file has one of some suffixes, and does not look like a test."""
        is_test = roles.suggests_tests(file.relative_to(self._changes.root).with_suffix(""))
        is_test = is_test or file.stem.endswith((".test", ".spec"))
        return file.suffix in suffixes and not is_test

    def _in_scripts(
        self, selected: Selected, loaded: Sequence[pathlib.Path]
    ) -> dict[pathlib.Path, _Outputs]:
        outputs = {
            file: {file: Freshness.CURRENT} for file in self._files if file.resolve() in loaded
        }
        for path in (path for path in loaded if path.suffix in scripts.OUTPUTS):
            script = Script(path, self._unignored)
            # The times of a checkout do not show in which order committed files were made.
            was_built = builder.own_build(selected) is not None or self._is_recommitted(path)
            for file, source in self._sources.items():
                if source.path in loaded:
                    continue
                is_older = _is_older(path, file)
                is_unexplained = script.is_opaque and source.changes_behavior and not was_built
                if script.is_made_from(source):
                    outputs.setdefault(file, {})[path] = script.freshness(
                        source, [*self._sources.values()], is_older=is_older, was_built=was_built
                    )
                elif is_older and is_unexplained and self._is_product(file, scripts.SUFFIXES):
                    outputs.setdefault(file, {})[path] = Freshness.STALE
        return outputs

    def _is_recommitted(self, path: pathlib.Path) -> bool:
        """Return whether the base has a generated file, and the change has another version."""
        return any(source.path == path and source.old.text for source in self._sources.values())

    @functools.cached_property
    def _sources(self) -> dict[pathlib.Path, Source]:
        files = (file for file in self._files if file.suffix in scripts.SUFFIXES)
        return {file: Source(file.resolve(), self._changes.before(file)) for file in files}

    @functools.cached_property
    def _unignored(self) -> frozenset[pathlib.Path]:
        return frozenset(self._root / name for name in git.unignored_files(self._root))

    def _log_of(self, selected: Selected) -> pathlib.Path:
        return self._home.root.absolute() / _FOLDER / corpus_name("files", _subject(selected))


def _subject(selected: Selected) -> str:
    return f"{selected.found.name}@{selected.subject_name}"


def _is_older(output: pathlib.Path, source: pathlib.Path) -> bool:
    """Return whether an output predates a source. No build could catch up with a future time."""
    return output.stat().st_mtime < source.stat().st_mtime < time.time()


def _is_stale(outputs: _Outputs) -> bool:
    return Freshness.STALE in outputs.values() and Freshness.CURRENT not in outputs.values()


def _stale_reason(selected: Selected, outputs: Sequence[pathlib.Path]) -> str:
    """Return one cause and fix for all stale files of a subject."""
    subject = short_form(_subject(selected))
    cause = f"a job ran a stale {os.path.relpath(os.path.commonpath(outputs))}"
    if builder.own_build(selected) is None:
        return f"{cause}: rebuild it, or give {subject} a `build` command in the settings"
    return f"{cause}: correct the `build` of {subject}, which did not update it"


class Executable:
    """A file with machine code. `unignored` are the files of the repository at `root`."""

    def __init__(
        self, path: pathlib.Path, elf: Elf, root: pathlib.Path, unignored: Collection[pathlib.Path]
    ) -> None:
        self.path = path
        self._elf = elf
        self._root = root
        self._unignored = unignored

    def is_made_from(self, source: pathlib.Path) -> bool:
        """Return whether the toolchain, or else one of the file's own tables, names a source."""
        if source in self._listed:
            return True
        # Cargo does not list the C files that a build script compiles.
        if any(file.suffix == source.suffix for file in self._listed):
            return False
        # The tables have relative paths and bare names, which may fit several files.
        alike = [file for file in self._unignored if file.name == source.name]
        for match in re.finditer(re.escape(os.fsencode(source.name)) + b"\0", self._tables):
            start = self._tables.rfind(b"\0", 0, match.start()) + 1
            name = os.fsdecode(self._tables[start : match.end() - 1])
            ending = "/" + re.sub(r"^(?:\.{0,2}/)+", "", name)
            if [file for file in alike if str(file).endswith(ending)] == [source]:
                return True
        return False

    @property
    def is_opaque(self) -> bool:
        """Whether it is a program of the project that was stripped of the names of its sources."""
        is_own = self._elf.is_program and self.path.is_relative_to(self._root)
        return is_own and not (self._listed or self._tables.strip(b"\0"))

    @functools.cached_property
    def _listed(self) -> set[pathlib.Path]:
        if by_cargo := cargo_messages.sources(self.path):
            return {pathlib.Path(name).resolve() for name in by_cargo}
        modules = sorted(file.parent for file in self._unignored if file.name == "go.mod")
        for folder in (self.path.parent, *modules):
            if folder.is_relative_to(self._root) and (
                by_go := go_sources.of_program(self._elf, folder)
            ):
                return set(by_go)
        return set()

    @functools.cached_property
    def _tables(self) -> bytes:
        tables = b"\0".join(map(self._elf.section, _TABLES))
        # A file of another project may have sources with the same names.
        is_own = self.path.is_relative_to(self._root) or os.fsencode(self._root) in tables
        return tables if is_own else b""
