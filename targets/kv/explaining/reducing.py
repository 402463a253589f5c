"""Reduces the operations of a failure by replaying simpler ones against the model.

Stories are also brought into one form, so that one bug needs the same things however it was found.
"""

from __future__ import annotations

import contextlib
import itertools
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.operations import (
    Operation,
    Reduction,
    replaced,
)
from fuzzfarm.targets.frontends.pyfunction.as_subject.timeline import Timeline
from fuzzfarm.targets.kv.checks.machine.in_process import KEYS, SECONDS, StoreSteps
from fuzzfarm.targets.kv.explaining.loops import Loop, folded, key_of, unfolded, with_key
from fuzzfarm.targets.kv.interface import Implementation
from fuzzfarm.targets.toolkit import same_failure

MOST_OPERATIONS: Final = 12_000
"""The number of operations that all replays together may make."""
_OPENING: Final = 10
"""The cost of a new store, in operations."""
_PLAIN_VALUES: Final = ("x", "y", "5")
_PLAIN_SECONDS: Final = SECONDS[0]


def reduced(
    subject: Implementation, operations: Sequence[Operation], error: BaseException
) -> tuple[list[Loop], BaseException]:
    """Return the simplest story with the same failure, and the error with which it ends."""
    machine = type("Replay", (StoreSteps,), {"subject": subject})
    story = folded(operations)
    errors = {tuple(story): error}

    def replay(candidate: Sequence[Loop]) -> list[Loop] | None:
        played, raised = _played(machine, [*unfolded(candidate)])
        if raised is None or not same_failure.is_same(raised, error):
            return None
        errors[tuple(found := folded(played))] = raised
        return found

    forget(subject, operations)
    story = Reduction(story, replay, _cost, MOST_OPERATIONS).run(lambda it: _variants(subject, it))
    return story, errors[tuple(story)]


def _cost(story: Sequence[Loop]) -> int:
    return _OPENING + sum(loop.rounds * len(loop.body) for loop in story)


def _played(
    machine: type[StoreSteps], operations: Sequence[Operation]
) -> tuple[list[Operation], Exception | None]:
    """Return the operations up to the first failure, and its error."""
    state = machine(stale_keys=())
    state.log.is_kept = True
    try:
        for name, arguments in operations:
            getattr(state, name)(*arguments)
    except Exception as error:  # the caller compares it with the failure
        return state.log.operations, error
    finally:
        state.close()
        forget(machine.subject, state.log.operations)
    return state.log.operations, None


def forget(subject: Implementation, operations: Sequence[Operation]) -> None:
    """Delete the keys that some operations have left in a store whose instances share data."""
    keys = dict.fromkeys(filter(None, map(key_of, operations)))
    with Timeline(is_asynchronous=subject.is_asynchronous) as timeline:
        store = subject.open(timeline)
        for key in keys:
            with contextlib.suppress(Exception):  # this may be the bug itself
                store.delete(key)


def _variants(subject: Implementation, story: list[Loop]) -> Iterator[list[Loop]]:
    yield from _ending_with_get(subject, story)
    yield from _with_fewer_keys(story)
    for index, (loop, following) in enumerate(itertools.pairwise(story)):
        if loop.rounds == following.rounds == 1:
            one, other = *loop.body, *following.body
            if one.name == other.name == "wait":
                both = Loop.of("wait", one.arguments[0] + other.arguments[0])
                yield [*story[:index], both, *story[index + 2 :]]
            elif one.name == "wait" and index + 2 < len(story):
                yield [*story[:index], following, loop, *story[index + 2 :]]
    for index, loop in enumerate(story):
        for simpler in _simpler_loops(subject, loop):
            yield replaced(story, index, simpler)


def _ending_with_get(subject: Implementation, story: list[Loop]) -> Iterator[list[Loop]]:
    """Yield stories in which `get` shows the failure, now or after a wait."""
    (last,) = story[-1].body
    if last.name in ("get", "set", "count", "wait"):
        return
    read = Loop.of("get", key_of(last))
    yield [*story[:-1], read]
    for seconds in _waits(subject):
        yield [*story[:-1], Loop.of("wait", seconds), read]


def _waits(subject: Implementation) -> list[float]:
    """Return the waits around a deadline. Those that end exactly at one convince least."""
    margin_s = max(subject.features.precision, 1)
    durations = [*filter(None, (*SECONDS, subject.features.lifetime))]
    found = {seconds + late * margin_s for seconds in durations for late in (-1, 0, 1)}
    exact = (_PLAIN_SECONDS, subject.features.lifetime)
    return sorted((it for it in found if it > 0), key=lambda it: (it in exact, it))


def _with_fewer_keys(story: list[Loop]) -> Iterator[list[Loop]]:
    def renamed(loop: Loop, old: str, new: str) -> Loop:
        body = (with_key(it, new) if key_of(it) == old else it for it in loop.body)
        return loop._replace(body=tuple(body))

    for new, old in itertools.combinations(KEYS, 2):
        yield [renamed(loop, old, new) for loop in story]


def _simpler_loops(subject: Implementation, loop: Loop) -> Iterator[Loop]:
    fewer = loop.rounds - 1
    while fewer:
        yield loop._replace(rounds=loop.rounds - fewer)
        fewer //= 2
    for index, operation in enumerate(loop.body):
        if len(loop.body) > 1:
            yield loop._replace(body=tuple(replaced(loop.body, index)))
        for simpler in _simpler_operations(subject, operation):
            yield loop._replace(body=tuple(replaced(loop.body, index, simpler)))


def _simpler_operations(subject: Implementation, operation: Operation) -> Iterator[Operation]:
    match operation:
        case ("wait", (seconds,)):
            for plain_s in itertools.takewhile(lambda it: it != seconds, _waits(subject)):
                yield Operation("wait", (plain_s,))
        case ("set", (key, value, ttl)):
            if ttl is not None:
                yield Operation("set", (key, value, None))
                yield Operation("set", (key, value, _PLAIN_SECONDS))
            for plain in itertools.takewhile(lambda it: it != value, _PLAIN_VALUES):
                yield Operation("set", (key, plain, ttl))
        case ("expire", (key, _)):
            if subject.sets_expiry:
                yield Operation("set", (key, _PLAIN_VALUES[0], operation.arguments[1]))
            yield Operation("expire", (key, _PLAIN_SECONDS))
        case ("incr", (key, _)):
            yield from (Operation("set", (key, value, None)) for value in _PLAIN_VALUES)
            yield Operation("incr", (key, 1))
        case ("ttl" | "delete", (key,)):
            yield Operation("get", (key,))
