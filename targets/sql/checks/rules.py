"""The rules for every SQL normalizer."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.rules import DECLARED, Rule, Severity

_DIGESTS: Final = "the MySQL manual, Performance Schema Statement Digests and Sampling"

ANSWERS: Final = Rule(
    "answers",
    "A statement gets a digest that is not empty, or a rejection, in a short time.",
    "the interface of the target",
)
HIDES_LITERALS: Final = Rule(
    "hides-literals",
    "A digest neither shows a literal nor depends on it.",
    _DIGESTS,
    Severity.SECURITY,
)
SAME_LAYOUT: Final = Rule(
    "same-layout", "A digest that ignores plain comments or whitespace ignores all.", _DIGESTS
)
SAME_FOLDING: Final = Rule(
    "same-folding",
    "A digest that folds a list after IN also folds longer ones, and in any clause.",
    _DIGESTS,
)
KEEPS_TABLE: Final = Rule(
    "keeps-table", "Statements on different tables have different digests.", _DIGESTS
)
BOUNDED: Final = Rule(
    "bounded",
    "A digest is at most the declared factor longer than its statement.",
    DECLARED,
    Severity.RESOURCES,
    needs=("growth",),
)
IGNORES_COMMENTS: Final = Rule(
    "ignores-comments",
    "A digest does not depend on comments.",
    _DIGESTS,
    needs=("ignores:comments",),
)
IGNORES_WHITESPACE: Final = Rule(
    "ignores-whitespace",
    "A digest does not depend on whitespace.",
    _DIGESTS,
    needs=("ignores:whitespace",),
)
IGNORES_LINE_COMMENTS: Final = Rule(
    "ignores-line-comments",
    "A line comment gives the same digest as a block comment.",
    _DIGESTS,
    needs=("ignores:comments", "ignores:whitespace"),
)
IGNORES_CASE: Final = Rule(
    "ignores-case",
    "A digest does not depend on the case of keywords.",
    _DIGESTS,
    needs=("ignores:case",),
)
IGNORES_LIST_LENGTH: Final = Rule(
    "ignores-list-length",
    "A digest does not depend on the length of a list after IN.",
    _DIGESTS,
    needs=("ignores:list-length",),
)
KEEPS_NAMES: Final = Rule(
    "keeps-names",
    "Statements with different names or operators have different digests.",
    _DIGESTS,
    needs=("keeps-names",),
)
OF_LISTS: Final = {
    key: Rule(f"{key}-listed", sentence, DECLARED, severity, needs=(key,))
    for key, sentence, severity in (
        ("hides", "A digest hides the listed kinds of literals.", Severity.SECURITY),
        ("hides-in", "A digest hides the literals in the listed places.", Severity.SECURITY),
        ("placeholders", "A listed placeholder counts as a value.", Severity.WRONG_ANSWER),
        ("ignores", "A digest does not depend on the listed layout.", Severity.WRONG_ANSWER),
        ("folds", "The listed lists and names share one digest.", Severity.WRONG_ANSWER),
        ("keeps", "The listed kinds of names stay apart.", Severity.WRONG_ANSWER),
        ("distinguishes", "The listed operators and clauses stay apart.", Severity.WRONG_ANSWER),
    )
}
"""The rule for the narrow words of each list feature. A violation needs only its own word."""
WITHOUT_SECRETS: Final = (
    "hides:booleans", "hides:null", "hides:signs", "hides:types", "hides:trailing-points",
    "hides-in:limits",
)  # fmt: skip
"""The words whose breach only splits a group of statements, and reveals no one's data."""
ANY_TEXT: Final = Rule(
    "any-text",
    "Literals, comments and whitespace affect the digest of no text, however malformed.",
    DECLARED,
    Severity.SECURITY,
    needs=("any-text",),
)
NEVER_GROWS: Final = Rule(
    "never-grows",
    "A digest is at most 16 characters longer than its statement.",
    DECLARED,
    Severity.RESOURCES,
    needs=("never-grows",),
)
IDEMPOTENT: Final = Rule(
    "idempotent", "Normalizing a digest does not change it.", DECLARED, needs=("idempotent",)
)
LINEAR: Final = Rule(
    "linear",
    "The time grows linearly with the statement.",
    DECLARED,
    Severity.RESOURCES,
    needs=("linear",),
)
