"""Judges a literal in a vendor's syntax, if the normalizer shows that it knows that syntax.

A normalizer may return a statement that it cannot parse, and may misread the literals of other
dialects. It knows a statement if it hides another value in it. It knows a form of literal if it
hides that in a plain query, or keeps a number inside it while it replaces one outside.
"""

from __future__ import annotations

from fuzzfarm.targets.sql.checks import rules
from fuzzfarm.targets.sql.checks.claims import MARKER
from fuzzfarm.targets.sql.checks.expectations import Digests
from fuzzfarm.targets.sql.inputs import places
from fuzzfarm.targets.sql.inputs.owed_pairs import NUMBER, STRING
from fuzzfarm.targets.sql.inputs.pairs import IF_KNOWN, NUMBER_MARKER, WORD_MARKER, Pair
from fuzzfarm.targets.sql.inputs.places import Value
from fuzzfarm.targets.sql.interface import Digest
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation


def require_if_known(pair: Pair, digest: Digest) -> None:
    """Raise Violation if the digest reveals a literal that the normalizer has recognized."""
    note("sent", pair.second)
    shown = digest(pair.second)
    if shown is None or (MARKER.search(shown) and not is_leak(pair, digest)):
        rules.HIDES_LITERALS.excuse("other-dialect")
        return
    with rules.HIDES_LITERALS:
        if not MARKER.search(shown):
            return
        what = "one value of a statement, and hides another"
        plain = places.value_of(pair).in_plain_query()
        if not _hides(plain, digest):
            what, pair = plain.kind, plain.pair(IF_KNOWN)
        first, second = str(digest(pair.first)), digest(pair.second)
        raise Violation(
            f"the digest reveals {what}",
            repr(pair.second),
            actual=second,
            check="literals",
            owed=Digests(pair, first, second),
        )


def is_leak(pair: Pair, digest: Digest) -> bool:
    """Return whether the digest reveals a pair's literal, in syntax that the normalizer knows."""
    value = places.value_of(pair)
    if not value.is_operand or not MARKER.search(digest(pair.second) or ""):
        return False
    if not _hides(value.in_plain_query(), digest):
        return _keeps_whole(value.in_plain_query(), digest)
    others = [value._replace(text="'x'", kind=STRING), value._replace(text="1", kind=NUMBER)]
    others += (other for other in places.values(pair.first) if other.is_operand)
    return any(_hides(other, digest) for other in others)


def _hides(value: Value, digest: Digest) -> bool:
    pair = value.pair()
    return digest(pair.first) == digest(pair.second) is not None


def _keeps_whole(value: Value, digest: Digest) -> bool:
    """Return whether a vendor's string stays as one token, while a plain one is replaced."""
    if value.kind == STRING or WORD_MARKER not in (marked := places.marked(value.text, value.kind)):
        return False
    content = f"{WORD_MARKER} {NUMBER_MARKER} {WORD_MARKER}"
    text = value.replaced(marked.replace(WORD_MARKER, content, 1))
    shown = (digest(f"{text} AND c = 'plain' AND a = 98765") or "").lower()
    return content in shown and "plain" not in shown and "98765" not in shown
