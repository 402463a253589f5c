"""Judges the statement ID that a parser finds in a command."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.mysql.checks import rules
from fuzzfarm.targets.mysql.inputs.framing import AFTER_ID, WITHOUT_ID
from fuzzfarm.targets.mysql.interface import Flaw, Parts
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Returns

ID_END: Final = 5
"""The offset after the command byte and the four bytes of the ID."""
_NO_ID: Final = Returns(
    (None,),
    may_reject=True,
    wording="None or a rejection, because the payload has no whole statement ID",
)


def id_in(payload: bytes) -> int | None:
    """Return the statement ID of a command, or None if it has no whole one."""
    if len(payload) < ID_END or payload[0] not in AFTER_ID:
        return None
    return int.from_bytes(payload[1:ID_END], "little")


def owed_for(payload: bytes) -> Returns:
    """Return the right outcome for a command."""
    number = id_in(payload)
    return _NO_ID if number is None else Returns((number,), wording=f"the statement ID {number}")


def require(payload: bytes, parts: Parts) -> None:
    """Raise Violation if the parser returns an ID that the payload does not have."""
    assert parts.statement_id is not None
    note("payload", payload)
    attempts.record(payload)
    found = parts.statement_id(payload)
    command = payload[0] if payload else None
    if command in WITHOUT_ID and Flaw.OTHER_COMMAND in parts.features.rejects:
        with rules.REJECTS.for_words([Flaw.OTHER_COMMAND]):
            if found is not None:
                summary = "a statement ID is read from a command that has none"
                raise Violation(
                    summary,
                    f"in {payload[:12]!r}",
                    check="packets",
                    actual=found,
                    owed=_NO_ID,
                    facts=payload,
                )
    if command not in AFTER_ID:
        return
    expected = id_in(payload)
    if found is None and expected is not None:
        # The parser may not know this command, or may demand the rest of it.
        is_known = parts.statement_id(payload[:1] + b"\1\0\0\0" + payload[ID_END:]) is not None
        if not is_known or expected == 0:
            rules.STATEMENT_ID.excuse("may-reject")
            return
    with rules.STATEMENT_ID:
        if found != expected:
            raise Violation(
                "a statement ID is read incorrectly",
                f"in {payload[:12]!r}",
                check="packets",
                expected=expected,
                actual=found,
                key="packets: number of a statement",
                owed=owed_for(payload),
                facts=payload,
            )
