"""The wording of violations whose crash keys are assembled from several phrases.

The phrases come from the token kinds of `scan`. Crash IDs are made from them, so they must never
change. This table words them for readers.
"""

from __future__ import annotations

from typing import Any, Final

from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.phrases import replace_phrases

PHRASES: Final = {
    "a text": "a string",
    "a double-quoted text": "a double-quoted string",
    "a prefixed text": "a prefixed string",
    "a dollar-quoted text": "a dollar-quoted string",
    "another text": "replacing a string",
    "another double-quoted text": "replacing a double-quoted string",
    "another prefixed text": "replacing a prefixed string",
    "another dollar-quoted text": "replacing a dollar-quoted string",
    "another blank": "replacing whitespace",
    "another number of": "a different number of",
}
"""Maps a phrase of a crash key to the words that a report shows."""


def reworded(key: str, detail: str = "", *, check: str = "", **values: Any) -> Violation:
    """Return a violation with this crash key. `values` has its other keyword arguments."""
    summary = replace_phrases(key, PHRASES)
    whole = f"{check}: {key}" if check else key
    return Violation(summary, detail, key=whole, check=check, **values)
