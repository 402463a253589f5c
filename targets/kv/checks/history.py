"""The check `history`: plays calls and clock steps on the user's store, with the machine's model.

A history with `judge` is a claim of the gate. Only its last operation counts, and the model trusts
every positive time to live, because the base has to satisfy it too.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kv.checks.machine.in_process_data import KEYS, SHARED_PREFIX
from fuzzfarm.targets.kv.checks.machine.in_process_judging import KEEPS, WRONG
from fuzzfarm.targets.kv.checks.machine.in_process_steps import StoreSteps
from fuzzfarm.targets.kv.checks.operation_table import TABLE, Parameter, arguments_of
from fuzzfarm.targets.kv.explaining.loops import NUMBERED, Loop, keys_of, renamed, unfolded
from fuzzfarm.targets.kv.inputs.histories import FORMAT, SETTINGS, Demand
from fuzzfarm.targets.kv.interface import REOPENINGS, Aliases
from fuzzfarm.targets.kv.subjects.code import with_limit
from fuzzfarm.targets.kv.subjects.shape import OwnStore
from fuzzfarm.targets.toolkit.oracles import Violation

_LONGEST_WAIT_S: Final = 100_000
_LONGEST_WAIT_WITH_TIMERS_S: Final = 400
"""A store may do some work for each second that has passed, which is no hang."""
_MOST_ROUNDS: Final = 200
"""The writes of all loops together, unless the gate limits the work of a store in Python."""


def check(data: bytes, subject: OwnStore) -> None:
    """Raise an exception if the store breaks a rule that holds in every dialect."""
    operations = FORMAT.decode(data)
    demand = setting(operations, "judge")
    subject = variant(subject, operations, is_strict=demand is not None)
    story = [*playable(subject, operations, reopens=subject.features.persistent)]
    keys = [*dict.fromkeys(key for step in unfolded(story) for key in keys_of(step))]
    steps = StoreSteps(subject)
    try:
        steps.used_keys = keys[: len(KEYS)]
        steps.remove_later(keys)
        if not subject.is_private:
            steps.remove_stale(keys)
        if demand is None:
            for name, arguments in unfolded(story):
                if name != "close":
                    steps.take(name, *arguments)
            steps.finish()
        else:
            _judge_last(steps, story, Demand(demand))
    finally:
        steps.abandon()


def _judge_last(steps: StoreSteps, story: Sequence[Loop], demand: Demand) -> None:
    for operation in unfolded(story[:-1]):
        steps.attempt(operation)
    try:
        for name, arguments in unfolded(story[-1:]):
            steps.take(name, *arguments)
    except Violation as violation:
        is_wrong_value = violation.oracle in (WRONG, KEEPS)
        if demand is Demand.RIGHT_ANSWER or (demand is Demand.NO_WRONG_VALUE and is_wrong_value):
            raise


def setting(operations: Sequence[Operation], wanted: str) -> Any:
    """Return the argument of one of the `SETTINGS`, or None."""
    return next((arguments[0] for name, arguments in operations if name == wanted), None)


def variant(subject: OwnStore, operations: Sequence[Operation], *, is_strict: bool) -> OwnStore:
    """Return the store with the methods and the limit that a history asks for."""
    found = subject.aliases.get(Aliases[setting(operations, "methods") or "NONE"], subject)
    if limit := setting(operations, "limit"):
        found = with_limit(found, limit)
    return dataclasses.replace(found, is_strict=True) if is_strict else found


def playable(
    subject: OwnStore, operations: Sequence[Operation], *, reopens: bool
) -> Iterator[Loop]:
    """Yield the operations that a store can take, with keys and values that fit its types."""
    offered = {*subject.operations, "wait", "close", *REOPENINGS * reopens}
    if subject.features.buffered and "commit" not in offered:
        offered.discard("reopen_unclosed")
    if not (subject.is_program or subject.shape.is_given_clock):
        offered.add("clock_back")
    # Many writes of one key may evict others from a ring buffer, which only the base can rule out.
    loops = ("fill", "repeat") if subject.is_strict else ("fill",)
    keys: set[str] = set()
    is_metered = subject.is_strict and not subject.is_program
    rounds_left = 10 * _MOST_ROUNDS if is_metered else _MOST_ROUNDS
    for operation in operations:
        name, arguments = operation
        named = set() if name in SETTINGS else {*keys_of(operation)}
        if len(keys | named) > len(KEYS) or (subject.features.simple_keys and named - {*KEYS}):
            continue
        keys |= named
        if name in loops and arguments[-1] <= rounds_left:
            rounds_left -= arguments[-1]
            write = Operation("set", (NUMBERED, "x", None))
            if name == "repeat":
                write = _fitted(subject, Operation("set", (*arguments[:2], None)))
            yield Loop((write,), rounds=arguments[-1])
        elif name in offered:
            yield Loop((_fitted(subject, operation),))
        if name == "close":
            return


def _fitted(subject: OwnStore, operation: Operation) -> Operation:
    if operation.name == "wait":
        (seconds,) = operation.arguments
        if subject.is_asynchronous or subject.runs_timers or subject.is_program:
            seconds = min(seconds, _LONGEST_WAIT_WITH_TIMERS_S)
        elif not subject.is_strict:
            seconds = min(seconds, _LONGEST_WAIT_S)
        return Operation("wait", (seconds,))
    if operation.name not in TABLE:
        return operation
    shape = subject.shape
    prefix = "" if subject.is_private else SHARED_PREFIX
    unusual = {*keys_of(operation)} - {*KEYS}
    operation = renamed(operation, {key: shape.fitted_key(prefix + key) for key in unusual})
    given = arguments_of(operation)
    for parameter, argument in given.items():
        match parameter:
            case Parameter.VALUE:
                given[parameter] = shape.fitted_value(argument)
            case Parameter.TTL | Parameter.SECONDS:
                given[parameter] = subject.fitted_ttl(operation.name, argument)
            case Parameter.PAIRS:
                entries = {key: shape.fitted_value(text) for key, text in argument}
                given[parameter] = tuple(entries.items())
            case Parameter.KEYS if operation.name == "delete_many":
                given[parameter] = tuple(dict.fromkeys(argument))
    return TABLE[operation.name].with_arguments(given)
