"""Records the values that a kit's generators have made, and gives a replay the stored ones."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Sequence
from typing import Any

from fuzzfarm.harness.engines.choices.meaning.digests import Digester
from fuzzfarm.harness.engines.choices.meaning.sources import rebuilt, source_of
from fuzzfarm.harness.failures.meaning import KIT, LISTS, Meaning, Step, Value
from fuzzfarm.harness.workers import stored_values
from fuzzfarm.targets.kit.api.inputs import Generated, Inputs
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.toolkit import caveats


def on_stored_values(check: Callable[..., object], inputs: Inputs) -> Callable[..., object]:
    """Return a check that runs on the stored values of its input, if a replay offers any."""

    def run(data: bytes, subject: Any) -> object:
        if stored_values.is_exchanging() and isinstance(inputs, Generated):
            _adapt(inputs, data)
        return check(data, subject)

    return run


def _adapt(inputs: Generated, data: bytes) -> None:
    stored = stored_values.offered().steps
    now: tuple[Step, ...] = ()
    with contextlib.suppress(Exception):  # the check reports a broken generator, if it needs it
        now = tuple(map(_step_of, inputs.generate(data)))
    is_rebuilt = bool(stored) and not _are_same(stored, now)
    if is_rebuilt:
        try:
            inputs.require_fit(_calls_of(stored))
            inputs.stored[data] = lambda: _calls_of(stored)  # the code may change its arguments
        except LookupError as error:
            caveats.not_run(f"the kit has changed, and {error.args[0]}: restore it")
            is_rebuilt = False
    generator = LISTS if now and not is_rebuilt and inputs.is_spelled_out(data) else KIT
    meaning = Meaning(stored if is_rebuilt else now, generator=generator)
    stored_values.reply(meaning, is_rebuilt=is_rebuilt)


def _are_same(stored: Sequence[Step], now: Sequence[Step]) -> bool:
    return len(stored) == len(now) and all(map(Step.is_repeated_by, stored, now))


def _step_of(call: Operation) -> Step:
    values = []
    for position, argument in enumerate(call.arguments):
        source = source_of(argument, {})
        modules = tuple(sorted(source.modules))
        state = Digester().of(argument)
        values.append(Value(str(position), source.text, modules, state, is_guess=source.is_guess))
    return Step(call.name, tuple(values))


def _calls_of(steps: Sequence[Step]) -> list[Operation]:
    try:
        return [
            Operation(step.rule, tuple(rebuilt(value, {}) for value in step.arguments))
            for step in steps
        ]
    except LookupError:
        raise LookupError("a stored value cannot be rebuilt") from None
