"""Computes both lists from the coverage of the subject's files."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from fuzzfarm.harness.blockers import conditions, public_functions
from fuzzfarm.harness.blockers.calls import Calls
from fuzzfarm.harness.blockers.results import Blocker, Uncalled
from fuzzfarm.harness.blockers.source import FileCoverage, parsed
from fuzzfarm.harness.blockers.symbols import Program


def analyze(
    files: Iterable[FileCoverage], packages: Sequence[str], harnesses: Collection[str] = ()
) -> tuple[list[Blocker], list[Uncalled]]:
    """Return the blockers, and the public functions that were never called.

    `packages` are the subject's prefixes, and `harnesses` are the paths of files that only call it.
    """
    symbols = Program(filter(None, (parsed(file, packages) for file in files)))
    calls = Calls(symbols)
    return (
        conditions.blockers(symbols, calls),
        public_functions.uncalled(symbols, calls, packages, harnesses),
    )
