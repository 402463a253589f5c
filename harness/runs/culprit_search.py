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
"""Experiments after which the search settles for the smallest set that it knows."""
MAX_FUNCTIONS: Final = 8
"""Functions of one module, or within one function, beyond which the whole is excluded."""
Names = tuple[str, ...]
Steps = Generator[Names, bool, None]
"""Yields exclusions, and is sent whether the failure disappears with them."""


@dataclasses.dataclass(frozen=True, slots=True)
class Candidates:
    """The code that is instrumented: for each name its parts, and under "" the modules."""

    parts: dict[str, list[str]]

    @classmethod
    def read(cls, listing: str, evidence: str) -> Candidates:
        """Read the listing of a probe. Names that come later in the failure's text come first."""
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
            # Many modules have a function of the same name, so their own mention weighs more.
            is_named = ranks[module] > 0 or record["file"] in evidence
            best = max(ranks[name] for name in record["parents"])
            ranks[module] = best + is_named * len(evidence)
        parts = collections.defaultdict[str, list[str]](list)
        for name in sorted(parents, key=lambda name: -ranks[name]):
            parts[parents[name]].append(name)
        return cls(dict(parts))


class Search:
    """Narrows down a set of exclusions; `names` is at each moment one that is known to help."""

    def __init__(self, candidates: Candidates, excluded: Iterable[str] = ()) -> None:
        """`excluded` are names that the job excludes already, which did not help."""
        self._parts = candidates.parts
        self._excluded = frozenset(excluded)
        self._left = MAX_EXPERIMENTS
        self.names: Names = tuple(self._parts_of(""))

    def steps(self) -> Steps:
        """Find the modules, then their functions, then the functions within those."""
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
        """Find a minimal subset of `names`, which help as a whole; `too_few` of the first do not.

        The last name of the shortest prefix that helps is needed. The search then continues among
        the names before it, and gives up once `most` are needed.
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
