"""Writes the script for a call whose time grows too fast."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.sql.checks.linear import NUMBERED
from fuzzfarm.targets.toolkit.growth import Growth
from fuzzfarm.targets.toolkit.literals import SHORT, literal
from fuzzfarm.targets.toolkit.owed import Linear, Source
from fuzzfarm.targets.toolkit.scripts import Script, Setting

FACTOR: Final = 8
"""The ratio of the sizes whose times a test compares."""


def growing(
    setting: Setting, call: Callable[[Source], str], pattern: Growth, length: int
) -> Script:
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
    return writing.script(setting, call(Source(" + ".join(terms))), Linear(small, small * FACTOR))


def _repeated(text: str) -> str:
    """Return the expression for `size` copies of a text."""
    written = literal(text)
    if NUMBERED in text:
        return f'"".join({written}.replace("{NUMBERED}", f"{{n:x}}") for n in range(size))'
    if len(text) > SHORT:  # the literal of a long text may be a sum
        return f"({written}) * size"
    return f"{written} * size"
