"""The features that a run tries on the user's normalizer, and the valid inputs of the gate."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.kit.trials import ONLY_INPUTS, Trial, Trials
from fuzzfarm.targets.sql.inputs import owed_pairs
from fuzzfarm.targets.sql.inputs.examples import WITHOUT_VALUES
from fuzzfarm.targets.sql.inputs.promised_pairs import MALFORMED, PAIRS
from fuzzfarm.targets.sql.inputs.standard_statements import statements
from fuzzfarm.targets.sql.interface import (
    CASE,
    COMMENTS,
    IMPLIED_BY,
    LIST_LENGTH,
    MYSQL,
    POSTGRESQL,
    WHITESPACE,
    Implementation,
)

_OF_DIALECTS: Final = tuple(
    b"SELECT a FROM t WHERE b = %s AND c = 'x'" % literal
    for literal in (b'"x"', rb"'\''", rb"'\\'", b"0x1F", b"$$x$$", b"$$xy$$", rb"E'\''", b"`x`")
)
_OF_LAYOUT: Final = (
    b"SELECT a FROM t1 WHERE b IN (1, 2)",
    b"SELECT a FROM t WHERE b IN ('x')",
    b"SELECT  a\n\tFROM t /* why */ WHERE b < 1 -- why\n",
)
_SEARCH: Final = 4
"""The cost of a trial on any text, for which a check makes about this many calls."""


def _features(subject: Implementation) -> Iterator[Trial]:
    # The narrow promises come first, so that the searches share the time that they leave.
    for promise, pairs in PAIRS.items():
        if subject.features.declaration_of(promise) is None:
            key, _, word = promise.partition(":")
            inputs = [pair.encode() for pair in pairs]
            yield Trial(key, [word], ("literals",), inputs, cost=ONLY_INPUTS)
    for dialect in (MYSQL, POSTGRESQL):
        inputs = [*_OF_DIALECTS, *_testing(f"dialect:{dialect}")]
        yield Trial("dialect", dialect, ("literals",), inputs, cost=_SEARCH)
    for word in (WHITESPACE, COMMENTS, CASE, LIST_LENGTH):
        yield Trial("ignores", [word], ("literals",), _testing(f"ignores:{word}"), cost=_SEARCH)
    yield Trial("keeps-names", True, ("literals",), _testing("keeps-names"), cost=_SEARCH)
    yield Trial("idempotent", True, ("idempotent",), _OF_LAYOUT, cost=2)
    yield Trial("linear", True, ("linear",), cost=20)


def _testing(broad: str) -> list[bytes]:
    """Return the first inputs for a broad promise: its narrow ones, as pairs and as texts."""
    pairs = [pair for name in IMPLIED_BY if IMPLIED_BY[name] == broad for pair in PAIRS[name]]
    texts = (pair.second.encode() for pair in pairs)
    return [*(pair.encode() for pair in pairs), *texts, *_OF_LAYOUT]


def _statements() -> Iterator[str]:
    """Yield standard statements, and then those that are valid for some server or driver."""
    yield from WITHOUT_VALUES
    yield from (frame.replace("{}", "1") for frame in owed_pairs.FRAMES)
    yield from statements()
    for promise, pairs in PAIRS.items():
        if promise != MALFORMED:
            yield from (pair.second for pair in pairs)


def _valid_inputs(subject: Implementation, _inputs: Iterable[bytes]) -> Iterator[bytes]:
    for data in map(str.encode, dict.fromkeys(_statements())):
        if not 0 < subject.features.max_bytes < len(data):
            yield data


def _send(subject: Implementation, data: bytes) -> None:
    subject.digest(data.decode())


TRIALS: Final = Trials(_features, _valid_inputs, _send)
