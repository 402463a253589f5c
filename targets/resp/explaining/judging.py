"""Judges some chunks with the oracles of the checks, and groups the rules into families."""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Iterable, Sequence
from typing import Final

from fuzzfarm.targets.resp.checks import differential, outcomes, rules
from fuzzfarm.targets.resp.checks.chunks import split
from fuzzfarm.targets.resp.checks.differential import Disagreement, Symptom
from fuzzfarm.targets.resp.checks.specification import NEGATIVE, Message
from fuzzfarm.targets.resp.explaining import classes
from fuzzfarm.targets.resp.interface import Implementation, ParseOutcome
from fuzzfarm.targets.resp.subjects import baselines
from fuzzfarm.targets.resp.subjects.reference import reference, reference_resp3
from fuzzfarm.targets.toolkit.explanations import InputClass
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
    rules.MALFORMED,
)


def family(violation: Violation, subject: object) -> Rule | None:
    """Return the rule that stands for all symptoms of the mistake that a violation shows."""
    rule = violation.broken
    if rule in _ON_VALID_FRAMES:
        return rules.VALUES
    if rule in _ON_MALFORMED_FRAMES and isinstance(subject, Implementation) and subject.is_exact:
        return rules.MALFORMED
    return rule if isinstance(rule, Rule) else None


def is_in_family(found: Exception | None, error: BaseException, subject: Implementation) -> bool:
    """Return whether a failure may be another symptom of the mistake that an error shows."""
    if isinstance(found, Violation) and isinstance(error, Violation):
        return family(found, subject) is family(error, subject)
    return is_same(found, error)


def is_about_malformed_input(rule: object) -> bool:
    """Return whether only a malformed frame can break a rule."""
    return rule in _ON_MALFORMED_FRAMES


def failure_of(subject: Implementation, chunks: Sequence[bytes]) -> Exception | None:
    """Run a parser, and return its failure."""
    return error_of(_require, subject, chunks)


def _require(subject: Implementation, chunks: Sequence[bytes]) -> None:
    stream = b"".join(chunks)
    if subject.declines is not None and subject.declines.applies(stream):
        return
    outcome = subject.read(chunks)  # no known deviation excuses an exception
    if subject.is_exact:
        _require_like_reference(subject, chunks)
    else:
        outcomes.require(stream, outcome, subject.features, subject.style)


def _require_like_reference(subject: Implementation, chunks: Sequence[bytes]) -> None:
    """Run `differential` against the reference, on a library that gets these chunks."""
    cuts = [*itertools.accumulate(map(len, chunks))]

    def read(whole: Iterable[bytes]) -> ParseOutcome:
        data = b"".join(whole)  # the check leaves out the frames with a known deviation
        return subject.read(split(data, [cut for cut in cuts if cut < len(data)]))

    baseline = reference_resp3 if subject.resp3 else reference
    paired = baselines.paired(subject)
    chunked = dataclasses.replace(paired, read=read, baselines=(baseline,), variants=())
    stream = b"".join(chunks)
    if classes.class_of(subject, stream) is InputClass.MALFORMED:
        # A known deviation explains why a flaw passes, but `chunks` may still have reported it.
        chunked = dataclasses.replace(chunked, deviations=())
    try:
        differential.check(stream, chunked)
    except Violation as violation:
        rule = rules.MALFORMED
        symptom = Symptom.TOLERATES
        if violation.broken is rules.VALUES and isinstance(violation.facts, Disagreement):
            rule = rules.VALUES
            symptom = violation.facts.symptom
        # Another symptom of one mistake often needs less. Corruption is the best one to show.
        key = symptom if symptom is Symptom.CHANGES_DATA else rule.name
        raise rule.broken(Violation(symptom, key=key)) from None


def has_negative_length(frame: Message) -> bool:
    """Return whether a frame has a length that the specification forbids, but may pass for null."""
    return any(node.form == NEGATIVE for node in frame.nodes)
