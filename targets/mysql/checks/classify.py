"""The check `classify`: a statement is classified as the contract specifies."""

from __future__ import annotations

from fuzzfarm.targets.mysql.checks import labels, parts, rules
from fuzzfarm.targets.mysql.checks.expected_class import TOO_COMPLEX
from fuzzfarm.targets.mysql.interface import Implementation
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.oracles import Violation


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if the subject gives a statement the wrong class."""
    if subject.parts is None or subject.parts.label is None:
        remarks.untested("the subject is no classifier: select the check packets")
    elif subject.takes_commands:
        parts.require(data, subject.parts)
    else:
        _require_documented_class(data, subject)
        labels.require(data.decode("utf-8", "replace"), subject.parts)


def _require_documented_class(data: bytes, subject: Implementation) -> None:
    """Raise Violation if a library departs from its own, more exact contract."""
    if subject.classify is None or subject.expected_class is None:
        return
    expected = subject.expected_class(data)
    if expected is None:
        return
    found = subject.classify(data)
    if found not in (expected, TOO_COMPLEX):
        violation = Violation(
            f"a {expected} statement is misclassified",
            repr(data[:80]),
            check="classify",
            expected=expected,
            actual=found,
            key=f"classify: {expected} taken for {found or 'nothing'}",
            owed=labels.RightLabel(data.decode("utf-8", "replace"), labels.Wanted.FIRST_WORD),
        )
        raise rules.STATEMENT_TYPES.broken(violation)
