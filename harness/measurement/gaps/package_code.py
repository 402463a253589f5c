"""The functions of a package, how they call each other, and which of them properties execute."""

from __future__ import annotations

import dataclasses
import pathlib
from collections.abc import Sequence

from fuzzfarm.harness.changes import hunks
from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.measurement import line_coverage
from fuzzfarm.harness.measurement.blockers import public_functions, suite_library
from fuzzfarm.harness.measurement.blockers.calls import UncalledGraph
from fuzzfarm.harness.measurement.blockers.source import FileCoverage, is_copy, parsed
from fuzzfarm.harness.measurement.blockers.symbols import MeasuredScope, SymbolTable
from fuzzfarm.targets.support.inventory.package_files import Package
from fuzzfarm.targets.support.temporary_folders import temporary_folder


class PackageCode:
    """A package's source code. Its scopes have no coverage, so the call graph has all of them."""

    def __init__(self, package: Package, module: str) -> None:
        """`module` counts as public, whatever its name."""
        self._package, self._prefixes = package, [package.name, module]
        self._files = _unexecuted([*suite_library.files_of([package], ())])
        self._symbols = self._parsed(self._files)
        names = public_functions.public_names(self._symbols, self._prefixes, ())
        self.public = {
            function: name
            for function, name in names.items()
            if public_functions.is_missed(function)
        }
        """The name of each public function that has code of its own."""
        calls = UncalledGraph(self._symbols)
        self.reach = {function: calls.reachable([function]) for function in self.public}
        """The functions that each public function may call, including itself."""

    def _parsed(self, files: Sequence[FileCoverage]) -> SymbolTable:
        return SymbolTable(filter(None, (parsed(file, self._prefixes) for file in files)))

    def with_coverage(self, measured: Sequence[FileCoverage]) -> dict[MeasuredScope, MeasuredScope]:
        """Return the counterpart of each scope under the coverage of some files or their copies."""
        files = []
        for own in self._files:
            path = pathlib.Path(own.path)
            copies = [file for file in measured if file.path == own.path]
            copies += (file for file in measured if is_copy(path, pathlib.Path(file.path)))
            files.append(dataclasses.replace(copies[0], path=own.path) if copies else own)
        return dict(zip(self._symbols.scopes, self._parsed(files).scopes, strict=True))

    def definitions(self, name: str) -> list[MeasuredScope]:
        """Return the function `MODULE:NAME`, or a class with its constructors."""
        module, _, path = name.removesuffix("?").partition(":")
        found = [scope for scope in self._symbols.modules if scope.source.module == module]
        for part in path.split("."):
            found = [inner for scope in found for inner in self._symbols.attributes(scope, part)]
        for scope in [scope for scope in found if scope.is_class]:
            for constructor in ("__new__", "__init__", "__post_init__"):
                found += self._symbols.attributes(scope, constructor)
        return found

    def near(self, changes: Changes) -> dict[MeasuredScope, int]:
        """Return the changed functions and their callers, with the number of calls between them."""
        location = self._package.location.resolve()
        files = [file for file in changes.files if file.is_relative_to(location)]
        before = {file: changes.before(file) for file in files}
        focus = hunks.change_of(before, (module.file for module in self._symbols.modules)).focus
        distances = {(file, name): distance for file, name, distance in focus.near}
        return {
            scope: distances[str(scope.file), scope.name]
            for scope in self._symbols.scopes
            if (str(scope.file), scope.name) in distances
        }


def _unexecuted(files: Sequence[pathlib.Path]) -> Sequence[FileCoverage]:
    """Return the statements and branches of files, as if none of them had run."""
    from coverage import CoverageData

    if not files:
        return ()
    with temporary_folder("fuzzfarm-coverage-") as scratch:
        data = CoverageData(str(scratch / "coverage.empty"))
        # Without any arc, coverage.py would not count branches. No statement has line 0.
        data.add_arcs({str(file): [(0, 0)] for file in files})
        data.write()
        return line_coverage.report([scratch], None, None).details
