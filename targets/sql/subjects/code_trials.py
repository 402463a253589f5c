"""The features that a run tries on the user's normalizer, and the valid inputs of the gate."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.trials import Trial, Trials
from fuzzfarm.targets.sql.inputs.standard_statements import statements
from fuzzfarm.targets.sql.interface import (
    CASE,
    COMMENTS,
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


def _features(_subject: Implementation) -> Iterator[Trial]:
    for dialect in (MYSQL, POSTGRESQL):
        yield Trial("dialect", dialect, ("literals",), _OF_DIALECTS)
    for word in (WHITESPACE, COMMENTS, CASE, LIST_LENGTH):
        yield Trial("ignores", [word], ("literals",), _OF_LAYOUT)
    yield Trial("keeps-names", True, ("literals",), _OF_LAYOUT)
    yield Trial("idempotent", True, ("idempotent",), _OF_LAYOUT)
    yield Trial("linear", True, ("linear",), cost=20)


def _valid_inputs(subject: Implementation, _inputs: Iterable[bytes]) -> Iterator[bytes]:
    for data in map(str.encode, statements()):
        if not 0 < subject.features.max_bytes < len(data):
            yield data


def _send(subject: Implementation, data: bytes) -> None:
    assert subject.digest is not None, "the user's code is a normalizer"
    subject.digest(data.decode())


TRIALS: Final = Trials(_features, _valid_inputs, _send)
