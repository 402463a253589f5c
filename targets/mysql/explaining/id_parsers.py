"""Explains the failures of the user's statement-ID parser."""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.call_writer import CallWriter
from fuzzfarm.targets.kit.reduction import shorter, smallest
from fuzzfarm.targets.kit.value_code import source_of
from fuzzfarm.targets.mysql.checks import statement_ids
from fuzzfarm.targets.mysql.checks.packets import payloads_of
from fuzzfarm.targets.mysql.checks.statement_ids import ID_END, id_in
from fuzzfarm.targets.mysql.explaining import sources
from fuzzfarm.targets.mysql.inputs.framing import AFTER_ID
from fuzzfarm.targets.mysql.interface import Parts
from fuzzfarm.targets.mysql.subjects.code import SAMPLE_ID
from fuzzfarm.targets.mysql.subjects.shapes import IdParser
from fuzzfarm.targets.toolkit.explanations import Assessment, Explanation, FailedCase, InputClass
from fuzzfarm.targets.toolkit.owed import (
    Answers,
    Owed,
    Returns,
)
from fuzzfarm.targets.toolkit.same_failure import can_repeat, error_of, is_same

_IDS: Final = {
    1: "",
    0: "the ID 0",
    1 << 7: "an ID of 128 or more",
    1 << 8: "an ID of two bytes",
    1 << 16: "an ID of three bytes",
    1 << 24: "an ID of four bytes",
    1 << 31: "an ID of 2**31 or more",
}
"""The IDs that an example prefers, each with the need that it shows."""


class _Writer(CallWriter):
    """The writer of a call whose payload may be very long."""

    def value(self, value: object) -> str:
        """Return the expression for a payload."""
        return sources.of_bytes(value) if isinstance(value, bytes) else super().value(value)


def assess(failed: FailedCase) -> Assessment:
    """Classify the payload. For this parser, one without a whole ID is malformed."""
    payloads = payloads_of(failed.data)
    if isinstance(failed.facts, bytes):
        payloads = [failed.facts]
    is_valid = all(id_in(payload) is not None for payload in payloads)
    return Assessment(
        InputClass.VALID if is_valid else InputClass.MALFORMED,
        is_convincing=all(len(payload) > 1 for payload in payloads),
    )


def explain(failed: FailedCase, parts: Parts, shape: IdParser) -> Explanation:
    """Return the call for the simplest payload that fails like the check's."""
    writer = _Writer(shape.code, failed.calls)
    spelling = writer.spelling
    payload = failed.attempt
    if not isinstance(payload, bytes):
        return Explanation(function=spelling.function)
    if can_repeat(failed.error):
        payload = smallest(
            payload,
            lambda current: _simpler(current, shape.sample[0]),
            lambda other: is_same(error_of(statement_ids.require, other, parts), failed.error),
        )
    call = writer.planned(lambda: shape.code(payload[shape.start :]))
    owed: Owed = statement_ids.owed_for(payload)
    expected = owed.words
    if failed.violation is None and (id_in(payload) is None or not can_repeat(failed.error)):
        expected = "a statement ID, or a deliberate rejection"
        owed = Answers(failed.error, may_reject=True)
    elif failed.violation is None:  # an ID that the parser does not support may be rejected
        owed = dataclasses.replace(owed, may_reject=True)
    calls = {"result": call}
    if isinstance(owed, Returns):
        place = source_of(SAMPLE_ID, shape.code(shape.sample[shape.start :]), "result")
        if place not in ("", "result"):
            calls["number"] = f"{place} if result else None"
    script = writing.script(spelling.setting(), calls, owed, [call])
    needs = tuple(filter(None, _needs(payload, shape.sample[0])))
    return Explanation(function=spelling.function, expected=expected, needs=needs, script=script)


def _simpler(payload: bytes, usual: int) -> Iterator[bytes]:
    """Yield payloads that are closer to a whole command of the kind that the parser knows best."""
    command = payload[:1]
    number = id_in(payload)
    if number is None:
        whole = bytes([usual]) + SAMPLE_ID.to_bytes(4, "little")
        if command and command[0] not in AFTER_ID:
            yield from (whole + AFTER_ID[usual], command + whole[1:])
        prefixes = (whole[:size] for size in range(ID_END - 1, 0, -1))
        yield from itertools.takewhile(payload.__ne__, prefixes)
        if len(payload) > ID_END:
            yield from shorter(payload)
        return
    yield bytes([usual]) + payload[1:ID_END] + AFTER_ID[usual]
    yield payload[:ID_END] + AFTER_ID[payload[0]]
    for other in itertools.takewhile(number.__ne__, _IDS):
        yield command + other.to_bytes(4, "little") + payload[ID_END:]


def _needs(payload: bytes, usual: int) -> Iterator[str]:
    if (number := id_in(payload)) is None:
        is_other = payload and payload[0] not in AFTER_ID
        yield "a command without an ID" if is_other else "a truncated command"
        return
    yield _IDS.get(number, "a certain ID")
    if payload[0] != usual:
        yield f"the command {payload[0]:#04x}"
    if payload[ID_END:] != AFTER_ID[payload[0]]:
        yield "unusual bytes after the ID"
