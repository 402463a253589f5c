"""Computes the lists from the coverage of the subject's files."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from fuzzfarm.harness.measurement.blockers import conditions, public_functions, suite_gaps
from fuzzfarm.harness.measurement.blockers.calls import UncalledGraph
from fuzzfarm.harness.measurement.blockers.missed import InputReach
from fuzzfarm.harness.measurement.blockers.results import Blocker, SuiteGaps, Uncalled
from fuzzfarm.harness.measurement.blockers.source import FileCoverage, parsed
from fuzzfarm.harness.measurement.blockers.suite_trace import SuiteTrace
from fuzzfarm.harness.measurement.blockers.symbols import SymbolTable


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
    gaps = suite_gaps.gaps(symbols, public, suites, reaches)
    # A module that was never imported has its own entry, so its functions come last.
    unimported = {module.path for module in gaps.unimported}
    uncalled.sort(key=lambda function: function.path in unimported)
    return (
        list(suite_gaps.main_package_first(blockers, suites)),
        list(suite_gaps.main_package_first(uncalled, suites)),
        gaps,
    )
