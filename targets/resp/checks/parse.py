"""The `parse` check: a parser raises only documented errors, keeps its limits and scales
linearly."""

from __future__ import annotations

from fuzzfarm.targets.resp.checks import outcomes, rules
from fuzzfarm.targets.resp.checks.resource_bounds import require_linear, require_small
from fuzzfarm.targets.resp.checks.scan import Unit, scan
from fuzzfarm.targets.resp.interface import Implementation, ParseOutcome, modes, run
from fuzzfarm.targets.resp.reference.parser import CONTRACT
from fuzzfarm.targets.toolkit import resource
from fuzzfarm.targets.toolkit.oracles import Violation

MAX_ERROR_TEXT = 256
"""The maximum length, in characters, of an error message that a server sends to a client."""


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if the subject's frames, errors or resource use break the contract.

    Exceptions that the subject does not document propagate and count as crashes.
    """
    for variant in modes(subject, data):
        _check(data, variant)


def _check(data: bytes, subject: Implementation) -> None:
    outcome = run(subject, (data,))
    if not subject.is_exact:
        outcomes.require(data, outcome, subject.features, subject.style)
    if subject.serves and outcome.error is not None:
        with rules.ERROR_TEXTS:
            _require_harmless(outcome.error)
    if subject.limits is not None:
        units = scan(data, resp3=subject.resp3, limits=subject.limits, with_tokens=False)
        try:
            _require_verdict(subject, outcome, units)
        except Violation as violation:  # `with` would cost a few percent of an execution
            rules.CONTRACT.broken(violation)
            raise
    if not subject.features.linear:
        return
    cost_rule = rules.COSTS if subject.is_exact else rules.LINEAR
    # Measuring is far slower than parsing, so a worker samples. A replay measures every input.
    if resource.due():
        units = scan(data, resp3=subject.resp3, limits=subject.limits or CONTRACT)
        with cost_rule:
            require_linear(subject, data, units)
    elif resource.due_peak():
        with cost_rule:
            require_small(subject, data)


def _require_harmless(error: str) -> None:
    """Raise Violation unless a server can send the message as one short error reply.

    A line end from the input would end that reply early, and the rest would forge another one.
    """
    if "\r" in error or "\n" in error:
        raise Violation(
            "parse: the error message contains an unescaped CR or LF from the input",
            repr(error[:200]),
            key="parse: the error text repeats a line end of the input",
        )
    if len(error) > MAX_ERROR_TEXT:
        raise Violation(
            "parse: the error message quotes too much of the input",
            f"{len(error)} characters, but the limit is {MAX_ERROR_TEXT}",
            key="parse: the error text repeats the input without bound",
        )


def _require_verdict(subject: Implementation, outcome: ParseOutcome, units: list[Unit]) -> None:
    """Raise Violation unless the parser accepts and rejects the same frames as the scanner."""
    complete = len(units)
    refusal = ""
    if units and not units[-1].complete:
        complete -= 1
        refusal = units[-1].refusal
    if refusal and outcome.error is None:
        raise Violation(
            "parse: the parser accepts invalid input",
            f"expected the error {refusal!r}",
            key=f"parse: accepts what must be refused: {_reason(refusal)}",
        )
    if outcome.error is not None and not refusal:
        raise Violation(
            "parse: the parser rejects valid input",
            outcome.error,
            key="parse: refuses what must be accepted",
        )
    if len(outcome.frames) != complete:
        raise Violation(
            "parse: wrong number of frames", expected=complete, actual=len(outcome.frames)
        )
    if refusal and subject.states_reasons and not str(outcome.error).startswith(refusal):
        raise Violation(
            f"parse: wrong error text: {_reason(refusal)}", expected=refusal, actual=outcome.error
        )


def _reason(refusal: str) -> str:
    """Return the reason for a rejection without the part that quotes the input."""
    return refusal.partition(":")[0]
