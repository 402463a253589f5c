"""The check `classify`: a statement is classified as the contract specifies."""

from __future__ import annotations

import re
from typing import Final

from fuzzfarm.targets.mysql.classified import by_contract
from fuzzfarm.targets.mysql.implementation import Implementation
from fuzzfarm.targets.toolkit.oracles import Violation

_PLAIN: Final = re.compile(rb"(?i)(?:select|insert|update|delete|replace)[ \t\r\n][^;(\\'\"`#/-]*")
"""Statements on which sqlparse and the contract must agree: a leading keyword and no nesting."""
_QUALIFIER: Final = re.compile(r"\w+\s+\.(?!\d)")
"""A first word before a dot, as in `SELECT . a`. That is a qualified name, and no statement."""


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if the subject classifies the statement differently from the contract."""
    if subject.classify is None:
        return
    expected = by_contract(data)
    if subject.name != "reference":
        if _PLAIN.fullmatch(data) is None or _QUALIFIER.match(data.decode("utf-8", "replace")):
            return
        expected = "read" if data[:6].lower() == b"select" else "write"
    found = subject.classify(data)
    if found != expected:
        raise Violation(
            f"classify: a {expected} statement is misclassified",
            repr(data[:80]),
            expected=expected,
            actual=found,
            key=f"classify: {expected} taken for {found or 'nothing'}",
        )
