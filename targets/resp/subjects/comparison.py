"""The comparison of two versions of the user's parser. An input is a stream."""

from __future__ import annotations

import contextlib
import itertools
import random
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.kit.comparing import Comparison
from fuzzfarm.targets.resp.checks import chunks
from fuzzfarm.targets.resp.checks.specification import RESP2_FORMS, RESP3_FORMS, Message, messages
from fuzzfarm.targets.resp.explaining.edits import Stream, scalar
from fuzzfarm.targets.resp.inputs import examples, grammar, stream_grammar
from fuzzfarm.targets.resp.inputs.frames import encode
from fuzzfarm.targets.resp.inputs.valid_frames import generate
from fuzzfarm.targets.resp.interface import Implementation
from fuzzfarm.targets.toolkit import drawing, features, token_mutations
from fuzzfarm.targets.toolkit.claims import Claim
from fuzzfarm.targets.toolkit.token_mutations import Words

MOST_BYTES: Final = 600
MOST_CUTS: Final = 6
"""The cuts of one stream. Each chunk is a call, and a round trip for a program."""
_RESP3: Final = (features.declaration("resp3", True),)
_FORMS: Final = RESP2_FORMS | RESP3_FORMS


def _examples(_subject: Implementation) -> Iterator[bytes]:
    streams = (*examples.examples("chunks"), *examples.examples("parse"))
    return (stream for stream in streams if len(stream) <= MOST_BYTES)


def _draw(subject: Implementation, rng: random.Random) -> bytes:
    if rng.random() < 0.3:
        return stream_grammar.stream(drawing.from_random(rng))
    resp3 = rng.random() < (0.7 if subject.resp3 else 0.4)
    frames = generate(rng.randbytes(rng.choice((8, 16, 48))), resp3=resp3)[: rng.randint(1, 2)]
    return b"".join(encode(frame, b"_\r\n" if resp3 else b"$-1\r\n") for frame in frames)


def _mutate(_subject: Implementation, data: bytes, words: Words, rng: random.Random) -> bytes:
    lot = rng.random()
    if lot < 0.5:
        return grammar.mutate(data, MOST_BYTES, rng)
    stream = Stream(_frames(data))
    scalars = [node for node in stream.nodes if node.form in "+-:,($=!#" and node.has_header]
    if lot < 0.85 and scalars:  # this keeps the framing intact
        node = rng.choice(scalars)
        text = token_mutations.mutated(node.data.decode("latin-1"), words, rng)
        return stream.replacing(node, scalar(node.form, text.encode()))[:MOST_BYTES]
    return token_mutations.mutated(data.decode("latin-1"), words, rng).encode()[:MOST_BYTES]


def _frames(data: bytes) -> list[Message]:
    return [*messages(data, _FORMS)]


def _send(subject: Implementation, data: bytes) -> None:
    with contextlib.suppress(Exception):  # the recorded calls have it
        subject.read([data])
    if len(data) > 1:
        rng = random.Random(data)
        # A cut inside a letter or a line end is the likeliest to matter.
        inner = [at for at in range(1, len(data)) if data[at] & 0xC0 == 0x80 or data[at] == 10]
        cuts = {
            rng.choice(rng.choice((inner, ())) or range(1, len(data))) for _ in range(MOST_CUTS)
        }
        subject.read(chunks.split(data, sorted(cuts)))


def _claims(_subject: Implementation, data: bytes) -> Iterator[Claim]:
    """Yield claims for each frame by itself, for each of its elements, and then for the stream."""
    stream = Stream(_frames(data))
    elements = (stream.bytes_of(node) for node in stream.nodes if node.depth)
    parts = (*(frame.data for frame in stream.frames), *itertools.islice(elements, 4), data)
    for part in dict.fromkeys(filter(None, parts)):
        frames = _frames(part)
        # A value that was read correctly must stay correct, whatever else the parser lacks.
        is_resp3 = any(node.form in RESP3_FORMS for frame in frames for node in frame.nodes)
        for declarations in ((), _RESP3) if is_resp3 else ((),):
            yield Claim("parse", part, declarations)
            yield Claim("chunks", part, declarations)


def _is_well_formed(data: bytes) -> bool:
    return all(
        frame.is_complete and frame.flaw is None and not frame.is_unclear for frame in _frames(data)
    )


def _smaller(data: bytes) -> Iterator[bytes]:
    simpler = filter(None, Stream(_frames(data)).simpler(commands=False))
    return filter(_is_well_formed, simpler) if _is_well_formed(data) else simpler


def _smaller_claims(claim: Claim) -> Iterator[Claim]:
    return (claim._replace(data=data) for data in _smaller(claim.data))


COMPARISON: Final = Comparison(
    examples=_examples,
    draw=_draw,
    mutate=_mutate,
    of_stored=lambda _subject, data: data if len(data) <= MOST_BYTES else None,
    send=_send,
    claims=_claims,
    smaller_claims=_smaller_claims,
    smaller=_smaller,
    is_well_formed=_is_well_formed,
    cost=2,
)
