"""Makes the calls of a story once more, for their real outcomes and the clocks that they read."""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Sequence

from fuzzfarm.targets.frontends.pyfunction.as_subject import clock_use
from fuzzfarm.targets.frontends.pyfunction.as_subject.clock_use import ClockUse
from fuzzfarm.targets.frontends.pyfunction.as_subject.operations import Operation
from fuzzfarm.targets.frontends.pyfunction.as_subject.story_scripts import raising_line
from fuzzfarm.targets.kv.explaining.reducing import forget
from fuzzfarm.targets.kv.subjects.code import Calls, OwnStore
from fuzzfarm.targets.toolkit import calls, source_lines
from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.source_lines import SourceLine


@dataclasses.dataclass(frozen=True, slots=True)
class Observation:
    """The behaviour of a store in one story."""

    store: object
    calls: Sequence[Call | None]
    """The call for each operation, or None for one that makes no single call."""
    line: SourceLine | None
    use: ClockUse
    kept: int
    """The number of the written keys that it still has, if the story counts them."""
    for_missing: dict[str, Call | None]
    """The calls of `get` and `ttl` for a key that was never written."""


def observe(subject: OwnStore, operations: Sequence[Operation]) -> Observation:
    """Run the operations on a new store, without the model."""
    shape = subject.shape
    with (
        clock_use.observing(shape.code) as (use, timeline_type),
        timeline_type(is_asynchronous=subject.is_asynchronous) as timeline,
    ):
        store = shape.calls(timeline)
        made = [_call(store, operation) for operation in operations[:-1]]
        with source_lines.watching(shape.code.modules) as tracer:
            made += [_call(store, operation) for operation in operations[-1:]]
        kept = 0
        if Operation("count") in operations:
            kept = sum(store.get(key) is not None for key in written_keys(operations))
        reads = (name for name in ("get", "ttl") if name in shape.methods)
        for_missing = {name: _call(store, Operation(name, ("missing",))) for name in reads}
    forget(subject, operations)
    errors = (call.value for call in made[-1:] if call is not None)
    line = raising_line(next(errors, None), shape.code.modules) or tracer.found
    return Observation(store.store, made, line, use, kept, for_missing)


def written_keys(operations: Sequence[Operation]) -> list[str]:
    """Return the keys to which some operations may have given a value."""
    return [*dict.fromkeys(it.arguments[0] for it in operations if it.name in ("set", "incr"))]


def _call(store: Calls, operation: Operation) -> Call | None:
    with calls.recording() as made, contextlib.suppress(Exception):  # the record has the error
        match operation:
            case ("wait", (seconds,)):
                store.timeline.wait(seconds)
            case (name, (key, *rest)):
                store.raw(name, key, *rest)
    return made[0] if made else None
