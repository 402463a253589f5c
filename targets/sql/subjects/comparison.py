"""The inputs and the claims with which the gate compares two versions of a normalizer.

An input is a text after one byte, which shows whether the text is known to be valid.
"""

from __future__ import annotations

import random
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.kit.comparing import Comparison
from fuzzfarm.targets.sql.checks.total import DEAR_BYTES
from fuzzfarm.targets.sql.explaining.simpler_statements import (
    is_portable,
    shorter,
    simpler,
    simpler_pairs,
)
from fuzzfarm.targets.sql.inputs import examples, pairs, places, wide_statements
from fuzzfarm.targets.sql.inputs.pairs import NUMBER_MARKER, WORD_MARKER
from fuzzfarm.targets.sql.interface import Implementation, read, write
from fuzzfarm.targets.toolkit import drawing, token_mutations
from fuzzfarm.targets.toolkit.claims import Claim
from fuzzfarm.targets.toolkit.token_mutations import Words

_VALID: Final = b"+"
_UNKNOWN: Final = b"?"


def _input(mark: bytes, text: str) -> bytes:
    """Return the input for a text. Only the value that a claim is about may contain a marker."""
    return mark + write(text.replace(WORD_MARKER, "x").replace(NUMBER_MARKER, "1"))


def _examples(_subject: Implementation) -> Iterator[bytes]:
    for pair in filter(None, map(pairs.decode, examples.examples("literals"))):
        yield _input(_VALID, pair.second)
    yield from (_UNKNOWN + text for text in examples.examples("total"))


def _draw(_subject: Implementation, rng: random.Random) -> bytes:
    generate = wide_statements.mixed_list if rng.random() < 0.2 else wide_statements.script
    return _input(_VALID, generate(drawing.from_random(rng)))


def _mutate(_subject: Implementation, data: bytes, words: Words, rng: random.Random) -> bytes:
    return _input(_UNKNOWN, token_mutations.mutated(data[1:].decode(), words, rng))


def _of_stored(_subject: Implementation, data: bytes) -> bytes | None:
    pair = pairs.decode(data)
    text = pair.second if pair else read(data)[0]
    return _input(_UNKNOWN, text) if len(text) <= DEAR_BYTES else None


def _send(subject: Implementation, data: bytes) -> None:
    subject.digest(data[1:].decode())


def _is_well_formed(data: bytes) -> bool:
    return data.startswith(_VALID) or is_portable(data[1:].decode())


def _claims(_subject: Implementation, data: bytes) -> Iterator[Claim]:
    yield Claim("total", data[1:])
    if _is_well_formed(data):
        yield from (Claim("literals", pair.encode()) for pair in places.pairs_of(data[1:].decode()))


def _smaller_claims(claim: Claim) -> Iterator[Claim]:
    if pair := pairs.decode(claim.data):
        return (claim._replace(data=other.encode()) for other in simpler_pairs(pair))
    # The explainer shrinks the text of an exception further.
    return (claim._replace(data=write(text)) for text in simpler(claim.data.decode()))


def _smaller(data: bytes) -> Iterator[bytes]:
    if _is_well_formed(data):
        return (_input(_VALID, text) for text in simpler(data[1:].decode()))
    return (_input(_UNKNOWN, text) for text in shorter(data[1:].decode()))


COMPARISON: Final = Comparison(
    examples=_examples,
    draw=_draw,
    mutate=_mutate,
    of_stored=_of_stored,
    of_valid=lambda _subject, data: _input(_VALID, data.decode()),
    send=_send,
    claims=_claims,
    smaller_claims=_smaller_claims,
    smaller=_smaller,
    is_well_formed=_is_well_formed,
)
