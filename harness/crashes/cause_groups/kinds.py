"""Keeps a line that two bugs share from hiding one kind of bug under another."""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.crashes.cause_groups.clues import Basis, Clue
from fuzzfarm.harness.crashes.cause_groups.locations import site_of
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures import databases
from fuzzfarm.harness.failures.origin import links

_OF_LINES: Final = (Basis.STATEMENT, Basis.LINE_NUMBER, Basis.CALL, Basis.RARE_FEATURE)


def kind_of(crash: Crash) -> str:
    """Return the kind of bug that a crash shows, whichever way its check has reported it."""
    if crash.kind not in ("exception", "oracle"):
        return crash.kind
    failure = crash.example.failure
    if crash.kind == "oracle" and site_of(crash) is None:
        return "wrong answer"
    is_of_query = any(databases.is_malformed_query(link) for link in links(failure))
    return "malformed query" if is_of_query else "exception"


def within_kinds(clues: Iterable[Clue], crashes: Sequence[Crash]) -> Iterator[Clue]:
    """Yield the clues, with each one about a line divided by the kinds of its crashes."""
    by_id = {crash.id: crash for crash in crashes}
    kinds: dict[str, str] = {}
    for clue in clues:
        if clue.basis not in _OF_LINES:
            yield clue
            continue
        parts: dict[str, set[str]] = collections.defaultdict(set)
        for name in sorted(clue.crashes):
            if name not in kinds:
                kinds[name] = kind_of(by_id[name])
            parts[kinds[name]].add(name)
        for names in parts.values():
            yield dataclasses.replace(clue, crashes=frozenset(names))
