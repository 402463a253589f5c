"""A strategy that calls, copies and extends the results of kept programs, as their users would.

Such a use often takes no branch of its own, so coverage alone would not lead a search to it.
"""

from __future__ import annotations

import collections
import contextlib
import types
from collections.abc import Mapping
from typing import Final

from fuzzfarm.harness.engines.byte_mutation.loop import EXECUTION_S, Search
from fuzzfarm.harness.engines.byte_mutation.nearness import Nearness
from fuzzfarm.harness.engines.byte_mutation.pool import Entry
from fuzzfarm.harness.engines.programs.model import extension_points
from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge, KnownProgram
from fuzzfarm.harness.engines.programs.search.drafts import MOST_STEPS, NoValueError
from fuzzfarm.harness.engines.programs.search.mutations import Mutations
from fuzzfarm.targets.frontends.pyfunction.programs.api import Member
from fuzzfarm.targets.frontends.pyfunction.programs.operators import COPIERS
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    APPLY,
    CALL,
    COPY,
    GET,
    INHERITED,
    METHOD,
    REF,
    Program,
    Step,
    dumps,
    subclass_of,
    uses_stand_in,
)
from fuzzfarm.targets.support.effort import clock

MOST_REMEMBERED: Final = 50_000
_PLAIN_CLASS: Final = "builtins:object"
SUBCLASS_TRIES: Final = 30
"""The number of subclasses on which the first kept call of a changed method is repeated."""


class FurtherUses:
    """The state of the strategy. `samples` has the types of the results of each kept program."""

    def __init__(
        self,
        search: Search,
        nearness: Nearness,
        knowledge: Knowledge,
        mutations: Mutations,
        samples: Mapping[bytes, KnownProgram],
    ) -> None:
        self._search, self._rng, self._nearness = search, search.rng, nearness
        self._knowledge, self._mutations, self._samples = knowledge, mutations, samples
        self._classes: list[type] = []
        self._near: list[type] = []
        """The classes with a method that may run changed code."""
        self._errors = self._changed_errors()
        self._has_functions = False
        self._tried: set[int] = set()
        """The hashes of the recent programs. A small class has few uses, which would repeat."""
        self._methods: set[str] = set()
        self._for_subclasses: collections.deque[KnownProgram] = collections.deque()
        search.listeners.append(self._notice)

    def _notice(self, entry: Entry) -> None:
        sample = self._samples.get(entry.data)
        if sample is not None and sample.has_finished:
            end = len(sample.program.steps)
            self._has_functions |= self._mutations.draft(sample, end).is_function(end - 1)
            if self._knowledge.overrides_methods and 0 < end < MOST_STEPS:
                self._queue_changed_method(
                    KnownProgram(Program(sample.program.steps), sample.kinds)
                )

    def _queue_changed_method(self, sample: KnownProgram) -> None:
        """Plan subclasses for a changed method, which may have stopped calling an override."""
        member = self._knowledge.of(sample.program.steps[-1]).member
        key, code = (
            self._knowledge.target_key(member.key),
            getattr(member.function, "__code__", None),
        )
        is_changed = code is not None and self._nearness.tracer.distance(code) == 0
        if is_changed and member.owner is not None and key not in self._methods:
            self._methods.add(key)
            self._for_subclasses += [sample] * SUBCLASS_TRIES

    def _changed_errors(self) -> list[Member]:
        """Return the public exception classes near the change, which are no targets."""
        api, found = self._knowledge.api, dict[type, Member]()
        for home, module in api.modules:
            for name in api.offered_by(home, module):
                kind = getattr(module, name, None)
                if isinstance(kind, type) and issubclass(kind, Exception) and self._is_near(kind):
                    found.setdefault(kind, Member(CALL, f"{home}:{name}", kind, is_exported=True))
        return [*found.values()]

    def _is_near(self, kind: type) -> bool:
        members = (member for base in kind.__mro__ for member in vars(base).values())
        functions = filter(None, map(extension_points.function_of, members))
        return any(map(self._nearness.is_near, functions))

    def is_ready(self) -> bool:
        """Return whether there is an object or a function to use."""
        has_results = self._knowledge.makers or self._has_functions or self._errors
        return bool(has_results and self._search.pool.entries)

    def step(self, budget_s: float) -> None:
        """Run such programs for some time."""
        for kind in [*self._knowledge.makers][len(self._classes) :]:
            self._classes.append(kind)
            if self._is_near(kind):
                self._near.append(kind)
        until_s = clock.searching_s() + budget_s
        while clock.searching_s() < until_s:
            program = None
            with contextlib.suppress(NoValueError):
                program = self._next_program()
            if program is None or hash(data := dumps(program)) in self._tried:
                clock.add(EXECUTION_S / 4)  # counted work would otherwise never use up the budget
                continue
            if len(self._tried) >= MOST_REMEMBERED:
                self._tried.clear()
            self._tried.add(hash(data))
            self._search.attempt(data)

    def _next_program(self) -> Program | None:
        if not self._for_subclasses:
            return self._use(self._sample())
        self._search.parent = Entry(b"", 0, 0)
        changed = self._with_subclass(self._for_subclasses.popleft())
        return changed.program if changed else None

    def _sample(self) -> KnownProgram:
        """Return a kept program, or one that makes an object. Raise NoValueError if that fails."""
        rng, way = self._rng, self._rng.random()
        self._search.parent = Entry(b"", 0, 0)
        if self._errors and way < 0.1:
            draft = self._mutations.draft()
            draft.call(self._knowledge.of_member(rng.choice(self._errors)))
            return KnownProgram(Program(draft.steps), draft.kinds)
        if self._classes and way < 0.4:
            kinds = self._near if self._near and rng.random() < 0.7 else self._classes
            sample, _ = rng.choice(self._knowledge.makers[rng.choice(kinds)])
        else:
            self._search.parent = self._search.pick()
            sample = self._samples.get(self._search.parent.data, KnownProgram(Program([]), []))
        if not (sample.has_finished and 0 < len(sample.program.steps) < MOST_STEPS):
            raise NoValueError
        return KnownProgram(Program(sample.program.steps), sample.kinds)

    def _use(self, sample: KnownProgram) -> Program | None:
        way = self._rng.random()
        if way < 0.15 and (program := self._as_method(sample)):
            return program
        changed = self._mutations.with_application(sample)
        if changed is not None:
            if way > 0.8:
                changed = self._with_copy(changed)
        elif way < 0.45:
            changed = self._with_copy(sample)
        else:
            changed = self._with_subclass(sample)
            if changed and way < 0.55:
                changed = self._with_copy(changed)
            elif changed and way < 0.8:  # the program may only make the object
                return self._mutations.of_steps(changed)
        if changed is None:
            return None
        if self._rng.random() < 0.3:
            return self._mutations.of_values(changed)
        return changed.program

    def _as_method(self, sample: KnownProgram) -> Program | None:
        """Return a program that makes a decorated function a method, and uses it on two objects."""
        steps, last = sample.program.steps, len(sample.program.steps) - 1
        kind = sample.kinds[last]
        if not (hasattr(kind, "__get__") and uses_stand_in(sample.program)):
            return None
        new = Step(INHERITED, _PLAIN_CLASS, [subclass_of(_PLAIN_CLASS, {"method": [REF, last]})])
        step_kind = METHOD if "__call__" in dir(kind) else GET
        name = f"{steps[last].name}().method"
        receivers = self._rng.choices((last + 1, last + 2), k=self._rng.randint(1, 3))
        return Program(
            [*steps, new, new, *(Step(step_kind, name, [[REF, at]]) for at in receivers)]
        )

    def _with_copy(self, sample: KnownProgram) -> KnownProgram | None:
        """Return the program with a copy of an object, and perhaps with calls on both of them."""
        rng, knowledge, end = self._rng, self._knowledge, len(sample.program.steps)
        own = [at for at in range(end) if self._name_of_result(sample, at)]
        if not own:
            return None
        index, way = rng.choice((own[-1], rng.choice(own))), rng.choice([*COPIERS])
        kind, draft = sample.kinds[index], self._mutations.draft(sample, end)
        original, name = [REF, index], self._name_of_result(sample, index)
        copy = draft.add(Step(COPY, f"{name}.{way}", [original]), kind)
        methods = knowledge.of_class(kind)
        # Every object inherits these two operations, so a change may have removed their methods.
        if rng.random() < 0.15:
            draft.add(Step(METHOD, f"{name}.__eq__", [copy, original]), bool)
        elif rng.random() < 0.15:
            draft.add(Step(METHOD, f"{name}.__hash__", [copy]), int)
        elif methods and rng.random() < 0.7:
            # The parts that Python's own shallow copy shares are a matter of the implementation.
            is_independent = way != "__copy__" or hasattr(kind, way)
            changers = [known for known in methods if types.NoneType in known.returns]
            readers = [known for known in methods if known not in changers]
            if is_independent and changers and rng.random() < 0.6:
                draft.call(rng.choice(changers), {0: copy})
                draft.call(rng.choice(readers or methods), {0: original})
            else:
                draft.call(rng.choice(methods), {0: copy})
        return KnownProgram(Program(draft.steps), draft.kinds)

    def _name_of_result(self, sample: KnownProgram, index: int) -> str | None:
        """Return a name for the class of a result, if it is the package's or a decorated one."""
        step = sample.program.steps[index]
        if step.kind == APPLY and issubclass(sample.kinds[step.arguments[0][1]], type):
            return step.name
        return self._knowledge.api.name_of(sample.kinds[index])

    def _with_subclass(self, sample: KnownProgram) -> KnownProgram | None:
        """Return the program with a subclass in one or all of the calls of a class."""
        rng, program = self._rng, sample.program
        classes = {at: _class_name(step) for at, step in enumerate(program.steps)}
        callers = [at for at, name in classes.items() if self._is_extensible(name)]
        if not callers:
            return None
        first = rng.choice(callers)
        name, draft = classes[first], self._mutations.draft(sample, first)
        subclass = draft.stand_ins.subclass(self._knowledge.resolve(name), name)
        added = draft.steps[first:]
        program = program.inserted(first, added)
        for at in callers:
            if at == first or (at > first and classes[at] == name and rng.random() < 0.5):
                step = program.steps[at + len(added)]
                given = step.arguments[1:] if step.kind == INHERITED else step.arguments
                step = Step(INHERITED, step.name, [subclass, *given], step.keywords)
                program = program.with_step(at + len(added), step)
        return KnownProgram(program, [*draft.kinds, *sample.kinds[first:]])

    def _is_extensible(self, name: str) -> bool:
        kind = self._knowledge.resolve(name)
        return extension_points.is_extensible(kind) and self._knowledge.api.is_own(kind)


def _class_name(step: Step) -> str:
    """Return the name of what may be the class whose constructor or class method a step calls."""
    if step.kind not in (CALL, INHERITED):
        return ""
    return step.name.rpartition(".")[0] if step.is_of_class else step.name
