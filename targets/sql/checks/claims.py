"""Judges the digests of a pair of statements by the answer that its generator has supplied."""

from __future__ import annotations

import dataclasses
import re
from typing import Final

from fuzzfarm.targets.sql.checks import rules
from fuzzfarm.targets.sql.checks.expectations import Digests
from fuzzfarm.targets.sql.inputs.pairs import AS_BEFORE, NUMBER_MARKER, WORD_MARKER, Claim, Pair
from fuzzfarm.targets.sql.inputs.promised_pairs import DEFINITIONS_PROMISE
from fuzzfarm.targets.sql.interface import Digest, Features
from fuzzfarm.targets.toolkit.contracts import REJECTED
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.rules import Rule, Severity

_OWED: Final = {
    Claim.HIDDEN: rules.HIDES_LITERALS,
    Claim.SAME: rules.SAME_FOLDING,
    Claim.DIFFERENT: rules.KEEPS_TABLE,
}
MARKER: Final = re.compile(f"{WORD_MARKER}|{NUMBER_MARKER}", re.IGNORECASE)
_PLAIN_VALUE: Final = re.compile(rf"('{WORD_MARKER}\w*')|{NUMBER_MARKER}\d*")


def require(pair: Pair, digest: Digest, features: Features) -> None:
    """Raise Violation if the digests contradict a claim that the normalizer owes."""

    def send(text: str) -> str | None:
        note("sent", text)
        return digest(text)

    rule = _rule_for(pair, features)
    if rule is None:
        send(pair.second)  # it must not crash, whatever it has promised
        return
    premise = set(map(send, pair.premise))
    if len(premise) > 1 or None in premise:
        rule.excuse("never-folded")
        return
    is_text = pair.claim is Claim.SPELLED
    first = send(pair.first)
    second = pair.second if is_text else send(pair.second)
    if first is None or second is None:
        rule.excuse(REJECTED)
        return
    with rule:
        if is_text:
            _require_text(pair, first)
        elif pair.claim is Claim.DIFFERENT:
            if first == second:
                raise Violation(
                    f"the digest ignores {pair.difference}",
                    f"{pair.first!r} and {pair.second!r} both give {first!r}",
                    check="literals",
                    owed=Digests(pair, first, second),
                )
        elif first != second:
            if pair.claim is Claim.HIDDEN:
                _require_no_marker(pair, first, second, send)
            raise Violation(
                f"the digest depends on {pair.difference}",
                "the last two statements differ in nothing else",
                expected=first,
                actual=second,
                check="literals",
                owed=Digests(pair, first, second),
            )


def _rule_for(pair: Pair, features: Features) -> Rule | None:
    """Return the pair's rule with the one declaration that it needs, or None if that is missing."""
    promise = pair.promise
    if promise == AS_BEFORE:
        return _OWED[pair.claim]
    if not promise and pair.first.startswith(("CREATE ", "ALTER ")):
        promise = DEFINITIONS_PROMISE  # stored pairs are from when every normalizer owed these
    if not promise:
        return _OWED[pair.claim]
    declaration = features.declaration_of(promise)
    if declaration is None:
        return None
    rule = rules.OF_LISTS[promise.partition(":")[0]]
    severity = Severity.WRONG_ANSWER if promise in rules.WITHOUT_SECRETS else rule.severity
    return dataclasses.replace(rule, severity=severity, needs=(declaration,))


def _require_no_marker(pair: Pair, first: str, second: str, send: Digest) -> None:
    if MARKER.search(first):
        # A clause that the normalizer skips reveals both kinds, and is one bug.
        swapped = send(_PLAIN_VALUE.sub(_of_other_kind, pair.first))
        what = "a value" if MARKER.search(swapped or "") else pair.difference
        raise Violation(
            f"the digest reveals {what}",
            repr(pair.first),
            actual=first,
            check="literals",
            owed=Digests(pair, first, second),
        )
    if MARKER.search(second):
        what = "" if pair.promise == AS_BEFORE else "a value in or after "
        raise Violation(
            f"the digest reveals {what}{pair.difference}",
            repr(pair.second),
            expected=first,
            actual=second,
            check="literals",
            owed=Digests(pair, first, second),
        )


def _of_other_kind(value: re.Match[str]) -> str:
    return NUMBER_MARKER if value[1] else f"'{WORD_MARKER}'"


def _require_text(pair: Pair, digest: str) -> None:
    if "".join(pair.second.lower().split()) != "".join(digest.lower().split()):
        raise Violation(
            "the digest changes a token that is not a value",
            expected=pair.second,
            actual=digest,
            check="literals",
            owed=Digests(pair, digest, None),
        )
