"""The inputs and the claims with which the gate compares two versions of the user's code.

A classifier's input is a query after a marker. The others get the inputs of the check `packets`.
"""

from __future__ import annotations

import itertools
import random
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.kit.comparing import Comparison
from fuzzfarm.targets.kit.reduction import shorter
from fuzzfarm.targets.mysql.checks import reading
from fuzzfarm.targets.mysql.checks.packets import payloads_of, statement_in
from fuzzfarm.targets.mysql.explaining import known_kinds
from fuzzfarm.targets.mysql.inputs import commands, examples, framing, wide_statements
from fuzzfarm.targets.mysql.inputs.dialog import OPTIONS_BYTES, Dialog
from fuzzfarm.targets.mysql.interface import Parts
from fuzzfarm.targets.sql.explaining import simpler_statements
from fuzzfarm.targets.toolkit import drawing, token_mutations
from fuzzfarm.targets.toolkit.claims import Claim
from fuzzfarm.targets.toolkit.token_mutations import Words

_QUERY: Final = b"query: "
_CHECK: Final = "packets"
_MOST_BYTES: Final = 1 << 17
_JOINED: Final = examples.SPLIT[1]
"""The one input with a payload of 16 MiB, which takes as long as a thousand others."""


def _input(text: str) -> bytes:
    return _QUERY + text.encode(errors="replace")


def _text_in(data: bytes) -> str | None:
    return data.removeprefix(_QUERY).decode(errors="replace") if data.startswith(_QUERY) else None


def _examples(parts: Parts) -> Iterator[bytes]:
    if parts.label is not None:
        # Slow code does not get all examples, so both sources take turns.
        listed = sorted(examples.statements(), key=lambda text: "; " not in text)
        turns = itertools.zip_longest(listed, wide_statements.examples())
        yield from (_input(text) for turn in turns for text in turn if text is not None)
    else:
        yield from examples.streams()
    if parts.read_packets is not None:
        yield _JOINED


def _draw(parts: Parts, rng: random.Random) -> bytes:
    draw = drawing.from_random(rng)
    if parts.label is not None:
        return _input(wide_statements.script(draw))
    return commands.build(draw)


def _mutate(_parts: Parts, data: bytes, words: Words, rng: random.Random) -> bytes:
    if (text := _text_in(data)) is not None:
        return _input(token_mutations.mutated(text, words, rng))
    if not words.numbers or rng.random() < 0.5:
        return commands.mutate(data, reading.MODEST_BYTES, rng)
    # A constant of the changed code may be a command, a statement ID or a length.
    number = int(min(abs(rng.choice(words.numbers) + rng.randint(-1, 1)), (1 << 32) - 1))
    payload = rng.choice(payloads_of(data) or [framing.PING])
    as_command = bytes([number % 256]) + payload[1:]
    as_id = payload[:1] + number.to_bytes(4, "little") + payload[5:]
    as_length = payload.ljust(number % _MOST_BYTES)[: number % _MOST_BYTES]
    return examples.stream([rng.choice((as_command, as_id, as_length)), framing.PING])


def _of_stored(parts: Parts, data: bytes) -> bytes | None:
    if parts.label is None:
        return data
    return next(map(_input, filter(None, map(statement_in, payloads_of(data)))), None)


def _send(parts: Parts, data: bytes) -> None:
    if parts.label is not None:
        parts.label(_text_in(data) or "")
    elif parts.statement_id is not None:
        for payload in payloads_of(data):
            parts.statement_id(payload)
    elif parts.read_packets is not None:
        stream = framing.wire(data, parts.numberings[0], grows_large=data == _JOINED)
        *_, chunks = [[stream]] if data.startswith(framing.WHOLE) else reading.cuttings(stream)
        parts.read_packets(chunks)


def _claims(parts: Parts, data: bytes) -> Iterator[Claim]:
    if (text := _text_in(data)) is not None:
        kind = known_kinds.kind_of(text)
        yield Claim(_CHECK, wide_statements.encode(text, kind) if kind else examples.query(text))
    elif data == _JOINED:
        yield Claim(_CHECK, data, ("joins = true",))
    else:
        payloads = payloads_of(data)
        if b"" in payloads and parts.read_packets is not None:
            yield Claim(_CHECK, examples.EMPTY[1], ("empty-packets = true",))
        yield from (Claim(_CHECK, examples.stream([each])) for each in dict.fromkeys(payloads))
        if not Dialog.read(data).large:
            yield Claim(_CHECK, data)


def _smaller_claims(claim: Claim) -> Iterator[Claim]:
    payloads = payloads_of(claim.data)
    if kind := wide_statements.kind_in(payloads):
        for text, other in known_kinds.simpler_alike((payloads[0][1:].decode(), kind)):
            yield Claim(_CHECK, wide_statements.encode(text, other))
    elif not claim.declarations:
        yield from (Claim(_CHECK, data) for data in _smaller(claim.data))


def _smaller(data: bytes) -> Iterator[bytes]:
    if (text := _text_in(data)) is not None:
        simpler = known_kinds.simpler if known_kinds.is_valid(text) else simpler_statements.shorter
        yield from map(_input, simpler(text))
        return
    payloads = payloads_of(data)
    options = data[:OPTIONS_BYTES]
    for at in range(len(payloads)):
        yield examples.stream([*payloads[:at], *payloads[at + 1 :]], options)
    for at, payload in enumerate(payloads):
        for part in shorter(payload):
            yield examples.stream([*payloads[:at], part, *payloads[at + 1 :]], options)


def _is_well_formed(data: bytes) -> bool:
    if (text := _text_in(data)) is not None:
        return known_kinds.is_valid(text)
    _, rest = framing.split(framing.wire(data, grows_large=False))
    return not rest


COMPARISON: Final = Comparison(
    examples=_examples,
    draw=_draw,
    mutate=_mutate,
    of_stored=_of_stored,
    of_valid=_of_stored,
    send=_send,
    claims=_claims,
    smaller_claims=_smaller_claims,
    smaller=_smaller,
    is_well_formed=_is_well_formed,
)
