"""Recognizes the repeats of a crash by a report without symbols.

A stack with symbols costs Rust and the sanitizers about twenty times as much as a restart.
"""

from __future__ import annotations

import collections
import re
from typing import Final

FIRST_CRASHES: Final = 2
"""The number of crashes that are taken as they come. A replay of one input has no more."""
INTERVAL: Final = 16
"""One in this many repeats gets a stack of its own, because another caller may be another bug."""
_MARKS: Final = re.compile(
    r"panicked at .*\n[A-Za-z `]{0,24}|has overflowed its stack|memory allocation of"
    r"|Sanitizer: [\w-]+|\S+:\d+:\d+: runtime error|\+0x[0-9a-f]+\)"
)
"""The parts of a report without symbols that depend on the place of the crash, and not on data."""
_INCONCLUSIVE: Final = re.compile(
    # Rust has no file for an instruction between two statements.
    r"fuzzfarm_print_stack\n +at .*\n +1: .*\n +2: \S+::.*\n +3: "
    # Go cannot print the running code if an idle thread has taken the signal.
    r"|goroutine running on other thread; stack unavailable"
)


def is_inconclusive(stack: str) -> bool:
    r"""Return whether a signal came at a moment at which its stack lacks the running function.

    >>> top = " 0: fuzzfarm_print_stack\n   at a.rs:1:1\n 1: <unknown>\n 2: keel::scan\n"
    >>> is_inconclusive(f"{top} 3: main"), is_inconclusive(f"{top}   at lib.rs:3:5\n 3: main")
    (True, False)
    >>> is_inconclusive("[running]:\n\tgoroutine running on other thread; stack unavailable")
    True
    """
    return _INCONCLUSIVE.search(stack) is not None


class KnownStacks:
    """The full reports of one process's crashes, by the marks in their brief reports."""

    def __init__(self) -> None:
        self._crashes = 0
        self._is_off = False
        self._reports: dict[tuple[object, ...], str] = {}
        self._repeats = collections.Counter[tuple[object, ...]]()

    @property
    def wants_brief_reports(self) -> bool:
        """Whether the program is to run without symbols."""
        return self._crashes >= FIRST_CRASHES and not self._is_off

    def count(self) -> None:
        """Count a crash with a full report."""
        self._crashes += 1

    def switch_off(self) -> None:
        """Give up brief reports, because they do not help with this program's crashes."""
        self._is_off = True

    def full_report(self, code: int | None, brief: str) -> str | None:
        """Return the full report of an earlier crash like this one, or None if it needs its own."""
        key = _key(code, brief)
        self._repeats[key] += 1
        if self._repeats[key] % INTERVAL == 0:
            return None
        return self._reports.get(key)

    def add(self, code: int | None, brief: str, full: str) -> None:
        """Remember the two reports of one crash."""
        self._reports[_key(code, brief)] = full


def _key(code: int | None, brief: str) -> tuple[object, ...]:
    # A sanitizer's later stacks, such as that of the allocation, vary without another bug.
    return (code, *_MARKS.findall(brief)[:8])
