"""Writes the scripts for calls that take too long."""

from __future__ import annotations

import dataclasses
import math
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
    for part, is_repeated in (
        (pattern.head, False),
        (pattern.left, True),
        (pattern.middle, False),
        (pattern.right, True),
        (pattern.tail, False),
    ):
        text = part.decode("utf-8", "replace")
        if text:
            terms.append(_repeated(text) if is_repeated else literal(text))
    small = math.ceil(times / FACTOR)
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


def _repeated(text: str) -> str:
    """Return the expression for `size` copies of a text."""
    written = literal(text)
    if NUMBERED in text:
        return f'"".join({written}.replace("{NUMBERED}", f"{{n:x}}") for n in range(size))'
    if len(text) > SHORT:  # the literal of a long text may be a sum
        return f"({written}) * size"
    return f"{written} * size"
