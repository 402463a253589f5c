"""The features that a run tries on the user's code, and the valid inputs of the gate."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.trials import Trial, Trials, limit_of
from fuzzfarm.targets.mysql.checks.general_rules import MODEST_BYTES
from fuzzfarm.targets.mysql.inputs import commands, dialog
from fuzzfarm.targets.mysql.inputs.commands import AFTER_ID, QUERY
from fuzzfarm.targets.mysql.inputs.dialog import GROWTH, HEADER_BYTES, LARGE, MAX_PAYLOAD
from fuzzfarm.targets.mysql.interface import Implementation, Parts
from fuzzfarm.targets.sql.inputs.standard_statements import statements

_CHECKS: Final = ("packets",)
_LOCKS: Final = ("FOR UPDATE", "FOR SHARE", "LOCK IN SHARE MODE")


def _query(statement: str, growth: int = 0) -> bytes:
    data = dialog.write(b"", [(bytes([QUERY]) + statement.encode(), growth)])
    return dialog.enlarged(data) if growth >= LARGE else data


def _parts(subject: Implementation) -> Parts:
    assert subject.parts is not None, "the user's code is one of the parts"
    return subject.parts


def _features(subject: Implementation) -> Iterator[Trial]:
    parts = _parts(subject)
    if parts.label is not None:
        yield Trial("locks", True, _CHECKS, [_query(f"SELECT a FROM t {lock}") for lock in _LOCKS])
        yield Trial("multi-statements", True, _CHECKS, [_query("SELECT 1; DELETE FROM t")])
    if (read := parts.read_packets) is None:
        return

    def rejects(size: int) -> bool:
        packet = size.to_bytes(3, "little") + bytes([0, QUERY]) + bytes(size - 1)
        return read([packet]).rejection is not None

    large = [_query("DO 1", growth) for growth in (LARGE, *range(len(GROWTH) - 3, len(GROWTH)))]
    if limit := limit_of(rejects, MODEST_BYTES, MAX_PAYLOAD - 1):
        yield Trial("max-payload-bytes", limit, _CHECKS, large, cost=20)
    else:
        yield Trial("joins", True, _CHECKS, large, cost=100)


def _valid_inputs(subject: Implementation, _inputs: Iterable[bytes]) -> Iterator[bytes]:
    parts = _parts(subject)
    if parts.label is not None:
        yield from map(_query, statements())
    elif parts.statement_id is not None:
        for command, rest in AFTER_ID.items():
            yield dialog.write(b"", [(bytes([command, 1, 0, 0, 0]) + rest, 0)])
    else:
        limit = parts.features.max_payload_bytes or MAX_PAYLOAD - 1
        for growth, padding in enumerate(GROWTH):
            if growth < LARGE or padding.total == MAX_PAYLOAD - 1:
                data = _query("DO 1", growth)
                if MODEST_BYTES < len(commands.wire(data)) - HEADER_BYTES <= limit:
                    yield data


def _send(subject: Implementation, data: bytes) -> None:
    parts, stream = _parts(subject), commands.wire(data)
    if parts.read_packets is not None:
        parts.read_packets([stream])
    elif parts.statement_id is not None:
        parts.statement_id(stream[HEADER_BYTES:])
    elif parts.label is not None:
        parts.label(stream[HEADER_BYTES + 1 :].decode())


TRIALS: Final = Trials(_features, _valid_inputs, _send)
