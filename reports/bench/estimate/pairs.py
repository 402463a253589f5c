"""Derives pairs of a short run and its continuation from chains of runs."""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.corpora.history import History
from fuzzfarm.harness.corpora.history_files import from_record
from fuzzfarm.harness.runs.estimate import HORIZON, LEAST_EXECUTIONS, obstacle
from fuzzfarm.reports.bench.estimate.chains import Record

HOUR_S: Final = 3600.0


class Pair(NamedTuple):
    """The state at the end of a short run, and whether its continuation reached a new branch."""

    check: str
    history: History
    came_true: bool
    singletons: int = 0
    """The number of features that exactly one sampled execution of the short run had."""
    run_s: float = 0.0
    """The time of the short run alone, without the earlier runs of its chain."""
    is_first: bool = True

    def good_turing(self, more_s: float) -> float:
        """Return the Good–Turing chance of a new feature in `more_s` seconds, as a baseline."""
        return 1.0 - math.exp(-self.singletons * math.log1p(more_s / max(self.run_s, 1e-3)))


def _chains(records: Sequence[Record]) -> Iterator[list[Record]]:
    for _, runs in itertools.groupby(records, key=lambda it: (it["check"], it["seed"])):
        yield list(runs)


def real_pairs(records: Sequence[Record]) -> Iterator[Pair]:
    """Yield a pair for each run that had an estimate and was continued by another run."""
    for runs in _chains(records):
        for short, longer in itertools.pairwise(runs):
            history, end = from_record(short["history"]), short["end"]
            if not obstacle(history):
                # The outcome does not depend on which increases the product counts as discoveries.
                came_true = longer["end"]["edges"] > history.edges
                sample = (end["features_seen_once"], end["active_s"])
                yield Pair(short["check"], history, came_true, *sample, short is runs[0])


def cut_pairs(records: Sequence[Record]) -> Iterator[Pair]:
    """Yield a pair for each doubling of each chain's whole history.

    These pairs overlap, so they serve only for fitting.
    """
    for runs in _chains(records):
        whole = from_record(runs[-1]["history"])
        executions = whole.executions // (1 + HORIZON)
        while executions >= LEAST_EXECUTIONS:
            # A history keeps only its latest discoveries, so take the first that covers the cut.
            record = next(it for it in runs if it["history"]["executions"] >= executions)
            known = from_record(record["history"]).discoveries
            early = [it for it in known if it.executions <= executions]
            end = (1 + HORIZON) * executions
            came_true = any(
                executions < it.executions <= end for it in (*known, *whole.discoveries)
            )
            yield Pair(record["check"], History(executions, 0.0, whole.edges, early), came_true)
            executions //= 2
