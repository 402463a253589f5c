"""Counts the branches of a byte check when atheris is not available.

A callback for every branch makes the subject several times slower, so there are two modes.
*Counting* records how often each branch is taken. *Screening* switches off the events of known
branches, so it runs almost at full speed and detects only branches that are new.
"""

from __future__ import annotations

import sys
import types
from typing import Any, Final

from fuzzfarm.harness.workers.instrumentation import sys_monitoring
from fuzzfarm.harness.workers.instrumentation.branch_counts import MORE
from fuzzfarm.harness.workers.instrumentation.sys_monitoring import ENTRY, MONITORING

MOST_NEWS: Final = 4096
_DISABLES_BOTH: Final = sys.version_info < (3, 14)
"""Whether switching off the event of a branch also switches off that of its opposite."""

_hits: Final = bytearray()
"""The hit count of each branch in the current execution, in the order of discovery."""
_indexes: Final[dict[str, dict[int, dict[int, int]]]] = {}
"""The index in `_hits` of each branch, by the function's mark, the source and the destination."""
_answers: Final[dict[str, dict[int, dict[int, Any]]]] = {}
"""The screening callback's result for each known branch, with the same keys."""
_branches: Final[list[tuple[str, int, int]]] = []
_news: Final[list[int]] = []
"""The indexes of the branches that were discovered, or that screening has noticed."""


def clear() -> None:
    """Reset the counts before an execution."""
    _hits[:] = bytes(len(_hits))
    if MONITORING is None:
        sys_monitoring.resume()


def reached() -> int:
    """Return the number of branches that any execution has reached."""
    return len(_hits)


def save() -> bytes:
    """Return the counts of the current execution so far."""
    return bytes(_hits)


def restore(saved: bytes) -> None:
    """Forget what was counted since `save` returned these counts."""
    _hits[:] = saved.ljust(len(_hits), b"\0")
    _news[:] = [index for index in _news if _hits[index]]


class TracedCounters:
    """The `coverage.Counters` of a process without atheris."""

    def __init__(self) -> None:
        self.news = _news
        self._is_complete = False
        """Whether every branch is being counted, and not only the new ones."""
        self._known = 0

    copy = staticmethod(save)
    clear = staticmethod(clear)

    def begin(self) -> None:
        """Start counting."""
        self.count_all()

    def take_news(self) -> int:
        """Return the branches in `news`, and empty it."""
        taken = sum(1 << 8 * index for index in set(_news))
        _news.clear()
        return taken

    def count_all(self, _common: int = 0) -> None:
        """Count every branch from now on."""
        if not self._is_complete:
            self._is_complete = True
            sys_monitoring.listen(_count, _count_entry)
            if self._known:
                MONITORING.restart_events()

    def screen(self, known: int) -> bool:
        """Notice only the branches that are not `known`, which may only grow between calls."""
        if MONITORING is None:
            return False
        new = (known & ~self._known).to_bytes(len(_hits), "little")
        self._known = known
        index = -1
        while (index := new.find(1, index + 1)) >= 0:
            _settle(*_branches[index])
        if self._is_complete:
            self._is_complete = False
            sys_monitoring.listen(_screen, _screen_entry)
        return True

    def counted_share(self, _execution_s: float) -> float:
        """Return the share of batches that are counted, which is several times slower."""
        return 0.2

    def number_at(self, index: int) -> int:
        """Return the number of the branch with this counter."""
        return sys_monitoring.number_of(*_branches[index])

    def has_any(self) -> bool:
        """Return whether any execution has taken a branch."""
        return bool(_hits)


def _settle(mark: str, source: int, destination: int) -> None:
    """Make screening skip a branch, and switch its event off if that hides no unknown branch."""
    ways = _answers.setdefault(mark, {}).setdefault(source, {})
    ways[destination] = None
    if not _DISABLES_BOTH or destination == ENTRY or len(ways) > 1:
        ways.update(dict.fromkeys(ways, MONITORING.DISABLE))


def _count(code: types.CodeType, source: int, destination: int) -> None:
    try:
        index = _indexes[code.co_consts[-1]][source][destination]
    except KeyError:
        index = _discover(code.co_consts[-1], source, destination)
    _hits[index] = MORE[_hits[index]]


def _count_entry(code: types.CodeType, source: int) -> None:
    try:
        index = _indexes[code.co_consts[-1]][source][ENTRY]
    except KeyError:
        index = _discover(code.co_consts[-1], source, ENTRY)
    _hits[index] = MORE[_hits[index]]


def _screen(code: types.CodeType, source: int, destination: int) -> Any:
    try:
        return _answers[code.co_consts[-1]][source][destination]
    except KeyError:
        _count(code, source, destination)
        if len(_news) < MOST_NEWS:
            _news.append(_indexes[code.co_consts[-1]][source][destination])
        return None


def _screen_entry(code: types.CodeType, source: int) -> Any:
    return _screen(code, source, ENTRY)


def _discover(mark: str, source: int, destination: int) -> int:
    """Assign a counter to a branch and return its index. A `Hang` may interrupt any step."""
    index = len(_branches)
    _branches.append((mark, source, destination))
    _hits.extend(bytes(len(_branches) - len(_hits)))
    _indexes.setdefault(mark, {}).setdefault(source, {})[destination] = index
    _news.append(index)
    return index
