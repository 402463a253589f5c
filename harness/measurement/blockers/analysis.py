"""Computes the lists from the coverage of the subject's files."""

from __future__ import annotations

import ast
import collections
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Final, TypeVar

from fuzzfarm.harness.measurement.blockers import conditions, public_functions
from fuzzfarm.harness.measurement.blockers.calls import UncalledGraph
from fuzzfarm.harness.measurement.blockers.missed import CoverageComparison, InputReach
from fuzzfarm.harness.measurement.blockers.results import (
    Blocker,
    Branch,
    Rejection,
    SuiteGaps,
    Uncalled,
    Unimported,
    Unvaried,
)
from fuzzfarm.harness.measurement.blockers.source import FileCoverage, parsed, short_path
from fuzzfarm.harness.measurement.blockers.suite_trace import Parameter, SuiteTrace
from fuzzfarm.harness.measurement.blockers.symbols import MeasuredScope, SymbolTable
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.targets.support.source.scopes import Function

MAX_DEFAULT: Final = 40
"""The number of characters up to which a default is shown."""
_Located = TypeVar("_Located", Blocker, Rejection, Uncalled, Unimported, Unvaried)


def analyze(
    files: Iterable[FileCoverage],
    packages: Sequence[str],
    harnesses: Collection[str] = (),
    suites: Sequence[SuiteTrace] = (),
    reaches: Sequence[InputReach] = (),
) -> tuple[list[Blocker], list[Uncalled], SuiteGaps | None]:
    """Return the blockers, the public functions that were never called, and the gaps of suites.

    `packages` are the subject's prefixes, and `harnesses` are the paths of files that only call it.
    `reaches` are the other inputs with which suites are compared.
    """
    symbols = SymbolTable(filter(None, (parsed(file, packages) for file in files)))
    calls = UncalledGraph(symbols)
    public = public_functions.public_names(symbols, packages, harnesses)
    blockers = conditions.blockers(symbols, calls)
    uncalled = public_functions.uncalled(public, calls, with_special=bool(suites))
    if not suites:
        return blockers, uncalled, None
    gaps = suite_gaps(symbols, public, suites, reaches)
    # A module that was never imported has its own entry, so its functions come last.
    unimported = {module.path for module in gaps.unimported}
    uncalled.sort(key=lambda function: function.path in unimported)
    return (
        list(main_package_first(blockers, suites)),
        list(main_package_first(uncalled, suites)),
        gaps,
    )


def suite_gaps(
    symbols: SymbolTable,
    public: Mapping[MeasuredScope, str],
    suites: Sequence[SuiteTrace],
    reaches: Sequence[InputReach],
) -> SuiteGaps:
    """Return what all the suites together leave untested. `public` names the public functions."""
    files = {file: package for suite in suites for file, package in suite.files.items()}
    modules = [module for module in symbols.modules if module.source.coverage.path in files]
    constant = {parameter for suite in suites for parameter in suite.optional}
    constant.difference_update(*(suite.varied for suite in suites))
    unvaried = sorted(_unvaried(public, constant), key=_importance)
    unimported = sorted(_unimported(modules), key=lambda module: (-module.statements, module.name))
    tests = {test.name: test for suite in suites for test in suite.tests}
    comparison = CoverageComparison(modules, reaches)
    shared_branches, ordinary_branches = comparison.branches_of_tests()
    return SuiteGaps(
        packages=tuple(sorted(set(files.values()))),
        tests=tuple(tests.values()),
        unimported=main_package_first(unimported, suites),
        unvaried=main_package_first(unvaried, suites),
        unreached=tuple(_unreached(modules)),
        missed=comparison.missed(),
        rejections=main_package_first(comparison.rejections(), suites),
        shared_branches=shared_branches,
        ordinary_branches=ordinary_branches,
    )


def main_package_first(
    entries: Sequence[_Located], suites: Sequence[SuiteTrace]
) -> tuple[_Located, ...]:
    """Order entries by the tests that reach their package, so that a mere helper comes last."""
    tests = collections.Counter[str]()
    for suite in suites:
        for file, package in suite.files.items():
            tests[file] += suite.third_party.get(package, 0)
    return tuple(sorted(entries, key=lambda entry: -tests[entry.path]))


def _importance(function: Unvaried) -> tuple[bool, int, int, str]:
    named = [text for text in function.parameters if not text.startswith("**")]
    return not named, function.name.count("."), -len(named), function.name


def _unimported(modules: Sequence[MeasuredScope]) -> Iterator[Unimported]:
    for module in modules:
        coverage = module.source.coverage
        if coverage.missing and not coverage.executed:
            path = coverage.path
            yield Unimported(module.source.module, short_path(path), path, len(coverage.missing))


def _unreached(modules: Sequence[MeasuredScope]) -> Iterator[Branch]:
    for module in modules:
        coverage = module.source.coverage
        file = short_path(coverage.path)
        for line, target in sorted(coverage.missing_branches):
            yield Branch(file, coverage.path, line, max(target, 0))


def _unvaried(
    public: Mapping[MeasuredScope, str], constant: Collection[Parameter]
) -> Iterator[Unvaried]:
    for function, name in public.items():
        node, coverage = function.node, function.source.coverage
        if not isinstance(node, Function) or node.lineno in coverage.excluded:
            continue
        first = min(part.lineno for part in (node, *node.decorator_list))
        parameters = tuple(
            text
            for parameter, text in _optional(node.args)
            if (coverage.path, first, parameter) in constant and not parameter.startswith("_")
        )
        if parameters:
            yield Unvaried(name, short_path(coverage.path), coverage.path, node.lineno, parameters)


def _optional(arguments: ast.arguments) -> Iterator[tuple[str, str]]:
    """Yield the name of each optional parameter, and its text without the annotation."""
    positional = [*arguments.posonlyargs, *arguments.args]
    names = [*positional[len(positional) - len(arguments.defaults) :], *arguments.kwonlyargs]
    for name, default in zip(names, [*arguments.defaults, *arguments.kw_defaults], strict=True):
        if default is not None:
            value = ast.unparse(default)
            if len(value) > MAX_DEFAULT:
                value = "..."
            yield name.arg, published(f"{name.arg}={value}")
    if arguments.kwarg is not None:
        yield arguments.kwarg.arg, f"**{arguments.kwarg.arg}"
