"""Computes the lists from the coverage of the subject's files."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from fuzzfarm.harness.blockers import conditions, public_functions, suite_gaps
from fuzzfarm.harness.blockers.calls import Calls
from fuzzfarm.harness.blockers.missed import Reach
from fuzzfarm.harness.blockers.results import Blocker, SuiteGaps, Uncalled
from fuzzfarm.harness.blockers.source import FileCoverage, parsed
from fuzzfarm.harness.blockers.suite_trace import SuiteTrace
from fuzzfarm.harness.blockers.symbols import Program


def analyze(
    files: Iterable[FileCoverage],
    packages: Sequence[str],
    harnesses: Collection[str] = (),
    suites: Sequence[SuiteTrace] = (),
    reaches: Sequence[Reach] = (),
) -> tuple[list[Blocker], list[Uncalled], SuiteGaps | None]:
    """Return the blockers, the public functions that were never called, and the gaps of suites.

    `packages` are the subject's prefixes, and `harnesses` are the paths of files that only call it.
    `reaches` are the other inputs with which suites are compared.
    """
    symbols = Program(filter(None, (parsed(file, packages) for file in files)))
    calls = Calls(symbols)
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
