"""Writes the scripts for calls that take too long."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.sql.checks.linear import NUMBERED
from fuzzfarm.targets.toolkit import scripts
from fuzzfarm.targets.toolkit.growth import BRIEF_S, Growth
from fuzzfarm.targets.toolkit.literals import SHORT, literal

FACTOR: Final = 8
"""The ratio of the sizes whose times a test compares."""


def growing(
    setting: scripts.Setting, call: Callable[[str], str], pattern: Growth, length: int
) -> scripts.Script:
    """Return the script for a pattern that is slow once its text has `length` characters."""
    fixed = len(pattern.head + pattern.middle + pattern.tail)
    times = max(FACTOR, (length - fixed) // len(pattern.left + pattern.right))
    terms = []
    for index, part in enumerate(
        (pattern.head, pattern.left, pattern.middle, pattern.right, pattern.tail)
    ):
        text = part.decode("utf-8", "replace")
        if index % 2 and NUMBERED in text:
            numbered = f'{literal(text)}.replace("{NUMBERED}", f"{{n:x}}")'
            terms.append(f'"".join({numbered} for n in range(size))')
        elif text:
            terms.append(f"{_factor(text)} * size" if index % 2 else literal(text))
    small = -(-times // FACTOR)
    return scripts.linear(setting, call(" + ".join(terms)), small, small * FACTOR)


def slow(setting: scripts.Setting, call: str) -> scripts.Script:
    """Return the script for a short text that takes long, and may take for ever."""
    test = [
        'usual = signal.signal(signal.SIGVTALRM, lambda *_: pytest.fail("the call is slow"))',
        f"signal.setitimer(signal.ITIMER_VIRTUAL, {BRIEF_S})  # in CPU seconds",
        "try:",
        *scripts.indented([call]),
        "except Exception:  # a rejection is fine",
        "    pass",
        "finally:",
        "    signal.setitimer(signal.ITIMER_VIRTUAL, 0)",
        "    signal.signal(signal.SIGVTALRM, usual)",
    ]
    timed = dataclasses.replace(setting, imports=(*setting.imports, "import signal"))
    return scripts.recorded(timed.script([call], test), f"(takes more than {BRIEF_S} s)")


def _factor(text: str) -> str:
    written = literal(text)
    return written if len(text) <= SHORT else f"({written})"
