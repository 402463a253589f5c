"""The state machine rules that apply to every scheduler.

The subject's errors, firings and reported job states must equal those of the model.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import ClassVar, Final

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from fuzzfarm.targets.scheduler.checks.machine import strategies as draw
from fuzzfarm.targets.scheduler.checks.machine.model import Model, World
from fuzzfarm.targets.scheduler.checks.machine.operations import (
    Add,
    Fired,
    Operation,
    OperationOutcome,
    System,
    Tick,
    Update,
    View,
    as_call,
    word,
)
from fuzzfarm.targets.scheduler.checks.machine.timetable import Timetable
from fuzzfarm.targets.scheduler.checks.wording import violation
from fuzzfarm.targets.scheduler.inputs.portable_expressions import text_of
from fuzzfarm.targets.toolkit import stories
from fuzzfarm.targets.toolkit.oracles import Violation

_UNSAID: Final = ("text", "last_s", "runs")
"""The fields of a job that a subject need not report."""


class Jobs(RuleBasedStateMachine):
    """A state machine that operates on jobs and moves the clock forward and back."""

    model: ClassVar[Model]
    make: ClassVar[object]

    def __init__(self) -> None:
        super().__init__()
        self.world: World = {}
        self.system: System | None = None
        self.ran: set[tuple[str, int]] = set()
        """The job names and slots that have fired since each job was added."""
        self.last = "start"

    def teardown(self) -> None:
        """Close the subject."""
        if self.system is not None:
            self.system.close()

    @initialize(start_s=draw.starts())
    def start(self, start_s: int) -> None:
        """Start a scheduler without jobs."""
        self.system = type(self).make(start_s)  # type: ignore[operator]  # set by `machine`

    @property
    def subject(self) -> System:
        """The scheduler under test, which must have been started."""
        assert self.system is not None
        return self.system

    @rule(data=st.data(), ticker=st.integers(0, 1))
    def operate(self, data: st.DataObject, ticker: int) -> None:
        """Run one operation on one of the scheduler instances."""
        self.do(self.drawn(data), ticker % self.model.tickers)

    @precondition(lambda self: self.model.special)
    @rule(data=st.data())
    def operate_specially(self, data: st.DataObject) -> None:
        """Run an operation that applies only to schedulers with job options."""
        self.do(data.draw(draw.special_operations()), 0)

    @precondition(lambda self: not self.model.special)
    @rule(operation=draw.refusals())
    def refuse(self, operation: Operation) -> None:
        """Submit an invalid expression or time zone, which must not add or change a job."""
        self.do(operation, 0)

    @rule(data=st.data())
    def wait(self, data: st.DataObject) -> None:
        """Move the clock forward, then tick each scheduler instance in turn."""
        self.subject.move(data.draw(draw.jumps(self.model.longest_jump_s)))
        for ticker in range(self.model.tickers):
            self.do(Tick(), ticker)

    @rule(seconds=draw.jumps(86_400))
    def jump_back(self, seconds: int) -> None:
        """Set the clock back and tick."""
        self.subject.move(-seconds)
        self.do(Tick(), 0)

    @precondition(lambda self: self.world)
    @rule(data=st.data(), back_s=st.just(0) | draw.jumps(7200))
    def change(self, data: st.DataObject, back_s: int) -> None:
        """Update a job, preferably a paused one, perhaps just after setting the clock back."""
        paused = [name for name, job in self.world.items() if not job.enabled]
        name = data.draw(draw.some(tuple(sorted(paused or self.world))))
        self.subject.move(-back_s)
        other = data.draw(draw.timetables_or_none(zones=self.model.zones))
        same = draw.elsewhere(self.world[name].timetable, zones=self.model.zones)
        self.do(Update(name, other or data.draw(same)), 0)

    @precondition(lambda self: any(job.next_s is not None for job in self.world.values()))
    @rule(data=st.data(), late_s=st.sampled_from((-1, 0, 0, 1, 59)))
    def meet(self, data: st.DataObject, late_s: int) -> None:
        """Move the clock to, or close to, the time at which a job is due, and tick."""
        self.approach(data, late_s)
        self.do(Tick(), 0)

    @precondition(lambda self: any(job.next_s is not None for job in self.world.values()))
    @rule(data=st.data(), late_s=st.sampled_from((0, 0, 60, 3600)))
    def overtake(self, data: st.DataObject, late_s: int) -> None:
        """Run an operation after a job has become due but before the next tick."""
        self.approach(data, late_s)
        self.do(self.drawn(data), 0)
        self.do(Tick(), 0)

    @invariant()
    def shows_its_jobs(self) -> None:
        """Check that each scheduler instance reports the same jobs as the model."""
        if self.system is not None:
            expected = self.model.views(self.world)
            for ticker in range(self.model.tickers):
                self.compare_jobs(expected, self.system.jobs(ticker))

    @precondition(lambda self: self.model.zones)
    @rule(name=st.sampled_from(draw.NAMES), night=draw.nights())
    def sleep(self, name: str, night: tuple[int, Timetable]) -> None:
        """Schedule a job in the night of a clock change in its zone, and run to its due time."""
        moment_s, timetable = night
        self.subject.move(moment_s - self.subject.now_s())
        self.do(Update(name, timetable) if name in self.world else Add(name, timetable), 0)
        self.approach(None, 0)
        self.do(Tick(), 0)

    def approach(self, data: st.DataObject | None, late_s: int) -> None:
        """Move the clock forward to `late_s` seconds after a job is due.

        The job is drawn from `data`. Without `data`, it is the job that is due next.
        """
        dues = {job.next_s for job in self.world.values() if job.next_s is not None}
        now_s = self.subject.now_s()
        near = sorted(due for due in dues if 0 <= due - now_s < self.model.longest_jump_s)
        if near:
            due_s = near[0] if data is None else data.draw(draw.some(tuple(near)))
            self.subject.move(max(due_s + late_s - now_s, 0))

    def drawn(self, data: st.DataObject, *, late: bool = False) -> Operation:
        """Draw an operation that is usually valid for the current jobs.

        With `late`, the clock may instead be moved to a due time, and the operation is a tick.
        """
        if late and self.world and data.draw(draw.some((False, True))):
            self.approach(data, 0)
            return Tick()
        return data.draw(draw.operations(tuple(sorted(self.world)), zones=self.model.zones))

    def do(self, operation: Operation, ticker: int) -> None:
        """Run one operation on both the subject and the model, and compare the outcomes."""
        world, expected = self.model.step(self.world, operation, self.subject.now_s())
        self.last = word(operation)
        self.narrate_call(operation, ticker)
        found = self.subject.do(operation, ticker)
        self.compare_outcomes(expected, found)
        self.note(operation, found.fired)
        self.world = world

    def narrate(self, event: str) -> None:
        """Add an event to the story of the test case."""
        stories.add(text_of(self.subject.now_s()), event)

    def narrate_call(self, operation: Operation, ticker: int, circumstance: str = "") -> None:
        """Add an operation to the story of the test case."""
        self.narrate(as_call(operation) + " on the second instance" * ticker + circumstance)

    def note(self, operation: Operation, fired: tuple[Fired, ...]) -> None:
        """Record the slots that fired. Forget a job's slots when the model lets it repeat them."""
        anew = ("add",) if not self.model.repeats else ("add", "update", "resume")
        if word(operation) in anew:
            name = getattr(operation, "name", "")
            self.ran = {slot for slot in self.ran if slot[0] != name}
        self.ran.update((run.name, run.slot_s) for run in fired)

    def compare_outcomes(self, expected: OperationOutcome, found: OperationOutcome) -> None:
        """Raise a violation if the error or the firings differ from those of the model."""
        if found.error != expected.error:
            actual, wanted = found.error or "done", expected.error or "done"
            raise Violation(
                f"jobs: {self.last} has the wrong outcome",
                self.describe(),
                key=f"jobs: {self.last}: {actual} instead of {wanted}",
                expected=wanted,
                actual=actual,
            )
        wrong = self.wrong_firing(expected.fired, found.fired)
        if wrong:
            raise violation(
                f"jobs: {wrong}", self.describe(), expected=expected.fired, actual=found.fired
            )

    def wrong_firing(self, expected: tuple[Fired, ...], found: tuple[Fired, ...]) -> str:
        """Describe how the firings differ from the expected ones, or return an empty string."""
        if found == expected:
            return ""
        ran = [(run.name, run.slot_s) for run in found if run.what == "ran"]
        if len(set(ran)) < len(ran) or self.ran & set(ran):
            return "a match fires again"
        names = [run.name for run in found]
        for name in names:
            if name not in self.world:
                return "a job fires that was removed"
            if not self.world[name].enabled:
                return "a paused job fires"
        wanted = [run.name for run in expected]
        if set(wanted) - set(names):
            return "a job that is due does not fire"
        if set(names) - set(wanted):
            return "a job fires that is not due"
        if len(names) != len(wanted):
            return "a job fires another number of times"
        return "a job fires for another slot, or otherwise"

    def compare_jobs(self, expected: Mapping[str, View], found: Mapping[str, View]) -> None:
        """Raise a violation if the job names or any reported field differ from the model."""
        if found == expected:
            return
        where = f"jobs: after {self.last}"
        names = {"expected": sorted(expected), "actual": sorted(found)}
        if set(found) - set(expected):
            raise violation(f"{where}: a job too many", self.describe(), **names)
        if set(expected) - set(found):
            raise violation(f"{where}: a job is lost", self.describe(), **names)
        for name, view in expected.items():
            for field in ("enabled", "text", "next_s", "last_s", "runs"):
                wanted, shown = getattr(view, field), getattr(found[name], field)
                if wanted != shown and not (shown is None and field in _UNSAID):
                    if field.endswith("_s"):
                        wanted, shown = (it and text_of(it) for it in (wanted, shown))
                    raise violation(
                        f"{where}: {field} is wrong",
                        f"job {name!r} {self.describe()}",
                        expected=wanted,
                        actual=shown,
                    )

    def describe(self) -> str:
        """Return the current time and jobs as text for the details of a violation."""
        jobs = [f"{name}: {job.timetable.describe}" for name, job in self.world.items()]
        return f"at {text_of(self.subject.now_s())} with {jobs}"
