"""Gives each failure of `sql` its rule and the class of its statement."""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.sql.checks import package_rules, portable_statements, rules, splitting
from fuzzfarm.targets.sql.checks.expectations import (
    Answer,
    Boundaries,
    Command,
    Demand,
    Digests,
    Grouped,
    Named,
    SourceOfText,
)
from fuzzfarm.targets.sql.checks.lexing import Lexer
from fuzzfarm.targets.sql.checks.portable_statements import TokenKind
from fuzzfarm.targets.sql.explaining import leaks, validity
from fuzzfarm.targets.sql.inputs import pairs
from fuzzfarm.targets.sql.inputs.pairs import Claim
from fuzzfarm.targets.sql.inputs.promised_pairs import MALFORMED
from fuzzfarm.targets.sql.interface import Implementation, read
from fuzzfarm.targets.sql.subjects import sqlglot_jsonpath
from fuzzfarm.targets.toolkit import large_growth
from fuzzfarm.targets.toolkit.explanations import Assessment, FailedCase, InputClass
from fuzzfarm.targets.toolkit.growth import Scales
from fuzzfarm.targets.toolkit.owed import Quick
from fuzzfarm.targets.toolkit.rules import Rule, Severity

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
_OF_FACTS: Final[dict[object, Rule]] = {
    **dict.fromkeys((Demand.SAME_CODE, Demand.SAME_COMMENTS), package_rules.FORMATS),
    **dict.fromkeys((Demand.WHOLE_IN_TOKENS, Demand.WHOLE_IN_PARTS), package_rules.KEEPS_TEXT),
    **dict.fromkeys((Demand.WHOLE_IN_STATEMENTS, Demand.WHOLE_IN_LEAVES), package_rules.KEEPS_TEXT),
    **dict.fromkeys((Demand.PARENTS, Demand.ANCESTORS, Demand.PARENTHESES), package_rules.GROUPS),
    **dict.fromkeys((Demand.SOME_TYPE, Grouped, Answer, Named), package_rules.GROUPS),
    **dict.fromkeys((SourceOfText, Command), package_rules.SAME_FOR_SOURCES),
    Demand.SAME_IN_SOURCE: package_rules.WRITES_SOURCE,
    Boundaries: package_rules.SPLITS,
}
_WITH_GRAMMARS: Final = ("sqlglot-parse", "sqlglot-jsonpath", "sqlglot-optimize", "sql-metadata")
"""The subjects whose answers are judged only for texts of a grammar, or that a database runs."""


def assess(failed: FailedCase) -> Assessment:
    """Classify the statement that the subject has received."""
    subject: Implementation = failed.subject
    facts = failed.facts
    if isinstance(failed.owed, Digests):
        return _of_digests(failed.owed, subject, is_generated=pairs.decode(failed.data) is not None)
    if isinstance(failed.owed, Scales):
        return Assessment(InputClass.EXTREME)
    if isinstance(failed.owed, Quick):
        return Assessment(_class_of_input(failed), _IN_TIME)
    if isinstance(facts, Command) and facts.destroys:
        return Assessment(_class_of_input(failed), package_rules.KEEPS_FILES)
    rule = _OF_FACTS.get(facts if isinstance(facts, Demand) else type(facts))
    if failed.violation is not None and failed.owed is None and subject.name in _WITH_GRAMMARS:
        if subject.name == "sqlglot-jsonpath":  # its accidents are violations too
            return Assessment(_class_of_input(failed), package_rules.KEEPS_MEANING)
        return Assessment(InputClass.VALID, package_rules.KEEPS_MEANING)
    return Assessment(_class_of_input(failed), rule)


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
    if subject.name == "sqlglot-jsonpath":
        if sqlglot_jsonpath.is_plain(text):
            return InputClass.VALID
        return InputClass.MALFORMED
    if subject.digest is None:
        is_routine = isinstance(failed.facts, Boundaries) and splitting.statements(text)
        if is_routine and "begin" in splitting.meaning(text):
            return InputClass.VALID  # SQLite, which judges the others, has no stored routines
        return validity.class_of(text, Lexer(has_quoted_names=True))
    if failed.check in ("literals", "idempotent") and not features.any_text:
        text = portable_statements.written(portable_statements.tokens(text, features.dialect))
    return validity.class_of(text, Lexer.of(features))
