"""Reduces the operations of a failure by replaying simpler ones against the model.

Stories are also brought into one form, so that one bug needs the same things however it was found.
"""

from __future__ import annotations

import contextlib
import itertools
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.reduction import Reduction, replaced, shortest_story
from fuzzfarm.targets.kv.checks.machine.in_process_data import KEYS, SECONDS, VALUES, is_usual
from fuzzfarm.targets.kv.checks.machine.in_process_judging import is_filling
from fuzzfarm.targets.kv.checks.machine.in_process_steps import StoreSteps
from fuzzfarm.targets.kv.checks.operation_table import TABLE, Parameter
from fuzzfarm.targets.kv.explaining.loops import Loop, folded, keys_of, renamed, unfolded
from fuzzfarm.targets.kv.subjects.shape import OwnStore
from fuzzfarm.targets.toolkit import same_failure

MOST_OPERATIONS: Final = 12_000
"""The number of operations that all replays together may make."""
_OPENING: Final = 10
"""The cost of a new store, in operations."""
_PLAIN_VALUES: Final = ("x", "y", "5")
_PLAIN_SECONDS: Final = SECONDS[0]


def reduced(
    subject: OwnStore, operations: Sequence[Operation], error: BaseException
) -> tuple[list[Loop], BaseException]:
    """Return the simplest story with the same failure, and the error with which it ends."""
    story = tuple(folded(operations))
    errors = {story: error}

    def replay(candidate: tuple[Loop, ...]) -> tuple[Loop, ...] | None:
        made, raised = played(subject, [*unfolded(candidate)])
        if raised is None or not same_failure.is_same(raised, error):
            return None
        found = tuple(folded(made))
        errors[found] = raised
        return found

    forget(subject, operations)
    search = Reduction(story, replay, MOST_OPERATIONS, _cost)
    story = shortest_story(search, lambda current: _variants(subject, [*current]))
    return [*story], errors[story]


def fails_alike(subject: OwnStore, operations: Sequence[Operation], error: BaseException) -> bool:
    """Return whether operations that have failed on a variant of the subject also fail on it."""
    if not same_failure.can_repeat(error):
        return False
    forget(subject, operations)
    _, raised = played(subject, operations)
    return same_failure.is_same(raised, error)


def _cost(story: Sequence[Loop]) -> int:
    return _OPENING + sum(loop.rounds * len(loop.body) for loop in story)


def played(
    subject: OwnStore, operations: Sequence[Operation]
) -> tuple[list[Operation], Exception | None]:
    """Return the operations up to the first failure, and its error."""
    state = StoreSteps(subject)
    state.log.is_kept = True
    try:
        unjudged = len(operations) - 1 if subject.is_strict else 0
        for operation in operations[:unjudged]:
            state.attempt(operation)
        for name, arguments in operations[unjudged:]:
            state.take(name, *arguments)
    except Exception as error:  # the caller compares it with the failure
        return state.log.operations, error
    finally:
        state.abandon()
        forget(subject, state.log.operations)
    return state.log.operations, None


def forget(subject: OwnStore, operations: Sequence[Operation]) -> None:
    """Delete the keys that some operations have left in a store whose instances share data."""
    if subject.is_private:
        return
    keys = dict.fromkeys(key for operation in operations for key in keys_of(operation))
    # An error in deleting or closing may be the bug itself.
    with contextlib.suppress(Exception), subject.timeline() as time:
        store = subject.shape.calls(time)
        for key in keys:
            with contextlib.suppress(Exception):
                store.delete(key)


def _variants(subject: OwnStore, story: list[Loop]) -> Iterator[list[Loop]]:
    yield from _ending_with_get(subject, story)
    yield from _with_fewer_keys(story)
    yield from _with_later_waits(story)
    for index, loop in enumerate(story):
        for simpler in _simpler_loops(subject, loop):
            yield replaced(story, index, simpler)


def _with_later_waits(story: list[Loop]) -> Iterator[list[Loop]]:
    """Yield stories in which a wait merges with the next one, or moves towards it."""
    for index, (loop, following) in enumerate(itertools.pairwise(story)):
        if loop.rounds != 1 or following.rounds != 1:
            continue
        first, second = (*loop.body, *following.body)
        before = story[:index]
        after = story[index + 2 :]
        if first.name == second.name == "wait":
            yield [*before, Loop.of("wait", first.arguments[0] + second.arguments[0]), *after]
        elif first.name == "wait" and after:  # the failing call has to stay last
            yield [*before, following, loop, *after]


def _ending_with_get(subject: OwnStore, story: list[Loop]) -> Iterator[list[Loop]]:
    """Yield stories in which `get` shows the failure, now or after a wait."""
    (last,) = story[-1].body
    if last.name in ("get", "set") or len(keys_of(last)) != 1:
        return
    read = Loop.of("get", *keys_of(last))
    yield [*story[:-1], read]
    for seconds in _waits(subject):
        yield [*story[:-1], Loop.of("wait", seconds), read]


def _waits(subject: OwnStore) -> list[float]:
    """Return the waits around a deadline. Those that end exactly at one convince least."""
    margin_s = max(subject.features.precision, 1)
    durations = [*filter(None, (*SECONDS, subject.features.lifetime))]
    found = {seconds + late * margin_s for seconds in durations for late in (-1, 0, 1)}
    exact = (_PLAIN_SECONDS, subject.features.lifetime)
    waits = (wait_s for wait_s in found if wait_s > 0)
    return sorted(waits, key=lambda wait_s: (wait_s in exact, wait_s))


def _with_fewer_keys(story: list[Loop]) -> Iterator[list[Loop]]:
    keys = dict.fromkeys(key for operation in unfolded(story) for key in keys_of(operation))
    unusual = [key for key in keys if key not in KEYS and not is_filling(key)]
    for new, old in (*itertools.product(KEYS, unusual), *itertools.combinations(KEYS, 2)):
        yield [
            loop._replace(body=tuple(renamed(operation, {old: new}) for operation in loop.body))
            for loop in story
        ]


def _simpler_loops(subject: OwnStore, loop: Loop) -> Iterator[Loop]:
    fewer = loop.rounds - 1
    while fewer:
        yield loop._replace(rounds=loop.rounds - fewer)
        fewer //= 2
    for index, operation in enumerate(loop.body):
        if len(loop.body) > 1:
            yield loop._replace(body=tuple(replaced(loop.body, index)))
        for simpler in _simpler_operations(subject, operation):
            yield loop._replace(body=tuple(replaced(loop.body, index, simpler)))


def _simpler_operations(subject: OwnStore, operation: Operation) -> Iterator[Operation]:
    match operation:
        case ("wait" | "clock_back", (seconds,)):
            for plain_s in itertools.takewhile(lambda wait_s: wait_s != seconds, _waits(subject)):
                yield Operation(operation.name, (plain_s,))
        case ("set" | "add", _):
            yield from _simpler_writes(operation)
        case ("set_many" | "get_many" | "delete_many", _):
            yield from _simpler_batches(operation)
        case ("expire", (key, seconds)):
            if subject.shape.sets_expiry:
                yield Operation("set", (key, _PLAIN_VALUES[0], seconds))
            yield Operation("expire", (key, _PLAIN_SECONDS))
        case ("incr", (key, _)):
            yield from (Operation("set", (key, value, None)) for value in _PLAIN_VALUES)
            yield Operation("incr", (key, 1))
        case (name, (key,)) if TABLE[name].parameters == (Parameter.KEY,):
            yield Operation("get", (key,))
            if TABLE[name].removes_key:
                yield Operation("delete", (key,))
        case ("reopen_unclosed", _):
            yield Operation("reopen")


def _simpler_writes(operation: Operation) -> Iterator[Operation]:
    name, (key, value, ttl) = operation
    yield Operation("set", (key, value, ttl))
    if ttl is not None:
        yield Operation(name, (key, value, None))
        yield Operation(name, (key, value, _PLAIN_SECONDS))
    if not is_usual(ttl):
        yield Operation(name, (key, value, 0))
    for simpler in _simpler_values(value):
        yield Operation(name, (key, simpler, ttl))


def _simpler_batches(operation: Operation) -> Iterator[Operation]:
    name, (items, *rest) = operation
    for item in items:
        arguments = (*item, *rest) if name == "set_many" else (item,)
        yield Operation(name.removesuffix("_many"), arguments)
    for index in range(len(items)):
        yield Operation(name, (tuple(replaced(items, index)), *rest))
    if name != "set_many":
        return
    if rest != [None]:
        yield from (Operation(name, (items, ttl)) for ttl in (None, _PLAIN_SECONDS))
    for index, (key, value) in enumerate(items):
        for simpler in _simpler_values(value):
            yield Operation(name, (tuple(replaced(items, index, (key, simpler))), *rest))


def _simpler_values(value: str) -> Iterator[str]:
    """Yield the plain values, and then the beginnings and ends of an unusual one."""
    yield from itertools.takewhile(lambda plain: plain != value, _PLAIN_VALUES)
    if value in VALUES:
        return
    yield "x" * len(value)
    cut = len(value) // 2
    while cut:
        yield from (value[:-cut], value[cut:])
        cut //= 2
