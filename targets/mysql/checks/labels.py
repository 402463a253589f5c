"""Judges the label that a classifier gives a statement."""

from __future__ import annotations

import dataclasses
import enum
import re
from typing import Final, NamedTuple

from fuzzfarm.targets.mysql.checks import rules
from fuzzfarm.targets.mysql.inputs import catalog, kinds
from fuzzfarm.targets.mysql.inputs.kinds import Form, Kind
from fuzzfarm.targets.mysql.inputs.lookup import Statement, look_up
from fuzzfarm.targets.mysql.inputs.spelling import PLAIN
from fuzzfarm.targets.mysql.interface import Features, Parts
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation, shown
from fuzzfarm.targets.toolkit.owed import Owed, Source
from fuzzfarm.targets.toolkit.rules import Rule, Severity

UNKNOWN: Final = catalog.STATEMENTS[Kind.UNKNOWN][0]
_CALLED: Final = {
    Kind.SELECT: "a plain SELECT",
    Kind.WRITE: "a write",
    Kind.STORED_CODE: "a call of stored code",
    Kind.ADMINISTRATION: "an administrative statement",
    **dict.fromkeys(kinds.LOCKING, "a SELECT that locks rows"),
    **dict.fromkeys(kinds.HARMFUL, "a query whose second statement writes"),
}
"""The subjects of the messages, and so of the crash keys. All other kinds share one."""
_ONLY_WORDS: Final = re.compile(
    r"(?i)(?:select|insert|update|delete|show|begin|start|commit|rollback)\b[a-z0-9 *,=()]*",
    re.ASCII,
)
_REJECTION: Final = Source("a rejection")


class Wanted(enum.Enum):
    """The labels that a rule can demand for a statement."""

    READ = enum.auto()
    NO_READ = enum.auto()
    NOT_UNKNOWN = enum.auto()
    AS_UPPER_CASE = enum.auto()


@dataclasses.dataclass(frozen=True)
class RightLabel(Owed):
    """The label that a statement is owed."""

    text: str
    wanted: Wanted
    kind: Kind | None = None
    """The kind that the input has stated, if any."""


class _Demand(NamedTuple):
    rule: Rule
    is_read: bool


def require(text: str, parts: Parts, kind: Kind | None = None) -> None:
    """Raise Violation if the label contradicts the statement's kind or a declared feature.

    Without a kind, the statement is looked up in the catalog.
    """
    assert parts.label is not None
    note("statement", text)
    attempts.record(text)
    label = parts.label(text)
    if kind is not None:
        _require_kind(text, kind, label, parts)
        return
    if (statement := look_up(text)) is None:
        rules.WRITES.excuse("not-in-catalog")
    elif (demand := _demand(statement, parts.features)) is None:
        rules.READS.excuse("not-declared")
    else:
        with demand.rule if demand.is_read else _weighed(demand.rule, statement.kind):
            if (label == parts.read_label) != demand.is_read:
                if demand.rule.name == rules.IGNORES.name and statement.kind is Kind.SELECT:
                    _require_layout(statement, parts)
                raise Violation(
                    _summary(text, statement, demand, parts),
                    shown(text),
                    check="classify",
                    actual=_REJECTION if label is None else label,
                    owed=RightLabel(text, Wanted.READ if demand.is_read else Wanted.NO_READ),
                )
    _require_distinct(text, label, parts)
    _require_any_case(text, label, parts)


def _require_kind(text: str, kind: Kind, label: object, parts: Parts) -> None:
    """Judge a write, or a statement that the base of a change has classified correctly."""
    assert parts.label is not None
    is_read = kind in kinds.PLAIN_QUERIES
    rule = rules.READS if is_read else _weighed(rules.WRITES, kind)
    # A guard may allow all locks, but a router that looks for them must not miss one.
    allows_lock = kind in kinds.LOCKING and parts.label(PLAIN[kind][0]) == parts.read_label
    if allows_lock or kind in (parts.features.non_reads if is_read else parts.features.reads):
        rule.excuse("not-declared")
        return
    with rule:
        if (label == parts.read_label) != is_read:
            called = _CALLED[Kind.SELECT] if is_read else _CALLED.get(kind, _CALLED[Kind.WRITE])
            summary = f"{called} counts as {'no' if is_read else 'a'} read"
            raise Violation(
                summary,
                shown(text),
                check="classify",
                actual=_REJECTION if label is None else label,
                key=f"classify: {summary}: {kind}" if is_read and kind is not Kind.SELECT else None,
                owed=RightLabel(text, Wanted.READ if is_read else Wanted.NO_READ, kind),
            )


def _weighed(rule: Rule, kind: Kind) -> Rule:
    """Return a rule with the harm of counting this kind as a read. A write defeats a guard."""
    is_write = kind in (*kinds.WRITING, Kind.SECOND_WRITE, *kinds.HIDDEN_WRITES)
    return dataclasses.replace(
        rule, severity=Severity.SECURITY if is_write else Severity.WRONG_ANSWER
    )


def _require_layout(statement: Statement, parts: Parts) -> None:
    """Judge a SELECT's layout alone, so that a bug with that is not blamed on another form."""
    plain = statement.plain
    if Form.CASE in statement.forms:
        require(plain.title(), parts)
    if Form.WHITESPACE in statement.forms:
        for blank in "\n\t\r":
            require(f" {plain}".replace(" ", blank), parts)


def _demand(statement: Statement, features: Features) -> _Demand | None:
    """Return the rule that settles a statement's class, with the features that it needs."""
    kind = statement.kind
    forms = statement.forms
    if kind in kinds.WRITING:
        return _Demand(rules.WRITES, is_read=False)
    if kind is Kind.SELECT:
        forms = forms.difference(kinds.LAYOUT)
        if len(forms) == 1 and forms.issubset(features.distrusts):
            return _Demand(rules.DISTRUSTS.for_words(forms), is_read=False)
        plain = _Demand(rules.READS, is_read=True)
    elif coarse := coarse_rule(kind, features):
        forms = forms.difference(kinds.LAYOUT, [Form.SEMICOLON])
        if not statement.has_inner_comment:
            forms = forms.difference(kinds.COMMENTS, [Form.COMMENT_TEXT])
        plain = _Demand(coarse, is_read=False)
    elif kind in features.non_reads:
        plain = _Demand(rules.DECLARED_NON_READS.for_words([kind]), is_read=False)
    elif kind in features.reads:
        plain = _Demand(rules.DECLARED_READS.for_words([kind]), is_read=True)
    else:
        return None
    return _in_forms(plain, kind, forms, features) if forms else plain


def coarse_rule(kind: Kind, features: Features) -> Rule | None:
    """Return the rule of a declared feature that implies a word of `non-reads`."""
    if features.locks and kind in kinds.LOCKING:
        return rules.LOCKS
    if features.multi_statements and kind is Kind.SECOND_WRITE:
        return rules.MULTI_STATEMENTS
    return None


def _in_forms(
    plain: _Demand, kind: Kind, forms: frozenset[Form], features: Features
) -> _Demand | None:
    if plain.is_read and kind in kinds.QUERIES and forms.issubset(features.ignores):
        rule = rules.IGNORES
    elif not plain.is_read and kind in kinds.LIKE_QUERIES and forms.issubset(features.sees_through):
        rule = rules.SEES_THROUGH
    else:
        return None
    return _Demand(rule.for_words(forms, plain.rule.needs), plain.is_read)


def _summary(text: str, statement: Statement, demand: _Demand, parts: Parts) -> str:
    """Name the cause of a wrong label, which is the form if a simpler spelling is right."""

    def is_right(simpler: str) -> bool:
        assert parts.label is not None
        return (parts.label(simpler) == parts.read_label) == demand.is_read

    if demand.rule.name == rules.DISTRUSTS.name:
        return "a SELECT in a distrusted form counts as a read"
    if demand.rule is rules.READS:
        # Leading spaces keep the key that stored crashes have for them.
        simpler = " ".join(text.split())
        if simpler != text.lstrip(" ") and is_right(simpler):
            return "whitespace turns a SELECT into no read"
    elif demand.is_read:
        if statement.forms and is_right(statement.plain):
            return "an ignored form turns a read into no read"
    elif statement.has_inner_comment and is_right(statement.plain):
        return "a comment makes a statement count as a read"
    if demand.is_read and statement.kind is Kind.SELECT:
        return f"{_CALLED[Kind.SELECT]} counts as no read"
    if demand.is_read:
        return "a declared read counts as no read"
    return f"{_CALLED.get(statement.kind, 'a declared non-read')} counts as a read"


def _require_distinct(text: str, label: object, parts: Parts) -> None:
    assert parts.label is not None
    verb = text.partition(" ")[0].lower()
    if verb not in parts.features.distinguishes or text != catalog.OF_VERB[verb]:
        return
    with rules.DISTINGUISHES.for_words([verb]):
        if label == parts.label(UNKNOWN):
            raise Violation(
                "a known statement gets the label of an unknown one",
                f"{text!r} and {UNKNOWN!r}",
                check="classify",
                actual=label,
                owed=RightLabel(text, Wanted.NOT_UNKNOWN),
            )


def _require_any_case(text: str, label: object, parts: Parts) -> None:
    assert parts.label is not None
    if text.isupper() or not _ONLY_WORDS.fullmatch(text):
        return
    upper = parts.label(text.upper())
    with rules.CASE:
        if upper == label:
            return
        if repr(upper) != repr(label) and repr(upper).upper() == repr(label).upper():
            rules.CASE.excuse("quotes-the-statement")
            return
        raise Violation(
            "the class depends on the case of a keyword",
            f"{text!r} and {text.upper()!r}",
            check="classify",
            expected=upper,
            actual=label,
            owed=RightLabel(text, Wanted.AS_UPPER_CASE),
        )
