"""Decides from their trials which candidates for built-in targets to offer, and in which way."""

from __future__ import annotations

import collections
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.workers.protocol.trial_results import Ending, TrialResult
from fuzzfarm.targets.discovery import default_subjects
from fuzzfarm.targets.frontends.pyfunction.suggesting.subjects import TARGETS, Candidate
from fuzzfarm.targets.support import user_code

MOST_NEAR_MISSES: Final = 3
_NEAR_MISSES_OF_TARGET: Final = 2


class Tried(NamedTuple):
    """A candidate with the result of its trial."""

    candidate: Candidate
    result: TrialResult

    @property
    def runs(self) -> bool:
        """Whether a run would test it, or report the bug that its sample has shown."""
        candidate = self.candidate
        if self.result.ending is Ending.BUG:
            # Any code may raise an error for an argument that was never meant for it.
            return candidate.is_likely and not candidate.methods
        is_expected = re.match(candidate.shape, self.result.shape) is not None
        return self.result.ending is Ending.RUNS and is_expected


def unsaved(candidates: Iterable[Candidate]) -> list[Candidate]:
    """Return the candidates that are not yet a default subject of any target."""
    entries = (entry for group in default_subjects.entries().values() for entry in group)
    saved = {_name_in(entry.subject) for entry in entries}
    return [it for it in candidates if saved.isdisjoint(map(_name_in, (it.code, *it.aliases)))]


def _name_in(code: str) -> str:
    return user_code.split_options(default_subjects.importable(code, user_code.project_root()))[0]


def in_order_of_trial(candidates: Iterable[Candidate]) -> list[Candidate]:
    """Return the likely candidates first. The targets take turns, so that none uses up the time."""
    counts = collections.Counter[str]()
    places = {}
    for candidate in candidates:
        places[candidate] = (not candidate.is_likely, counts[candidate.target])
        counts[candidate.target] += 1
    return sorted(places, key=places.__getitem__)


def running(tried: Sequence[Tried]) -> list[Tried]:
    """Return the candidates that run, by target, without the private helpers of others."""
    found = [one for one in tried if one.runs]
    kept = [one for one in found if not any(_is_helper(one, other) for other in found)]
    return sorted(_one_for_each_class(kept), key=lambda one: TARGETS.index(one.candidate.target))


def _is_helper(inner: Tried, outer: Tried) -> bool:
    code = inner.candidate.code
    is_inner = code in outer.candidate.uses and outer.candidate.code not in inner.candidate.uses
    is_private = re.search(r"[:.]_\w+$", code) is not None
    return is_private and is_inner and inner.candidate.task == outer.candidate.task


def near_misses(tried: Sequence[Tried]) -> list[Tried]:
    """Return the few likely candidates that need an adapter, and are no part of one that runs."""
    offered = [one.candidate for one in tried if one.runs]
    found = []
    for one in tried:
        candidate = one.candidate
        # A failure with guessed methods may be the fault of the guess.
        needs_adapter = one.result.ending in (Ending.MISFIT, Ending.BUG) and not one.runs
        is_covered = any(_overlap(candidate, other) for other in offered)
        if candidate.is_likely and needs_adapter and not is_covered:
            found.append(one)
    counts = collections.Counter[str]()
    kept = []
    for one in _one_for_each_class(found):
        counts[one.candidate.target] += 1
        if counts[one.candidate.target] <= _NEAR_MISSES_OF_TARGET:
            kept.append(one)
    return kept[:MOST_NEAR_MISSES]


def _overlap(first: Candidate, second: Candidate) -> bool:
    if first.task != second.task:
        return first.code == second.code
    is_used = first.code in second.uses or second.code in first.uses
    return is_used or first.outermost == second.outermost


def _one_for_each_class(tried: Iterable[Tried]) -> Iterator[Tried]:
    """Yield only the first of several methods that do the same task."""
    seen = set()
    for one in tried:
        key = (one.candidate.outermost, one.candidate.task)
        if key not in seen:
            seen.add(key)
            yield one
