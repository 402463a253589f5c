"""Gives each failure of `sql` its rule and the class of its statement."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.sql.checks import portable_statements, rules
from fuzzfarm.targets.sql.checks.expectations import (
    Digests,
)
from fuzzfarm.targets.sql.checks.lexing import Lexer
from fuzzfarm.targets.sql.checks.portable_statements import TokenKind
from fuzzfarm.targets.sql.explaining import leaks, validity
from fuzzfarm.targets.sql.inputs import pairs
from fuzzfarm.targets.sql.inputs.pairs import Claim
from fuzzfarm.targets.sql.inputs.promised_pairs import MALFORMED
from fuzzfarm.targets.sql.interface import Implementation, read
from fuzzfarm.targets.toolkit import large_growth
from fuzzfarm.targets.toolkit.explanations import Assessment, FailedCase, InputClass
from fuzzfarm.targets.toolkit.growth import Scales
from fuzzfarm.targets.toolkit.owed import Quick
from fuzzfarm.targets.toolkit.rules import Severity

_DEPENDS_ON_LITERAL: Final = dataclasses.replace(
    rules.HIDES_LITERALS, severity=Severity.WRONG_ANSWER
)
"""The name stays, because one wrong pattern often reveals some literals and splits others."""
_IN_TIME: Final = dataclasses.replace(rules.ANSWERS, severity=Severity.RESOURCES)
_FAMILIES: Final = {
    (Claim.SAME, TokenKind.COMMENT.value): rules.IGNORES_COMMENTS,
    (Claim.SAME, TokenKind.BLANK.value): rules.IGNORES_WHITESPACE,
    (Claim.SAME, "the case of a keyword"): rules.IGNORES_CASE,
    (Claim.DIFFERENT, "a name"): rules.KEEPS_NAMES,
    (Claim.DIFFERENT, TokenKind.SIGN.value): rules.KEEPS_NAMES,
}
"""The broad rule under which narrower ones are reported, if the normalizer has declared it."""


def assess(failed: FailedCase) -> Assessment:
    """Classify the statement that the subject has received."""
    subject: Implementation = failed.subject
    if isinstance(failed.owed, Digests):
        return _of_digests(failed.owed, subject, is_generated=pairs.decode(failed.data) is not None)
    if isinstance(failed.owed, Scales):
        return Assessment(InputClass.EXTREME)
    if isinstance(failed.owed, Quick):
        return Assessment(_class_of_input(failed), _IN_TIME)
    return Assessment(_class_of_input(failed))


def _of_digests(facts: Digests, subject: Implementation, *, is_generated: bool) -> Assessment:
    pair = facts.pair
    features = subject.features
    lexer = Lexer.of(features, pair.promise)
    input_class = _class_of_pair(pair)
    if not is_generated:  # a pair that was made from any text may be invalid
        input_class = validity.class_of(pair.second, lexer)
    if leaks.find(facts, lexer):
        return Assessment(input_class, rules.HIDES_LITERALS)
    if pair.claim is Claim.HIDDEN:
        return Assessment(input_class, _DEPENDS_ON_LITERAL)
    family = _FAMILIES.get((pair.claim, pair.difference))
    is_declared = family is not None and all(map(features.declaration_of, family.needs))
    return Assessment(input_class, family if is_declared else None)


def _class_of_pair(pair: pairs.Pair) -> InputClass:
    if pair.promise == MALFORMED:
        return InputClass.MALFORMED
    return InputClass.VALID


def _class_of_input(failed: FailedCase) -> InputClass:
    subject: Implementation = failed.subject
    if failed.check == "literals" and (pair := pairs.decode(failed.data)):
        return _class_of_pair(pair)
    if failed.check == "throughput":
        return InputClass.VALID
    if failed.check == "linear" and large_growth.requested(failed.data):
        return InputClass.EXTREME
    text, _ = read(failed.data)
    features = subject.features
    if failed.check in ("literals", "idempotent") and not features.any_text:
        text = portable_statements.written(portable_statements.tokens(text, features.dialect))
    return validity.class_of(text, Lexer.of(features))
