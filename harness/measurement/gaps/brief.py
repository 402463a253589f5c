"""Builds the brief of `fuzz suggest --properties` from the inventory, a recording and coverage."""

from __future__ import annotations

import ast
import collections
import copy
import dataclasses
import pathlib
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.changes import hunks
from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.jobs.plan import make_jobs
from fuzzfarm.harness.measurement import line_coverage
from fuzzfarm.harness.measurement.blockers import public_functions, suite_library
from fuzzfarm.harness.measurement.blockers.calls import UncalledGraph
from fuzzfarm.harness.measurement.blockers.missed import CoverageComparison, first_line
from fuzzfarm.harness.measurement.blockers.results import Rejection, SuiteGaps
from fuzzfarm.harness.measurement.blockers.source import (
    FileCoverage,
    is_copy,
    package_of,
    parsed,
    short_path,
)
from fuzzfarm.harness.measurement.blockers.symbols import MeasuredScope, SymbolTable
from fuzzfarm.harness.measurement.gaps import known_calls, measurement
from fuzzfarm.harness.measurement.gaps.brief_records import Brief, Covered, HeldLaw, PropertyNeed
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.discovery.own_code import suite_of
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.recording.stored import Call
from fuzzfarm.targets.frontends.pyfunction.suggesting.packages import Source
from fuzzfarm.targets.support import progress
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.inventory.package_files import Package
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.targets.support.source.scopes import Function
from fuzzfarm.targets.support.temporary_folders import temporary_folder

SAMPLE_BYTES: Final = 400
"""The stored size up to which a recorded call is easy to read."""
MAX_PROMISE: Final = 300
MAX_USES: Final = 100
"""The number of recorded calls up to which a callable's rank grows with them."""
DOCUMENTED, UNCALLED = 4, 4
"""The factors for a callable that the documents name, and for one that no property calls."""


@dataclasses.dataclass(frozen=True, slots=True)
class BriefRequest:
    """The scope of a brief."""

    source: Source
    suites: Sequence[str]
    """The pytest arguments of the existing properties."""
    changes: Changes | None
    limit: int


@progress.phase("reading the source code")
def build(request: BriefRequest, home: Home) -> Brief:
    """Run a package's tests, and return its brief. Raise FarmError if it has nothing to call."""
    source = request.source
    package = Package(source.module.partition(".")[0], source.top)
    code = PackageCode(package, source.module)
    scope = _Scope(code, request)
    known = known_calls.observe(Source(package.name, source.top), home, with_laws=True)
    details, gaps, notes = _existing(request.suites, home)
    facts = _Facts(code, scope, known, code.with_coverage(details), gaps)
    ranked = facts.ranked()
    return Brief(
        package=source.module,
        base=request.changes.base if request.changes else None,
        covered=facts.covered(),
        callables=tuple(facts.need(function) for function in ranked[: request.limit]),
        other_callables=tuple(facts.name(function) for function in ranked[request.limit :]),
        laws=tuple(facts.laws()),
        rejections=facts.rejections(),
        notes=(*known.notes, *notes),
    )


def _existing(
    suites: Sequence[str], home: Home
) -> tuple[Sequence[FileCoverage], SuiteGaps, Sequence[str]]:
    """Measure the existing properties. Return their coverage, their gaps and the notes."""
    empty = SuiteGaps((), (), (), (), ())
    if not suites:
        return (), empty, ()
    selections = tuple(map(suite_of, suites))
    try:
        jobs, _ = make_jobs(selections, discover(), home, (), 1)
        report, result = measurement.measure(
            selections, jobs, home, lambda _: None, measurement.WantedResults()
        )
    except FarmError as error:
        return (), empty, [published(f"the existing properties were not measured: {error}")]
    return report.details, result.suite or empty, result.notes


class _Scope:
    """The part of a package that a brief is about."""

    def __init__(self, code: PackageCode, request: BriefRequest) -> None:
        self._module = module = request.source.module
        self.public = [
            function
            for function, name in code.public.items()
            if package_of(name, [module]) or package_of(function.source.module, [module])
        ]
        if not self.public:
            raise FarmError(
                f"{module} has no public function or method in Python source: name another module"
            )
        self.changed: set[MeasuredScope] | None = None
        if request.changes is not None:
            near = code.near(request.changes)
            self.changed = {function for function in near if not near[function]}
            callers = [one for one in self.public if self.changed & code.reach[one]]
            # Where the call graph loses track, the names in the code still point to the callers.
            self.public = callers or [function for function in self.public if function in near]

    def has(self, scope: MeasuredScope) -> bool:
        """Return whether the code of a function is in the scope."""
        if self.changed is not None:
            return scope in self.changed
        return bool(package_of(scope.source.module, [self._module])) or scope in self.public


class _Facts:
    """All that is known about the functions in the scope."""

    def __init__(
        self,
        code: PackageCode,
        scope: _Scope,
        known: known_calls.KnownCalls,
        tested: Mapping[MeasuredScope, MeasuredScope],
        gaps: SuiteGaps,
    ) -> None:
        self._code, self._scope, self._known = code, scope, known
        self._tested, self._gaps = tested, gaps
        self._unvaried = {function.name: function.parameters for function in gaps.unvaried}
        by_name = collections.defaultdict[str, list[Call]](list)
        for call in known.recording.calls:
            by_name[call.program.steps[-1].name].append(call)
        self._calls = collections.defaultdict[MeasuredScope, list[Call]](list)
        for name, calls in by_name.items():
            for function in code.definitions(name):
                self._calls[function] += calls

    def name(self, function: MeasuredScope) -> str:
        """Return the name under which users call a function."""
        return self._code.public[function].removesuffix(".__init__").removesuffix(".__new__")

    def _untested(self, function: MeasuredScope) -> int:
        return sum(self._tested[reached].size for reached in self._code.reach[function])

    def ranked(self) -> list[MeasuredScope]:
        """Return the public functions that need a property, with the greatest need first."""
        public, reach, changed = self._scope.public, self._code.reach, self._scope.changed
        callers = collections.Counter(reached for one in public for reached in reach[one])

        def order(function: MeasuredScope) -> tuple[bool, float, str]:
            # Shared code is divided among its callers, so that thin wrappers do not fill the list.
            need = 1 + sum(self._tested[one].size / callers[one] for one in reach[function])
            need *= 0.5 + min(len(self._calls[function]), MAX_USES)
            if self.name(function).rpartition(".")[2] in self._known.recording.documented:
                need *= DOCUMENTED
            if not self._tested[function].was_called:
                need *= UNCALLED
            return function not in (changed or ()), -need, self.name(function)

        by_name: dict[str, MeasuredScope] = {}
        for function in sorted(public, key=order):
            if changed or self._untested(function) or self._code.public[function] in self._unvaried:
                by_name.setdefault(self.name(function), function)
        return list(by_name.values())

    def need(self, function: MeasuredScope) -> PropertyNeed:
        """Describe a function for the brief."""
        promise = _docstring(function)
        if self.name(function) != self._code.public[function] and function.parent is not None:
            promise = _docstring(function.parent) or promise
        return PropertyNeed(
            name=self.name(function),
            parameters=published(_parameters(function)),
            promise=published(promise)[:MAX_PROMISE],
            file=short_path(function.source.coverage.path),
            line=first_line(function),
            is_called=self._tested[function].was_called,
            untested=self._untested(function),
            unvaried=self._unvaried.get(self._code.public[function], ()),
            samples=_samples(self._calls[function]),
        )

    def laws(self) -> Iterator[HeldLaw]:
        """Yield the laws that involve a function in the scope, or its class."""
        wanted = {*self._scope.public, *(function.parent for function in self._scope.public)}
        for law in self._known.laws:
            names = (law.subject, *law.partners)
            if any(wanted.intersection(self._code.definitions(name)) for name in names):
                yield HeldLaw(
                    law.kind, properties.short(law.subject), properties.title(law), law.evidence
                )

    def rejections(self) -> tuple[Rejection, ...]:
        """Return the untriggered rejections in the scope."""
        modules = [scope for scope in self._tested.values() if scope.parent is None]
        wanted = {(str(scope.file), scope.name) for scope in self._tested if self._scope.has(scope)}
        found = CoverageComparison(modules, self._known.reaches).rejections()
        return tuple(one for one in found if (one.path, one.function) in wanted)

    def covered(self) -> Covered:
        """Return what the existing properties reach."""
        public, tested = self._scope.public, self._tested
        called = {self.name(function) for function in public if tested[function].was_called}
        sources = {tested[scope].source for scope in tested if self._scope.has(scope)}
        branches = sum(len(source.coverage.executed_branches) for source in sources)
        missing = sum(len(source.coverage.missing_branches) for source in sources)
        return Covered(
            tests=self._gaps.tests,
            callables=tuple(sorted(called)),
            all_callables=len(set(map(self.name, public))),
            branches=branches,
            all_branches=branches + missing,
        )


def _docstring(scope: MeasuredScope) -> str:
    if not isinstance(scope.node, Function | ast.ClassDef):
        return ""
    return " ".join((ast.get_docstring(scope.node) or "").partition("\n\n")[0].split())


def _parameters(function: MeasuredScope) -> str:
    """Return the parameters without annotations, which would double the length of the brief."""
    if not isinstance(function.node, Function):
        return ""
    arguments = copy.deepcopy(function.node.args)
    for node in ast.walk(arguments):
        if isinstance(node, ast.arg):
            node.annotation = None
    return re.sub(r"^(self|cls)(, /)?(, |$)", "", ast.unparse(arguments))


def _samples(calls: Collection[Call]) -> tuple[str, ...]:
    """Return a typical call that has returned, and the one with the most arguments."""
    valid = sorted((call for call in calls if not call.error), key=lambda call: len(call.line()))
    short = [call.program for call in valid if len(call.line()) <= SAMPLE_BYTES]
    if short:
        richest = max(reversed(short), key=lambda program: len([*program.steps[-1].slots()]))
        chosen = [short[len(short) // 3], richest]
    else:
        chosen = [call.program for call in valid[:1]]
    texts = dict.fromkeys(map(known_calls.text_of, chosen))
    return tuple(text for text in texts if 0 < len(text) <= known_calls.MAX_PROGRAM)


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
