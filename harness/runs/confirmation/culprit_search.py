"""Searches for the smallest code that must run uninstrumented for a failure to disappear.

The search is a generator of experiments and starts no process itself. Each experiment costs an
import of the subject, so the likeliest candidates are tried first.
"""

from __future__ import annotations

import collections
import dataclasses
import json
import re
from collections.abc import Generator, Iterable, Sequence
from typing import Final

MAX_EXPERIMENTS: Final = 60
"""The number of experiments after which the search returns the smallest set found so far."""
MAX_FUNCTIONS: Final = 8
"""If more functions than this must be excluded, their whole module or outer function is."""
Names = tuple[str, ...]
Steps = Generator[Names, bool, None]
"""A generator that yields sets of exclusions and is sent whether each one removes the failure."""


@dataclasses.dataclass(frozen=True, slots=True)
class CodeTree:
    """The instrumented code as a tree. `parts` maps a name to its functions, and "" to modules."""

    parts: dict[str, list[str]]

    @classmethod
    def read(cls, listing: str, evidence: str) -> CodeTree:
        """Parse a probe's listing of the instrumented code, and rank the names by suspicion.

        Names that appear later in `evidence`, the text of the failure, come first.
        """
        mentions = {found[0]: found.start() + 1 for found in re.finditer(r"\w+", evidence)}
        parents: dict[str, str] = {}
        ranks: dict[str, int] = {}
        for line in listing.splitlines():
            try:
                record = json.loads(line)
            except ValueError:  # the probe was ended while it wrote
                continue
            parents.update(record["parents"])
            module = record["module"]
            for name in record["parents"]:
                ranks[name] = mentions.get(re.split(r"[.:]", name)[-1], 0)
            # Many modules have functions of the same name, so a mention of the module counts more.
            is_named = ranks[module] > 0 or record["file"] in evidence
            best = max(ranks[name] for name in record["parents"])
            ranks[module] = best + is_named * len(evidence)
        parts = collections.defaultdict[str, list[str]](list)
        for name in sorted(parents, key=lambda name: -ranks[name]):
            parts[parents[name]].append(name)
        return cls(dict(parts))


class CulpritSearch:
    """A search for minimal exclusions. `names` is always a set known to remove the failure."""

    def __init__(self, candidates: CodeTree, excluded: Iterable[str] = ()) -> None:
        """Start a search. `excluded` are the names that the job already excludes without effect."""
        self._parts = candidates.parts
        self._excluded = frozenset(excluded)
        self._left = MAX_EXPERIMENTS
        self.names: Names = tuple(self._parts_of(""))

    def steps(self) -> Steps:
        """Narrow the exclusions down to modules, then to functions, then to nested functions."""
        yield from self._reduce((), self.names, MAX_EXPERIMENTS)
        waiting = list(self.names)
        for name in waiting:
            whole, parts = self.names, self._parts_of(name)
            others = tuple(other for other in whole if other != name)
            if not parts or self._left <= 0:
                continue
            # Most often the likeliest function is enough, which saves trying all of them.
            if (yield from self._helps((*others, parts[0]))):
                waiting.append(parts[0])
            elif len(parts) > 1 and (yield from self._helps((*others, *parts))):
                yield from self._reduce(others, parts, MAX_FUNCTIONS, too_few=1)
                found = self.names[len(others) :]
                if len(found) > MAX_FUNCTIONS:
                    self.names = whole
                else:
                    waiting += found

    def _parts_of(self, name: str) -> list[str]:
        return [part for part in self._parts.get(name, ()) if part not in self._excluded]

    def _reduce(self, fixed: Names, names: Sequence[str], most: int, too_few: int = 0) -> Steps:
        """Find a minimal subset of `names` whose exclusion removes the failure.

        Excluding all of `names` is known to work, and excluding only the first `too_few` is known
        not to. The last name of the shortest working prefix is needed. The search then continues
        among the names before it, and gives up once `most` names are needed.
        """
        needed: Names = ()
        while names and len(needed) < most and self._left > 0:
            if needed and (yield from self._helps((*fixed, *needed))):
                return
            enough = len(names)
            while enough - too_few > 1 and self._left > 0:
                size = min(2 * too_few or 1, (too_few + enough) // 2)
                if (yield from self._helps((*fixed, *needed, *names[:size]))):
                    enough = size
                else:
                    too_few = size
            needed, names, too_few = (*needed, names[enough - 1]), names[: enough - 1], 0
            self.names = (*fixed, *needed, *names)

    def _helps(self, names: Names) -> Generator[Names, bool, bool]:
        self._left -= 1
        helps = yield names
        if helps:
            self.names = names
        return helps
