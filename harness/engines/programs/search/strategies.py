"""The strategies that make programs, and the learning from the tests that comes before them."""

from __future__ import annotations

import collections
import contextlib
import functools
import itertools
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.changes.focus import NEAR
from fuzzfarm.harness.engines.byte_mutation import literals
from fuzzfarm.harness.engines.byte_mutation.loop import EXECUTION_S, Mutation, Search
from fuzzfarm.harness.engines.byte_mutation.nearness import Nearness
from fuzzfarm.harness.engines.byte_mutation.operands import Operands
from fuzzfarm.harness.engines.byte_mutation.pool import Entry
from fuzzfarm.harness.engines.byte_mutation.probes import Probes
from fuzzfarm.harness.engines.byte_mutation.scheduler import Strategy
from fuzzfarm.harness.engines.byte_mutation.strategies import Setup
from fuzzfarm.harness.engines.byte_mutation.tokens import Recombiner
from fuzzfarm.harness.engines.byte_mutation.words import Words
from fuzzfarm.harness.engines.programs.model.knowledge import EFFECTS, KnownCallable, KnownProgram
from fuzzfarm.harness.engines.programs.ranking.judge import Standard
from fuzzfarm.harness.engines.programs.search import recorded_calls
from fuzzfarm.harness.engines.programs.search.changed_calls import ChangedCalls
from fuzzfarm.harness.engines.programs.search.changed_functions import ChangedFunctions
from fuzzfarm.harness.engines.programs.search.edges import PropertyEdges, reads_after
from fuzzfarm.harness.engines.programs.search.fields import excerpt, fields_of
from fuzzfarm.harness.engines.programs.search.further_uses import FurtherUses
from fuzzfarm.harness.engines.programs.search.mutations import Mutations
from fuzzfarm.harness.engines.programs.search.pool import CallPool
from fuzzfarm.harness.engines.programs.search.scalars import Scalars
from fuzzfarm.harness.engines.programs.search.session import ProgramSession
from fuzzfarm.harness.workers.instrumentation.comparing import Comparing
from fuzzfarm.targets.frontends.pyfunction.contents import bytes_of
from fuzzfarm.targets.frontends.pyfunction.programs import texts
from fuzzfarm.targets.frontends.pyfunction.programs.program import Program, Step, dumps, loads
from fuzzfarm.targets.frontends.pyfunction.programs.recording.stored import Call, Recording
from fuzzfarm.targets.frontends.pyfunction.programs.subject import Calls
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.generation import text_mutations
from fuzzfarm.targets.toolkit.generation.fields import Field

CALLS_S = 2.5
PROPERTIES_S = 0.7
"""The effort for the recorded calls, and for trying properties before the search begins."""
LONG_BYTES = 1000
EXCERPTS = 8
"""The size of a recorded text from which on excerpts of it are tried, and their number."""
FIRST_CALL_S: Final = 1.0
"""The time for the first recorded call of a callable, which may fill its caches."""
SLOW_S: Final = 0.01
"""The effort for a recorded call from which on it is not used to make objects or as evidence."""
KEPT: Final = 4
"""The number of programs for each callable that are kept even if they reach nothing new."""
RELEARN_AT: Final = (4000, 40_000)
"""The numbers of executions after which properties are tried on generated calls."""
ADDED_BYTES: Final = 200
MANY_TARGETS: Final = 1000


class CallSearch:
    """The search of one worker for programs."""

    def __init__(self, search: Search, session: ProgramSession, calls: Calls) -> None:
        self._search = search
        self._session = session
        self._runner = calls.runner
        self._knowledge = session.knowledge
        self._rng = search.rng
        self._is_package = calls.settings.is_package
        self.pool = search.pool = CallPool(search.rng, self._name_of)
        self.scalars = Scalars(search.rng, self._knowledge.texts)
        self._mutations = Mutations(self._knowledge, self.scalars, search.rng)
        self._mutations.is_whole = self._is_package
        self._samples: dict[bytes, KnownProgram] = {}
        self._unchecked: collections.deque[tuple[Entry, Program]] = collections.deque()
        self._unswept: collections.deque[tuple[Entry, Iterator[Program]]] = collections.deque()
        self._property_edges = PropertyEdges(self._knowledge, session.properties, search.rng)
        self._turns = itertools.cycle(self._knowledge.targets)
        self._relearns_at = [*RELEARN_AT]
        self._began_at = 0
        self._close: list[KnownCallable] = []
        """The targets that may call changed code."""
        self._nearness: Nearness | None = None
        self._on_recorded: Callable[[KnownProgram], object] = lambda _: None
        self._least_nearness = 0.0
        """The `Entry.nearness` below which the edges of a program are not tried."""
        self._of_text: list[Mutation] = []
        self._learning: Iterator[None] | None = None

    def _name_of(self, data: bytes) -> str:
        program = loads(data)
        return program.steps[-1].key if program else ""

    def split(self, data: bytes, execute: Callable[[bytes], object]) -> list[Field]:
        """Run a kept program to learn the types of its results, and return its fields."""
        execute(data)
        sample = self._session.sample()
        nothing = [Field(b"", lambda _: data, weight=1e-9)]
        if sample is None or dumps(sample.program) != data:  # a failure has been shrunk since
            if (program := loads(data)) is None:
                return nothing
            sample = KnownProgram(program, [])
        self._samples[data] = sample
        if sample.has_finished:
            self._knowledge.of(sample.program.steps[-1]).is_reached = True
            self._knowledge.notice(sample, is_generated=True)
        found = fields_of(sample, self._knowledge, self._rng)
        if any(field.weight for field in found):
            return found
        return found + nothing

    def learn(self, recording: Recording, *, runs_all: bool = False) -> None:
        """Run the recorded calls, and find the properties that they have.

        The gate sets `runs_all`: no call is left out for lack of time, and those that the change
        breaks are reported.
        """
        if self._is_package and (runs_all or self._nearness is not None):
            self._session.judge.standard = Standard.CHANGE
        knowledge = self._knowledge
        knowledge.texts += recording.texts
        knowledge.documented = recording.documented
        for text in recording.texts:
            self.pool.add_text(bytes_of(text))
        for name in recording.effects:
            knowledge.leave_out(name, EFFECTS)
        for kind, name, error in recording.expectations:
            with contextlib.suppress(LookupError):  # the package has changed since
                (step,) = knowledge.canonical(Program([Step(kind, name)])).steps
                knowledge.of(step).expected.add(error)
        self._session.is_learning = True
        if runs_all and self._nearness is not None:
            calls = self._in_turns([*recording.calls, *recording.spare], is_complete=True)
            recorded_calls.check(calls, self._search, self._session, self._nearness)
        until_s = clock.now_s() + CALLS_S
        for call in self._in_turns(recording.calls, is_complete=self._is_package):
            known = knowledge.of(call.program.steps[-1])
            if call.error:
                known.expected.add(call.error)
            if clock.now_s() < until_s or not (known.recorded or self._is_late(until_s + CALLS_S)):
                with self._session.interruptions.hurried(0.1 if known.recorded else FIRST_CALL_S):
                    self._learn_call(call)
        self._session.is_learning = False
        self._learning = self._lessons(is_recorded=True)
        self._learn_properties(PROPERTIES_S)
        self._began_at = self._search.subject.executions()

    def _in_turns(self, calls: Sequence[Call], *, is_complete: bool) -> Iterator[Call]:
        """Yield the calls under their current names, with the callables taking turns."""
        rows = collections.defaultdict(list)
        wanted = {known.member.key for known in self._knowledge.targets}
        for call in calls:
            with contextlib.suppress(LookupError):  # the package has changed since
                program = self._knowledge.canonical(call.program)
                rows[program.steps[-1].key].append(call._replace(program=program))
        for key, row in rows.items():
            self._rng.shuffle(row)
            row.sort(key=lambda call: (len(dumps(call.program)) // LONG_BYTES).bit_length())
            if not (is_complete or key in wanted):
                del row[12:]  # such calls only make the arguments of the targets
        return (call for turn in itertools.zip_longest(*rows.values()) for call in turn if call)

    def _learn_call(self, call: Call) -> None:
        search = self._search
        data = dumps(call.program)
        step = call.program.steps[-1]
        known = self._knowledge.of(step)
        kept = len(self.pool.entries)
        is_target = self._is_package or known in self._knowledge.targets
        began_s = clock.searching_s()
        outcome = search.attempt(data, counts=True) if is_target else search.measure(data)[0]
        sample = self._session.sample()
        if sample is None or len(sample.kinds) < len(call.program.steps) - 1:
            return
        if (error := self._session.error) is not None:  # it needs more of its test's set-up
            if not call.is_exact:
                return
            errors = known.unprepared if self._session.is_from_change(error) else known.expected
            errors.add(type(error).__name__)
        elif sample.has_finished and outcome is None and not call.error:
            is_slow = bool(known.recorded) and clock.searching_s() - began_s > SLOW_S
            self._knowledge.record(sample, is_slow=is_slow)
            self._on_recorded(sample)
            known.is_reached = True
            if is_target and kept == len(self.pool.entries) and self.pool.count(step.key) < KEPT:
                search.adopt(data)
            if is_target and len(data) > LONG_BYTES and len(known.recorded) < 2 * EXCERPTS:
                self._try_excerpts(sample)

    def _try_excerpts(self, sample: KnownProgram) -> None:
        """Keep a call with a part of its long text, whose mutations are much faster."""
        fields = fields_of(sample, self._knowledge, self._rng)
        field = max(fields, key=lambda field: len(field.data), default=Field(b""))
        if len(field.data) <= LONG_BYTES:
            return
        for _ in range(EXCERPTS):
            kept = len(self.pool.entries)
            data = field.put(excerpt(field.data, self._rng))
            self._search.attempt(data, counts=True)
            if self._runner.has_finished:
                if kept == len(self.pool.entries):
                    self._search.adopt(data)
                return

    def _lessons(self, *, is_recorded: bool) -> Iterator[None]:
        def holds(program: Program) -> bool | None:
            return self._session.holds(program, self._search.subject.execute)

        return self._session.properties.learn(holds, is_recorded=is_recorded)

    def _learn_properties(self, budget_s: float) -> None:
        session = self._session
        until_s = clock.searching_s() + budget_s
        session.is_learning = True
        with session.interruptions.hurried():
            if all(clock.searching_s() < until_s for _ in self._learning or ()):
                self._learning = None
        session.is_learning = False
        self._search.resume()
        while session.properties.exceptions:
            self._search.attempt(dumps(session.properties.exceptions.pop()))

    def begin(self) -> None:
        """Call each target that no kept program ends with, or leave the rest to `_new_calls`."""
        until_s = clock.now_s() + CALLS_S
        targets = self._close or self._knowledge.targets
        for known in targets if self._nearness else itertools.islice(self._turns, len(targets)):
            if self._is_late(until_s):
                return
            for _ in range(3 if self._is_package else 12):
                if not self.pool.count(known.member.key) and (
                    made := self._mutations.new_call(known)
                ):
                    with self._session.interruptions.hurried():
                        self._search.attempt(dumps(made), counts=True)

    def _is_late(self, until_s: float) -> bool:
        """Return whether to cut the preparation short, which could use up the whole time."""
        is_hurried = self._nearness is not None or len(self._knowledge.targets) > MANY_TARGETS
        return is_hurried and not clock.is_counted and clock.now_s() > until_s

    def require_arguments(self) -> None:
        """Raise FarmError if no call of the only target can be generated."""
        known = self._knowledge.targets[0]
        if not any(self._mutations.new_call(known) for _ in range(50)):
            raise FarmError(
                f"no arguments can be generated for {known.member.name}: call it in a test, or "
                "fuzz a small function that builds its arguments from simpler ones"
            )

    def strategies(self, setup: Setup) -> list[Strategy]:
        """Return the strategies. The first one is always ready."""
        search = self._search
        draw = drawing.from_random(self._rng)
        words = Words(self._rng, setup.own, setup.dictionary)
        comparing = Comparing(setup.own)
        tokens = Recombiner(self._rng, self.pool.texts)
        operands = Operands(search, comparing)
        search.preparations["operands"] = comparing.prepare
        search.listeners.append(self._notice)

        def of_text(name: str, mutation: Mutation, weight: float, depth: int) -> Strategy:
            self._of_text += [mutation] * round(weight)
            return Strategy(name, functools.partial(self._texts, mutation, depth), weight)

        found = [
            Strategy(
                "arguments", functools.partial(self._programs, self._mutations.of_values), 5, 0.15
            ),
            Strategy("steps", functools.partial(self._programs, self._mutations.of_steps), 2, 0.05),
            Strategy("learning", self._learn_properties, 1, 0.2, lambda: self._learning),
            Strategy("edges", self._edges, 2, 0.12, lambda: self._unswept),
            Strategy("new calls", self._new_calls, 1, 0.03),
            Strategy("properties", self._properties, 2, 0.15, self._has_properties),
            of_text("bytes", setup.bytewise, 2, 3),
            of_text("tokens", tokens.change_tokens, 3, 3),
            of_text("words", words.with_word, 2, 2),
            Strategy(
                "patterns",
                functools.partial(self._texts, words.with_match, 2),
                1,
                is_ready=words.learn,
            ),
            of_text("literals", functools.partial(literals.with_literal, draw), 1, 2),
            of_text("odd text", functools.partial(text_mutations.twisted, draw), 0.2, 1),
            Strategy("operands", operands.step, 1, is_ready=operands.is_ready),
        ]
        if setup.steering is not None:
            probes = Probes(search, setup.steering, texts.values_of, texts.joined)
            found.append(Strategy("injection", probes.step, 0.2, 0.02, probes.has_sinks))
            found.append(
                Strategy("planned injection", probes.step, 1, 0.04, probes.has_plans, 0.05)
            )
        self.scalars.numbers = words.compared
        return found

    def near(self, nearness: Nearness) -> list[Strategy]:
        """Prefer the callables near changed code for new calls, and return further strategies."""
        targets = self._knowledge.targets
        focus = nearness.focus
        self._close = [known for known in targets if nearness.is_near(known.member.function)]
        turns = targets + self._close * (3 * len(targets) // max(len(self._close), 1))
        self._rng.shuffle(turns)
        self._turns = itertools.cycle(turns)
        self._least_nearness = NEAR / 2
        self._knowledge.tries_all_types = self._knowledge.extends_classes = True
        self.scalars.changed = [int(number) for number in focus.numbers if abs(number) < 1e300]
        nearness.tracer.position = lambda: len(self._runner.results)
        self._session.is_from_change = nearness.tracer.is_from_change
        changed = ChangedFunctions(
            self._search, nearness, self._knowledge, self._mutations, self._samples
        )
        offered = self._session.judge.offered
        api = self._knowledge.api
        for file, scope in focus.outermost:
            for known in changed.shares[file, scope].direct:
                offered.update(member.key for member in api.spellings(known.member))
        self._nearness = nearness
        self._on_recorded = changed.related.add
        uses = FurtherUses(self._search, nearness, self._knowledge, self._mutations, self._samples)
        return [
            Strategy("further uses", uses.step, 2, 0.12, uses.is_ready),
            *ChangedCalls(self._search, self.pool, nearness).strategies(),
            Strategy("changed functions", changed.step, 3, 0.3, lambda: changed.shares),
        ]

    def after_batch(self) -> None:
        """Try the properties that no test shows, once there are enough generated calls."""
        self.pool.charge()
        executions = self._search.subject.executions() - self._began_at
        if self._learning is None and self._relearns_at and executions > self._relearns_at[0]:
            del self._relearns_at[0]
            self._learning = self._lessons(is_recorded=False)

    def _pick(self) -> tuple[Entry, KnownProgram | None]:
        entry = self._search.pick()
        sample = self._samples.get(entry.data)
        is_left_out = sample and any(
            step.name in self._runner.forbidden for step in sample.program.steps
        )
        return entry, None if is_left_out else sample

    def _programs(self, mutation: Callable[[KnownProgram], Program], budget_s: float) -> None:
        until_s = clock.searching_s() + budget_s
        while True:
            entry, sample = self._pick()
            if sample is None:
                return self._new_calls(budget_s / 4)
            plain = sample._replace(program=Program(sample.program.steps))
            if self._visit(entry, functools.partial(mutation, plain)) >= until_s:
                return None

    def _visit(self, entry: Entry, make: Callable[[], Program]) -> float:
        return self._search.visit(entry, Field(entry.data), lambda *_: dumps(make()), 1)

    def _texts(self, mutation: Mutation, depth: int, budget_s: float) -> None:
        search = self._search
        until_s = clock.searching_s() + budget_s
        while True:
            entry, sample = self._pick()
            field = search.field_of(entry)
            if sample is None:
                return self._new_calls(budget_s / 4)
            if field.site is None:
                ended_s = self._visit(entry, functools.partial(self._mutations.of_values, sample))
            else:
                ended_s = search.visit(entry, field, mutation, depth, len(field.data) + ADDED_BYTES)
            if ended_s >= until_s:
                return None

    def _new_calls(self, budget_s: float) -> None:
        until_s = clock.searching_s() + budget_s
        targets = self._knowledge.targets
        self._search.parent = Entry(b"", 0, 0)
        if not targets:
            return
        for _ in range(64):
            known = next(self._turns)
            for _ in range(1 if known.returns else 4):
                is_due = self._rng.random() * (1 + known.stalls) ** 3 < 1
                if made := is_due and self._mutations.new_call(known):
                    self._search.attempt(dumps(made))
            if clock.searching_s() >= until_s:
                return

    def _notice(self, entry: Entry) -> None:
        if (
            (sample := self._samples.get(entry.data))
            and sample.has_finished
            and not sample.program.prop
        ):
            steps = sample.program.steps
            if (entry.first or not entry.unique) and entry.nearness >= self._least_nearness:
                self._unswept.append((entry, self._property_edges.of(sample)))
                if len(self._knowledge.targets) > 1:
                    self._unswept.append((entry, reads_after(sample, self._knowledge, self._rng)))
            self._unchecked += (
                (entry, Program(steps, prop)) for prop in self._session.properties.of(sample)
            )

    def _edges(self, budget_s: float) -> None:
        until_s = clock.searching_s() + budget_s
        while self._unswept and clock.searching_s() < until_s:
            self._search.parent, programs = waiting = self._unswept.popleft()
            if (program := next(programs, None)) is not None:
                self._unswept.append(waiting)
                self._search.attempt(dumps(program))

    def _has_properties(self) -> bool:
        return bool(self._session.properties.learned)

    def _properties(self, budget_s: float) -> None:
        """Check the properties of each new program once, and then those of mutants."""
        search = self._search
        until_s = clock.searching_s() + budget_s
        for _ in range(200):
            if self._unchecked:
                search.parent, program = self._unchecked.popleft()
                search.attempt(dumps(program))
            else:
                entry, sample = self._pick()
                if (
                    sample
                    and sample.has_finished
                    and (found := self._session.properties.of(sample))
                ):
                    program = Program(sample.program.steps, self._property_edges.one_of(found))
                    self._with_property(entry, sample._replace(program=program))
                else:  # counted work would otherwise never move the pool on to another callable
                    clock.add(EXECUTION_S)
            if clock.searching_s() >= until_s:
                return

    def _with_property(self, entry: Entry, sample: KnownProgram) -> None:
        rng = self._rng
        fields = fields_of(sample, self._knowledge, rng) if rng.random() < 0.5 else []
        weights = [field.weight for field in fields]
        if any(weights):
            (field,) = rng.choices(fields, weights)
            self._search.visit(
                entry, field, rng.choice(self._of_text), 2, len(field.data) + ADDED_BYTES
            )
        else:
            self._visit(entry, functools.partial(self._mutations.of_property, sample))
