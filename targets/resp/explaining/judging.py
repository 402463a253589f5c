"""Judges some chunks with the oracles of the checks, and groups the rules into families."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.resp.checks import outcomes, rules
from fuzzfarm.targets.resp.checks.specification import NEGATIVE, Message
from fuzzfarm.targets.resp.interface import Implementation
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.rules import Rule
from fuzzfarm.targets.toolkit.same_failure import error_of, is_same

_ON_VALID_FRAMES: Final = (rules.VALUES, rules.BYTES_USED, rules.WAITS, rules.DISTINCT)
_ON_MALFORMED_FRAMES: Final = (
    rules.NEGATIVE_LENGTHS,
    rules.NUMBERS,
    rules.STRICT,
    rules.REJECTS,
    rules.FAILS_FAST,
)


def family(violation: Violation) -> Rule | None:
    """Return the rule that stands for all symptoms of the mistake that a violation shows."""
    rule = violation.broken
    if rule in _ON_VALID_FRAMES:
        return rules.VALUES
    return rule if isinstance(rule, Rule) else None


def is_in_family(found: Exception | None, error: BaseException) -> bool:
    """Return whether a failure may be another symptom of the mistake that an error shows."""
    if isinstance(found, Violation) and isinstance(error, Violation):
        return family(found) is family(error)
    return is_same(found, error)


def is_about_malformed_input(rule: object) -> bool:
    """Return whether only a malformed frame can break a rule."""
    return rule in _ON_MALFORMED_FRAMES


def failure_of(subject: Implementation, chunks: Sequence[bytes]) -> Exception | None:
    """Run a parser, and return its failure."""
    return error_of(_require, subject, chunks)


def _require(subject: Implementation, chunks: Sequence[bytes]) -> None:
    outcomes.require(b"".join(chunks), subject.read(chunks), subject.features, subject.style)


def has_negative_length(frame: Message) -> bool:
    """Return whether a frame has a length that the specification forbids, but may pass for null."""
    return any(node.form == NEGATIVE for node in frame.nodes)
