"""Predicts verdicts from the sets of failing inputs, without any of the farm's code.

A prediction is the set of right answers. Where it has several, a comment gives the reason.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable

from fuzzfarm.harness.tests.verdicts.inputs.project import Input, Version
from fuzzfarm.harness.tests.verdicts.session import State


@dataclasses.dataclass(frozen=True)
class Crash:
    site: int
    shown: Input
    state: State


@dataclasses.dataclass
class Model:
    """The working tree, its base, and the stored, kept, accepted and marked crashes by ID."""

    version: Version
    base: Version
    stored: dict[str, Crash] = dataclasses.field(default_factory=dict)
    kept: dict[str, Crash] = dataclasses.field(default_factory=dict)
    accepted: dict[str, Crash] = dataclasses.field(default_factory=dict)
    marked: dict[str, Crash] = dataclasses.field(default_factory=dict)
    reported: set[str] = dataclasses.field(default_factory=set)
    """The regressed crashes for whose return a run has failed."""

    @property
    def open(self) -> dict[str, Crash]:
        return {name: one for name, one in self.stored.items() if one.state is not State.FIXED}

    @property
    def regressions(self) -> frozenset[Input]:
        return self.version.failing - self.base.failing

    def occurs(self, crash: Crash) -> bool:
        """Return whether any input fails in the statement of a crash."""
        return bool(self.version.failing) and crash.site == self.version.site

    def is_partly_fixed(self, crash: Crash) -> bool:
        """Return whether an open crash still occurs, although its reported input passes."""
        is_open = crash.state is not State.FIXED
        return is_open and self.occurs(crash) and crash.shown not in self.version.failing

    def run(self, *, fails_on_known: bool) -> set[int]:
        """Predict `fuzz run`."""
        if not self.version.failing:
            return {0}
        # A return fails one run, or every run if its input is kept.
        quiet = (self.reported & self.stored.keys()) - self.kept.keys()
        known = [
            crash
            for name, crash in self.stored.items()
            if crash.state is State.OPEN or name in quiet
        ]
        excuses = [*self.accepted.values(), *([] if fails_on_known else known)]
        codes = self._fails_unless_among([*excuses, *self.marked.values()])
        if self.stored or self.kept:
            # A mark hides what the search finds, but need not hide a replay.
            codes |= self._fails_unless_among(excuses)
        if quiet and self.kept.keys() - self.stored.keys():
            codes.add(1)  # its input may be kept under an earlier ID
        return codes

    def gate(self, changed_files: str) -> set[int]:
        """Predict `fuzz gate`, given Git's list of the changed files."""
        if self.regressions:
            return self._fails_unless_among(self.accepted.values())
        has_own_input = any(name in changed_files or not changed_files for name in self.kept)
        if has_own_input and self.version.failing:
            # A failing regression input may fail the gate unless its crash is known.
            return {0} | self._fails_unless_among([*self.accepted.values(), *self.open.values()])
        return {0}

    def verify(self) -> set[int]:
        """Predict `triage verify --all`."""
        codes = {0}
        if self.version.failing:
            unaccepted = [one for name, one in self.stored.items() if name not in self.accepted]
            is_sure = any(self.occurs(one) and one.state is not State.FIXED for one in unaccepted)
            # A fixed crash is owed no search, and a rewrite may have changed the ID.
            codes = {1} if is_sure and not (self.accepted or self.marked) else {0, 1}
        if self.version.failing and not all(map(self.occurs, self.stored.values())):
            codes.add(3)  # another crash ID need not count as a replay of this one
        return codes

    def replay(self, crash: Crash) -> set[int]:
        """Predict `fuzz replay`."""
        if crash.shown in self.version.failing:
            return {1}
        return {0, 1} if self.version.failing else {0}  # another witness may fail

    def states_after_verify(self, crash: Crash) -> set[State]:
        """Predict the state of a stored crash after its witnesses have been tried."""
        if not self.version.failing:
            return {State.FIXED}
        states = {State.OPEN if crash.state is State.OPEN else State.REGRESSED}
        passes = crash.shown not in self.version.failing
        if not self.occurs(crash):  # the failures may have another crash ID now
            states |= {crash.state, State.FIXED} if passes else {crash.state}
        elif passes:  # a crash that is fixed already is owed no further search
            states.add(crash.state)
        return states

    def states_after_run(self, crash: Crash) -> set[State]:
        """Predict the state after a run, whose search reaches every input."""
        if self.occurs(crash) and not self.marked:
            return {State.OPEN if crash.state is State.OPEN else State.REGRESSED}
        if self.kept or self.marked:  # a run may leave the state to `triage verify`
            return self.states_after_replay(crash)
        return self.states_after_verify(crash)

    def states_after_replay(self, crash: Crash) -> set[State]:
        """Predict the state after a command that may give a verdict, but owes none."""
        return {crash.state, *self.states_after_verify(crash)}

    def _fails_unless_among(self, excuses: Iterable[Crash]) -> set[int]:
        sites = {crash.site for crash in excuses}
        if self.version.site in sites:
            return {0}
        return {0, 1} if sites else {1}  # a rewrite may change the crash ID
