"""The comparison of two versions of the user's store. An input is a history."""

from __future__ import annotations

import random
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.as_subject import histories
from fuzzfarm.targets.frontends.pyfunction.as_subject.comparing import Comparison, Step
from fuzzfarm.targets.frontends.pyfunction.as_subject.life_cycle import Location
from fuzzfarm.targets.frontends.pyfunction.as_subject.operations import Operation, replaced
from fuzzfarm.targets.kv.checks.history import REOPENINGS, playable, variant
from fuzzfarm.targets.kv.explaining import observing
from fuzzfarm.targets.kv.explaining.loops import NUMBERED, Loop, unfolded
from fuzzfarm.targets.kv.explaining.reducing import forget
from fuzzfarm.targets.kv.inputs.examples import examples
from fuzzfarm.targets.kv.inputs.histories import DEMANDS, FORMAT, SETTINGS, Drawer
from fuzzfarm.targets.kv.interface import LISTINGS
from fuzzfarm.targets.kv.subjects.shape import Calls, OwnStore
from fuzzfarm.targets.toolkit import calls, drawing, features
from fuzzfarm.targets.toolkit.calls import Ending
from fuzzfarm.targets.toolkit.claims import Claim
from fuzzfarm.targets.toolkit.program.outcomes import ProgramCrash
from fuzzfarm.targets.toolkit.token_mutations import Words

_CLOSE: Final = Operation("close")
_PERSISTENT: Final = (features.declaration("persistent", True),)
_LINES: Final = {
    "wait": "sleep({})",
    "clock_back": "the clock goes back by {} s",
    "reopen": "close and reopen the store",
    "reopen_unclosed": "reopen the store without closing it",
    "close": "store.close()",
}
_PLAIN_RESULTS: Final = (type(None), int, float, str, bytes, list, tuple, dict)


def _drawer(subject: OwnStore, rng: random.Random, words: Words) -> Drawer:
    return Drawer(drawing.from_random(rng), subject.operations, words, subject.features.lifetime)


def _mutate(subject: OwnStore, data: bytes, words: Words, rng: random.Random) -> bytes:
    drawer = _drawer(subject, rng, words)
    is_new = rng.random() < 0.3  # only a mutation gets the words
    return FORMAT.encode(drawer.history() if is_new else drawer.mutated(FORMAT.decode(data)))


def _story(subject: OwnStore, operations: Sequence[Operation]) -> list[Loop]:
    has_files = subject.shape.life.location is not Location.NONE
    return [*playable(subject, operations, reopens=has_files)]


def _send(subject: OwnStore, data: bytes) -> list[Step]:
    operations = FORMAT.decode(data)
    subject = variant(subject, operations, is_strict=True)
    story = _story(subject, [*operations, _CLOSE])
    steps = []
    if subject.is_small:
        limits = (f"{name}={value}" for name, value in subject.shape.make.keywords.items())
        limit = ", ".join(text for text in limits if text[-1].isdigit())
        steps.append(Step(f"store = {subject.shape.code.name.qualname}({limit})"))
    forget(subject, [*unfolded(story)])
    with subject.timeline() as timeline:
        store = subject.shape.calls(timeline)
        steps += (_step(store, loop) for loop in story)
    forget(subject, [*unfolded(story)])
    return steps


def _step(store: Calls, loop: Loop) -> Step:
    """Make the calls of a loop, and return the first error or the last result."""
    ((name, arguments),) = loop.body
    made = [call for each in unfolded([loop]) for call in observing.calls_of(store, each)]
    if calls.recordings:  # the gate counts the calls of a program
        calls.recordings[-1].extend(made)
    if name in _LINES:
        line = _LINES[name].format(*arguments)
    else:
        line = f"store.{store.shape.spelled(name, *arguments)}"
    if loop.rounds > 1 or NUMBERED in arguments:
        line = f"[{line} for n in range({loop.rounds})]".replace(f"{NUMBERED}'", f"{NUMBERED}' % n")
    for call in made:
        if isinstance(call.value, ProgramCrash) and call.value.cause.is_limit:
            raise call.value
        if call.ending is not Ending.RESULT:
            return Step(line, call.ending, call.value)
    if name in _LINES or not made:
        return Step(line, Ending.RESULT)
    result = made[-1].value
    if name in LISTINGS and isinstance(result, list):
        result = sorted(result, key=repr)  # no store promises an order
    if not isinstance(result, _PLAIN_RESULTS):  # this may be the store itself
        result = type(result).__name__
    return Step(line, Ending.RESULT, result)


def _claims(subject: OwnStore, data: bytes) -> Iterator[Claim]:
    """Yield the demands on each call, after the calls before it."""
    operations = [*(each for each in FORMAT.decode(data) if each.name != "judge"), _CLOSE]
    earlier = [operation for operation in operations if operation.name in SETTINGS]
    subject = variant(subject, operations, is_strict=True)
    for operation in operations:
        if not _story(subject, [operation]):
            continue
        earlier.append(operation)
        demands: Sequence[str] = DEMANDS[::2]
        if operation.name in ("get", "pop"):
            demands = DEMANDS
        elif operation.name in ("set", "fill", "repeat", *_LINES):
            demands = DEMANDS[-1:]
        needs = _PERSISTENT if any(name in REOPENINGS for name, _ in earlier) else ()
        for demand in demands:
            yield Claim("history", FORMAT.encode([Operation("judge", (demand,)), *earlier]), needs)


def _simpler(operations: Sequence[Operation]) -> Iterator[list[Operation]]:
    """Yield the history without some operations, and with plainer values and numbers."""
    yield from histories.shorter(operations)
    for index, (name, arguments) in enumerate(operations):
        for at, argument in enumerate(arguments):
            plainer: Sequence[object] = ()
            if type(argument) in (int, float):
                numbers = (0, 1, 2, 5, 60, int(argument) // 2)
                plainer = (None, *(number for number in numbers if number < abs(argument)))
            elif at and argument not in (None, "x", "y"):
                plainer = ("x", "y")
            for other in plainer:
                changed = Operation(name, tuple(replaced(arguments, at, other)))
                if FORMAT.decode(FORMAT.encode([changed])):
                    yield replaced(operations, index, changed)


def _smaller_claims(claim: Claim) -> Iterator[Claim]:
    demand, *earlier, last = FORMAT.decode(claim.data)
    for operations in _simpler([*earlier, last]):
        if operations[-1:] and operations[-1].name == last.name:
            yield claim._replace(data=FORMAT.encode([demand, *operations]))


COMPARISON: Final = Comparison(
    examples=lambda _subject: examples("history"),
    draw=lambda subject, rng: FORMAT.encode(_drawer(subject, rng, Words()).history()),
    mutate=_mutate,
    of_stored=lambda _subject, data: data if FORMAT.decode(data) else None,
    send=_send,
    claims=_claims,
    smaller_claims=_smaller_claims,
    smaller=lambda data: map(FORMAT.encode, _simpler(FORMAT.decode(data))),
    cost=4,
)
