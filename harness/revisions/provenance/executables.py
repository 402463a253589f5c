"""Determines whether a source went into an executable or a shared library."""

from __future__ import annotations

import functools
import os
import pathlib
import re
from collections.abc import Collection
from typing import Final

from fuzzfarm.targets.toolkit.binaries import cargo_messages, go_sources
from fuzzfarm.targets.toolkit.binaries.elf import Elf

SUFFIXES: Final = frozenset((".rs", ".go", ".c", ".h", ".cc", ".cpp", ".cxx", ".hpp", ".hh"))
_TABLES: Final = (".debug_line_str", ".debug_line", ".debug_str", ".strtab", ".gopclntab")
"""The sections that name source files. Even without `-g`, the symbols name each C file."""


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
