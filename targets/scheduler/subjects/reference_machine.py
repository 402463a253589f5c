"""The rules that need a disk: crashes, file corruption, a full disk and concurrent schedulers."""

from __future__ import annotations

import contextlib

from hypothesis import strategies as st
from hypothesis.stateful import precondition, rule

from fuzzfarm.targets.scheduler.checks.machine import strategies as draw
from fuzzfarm.targets.scheduler.checks.machine.disk import Death, Died
from fuzzfarm.targets.scheduler.checks.machine.model import Model, World
from fuzzfarm.targets.scheduler.checks.machine.operations import (
    Operation,
    OperationOutcome,
    beside,
    word,
)
from fuzzfarm.targets.scheduler.checks.machine.steps import Jobs
from fuzzfarm.targets.scheduler.checks.machine.strategies import Damage
from fuzzfarm.targets.scheduler.checks.wording import violation
from fuzzfarm.targets.scheduler.reference.errors import Busy, SchedulerError
from fuzzfarm.targets.scheduler.reference.store import COPIES
from fuzzfarm.targets.scheduler.subjects.reference_jobs import Ours
from fuzzfarm.targets.toolkit.oracles import Violation


def machine() -> type[Jobs]:
    """Return the state machine of the check `jobs` for the reference."""
    return type("JobsOfReference", (DurableJobs,), {"model": Model(), "make": Ours})


class DurableJobs(Jobs):
    """The state machine for a scheduler that stores its jobs on disk."""

    @property
    def ours(self) -> Ours:
        """The reference scheduler with its disk."""
        assert isinstance(self.system, Ours)
        return self.system

    @rule()
    def restart(self) -> None:
        """Restart the scheduler, so that only the saved state remains."""
        self.last = "restart"
        self.narrate("restart")
        self.ours.restart()
        self.readable()

    @rule(data=st.data(), death=draw.deaths(), ticker=st.integers(0, 1))
    def die(self, data: st.DataObject, death: Death, ticker: int) -> None:
        """Crash the process or machine during an operation, which must be atomic."""
        operation = self.drawn(data, late=True)
        world, expected = self.model.step(self.world, operation, self.ours.now_s())
        self.last = word(operation)
        self.ours.disk.begin()
        self.ours.disk.death = death
        self.narrate_call(operation, ticker, f", with a crash as in {death}")
        before = len(self.ours.fired)
        try:
            found = self.ours.do(operation, ticker)
        except Died:
            self.after_death(operation, (world, expected), before)
            return
        self.ours.disk.begin()
        self.compare_outcomes(expected, found)
        self.note(operation, found.fired)
        self.world = world

    @rule(death=draw.deaths())
    def lose_power(self, death: Death) -> None:
        """Cut the power. All completed operations must survive."""
        self.last = "a loss of power"
        self.narrate("the power fails, and the scheduler restarts")
        self.ours.disk.lose(death)
        self.ours.restart()
        self.readable()

    @rule(data=st.data(), death=draw.deaths(), ticker=st.integers(0, 1))
    def do_and_lose_power(self, data: st.DataObject, death: Death, ticker: int) -> None:
        """Cut the power right after an operation, before any read. The operation must survive."""
        self.do(self.drawn(data, late=True), ticker)
        self.last = f"{self.last} and a loss of power"
        self.narrate("the power fails at once, and the scheduler restarts")
        self.ours.disk.lose(death)
        self.ours.restart()
        self.readable()

    @rule(data=st.data(), copy=st.sampled_from(COPIES), damage=draw.damages(), full=st.booleans())
    def do_and_damage(self, data: st.DataObject, copy: str, damage: Damage, full: bool) -> None:
        """Corrupt one copy of the job file right after an operation, and perhaps fill the disk.

        The operation must survive.
        """
        self.do(self.drawn(data, late=True), 0)
        held = self.ours.disk.file(copy)
        if held is None:
            return
        self.last = f"{self.last} and damage"
        self.narrate(f"{copy} is damaged ({damage[0]}), and the scheduler restarts")
        if full:
            self.narrate("the disk is full")
        self.ours.disk.damage(copy, draw.damaged(held, damage))
        self.ours.restart()
        self.ours.disk.full_at = 0 if full else None
        self.readable()
        self.ours.disk.begin()

    @rule(data=st.data(), step=st.integers(0, 9))
    def look_meanwhile(self, data: st.DataObject, step: int) -> None:
        """Read the jobs in the middle of an operation, which must not be affected."""
        operation = self.drawn(data, late=True)
        self.ours.disk.begin()
        self.ours.disk.meanwhile = (step, self.look)
        self.narrate("the second instance reads the jobs during the next call")
        self.do(operation, 0)
        self.ours.disk.begin()

    def look(self) -> None:
        """Read the jobs through the second scheduler instance, ignoring a Busy error."""
        with contextlib.suppress(Busy):
            self.ours.jobs(1)

    @rule(data=st.data(), at=st.integers(0, 9), ticker=st.integers(0, 1))
    def fill(self, data: st.DataObject, at: int, ticker: int) -> None:
        """Fill the disk during an operation, which must then succeed or fail without any effect."""
        operation = self.drawn(data, late=True)
        world, expected = self.model.step(self.world, operation, self.ours.now_s())
        self.last = word(operation)
        self.ours.disk.begin()
        self.ours.disk.full_at = at
        self.narrate_call(operation, ticker, ", while the disk fills up")
        before = len(self.ours.fired)
        found = self.ours.do(operation, ticker)
        self.ours.disk.begin()
        if found.error == "full":
            self.last = f"{self.last} on a full disk"
            if self.ours.fired[before:]:
                raise Violation(
                    "jobs: a job fires although its run was not saved",
                    self.describe(),
                    key="jobs: a job fires though its run is not saved",
                )
            return
        self.compare_outcomes(expected, found)
        self.note(operation, found.fired)
        self.world = world

    @rule(data=st.data(), step=st.integers(0, 9))
    def at_once(self, data: st.DataObject, step: int) -> None:
        """Interleave operations of two instances. The result must match some sequential order."""
        outer, inner = self.drawn(data, late=True), self.drawn(data)
        if data.draw(draw.some((False, True))):
            inner = beside(inner, outer)
        early: list[OperationOutcome] = []
        self.last = "two operations at once"
        self.narrate_call(outer, 0)
        self.narrate_call(inner, 1, ", at the same time")
        self.ours.disk.begin()
        self.ours.disk.meanwhile = (step, lambda: early.append(self.ours.do(inner, 1)))
        first = self.ours.do(outer, 0)
        self.ours.disk.begin()
        waited = not early or early[0].error == "busy"
        second = self.ours.do(inner, 1) if waited else early[0]
        ran = [(run.name, run.slot_s) for run in (*first.fired, *second.fired)]
        if len(set(ran)) < len(ran):
            raise Violation(
                "jobs: two scheduler instances both fire the same run",
                self.describe(),
                key="jobs: both of two tickers fire for one match",
            )
        for world in self.orders(outer, inner, (first, second), waited):
            if self.ours.jobs(0) == self.model.views(world):
                self.note(outer, first.fired)
                self.note(inner, second.fired)
                self.world = world
                return
        raise Violation(
            "jobs: the result of two concurrent operations matches neither sequential order",
            f"{outer}: {first}; {inner}: {second}; {self.ours.jobs(0)} {self.describe()}",
            key="jobs: two operations at once do what neither order of them does",
        )

    @precondition(lambda self: self.world)
    @rule(copy=st.sampled_from(COPIES), damage=draw.damages(), restarts=st.booleans())
    def damage(self, copy: str, damage: Damage, restarts: bool) -> None:
        """Corrupt one copy of the job file, which must not lose any job."""
        data = self.ours.disk.file(copy)
        if data is None:
            return
        self.last = "damage"
        self.narrate(f"{copy} is damaged ({damage[0]})" + ", and the scheduler restarts" * restarts)
        self.ours.disk.damage(copy, draw.damaged(data, damage))
        if restarts:
            self.ours.restart()
        self.readable()

    @precondition(lambda self: self.world)
    @rule(data=st.data(), first=draw.damages(), second=draw.damages(gone=False))
    def damage_all(self, data: st.DataObject, first: Damage, second: Damage) -> None:
        """Corrupt both copies. The next operation must fail and leave the files untouched."""
        operation = self.drawn(data)
        disk = self.ours.disk
        good = [disk.file(copy) for copy in COPIES]
        if None in good:
            return
        bad = []
        for copy, held, damage in zip(COPIES, good, (first, second), strict=True):
            bad.append(draw.damaged(held or b"", damage))
            disk.damage(copy, bad[-1])
        self.ours.restart()
        self.narrate_call(operation, 0, ", while both copies of the job file are damaged")
        found = self.ours.do(operation, 0)
        self.last = "damage of both copies"
        if found.error != "corrupt" or [disk.file(copy) for copy in COPIES] != bad:
            raise Violation(
                "jobs: the scheduler continues although both copies of the job file are corrupt",
                f"{found}: {operation}",
                key="jobs: both copies are damaged, and it goes on",
            )
        for copy, held in zip(COPIES, good, strict=True):
            disk.damage(copy, held)
        self.ours.restart()

    def after_death(
        self, operation: Operation, step: tuple[World, OperationOutcome], before: int
    ) -> None:
        """Restart after a crash, and check that the operation took full effect or none."""
        world, expected = step
        self.ours.restart()
        self.last = f"{self.last} with a death in it"
        self.readable()
        fired = tuple(sorted(self.ours.fired[before:]))
        shown = self.ours.jobs(0)
        if shown == self.model.views(world):
            if fired and fired != expected.fired:
                raise Violation(
                    "jobs: a tick that is interrupted by a crash fires the wrong runs",
                    self.describe(),
                    key="jobs: with a death in it a tick fires for other slots",
                )
            self.note(operation, fired)
            self.world = world
        elif fired:
            raise Violation(
                "jobs: a job fires although its run was not saved",
                self.describe(),
                key="jobs: a job fires though its run is not saved",
            )
        elif shown != self.model.views(self.world):
            raise Violation(
                "jobs: a crash leaves neither the old nor the new jobs",
                self.describe(),
                key="jobs: a death leaves neither the old jobs nor the new",
                expected=[self.model.views(self.world), self.model.views(world)],
                actual=shown,
            )

    def readable(self) -> None:
        """Raise a violation if the saved jobs cannot be read."""
        try:
            self.ours.jobs(0)
        except SchedulerError as error:
            raise violation(
                f"jobs: after {self.last}: {type(error).__name__}", str(error)
            ) from error

    def orders(
        self,
        outer: Operation,
        inner: Operation,
        found: tuple[OperationOutcome, OperationOutcome],
        waited: bool,
    ) -> list[World]:
        """Return the model state for each order of two operations that explains their outcomes."""
        now_s = self.ours.now_s()
        worlds = []
        world, first = self.model.step(self.world, outer, now_s)
        world, second = self.model.step(world, inner, now_s)
        if (first, second) == found:
            worlds.append(world)
        world, second = self.model.step(self.world, inner, now_s)
        world, first = self.model.step(world, outer, now_s)
        if (first, second) == found and not waited:
            worlds.append(world)
        return worlds
