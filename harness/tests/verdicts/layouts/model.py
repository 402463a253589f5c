"""Predicts exit codes and crash states from the bugs that exist, without any of the farm's code.

A prediction is the set of right answers. Where it has several, a comment gives the reason.
"""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Iterable

from fuzzfarm.harness.tests.verdicts.layouts.project import FIRST, STABLE_FUNCTION, Caller, Project
from fuzzfarm.harness.tests.verdicts.session import State


class Replay(enum.Enum):
    PASSES = enum.auto()
    FAILS = enum.auto()
    FAILS_ELSEWHERE = enum.auto()
    """The call reaches its bug in code that has moved, which may give another crash ID."""
    IMPOSSIBLE = enum.auto()


@dataclasses.dataclass(frozen=True)
class Crash:
    bug: int
    site: tuple[str, ...]
    calls: tuple[tuple[str, frozenset[str]], ...]
    """The MODULE:FUNCTION and the keywords of each call of the input."""
    state: State


@dataclasses.dataclass
class Model:
    """The working tree, its base, and the stored, kept and accepted crashes by their IDs."""

    project: Project = FIRST
    base: Project = FIRST
    stored: dict[str, Crash] = dataclasses.field(default_factory=dict)
    kept: dict[str, Crash] = dataclasses.field(default_factory=dict)
    accepted: dict[str, Crash] = dataclasses.field(default_factory=dict)
    reported: set[str] = dataclasses.field(default_factory=set)
    """The regressed crashes for whose return a run has failed."""

    def replay(self, crash: Crash) -> Replay:
        """Return the outcome of a crash's input in the working tree."""
        names = self.project.names(private=True)
        for name, keywords in crash.calls:
            if name.endswith(f":{STABLE_FUNCTION}"):
                continue
            if name not in names or keywords - {
                "text",
                self.project.functions[names[name]].keyword,
            }:
                return Replay.IMPOSSIBLE
        if crash.bug not in self.project.bugs:
            return Replay.PASSES
        return Replay.FAILS if self._is_in_place(crash) else Replay.FAILS_ELSEWHERE

    def run(self, *, fails_on_known: bool) -> set[int]:
        """Predict `fuzz run` for the package, with possible bugs counted as failures."""
        if not self.project.is_importable:
            return {2, 3}  # either the name or the code may be at fault
        # A return fails one run, or every run if its input is kept.
        quiet = (self.reported & self.stored.keys()) - self.kept.keys()
        known = [
            crash
            for name, crash in self.stored.items()
            if (crash.state is State.OPEN or name in quiet) and not fails_on_known
        ]
        known += self.accepted.values()
        fails = [self._is_unknown(bug, known) for bug in self.project.bugs]
        if {self.stored[name].bug for name in quiet} & {crash.bug for crash in self.kept.values()}:
            fails.append({True, False})  # its input may be kept under an earlier ID
        is_owed = fails_on_known and any(
            crash.state is not State.FIXED and self.replay(crash) is not Replay.PASSES
            for name, crash in self.stored.items()
            if name not in self.accepted
        )
        codes = _exit_codes(fails, self._has_stranded_input())
        # An open crash may be accepted under another ID, or may have no replay that clears it.
        return codes | {3} if is_owed and codes != {1} else codes

    def gate(self, changed_files: str) -> set[int]:
        """Predict `fuzz gate`, given Git's list of the changed files."""
        if self.project.broken_modules - self.base.broken_modules:
            return {1}
        fails = [{self.project.has_application_bug and not self.base.has_application_bug}]
        fails += [self._fails_gate(bug) for bug in self.project.bugs]
        for name, crash in self.kept.items():
            outcome = self.replay(crash)
            # The search finds the crash of a stranded input again if its function was renamed.
            is_found = name in changed_files and crash.bug in self.project.bugs
            if outcome is Replay.IMPOSSIBLE and not (is_found and self._is_in_place(crash)):
                continue
            if outcome is Replay.PASSES:
                continue
            if name in changed_files:
                fails.append(self._is_unknown(crash.bug, self.accepted.values()))
            elif not changed_files:
                fails.append(self._is_unknown(crash.bug, self._excuses()))
        return _exit_codes(fails, self._has_stranded_input())

    def diff(self, *, on_differences: bool) -> set[int]:
        """Predict `fuzz diff`, with or without `--fail-on differences`."""
        if self.project.broken_modules - self.base.broken_modules:
            return {1}
        fails = []
        names = self.project.names()
        for name, number in self.base.names().items():
            if name not in names:
                fails.append({on_differences})
                continue
            before, now = self.base.functions[number], self.project.functions[number]
            if now.has_bug and not before.has_bug:
                # Differences have their own `--accept`, so `triage accept` need not cover them.
                fails.append({True} | self._is_unknown(number, self.accepted.values()))
            if before.keyword not in ("", now.keyword):
                fails.append({on_differences})
            if before.offset != now.offset or (before.has_bug and not now.has_bug):
                # An edited test makes a difference intended if it makes one of the same calls.
                may_be_intended = self._has_edited_test(number)
                fails.append({on_differences, False} if may_be_intended else {on_differences})
        return _exit_codes(fails, is_incomplete=False)

    def verify(self) -> set[int]:
        """Predict `triage verify --all`."""
        crashes = self.stored.values()
        outcomes = set(map(self.replay, crashes))
        fails = [
            self._is_unknown(crash.bug, self.accepted.values())
            for crash in crashes
            if self.replay(crash) in (Replay.FAILS, Replay.FAILS_ELSEWHERE)
        ]
        codes = _exit_codes(fails, is_incomplete=False)
        if Replay.IMPOSSIBLE in outcomes:
            return codes - {0} | {3}
        if Replay.FAILS_ELSEWHERE in outcomes:
            codes.add(3)  # another crash ID need not count as a replay of this one
        return codes

    def states_after_replay(self, crash: Crash) -> set[State]:
        """Predict the state of a stored crash after its input has been tried."""
        failing = State.OPEN if crash.state is State.OPEN else State.REGRESSED
        return {
            Replay.PASSES: {State.FIXED},
            Replay.FAILS: {failing},
            Replay.FAILS_ELSEWHERE: {crash.state, failing},
            Replay.IMPOSSIBLE: {crash.state},
        }[self.replay(crash)]

    def states_after_run(self, crash: Crash) -> set[State]:
        """Predict the state after a run, which can also reach the bug with another input."""
        if crash.state is State.FIXED and crash.bug in self.project.bugs:
            return {State.REGRESSED} if self._is_in_place(crash) else {State.REGRESSED, State.FIXED}
        if any(kept.bug == crash.bug for kept in self.kept.values()):
            # A run replays a kept input as a test, and may leave the state to `triage verify`.
            return {crash.state, *self.states_after_replay(crash)}
        return self.states_after_replay(crash)

    def states_after_diff(self, crash: Crash) -> set[State]:
        """Predict the state after a comparison, which does not have to replay stored crashes."""
        return {crash.state, *self.states_after_run(crash)}

    def _fails_gate(self, bug: int) -> set[bool]:
        has_property = Caller.PROPERTY in self.project.functions[bug].callers
        before = self.base.functions.get(bug)
        if before is None or not before.has_bug:
            # The crash of a Hypothesis test has an ID of its own, which has not been accepted.
            return {True} if has_property else self._is_unknown(bug, self.accepted.values())
        is_new_test = has_property and Caller.PROPERTY not in before.callers
        is_new_name = self.project.public_name(bug) not in self.base.names()
        if bug not in self.base.bugs or (is_new_test and is_new_name):
            return {True, False}  # the base has the bug, but cannot import the module or the test
        return {False}

    def _is_unknown(self, bug: int, known: Iterable[Crash]) -> set[bool]:
        same_bug = [crash for crash in known if crash.bug == bug]
        if any(map(self._is_in_place, same_bug)):
            return {False}
        return {True, False} if same_bug else {True}  # a move may change the crash ID

    def _excuses(self) -> list[Crash]:
        """Return the crashes that the gate knows as open or accepted. A return is news to it."""
        unfixed = [crash for crash in self.stored.values() if crash.state is State.OPEN]
        return [*unfixed, *self.accepted.values()]

    def _is_in_place(self, crash: Crash) -> bool:
        return crash.site == self.project.site(crash.bug)

    def _has_stranded_input(self) -> bool:
        return any(self.replay(crash) is Replay.IMPOSSIBLE for crash in self.kept.values())

    def _has_edited_test(self, function: int) -> bool:
        tests = self.project.functions[function].callers - {Caller.ENTRY}
        if self.project.public_name(function) == self.base.public_name(function):
            tests -= self.base.functions[function].callers
        return bool(tests)


def _exit_codes(fails: list[set[bool]], is_incomplete: bool) -> set[int]:
    """Combine the right answers to whether each finding fails the command."""
    codes = set()
    if any(True in answers for answers in fails):
        codes.add(1)
    if all(False in answers for answers in fails):
        codes.add(3 if is_incomplete else 0)
    return codes
