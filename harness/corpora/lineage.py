"""Decides when an input that an earlier run has needed may leave the corpus.

An input can look redundant merely because the code that needs it is on another branch. It therefore
leaves only after several runs on commits that descend from all those that have needed it.

A *lineage* is a series of a job's runs, each on a descendant of the commit before. It lists the
inputs that these runs have found. A run on any other commit, or on an unknown one, starts a new
lineage, and the inputs of the old one then stay until `fuzz corpus prune`.
"""

from __future__ import annotations

import dataclasses
import itertools
import re
from collections.abc import Collection, Iterable, Mapping
from typing import Any, Final

from fuzzfarm.harness.corpora.baseline import KEY_DIGITS
from fuzzfarm.harness.workers.protocol.corpus_index import IDLE

REDUNDANT_RUNS: Final = 5
"""The number of runs that must find an input redundant, with none between them that needs it."""
MOST_INPUTS: Final = 10_000
"""The size at which a lineage lists no further inputs, as it is part of the job's history."""
MOST_COMMITS: Final = 8
_COMMIT: Final = re.compile(r"[0-9a-f]{40,64}")


@dataclasses.dataclass(frozen=True, slots=True)
class Lineage:
    """The inputs that no run outside one line of commits has needed."""

    first_run: str = ""
    commits: tuple[str, ...] = ()
    """The commit of the latest run. There are several after runs on several machines at once."""
    redundant_runs: Mapping[str, int] = dataclasses.field(default_factory=dict)
    """How many runs have found each input redundant, by the beginning of its name."""

    def is_last_chance(self, name: str) -> bool:
        """Return whether an input leaves if one more run finds it redundant."""
        return self.redundant_runs.get(name[:KEY_DIGITS], 0) + 1 >= REDUNDANT_RUNS

    def after(
        self, commit: str, verdicts: Mapping[str, str], found: Iterable[str], kept: Collection[str]
    ) -> Lineage:
        """Return the lineage after a run that gave these verdicts and found these inputs.

        `kept` are the inputs that the corpus index still protects.
        """
        counts = dict(self.redundant_runs)
        for name, verdict in verdicts.items():
            key = name[:KEY_DIGITS]
            if key in counts:
                counts[key] = counts[key] + 1 if verdict == IDLE else 0
        counts |= {name[:KEY_DIGITS]: 0 for name in found}
        keys = {name[:KEY_DIGITS] for name in kept}
        counts = {key: count for key, count in counts.items() if key in keys}
        return Lineage(self.first_run, (commit,), _bounded(counts))

    def merged(self, other: Lineage) -> Lineage:
        """Return the lineage after this one's runs and those of another machine."""
        commits = tuple(sorted({*self.commits, *other.commits}))
        if self.first_run != other.first_run or len(commits) > MOST_COMMITS:
            return Lineage()
        counts = dict(other.redundant_runs)
        for key, count in self.redundant_runs.items():
            counts[key] = min(count, counts.get(key, count))
        return Lineage(self.first_run, commits, _bounded(counts))


def _bounded(counts: Mapping[str, int]) -> dict[str, int]:
    return dict(itertools.islice(counts.items(), MOST_INPUTS))


def lineage_from(record: Mapping[str, Any] | None) -> Lineage:
    """Return the lineage in untrusted JSON. Raise LookupError, TypeError or ValueError."""
    if record is None:
        return Lineage()
    commits = tuple(record["commits"])
    counts = dict(record["redundant_runs"])
    if len(commits) > MOST_COMMITS or not all(map(_COMMIT.fullmatch, commits)):
        raise ValueError("a lineage has invalid commits")
    if not all(type(count) is int for count in counts.values()):
        raise TypeError("a lineage has an invalid count")
    return Lineage(str(record["first_run"]), commits, _bounded(counts))
