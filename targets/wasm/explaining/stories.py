"""Finds the smallest module and the fewest steps after which an engine differs from the reference.

The checks draw their steps from a module's bytes. So a check runs once more to record its steps,
and these are then repeated on smaller modules.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
from collections.abc import Callable, Iterator
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.kit.reduction import Reduction, shortest_story
from fuzzfarm.targets.wasm.checks.expectations import Unboxed
from fuzzfarm.targets.wasm.checks.load import verdict
from fuzzfarm.targets.wasm.explaining.shrinking import shrunk
from fuzzfarm.targets.wasm.inputs.module import FUNCTION, GLOBAL, TABLE
from fuzzfarm.targets.wasm.interface import OUT_OF_FUEL, OUT_OF_TIME, Budget, CallOutcome, same
from fuzzfarm.targets.wasm.reference import exports
from fuzzfarm.targets.wasm.reference.exports import BOXED, DONE, UNKNOWN, Exports
from fuzzfarm.targets.wasm.reference.interpreter import MAX_FUEL, Instance
from fuzzfarm.targets.wasm.reference.numeric import Undetermined
from fuzzfarm.targets.wasm.reference.validator import Checked

MOST_PROGRAMS: Final = 3
"""The number of recorded instances that are examined, apart from the first."""
START = "start"
CALL = "call"
DESCRIBED = "described"
_OF_INSTANCE: Final = ("memory", "value", "table_size")
_METHODS: Final = (CALL, *_OF_INSTANCE, *(name for name in vars(Exports) if name[0] != "_"))


class Step(NamedTuple):
    """A method of an instance, with the name of an export and the further arguments."""

    method: str
    name: str = ""
    arguments: tuple[Any, ...] = ()


@dataclasses.dataclass(frozen=True, slots=True)
class Story:
    """A module and the steps on one instance of it."""

    data: bytes
    budget: Budget
    steps: tuple[Step, ...] = ()


@dataclasses.dataclass(frozen=True, slots=True)
class Difference:
    """A story whose last step has the wrong outcome."""

    story: Story
    checked: Checked
    outcomes: tuple[CallOutcome, ...]
    """The right outcome of the start, and of each step."""
    actual: CallOutcome

    @property
    def step(self) -> Step:
        """The step that has gone wrong."""
        return self.story.steps[-1] if self.story.steps else Step(START)

    @property
    def symptom(self) -> object:
        """The aspects that a smaller story must keep."""
        is_boxed = BOXED in self.actual.values
        kinds = self.outcomes[-1].kind, self.actual.kind, type(self.actual.error)
        return self.step.method, kinds, is_boxed, is_boxed and self.outcomes[-1].values == (None,)


class _Recorder:
    """An engine that records the steps on each instance."""

    def __init__(self, engine: Any) -> None:
        self._engine = engine
        self.started: list[tuple[Story, list[Step]]] = []

    def __getattr__(self, name: str) -> Any:
        return getattr(self._engine, name)

    def start(self, data: bytes, budget: Budget) -> Any:
        steps: list[Step] = []
        self.started.append((Story(data, budget), steps))
        program = self._engine.start(data, budget)
        if isinstance(program, CallOutcome):  # the start has failed
            return program
        return _RecordingProgram(program, steps)


class _RecordingProgram:
    """An instance that records its steps."""

    def __init__(self, program: Any, steps: list[Step]) -> None:
        self._program = program
        self._steps = steps

    def __getattr__(self, name: str) -> Any:
        found = getattr(self._program, name)
        if name in _METHODS:
            return functools.partial(self._record, name)
        return found

    def _record(self, method: str, name: str, *arguments: Any) -> Any:
        self._steps.append(Step(method, name, tuple(arguments[0]) if method == CALL else arguments))
        return getattr(self._program, method)(name, *arguments)

    def described(self, names: list[str]) -> Any:
        self._steps += (Step(DESCRIBED, name) for name in names)
        return self._program.described(names)


def smallest(run: Callable[[Any], None], engine: Any, owed: object) -> Difference | None:
    """Return the smallest difference for a check that fails as `run(engine)`."""
    recorder = _Recorder(engine)
    with contextlib.suppress(Exception):  # this is the failure that is being explained
        run(recorder)
    unboxed = owed if isinstance(owed, Unboxed) else None
    stories = [dataclasses.replace(story, steps=tuple(steps)) for story, steps in recorder.started]
    # The search for a wrong instruction starts small modules, of which the last one has failed.
    latest_first = stories[1:][::-1]
    for story in (*latest_first[:MOST_PROGRAMS], *stories[:1]):
        if found := _difference(story, engine, unboxed):
            return _shrunk(found, engine, unboxed)
    return None


def _shrunk(found: Difference, engine: Any, unboxed: Unboxed | None) -> Difference:
    def fails(**changes: Any) -> bool:
        nonlocal found
        other = _difference(dataclasses.replace(found.story, **changes), engine, unboxed)
        if other is None or other.symptom != found.symptom:
            return False
        found = other
        return True

    def replay(steps: tuple[Step, ...]) -> tuple[Step, ...] | None:
        return found.story.steps if fails(steps=steps) else None

    steps = found.story.steps
    search = Reduction(steps, replay)
    search.accepts_any([steps[-1:], tuple(step for step in steps if step.name == found.step.name)])
    shortest_story(search)
    shrunk(found.story.data, lambda data: fails(data=data))
    return found


def _difference(story: Story, engine: Any, unboxed: Unboxed | None) -> Difference | None:
    """Return the first difference. The engine runs only the steps that the reference finishes."""
    checked = verdict(story.data)
    if not isinstance(checked, Checked) or not checked.features <= engine.features:
        return None
    try:
        owed = [*_owed(story, checked)]
        actuals = _actual(story, engine)
        for count, (outcome, actual) in enumerate(zip(owed, actuals, strict=False)):
            step = story.steps[count - 1] if count else Step(START)
            if actual.kind.startswith("stopped") and story.budget.fuel is not None:
                return None  # the limit has worked, and the state is now the engine's own
            if _differs(step, letters_of(step, checked), outcome, actual, unboxed):
                shorter = dataclasses.replace(story, steps=story.steps[:count])
                return Difference(shorter, checked, tuple(owed[: count + 1]), actual)
    except Exception:  # the steps do not fit a smaller module, or it cannot be linked
        return None
    return None


def _owed(story: Story, checked: Checked) -> Iterator[CallOutcome]:
    made: list[Instance] = []

    def start() -> tuple[()]:
        made.append(Instance(checked, dataclasses.replace(story.budget, fuel=None)))
        return ()

    yield Instance.outcome(start)
    if not made:
        return
    for step in story.steps:
        made[0].fuel = MAX_FUEL
        try:
            outcome = _perform(made[0], step)
        except Undetermined as reason:
            if str(reason) == "fuel" and story.budget.fuel is not None:
                yield CallOutcome(OUT_OF_FUEL)
            return
        yield CallOutcome(OUT_OF_TIME) if story.budget.epoch else outcome


def _perform(instance: Instance, step: Step) -> CallOutcome:
    if step.method == DESCRIBED:
        return CallOutcome("values", (exports.described(instance.checked, [step.name])[0][2:],))
    is_own = step.method in (CALL, *_OF_INSTANCE)
    return _apply(instance if is_own else Exports(instance), step)


def _apply(program: Any, step: Step) -> CallOutcome:
    arguments = (step.arguments,) if step.method == CALL else step.arguments
    result = getattr(program, step.method)(step.name, *arguments)
    if isinstance(result, CallOutcome):
        return result
    return CallOutcome("values", (result,))


def _actual(story: Story, engine: Any) -> Iterator[CallOutcome]:
    program = engine.start(story.data, story.budget)
    if isinstance(program, CallOutcome):
        yield program
        return
    yield DONE
    if story.budget.epoch:
        engine.stop()
    for step in story.steps:
        try:
            if step.method == DESCRIBED:
                yield CallOutcome("values", (program.described([step.name])[0][2:],))
            else:
                yield _apply(program, step)
        except Exception as error:  # an undocumented error is a wrong outcome
            yield CallOutcome("raises", error=error)


def _differs(
    step: Step, letters: str, owed: CallOutcome, actual: CallOutcome, unboxed: Unboxed | None
) -> bool:
    if BOXED in actual.values or unboxed is not None:
        return BOXED in actual.values and unboxed == Unboxed(step.method, owed.values == (None,))
    if actual == UNKNOWN or (owed.trapped and actual.trapped and actual.error is not None):
        return False
    if owed.kind != actual.kind:
        return True
    return not all(map(same, letters or "?", owed.values, actual.values))


def letters_of(step: Step, checked: Checked) -> str:
    """Return the types of a step's results, or "" if they are no values of WebAssembly."""
    if step.method not in (CALL, "get", "value", "element"):
        return ""
    _, results = types_of(step, checked)
    return results


def types_of(step: Step, checked: Checked) -> tuple[str, str]:
    """Return the types that a step's export takes and gives. Those of a memory are empty."""
    export = next(export for export in checked.module.exports if export.name == step.name)
    context = checked.context
    if export.kind == FUNCTION:
        return context.functions[export.index].params, context.functions[export.index].results
    if export.kind in (GLOBAL, TABLE):
        entries = context.globals if export.kind == GLOBAL else context.tables
        letter = entries[export.index].type
        return letter, letter
    return "", ""
