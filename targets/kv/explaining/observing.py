"""Makes the calls of a story once more, for their real outcomes and the clocks that they read."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import inspect
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from fuzzfarm.targets.kit import clock_use
from fuzzfarm.targets.kit.clock_use import ClockUse
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.story_scripts import raising_line
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.kv.checks.operation_table import GIVING_VALUES
from fuzzfarm.targets.kv.explaining.loops import keys_of, writes_of
from fuzzfarm.targets.kv.explaining.reducing import forget
from fuzzfarm.targets.kv.subjects.shape import Calls, OwnStore
from fuzzfarm.targets.toolkit import calls, source_lines
from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.source_lines import SourceLine


@dataclasses.dataclass(frozen=True, slots=True)
class Observation:
    """The behaviour of a store in one story."""

    store: object
    calls: Sequence[Sequence[Call]]
    """The calls for each operation. The reading of an iterator is a call of its own."""
    line: SourceLine | None
    use: ClockUse
    kept: int
    """The number of the written keys that it still has, if the story counts them."""
    for_missing: Mapping[str, Sequence[Call]]
    """The calls of each read for a key that was never written."""
    awaited: set[object]
    """The functions that have returned an awaitable, which a decorator may hide."""

    def is_awaited(self, method: str) -> bool:
        """Return whether the result of a method has to be awaited."""
        function = getattr(self.store, method)
        return inspect.iscoroutinefunction(function) or _function_of(function) in self.awaited


def observe(subject: OwnStore, operations: Sequence[Operation]) -> Observation:
    """Run the operations on a new store, without the model."""
    shape = subject.shape
    awaited = set[object]()
    with (
        clock_use.observing(shape.code) as (use, timeline_type),
        subject.timeline(_noting_awaits(timeline_type, awaited)) as timeline,
    ):
        store = shape.calls(timeline)
        first = store.store
        made = [calls_of(store, operation) for operation in operations[:-1]]
        with source_lines.watching(shape.code.modules) as tracer:
            made += [calls_of(store, operation) for operation in operations[-1:]]
        kept = _kept(store, operations)
        reads = (name for name in (*GIVING_VALUES, "ttl") if name in shape.methods)
        for_missing = {name: calls_of(store, Operation(name, ("missing",))) for name in reads}
        calls_of(store, Operation("close"))
    forget(subject, operations)
    errors = (last[-1].value for last in made[-1:] if last)
    line = raising_line(next(errors, None), shape.code.modules) or tracer.found
    return Observation(first, made, line, use, kept, for_missing, awaited)


def replay(subject: OwnStore, operations: Sequence[Operation]) -> None:
    """Make the calls of some operations on a new store, and no further ones but `close`."""
    with subject.timeline() as timeline:
        store = subject.shape.calls(timeline)
        for operation in operations:
            calls_of(store, operation)
        _kept(store, operations)


def _kept(store: Calls, operations: Sequence[Operation]) -> int:
    if Operation("count") not in operations:
        return 0
    return sum(store.get(key) is not None for key in written_keys(operations))


def written_keys(operations: Sequence[Operation]) -> list[str]:
    """Return the keys to which some operations may have given a value."""
    writes = (
        operation for operation in operations if writes_of(operation) or operation.name == "incr"
    )
    return [*dict.fromkeys(key for operation in writes for key in keys_of(operation))]


def _function_of(call: object) -> object:
    while isinstance(call, functools.partial):
        call = call.func
    return getattr(call, "__func__", None)


def _noting_awaits(timeline_type: type[Timeline], awaited: set[object]) -> type[Timeline]:
    def run(self: Timeline, function: Callable[..., Any], *arguments: object) -> Any:
        def noted() -> Any:
            result = function(*arguments)
            if inspect.isawaitable(result) and _function_of(function):
                awaited.add(_function_of(function))
            return result

        return timeline_type.run(self, noted)

    return type("Noting", (timeline_type,), {"run": run})


def calls_of(store: Calls, operation: Operation) -> list[Call]:
    """Make the calls of an operation, and return them with their outcomes."""
    name, arguments = operation
    with calls.recording() as made, contextlib.suppress(Exception):  # the record has the error
        if name == "wait":
            store.timeline.wait(*arguments)
        elif name == "clock_back":
            store.timeline.set_back(*arguments)
        elif name in store.shape.methods:
            store.raw(name, *arguments)
        elif name != "count":
            if name != "close" and "commit" in store.shape.methods:
                store.raw("commit")
            getattr(store.instance, name)()
    return [*made]
