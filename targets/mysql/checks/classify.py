"""The check `classify`: a statement is classified as the contract specifies."""

from __future__ import annotations

import re
from typing import Final

from fuzzfarm.targets.mysql.checks.classified import TOO_COMPLEX, by_contract
from fuzzfarm.targets.mysql.interface import Implementation
from fuzzfarm.targets.toolkit.oracles import Violation

_PLAIN: Final = re.compile(rb"(?i)(?:select|insert|update|delete|replace)[ \t\r\n][^;(\\'\"`#/-]*")
"""Statements on which sqlparse and the contract must agree: a leading keyword and no nesting."""
_OPERAND: Final = re.compile(r"(?i)\w+\s+(?:\.(?!\d)|:[:=]|AT\s+TIME\s+ZONE\b)")
"""A first word that is an operand, as in `SELECT . a` or `SELECT :: a`. That is no statement."""


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if the subject classifies the statement differently from the contract."""
    if subject.classify is None:
        return
    expected = by_contract(data)
    if subject.name != "reference":
        if _PLAIN.fullmatch(data) is None or _OPERAND.match(data.decode("utf-8", "replace")):
            return
        expected = "read" if data[:6].lower() == b"select" else "write"
    found = subject.classify(data)
    if found not in (expected, TOO_COMPLEX):
        raise Violation(
            f"classify: a {expected} statement is misclassified",
            repr(data[:80]),
            expected=expected,
            actual=found,
            key=f"classify: {expected} taken for {found or 'nothing'}",
        )
