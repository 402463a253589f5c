"""The comparison of two versions of the user's store. An input is a history."""

from __future__ import annotations

import dataclasses
import itertools
import json
import random
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit import histories
from fuzzfarm.targets.kit.call_writer import CallWriter
from fuzzfarm.targets.kit.comparing import Comparison, Step
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.reduction import replaced
from fuzzfarm.targets.kv.checks.history import playable, variant
from fuzzfarm.targets.kv.checks.machine.in_process_data import KEYS
from fuzzfarm.targets.kv.checks.operation_table import GIVING_VALUES, LISTINGS
from fuzzfarm.targets.kv.explaining import observing
from fuzzfarm.targets.kv.explaining.loops import NUMBERED, Loop, keys_of, renamed, unfolded
from fuzzfarm.targets.kv.explaining.reducing import forget
from fuzzfarm.targets.kv.inputs.examples import examples
from fuzzfarm.targets.kv.inputs.histories import FORMAT, SETTINGS, Demand, Drawer
from fuzzfarm.targets.kv.interface import REOPENINGS
from fuzzfarm.targets.kv.subjects.code import with_files
from fuzzfarm.targets.kv.subjects.shape import Calls, OwnStore, Shape, brief
from fuzzfarm.targets.toolkit import calls, drawing, features
from fuzzfarm.targets.toolkit.calls import Ending
from fuzzfarm.targets.toolkit.claims import Claim
from fuzzfarm.targets.toolkit.program.outcomes import ProgramCrash
from fuzzfarm.targets.toolkit.token_mutations import Words

_CLOSE: Final = Operation("close")
_PERSISTENT: Final = (features.declaration("persistent", True),)
_LINES: Final = {
    "wait": "sleep({:.15g})",
    "clock_back": "the clock goes back by {:.15g} s",
    "reopen": "close and reopen the store",
    "reopen_unclosed": "reopen the store without closing it",
    "close": "store.close()",
}
_SURELY_KEPT_S: Final = 86_400
"""The time after which a key may be gone by policy, because stores cap their times to live."""
_PLAIN_VALUES: Final = ("x", "y", "z")
_PLAIN_RESULTS: Final = (type(None), int, float, str, bytes, list, tuple, dict)


class _BriefWriter(CallWriter):
    def value(self, value: object) -> str:
        return brief(value)


def _drawer(subject: OwnStore, rng: random.Random, words: Words) -> Drawer:
    return Drawer(drawing.from_random(rng), subject.operations, words, subject.features.lifetime)


def _mutate(subject: OwnStore, data: bytes, words: Words, rng: random.Random) -> bytes:
    drawer = _drawer(subject, rng, words)
    is_new = rng.random() < 0.3  # only a mutation gets the words
    return FORMAT.encode(drawer.history() if is_new else drawer.mutated(FORMAT.decode(data)))


def _of_valid(_subject: OwnStore, write: bytes) -> bytes:
    key, value, ttl = json.loads(write)
    return FORMAT.encode([Operation("set", (key, value, ttl)), Operation("delete", (key,))])


def _reopens(operations: Sequence[Operation]) -> bool:
    return any(name in REOPENINGS for name, _ in operations)


def _send(subject: OwnStore, data: bytes) -> list[Step]:
    operations = FORMAT.decode(data)
    subject = variant(subject, operations, is_strict=True)
    on_files = with_files(subject) if _reopens(operations) else None
    subject = on_files or subject
    story = [*playable(subject, [*operations, _CLOSE], reopens=on_files is not None)]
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


def _line(shape: Shape, loop: Loop) -> str:
    ((name, arguments),) = loop.body
    if name in _LINES:
        return _LINES[name].format(*arguments)
    line = _BriefWriter(shape.code).expression(shape.call_for(name, *arguments), "store")
    if loop.rounds == 1 and NUMBERED not in arguments:
        return line
    return f"[{line} for n in range({loop.rounds})]".replace(f"{NUMBERED}'", f"{NUMBERED}' % n")


def _step(store: Calls, loop: Loop) -> Step:
    """Make the calls of a loop, and return the first error or the last result."""
    ((name, _),) = loop.body
    made = [call for each in unfolded([loop]) for call in observing.calls_of(store, each)]
    if calls.recordings:  # the gate counts the calls of a program
        calls.recordings[-1].extend(made)
    line = _line(store.shape, loop)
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
    subject = dataclasses.replace(subject, is_strict=True)
    for operation in operations:
        if not any(playable(subject, [operation], reopens=subject.takes_path)):
            continue
        earlier.append(operation)
        demands = [Demand.NO_ACCIDENT, Demand.RIGHT_ANSWER]
        if operation.name in GIVING_VALUES:
            demands = [*Demand]
        elif operation.name in ("set", "fill", "repeat", *_LINES):
            demands = [Demand.RIGHT_ANSWER]
        if sum(given[0] for name, given in earlier if name == "wait") > _SURELY_KEPT_S:
            demands.remove(Demand.RIGHT_ANSWER)
        needs = _PERSISTENT if _reopens(earlier) else ()
        for demand in demands:
            yield Claim("history", FORMAT.encode([Operation("judge", (demand,)), *earlier]), needs)


def _simpler(operations: Sequence[Operation]) -> Iterator[list[Operation]]:
    """Yield the history without some operations, and with plainer values and numbers."""
    yield from histories.shorter(operations)
    yield _with_plain_texts(operations)
    for index, (name, arguments) in enumerate(operations):
        for at, argument in enumerate(arguments):
            plainer: Sequence[object] = ()
            if type(argument) in (int, float):
                numbers = (number for number in (0, 1, 2, 5, 60) if number <= abs(argument))
                plainer = (None, *numbers, int(argument / 2))
            elif at and argument not in (None, *_PLAIN_VALUES):
                plainer = _PLAIN_VALUES[:2]
            for other in plainer:
                changed = Operation(name, tuple(replaced(arguments, at, other)))
                if repr(other) != repr(argument) and FORMAT.decode(FORMAT.encode([changed])):
                    yield replaced(operations, index, changed)


def _with_plain_texts(operations: Sequence[Operation]) -> list[Operation]:
    """Return a history with keys and values in a fixed order, so that equal examples merge."""
    keys = (key for each in operations if each.name not in SETTINGS for key in keys_of(each))
    names = dict(zip(dict.fromkeys(keys), KEYS, strict=False))
    values = itertools.cycle(_PLAIN_VALUES)
    found = []
    for operation in operations:
        name, arguments = renamed(operation, names)
        if name == "set":
            key, _, ttl = arguments
            arguments = (key, next(values), ttl)
        found.append(Operation(name, arguments))
    return found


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
    of_valid=_of_valid,
    send=_send,
    claims=_claims,
    smaller_claims=_smaller_claims,
    smaller=lambda data: map(FORMAT.encode, _simpler(FORMAT.decode(data))),
    cost=4,
)
