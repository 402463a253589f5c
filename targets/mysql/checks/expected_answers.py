"""Computes the answers that a client must return for a dialog, from `scan.py` and the client's
rules.
"""

from __future__ import annotations

import dataclasses
from typing import Final

from fuzzfarm.targets.mysql.checks import expected_values, scan
from fuzzfarm.targets.mysql.checks.answers import Answer
from fuzzfarm.targets.mysql.inputs.dialog import Dialog, Options

TIMEOUTS: Final = (1969, 3024)
"""The error codes with which MariaDB and MySQL report that a statement timed out."""


@dataclasses.dataclass(frozen=True, slots=True)
class ExpectedAnswers:
    """The answers that a client must return, in order."""

    answers: tuple[Answer, ...]
    settled: bool
    """Whether exactly these answers are required.

    Otherwise the client may also fail or return more.
    """


def expect(dialog: Dialog, *, rules: expected_values.Rules) -> ExpectedAnswers | None:
    """Return the expected answers, or None if the dialog has its own handshake or sequence
    numbers."""
    options = dialog.options
    if options.own_start or options.numbered:
        return None
    answers: list[Answer] = []
    sound = True
    for reply in scan.replies(dialog, 0):
        if not reply.complete:
            return ExpectedAnswers(tuple(answers), settled=False)
        if options.command in ("early", "prepare") and any(map(_fails, reply.results[1:])):
            return ExpectedAnswers(tuple(answers), settled=False)
        for index, result in enumerate(reply.results):
            if isinstance(result, scan.Prepared):
                if not _matches(result.parameters, options):
                    return ExpectedAnswers((), settled=False)
                continue
            answer = _answer(result, options, rules)
            if answer is None:
                return ExpectedAnswers(tuple(answers), settled=False)
            sound = sound and _sound(result, answer, options, rules)
            if index == 0 or options.command != "early":
                answers.append(answer)
            if options.command == "prepare" and len(reply.results) > 1:
                # No client returns the additional results of a prepared statement.
                return ExpectedAnswers(tuple(answers), settled=False)
    if options.command == "prepare" and not answers:
        sound = False
    return ExpectedAnswers(tuple(answers), settled=sound)


def _fails(result: scan.Result) -> bool:
    """Return whether a result is an error.

    A client may or may not report an error in a result that the application does not ask for. A
    client that reads ahead, as asyncmy does for prepared statements, raises it instead of returning
    the first result.
    """
    return _reported(result) is not None


def _matches(count: int, options: Options) -> bool:
    from fuzzfarm.targets.mysql.inputs.parameters import SETS

    return count == len(SETS[options.parameters % len(SETS)])


def _answer(result: scan.Result, options: Options, rules: expected_values.Rules) -> Answer | None:
    if options.command == "ping" and not isinstance(result, scan.Failed):
        return Answer()
    if options.command == "early" and isinstance(result, scan.Table):
        if result.failed is not None and not _times_out(result, rules):
            return None
        result = dataclasses.replace(result, rows=result.rows[:1], failed=None)
    failed = _reported(result)
    if failed is not None and scan.fatal(failed.code):
        return None
    return expected_values.expected(result, options, rules)


def _times_out(result: scan.Table, rules: expected_values.Rules) -> bool:
    """Return whether the rows end in a timeout error that the client must not raise for the next
    statement.
    """
    failed = result.failed
    return (
        rules.timeouts_left
        and failed is not None
        and failed.code in TIMEOUTS
        and len(failed.state) == 5
        and len(result.rows) > 0
    )


def keeps_protocol(dialog: Dialog) -> bool:
    """Return whether all packets follow the protocol, regardless of the values in them."""
    if dialog.options.own_start or dialog.options.numbered:
        return False
    return all(reply.complete for reply in scan.replies(dialog, 0))


def _sound(
    result: scan.Result, answer: Answer, options: Options, rules: expected_values.Rules
) -> bool:
    """Return whether the whole result is valid, including any parts that the client skips."""
    if _stateless(result):
        return False
    if isinstance(result, scan.Table):
        return expected_values.sound(
            expected_values.table(result, options, rules)
        ) and expected_values.sound(answer)
    return expected_values.sound(answer)


def _stateless(result: scan.Result) -> bool:
    """Return whether the result is an error without an SQL state, as proxies send it.

    Clients may reject such an error, but must not misread it.
    """
    failed = _reported(result)
    return failed is not None and not failed.state


def _reported(result: scan.Result) -> scan.Failed | None:
    if isinstance(result, scan.Table):
        return result.failed
    return result if isinstance(result, scan.Failed) else None
