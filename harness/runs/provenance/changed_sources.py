"""Accounts for the changed sources that are not Python, from what was built and loaded."""

from __future__ import annotations

import functools
import os
import pathlib
import re
from collections.abc import Collection, Sequence
from typing import Final

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.jobs import builder
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.obligations import not_tested, was_tested
from fuzzfarm.harness.runs.provenance import scripts
from fuzzfarm.harness.runs.provenance.loaded_scripts import (
    LoadedScripts,
    Outputs,
    is_product_file,
    predates,
    stale_items,
    subject_of,
)
from fuzzfarm.harness.runs.provenance.scripts import Freshness
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.binaries import cargo_messages, elf, go_sources
from fuzzfarm.targets.toolkit.binaries.elf import Elf
from fuzzfarm.targets.toolkit.front_ends import CommonSettings

COMPILED_SUFFIXES: Final = frozenset(
    (".rs", ".go", ".c", ".h", ".cc", ".cpp", ".cxx", ".hpp", ".hh")
)
_TABLES: Final = (".debug_line_str", ".debug_line", ".debug_str", ".strtab", ".gopclntab")
"""The sections that name source files. Even without `-g`, the symbols name each C file."""
NOT_SEEN: Final = "no job was seen to build or load it"
_SUFFIXES: Final = scripts.SUFFIXES | COMPILED_SUFFIXES


class ChangedSources:
    """The sources of a change that a program, a server, a cluster or a native target may use."""

    def __init__(self, changes: Changes, jobs: Sequence[Job], home: Home) -> None:
        self._changes = changes
        self._home = home
        self._root = changes.root.resolve()
        self._scripts = LoadedScripts(changes, home.root)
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
        return self._scripts.observed(job) if self._is_needed else job

    def items(self, tested_jobs: Collection[str]) -> dict[pathlib.Path, Item]:
        """Return the item of each changed source, and of any other one that has a stale script."""
        if not self._is_needed:
            return {}
        ran = (selected for name, selected in self._jobs.items() if name in tested_jobs)
        items = {
            file: not_tested(Owed.FILE, os.path.relpath(file), NOT_SEEN) for file in self._files
        }
        for selected in {subject_of(selected): selected for selected in ran}.values():
            for file, item in self._items_of(selected).items():
                # One subject's stale code is not excused by another subject.
                if file not in items or not items[file]["exit_code"]:
                    items[file] = item
        return items

    @functools.cached_property
    def _is_needed(self) -> bool:
        return bool(self._jobs) and (bool(self._files) or self._scripts.may_be_generated)

    def _items_of(self, selected: Selected) -> dict[pathlib.Path, Item]:
        if selected.command:
            outputs = self._in_executables(selected, self._scripts.loaded_by(selected))
            changed = {file.resolve(): file for file in self._files}
            for source, found in self._scripts.outputs(selected).items():
                outputs.setdefault(changed.get(source, source), {}).update(found)
        else:
            binary = pathlib.Path(CommonSettings.of_subject(selected.subject).binary)
            outputs = self._in_executables(selected, [binary.resolve()])
        evidence = f"{short_form(subject_of(selected))} ran with it; its lines are not traced"
        ran = (file for file in self._files if outputs[file])
        tested = {file: was_tested(Owed.FILE, os.path.relpath(file), evidence) for file in ran}
        return tested | stale_items(selected, outputs)

    def _in_executables(
        self, selected: Selected, loaded: Sequence[pathlib.Path]
    ) -> dict[pathlib.Path, Outputs]:
        outputs: dict[pathlib.Path, Outputs] = {file: {} for file in self._files}
        # Only the original of a copied program has Cargo's list of sources next to it.
        originals = builder.cargo_outputs(selected, self._home.root)
        is_always_built = bool(front_ends.compiler_of(selected.name))
        is_never_built = not is_always_built and builder.own_build(selected) is None
        for path in loaded:
            original = originals.get(path.name, path)
            if (content := elf.read(original)) is None:
                continue
            executable = Executable(original, content, self._root, self._scripts.unignored)
            for file in self._files:
                is_stale = predates(original, file) and not is_always_built
                if executable.is_made_from(file.resolve()):
                    outputs[file][path] = Freshness.STALE if is_stale else Freshness.CURRENT
                elif (
                    is_stale
                    and is_never_built
                    and executable.is_opaque
                    and is_product_file(file.relative_to(self._changes.root), COMPILED_SUFFIXES)
                ):
                    outputs[file][path] = Freshness.STALE
        return outputs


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
