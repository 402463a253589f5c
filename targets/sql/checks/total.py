"""The `total` check: every text gets a digest or a rejection.

The digest for a statement must not be empty.
"""

from __future__ import annotations

import re
import zlib
from typing import Final

from fuzzfarm.targets.sql.checks import expectations, rules
from fuzzfarm.targets.sql.checks.scan import is_blank
from fuzzfarm.targets.sql.interface import Implementation, divide
from fuzzfarm.targets.support.effort import Account
from fuzzfarm.targets.toolkit import contracts, growth, resource
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

DEAR_BYTES: Final = 600
"""Texts longer than this count as expensive, as do repetitive texts."""
DEAR_SHARE: Final = 0.15
"""The share of a search's time for expensive texts. Nearly all bugs show on short statements."""
DEAR_ONE_IN: Final = 20
"""In a deterministic run, which must not use the clock, one in this many expensive texts runs."""
FREE_S: Final = 2.0
"""The time that expensive texts may take in addition to their share."""
_STATEMENT: Final = re.compile(r"(?i)\s*(?:select|insert|update|delete) +\w", re.ASCII)
"""The beginning of a text that is a statement, and no comment, in every dialect."""
_LONGEST_PART: Final = 12


_expensive = Account("expensive texts", FREE_S)
"""Nested brackets take cubic time, so one such text costs as much as a hundred plain statements."""


def _allows(text: bytes) -> bool:
    """Return whether this expensive text may run. In a replay it always may."""
    if contracts.learned().accepted:  # it may be the valid input that only the base accepts
        return True
    if resource.deterministic and resource.every > 1:
        return zlib.crc32(text) % DEAR_ONE_IN == 0
    return resource.every <= 1 or _expensive.left_s(DEAR_SHARE) >= 0


def check(data: bytes, subject: Implementation) -> None:
    """Normalize the text. An exception that is no rejection propagates.

    A short text that takes long is also a crash. That exposes exponential time and endless loops
    without waiting for the timeout that a long text needs.
    """
    body, _ = divide(data)
    if not is_dear(body):
        _run(body, subject)
    elif _allows(body):
        with _expensive.measuring(0.02):
            _run(body, subject)


def is_dear(body: bytes) -> bool:
    """Return whether a text is expensive: it is long, or a part occurs ten times in a row.

    >>> is_dear(b"(" + b"ab" * 10), is_dear(b"(" + b"ab" * 9 + b"a"), is_dear(bytes(9))
    (True, False, False)
    """
    if len(body) > DEAR_BYTES:
        return True
    # A repetition equals itself after a shift. A regular expression takes five times as long.
    number = int.from_bytes(body)
    for size in range(1, min(_LONGEST_PART, len(body) // 10) + 1):
        differences = (number ^ number >> 8 * size).to_bytes(len(body))
        if differences.find(bytes(9 * size), size) >= 0:
            return True
    return False


def _run(body: bytes, subject: Implementation) -> None:
    text = body.decode("utf-8", "replace")
    note("sent", text)
    digest = None

    def run(_: bytes) -> None:
        nonlocal digest
        digest = subject.digest(text)

    with rules.ANSWERS:
        if len(body) <= growth.BRIEF_BYTES:
            growth.require_brief("total: digest", run, body)
        else:
            run(body)
        if digest is not None:
            _require_answer(text, digest, any_text=subject.features.any_text)


def _needs_digest(text: str, *, any_text: bool) -> bool:
    """Return whether an empty result is wrong, because the text is more than comments."""
    if any_text:
        return not is_blank(text)
    return _STATEMENT.match(text) is not None


def _require_answer(text: str, digest: str, *, any_text: bool) -> None:
    if not digest.strip() and _needs_digest(text, any_text=any_text):
        raise Violation(
            "the digest of a statement is empty",
            repr(text[:80]),
            key="total: digest leaves nothing of a statement",
            check="total",
            owed=expectations.NOT_EMPTY,
        )
    try:
        digest.encode("utf-8")
    except UnicodeEncodeError as error:
        raise Violation(
            "the digest cannot be encoded as UTF-8",
            str(error),
            key="total: digest gives no valid UTF-8",
            check="total",
            owed=expectations.UTF_8,
        ) from None
