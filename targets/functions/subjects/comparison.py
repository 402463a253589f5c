"""The comparison of two versions of the user's runtime. An input is a history."""

from __future__ import annotations

import random
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.functions.own import explaining, guests, histories, playing
from fuzzfarm.targets.functions.own.histories import FORMAT
from fuzzfarm.targets.functions.subjects.code import OwnRuntime
from fuzzfarm.targets.kit.comparing import Comparison, Step
from fuzzfarm.targets.kit.histories import shorter
from fuzzfarm.targets.toolkit import drawing, same_failure
from fuzzfarm.targets.toolkit.calls import Ending
from fuzzfarm.targets.toolkit.claims import Claim


def _quick(data: bytes) -> bytes:
    """Return a history without the endless guests, which are left to the search."""
    operations = FORMAT.decode(data)
    return FORMAT.encode(step for step in operations if not {*step.arguments} & {*guests.ENDLESS})


def _draw(_subject: OwnRuntime, rng: random.Random) -> bytes:
    return _quick(histories.build(drawing.from_random(rng)))


def _send(subject: OwnRuntime, data: bytes) -> list[Step]:
    """Return the first broken rule, because results have IDs and times that always differ."""
    operations = FORMAT.decode(data)
    error = same_failure.error_of(playing.play, operations, subject)
    steps = [Step(f"{name}{arguments!r}".replace(",)", ")")) for name, arguments in operations]
    return [*steps, Step("the broken rule", Ending.RESULT, getattr(error, "summary", repr(error)))]


def _claims(_subject: OwnRuntime, data: bytes) -> Iterator[Claim]:
    yield Claim("machine", data)


def _smaller(data: bytes) -> Iterator[bytes]:
    operations = FORMAT.decode(data)
    return map(FORMAT.encode, (*shorter(operations), *explaining.simpler(operations)))


COMPARISON: Final = Comparison(
    examples=lambda _subject: map(_quick, histories.examples("machine")),
    draw=_draw,
    mutate=lambda _subject, _data, _words, _rng: None,
    send=_send,
    claims=_claims,
    smaller_claims=lambda claim: (claim._replace(data=data) for data in _smaller(claim.data)),
    smaller=_smaller,
    cost=100,
    work_factor=10,
)
