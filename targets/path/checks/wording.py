"""The wording of violations whose crash keys are assembled from several phrases.

The phrases come from the response parsers and from the checks of ranges.
Crash IDs are made from those phrases, so they must never change. This table words them for readers.
"""

from __future__ import annotations

from typing import Any, Final

from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.phrases import replace_phrases

PHRASES: Final = {
    "shows a file": "leaks a file",
    "in a sibling whose name begins like the root's": (
        "in a sibling directory with the root's prefix"
    ),
    "where a symbolic link leads": "that a symbolic link points to",
    "as an encoded twin": "as a precompressed copy",
    "tells a file outside the root from a missing one": (
        "reveals that a file outside the root exists"
    ),
    "a body where none may be": "a body in a response that must not have one",
    "two framings": "both Content-Length and Transfer-Encoding",
    "no end of the body": "the body never ends",
    "malformed length": "malformed Content-Length",
    "than its length": "than its Content-Length",
    "more after the last chunk": "extra data after the last chunk",
    "unfinished head": "truncated header section",
    "started twice": "start_response is called twice",
    "a header that is no Latin-1": "a header that is not Latin-1",
    "no end within the time": "the response does not end before the timeout",
    "no answer": "no response",
    "a part for": "a partial response for",
    "a part that does not tell which part it is": "a partial response without Content-Range",
    "a part with a malformed": "a partial response with a malformed",
    "a part that cannot be": "a partial response with an impossible Content-Range",
    "a part with another content": "a partial response with the wrong bytes",
    "another part than was asked for": "a partial response for a range that was not requested",
    "among several": "in a multipart response",
    "a unit in capitals": "a range with an upper-case unit",
    "a range beside an empty one": "a range in a list with an empty element",
    "416 with the size of another file": "416 with the wrong file size in Content-Range",
    "a suffix longer": "a suffix range longer",
    "parts without a boundary": "a multipart response without a boundary",
    "several parts for one range": "a multipart response for a single range",
    "parts that cannot be told apart": "a multipart response with broken delimiters",
    "one of several parts does not tell which it is": (
        "a part of a multipart response lacks Content-Range"
    ),
    "parts that take many times the file": "a multipart response many times larger than the file",
}
"""Maps a phrase of a crash key to the words that a report shows."""


def reworded(key: str, detail: str = "", **values: Any) -> Violation:
    """Return a violation with this crash key. `values` may hold `expected` and `actual`."""
    return Violation(replace_phrases(key, PHRASES), detail, key=key, **values)
