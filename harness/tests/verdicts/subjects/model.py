"""Predicts verdicts from a subject's bugs and its contract, without any of the farm's code.

A prediction is the set of right answers. Where it has several, a comment gives the reason. None
depends on the subject's place or signature.
"""

from __future__ import annotations

import dataclasses
import enum

from fuzzfarm.harness.tests.verdicts.session import State
from fuzzfarm.harness.tests.verdicts.subjects.project import Replies, Sample, Version


class Bug(enum.Enum):
    """The bugs that a run can find. The value is a part of the crash's title."""

    RAISES = "NameError"
    REJECTS_SAMPLE = "no longer answers a trial call"
    REJECTS_REPLIES = "rejects valid input"
    IGNORES_LIMIT = "beyond max-bulk-bytes"


@dataclasses.dataclass
class Model:
    """The working tree, its base, and what the state directory has learned."""

    version: Version = dataclasses.field(default_factory=Version)
    base: Version = dataclasses.field(default_factory=Version)
    stored: dict[Bug, State] = dataclasses.field(default_factory=dict)
    last_tested: Version | None = None
    """The version in the last run whose sample was answered."""
    owes_replies: bool = False

    @property
    def is_broken(self) -> bool:
        return self.version.sample is not Sample.ANSWERED

    @property
    def bugs(self) -> set[Bug]:
        """The bugs that show under the stored contract."""
        version = self.version
        if version.sample is Sample.RAISES:
            return {Bug.RAISES}
        if version.sample is Sample.REJECTED:
            return {Bug.REJECTS_SAMPLE} if self.last_tested else set()
        bugs = set()
        if version.replies is not Replies.READ and self._must_read_replies:
            bugs.add(Bug.REJECTS_REPLIES)
        # In a command, only a whole string beyond the limit shows this, and no seed is that long.
        if version.ignores_limit and self._must_read_replies:
            bugs.add(Bug.IGNORES_LIMIT)
        return bugs

    @property
    def _must_read_replies(self) -> bool:
        return self.owes_replies or self.version.replies is not Replies.ALL_REJECTED

    def run(self) -> set[int]:
        """Predict `fuzz run`."""
        if self.bugs:
            return {1}
        if self.is_broken:
            return {2, 3} if self.stored else {2}
        return {3} if self._hidden else {0}

    def learn_from_run(self) -> None:
        """Add what a run has seen to the contract."""
        if not self.is_broken:
            self.last_tested = self.version
            self.owes_replies = self._must_read_replies

    def gate(self) -> set[int]:
        """Predict `fuzz gate`."""
        version, base = self.version, self.base
        if base.sample is not Sample.ANSWERED:
            return self._gate_on_broken_base()
        if self.is_broken or version.rejects_more_replies_than(base):
            return {1}
        if version.has_limit and not (base.has_limit or version.declares_limit):
            return {1}
        return self._gate_with_ignored_limit() if version.ignores_limit else {0}

    def _gate_with_ignored_limit(self) -> set[int]:
        version, base = self.version, self.base
        if base.has_limit:
            # A parser of commands may hide the bug from a short search; see `bugs`.
            return {0, 1} if version.replies is Replies.ALL_REJECTED else {1}
        gains_replies = base.replies is Replies.ALL_REJECTED and version.replies is not base.replies
        if gains_replies or not base.declares_limit:
            return {0, 1}  # the behavior is old, but only the change has made it break a rule
        return {0}

    def _gate_on_broken_base(self) -> set[int]:
        # No input passes on such a base, so a bug may count as old or as new.
        if not self.is_broken:
            return {0, 1} if self.bugs else {0}
        if not self.bugs:
            return {2, 3}  # code that has never fitted is a mistake in the settings
        return {3} if self.version.sample is self.base.sample else {1, 3}

    def verify(self) -> set[int]:
        """Predict `triage verify --all`."""
        codes = {1} if self.bugs & self.stored.keys() else set()
        if any(map(self._is_hidden, self.stored)):
            return codes | {1, 3}
        return codes or ({0, 1} if self.bugs else {0})  # its search may meet another bug

    @property
    def _hidden(self) -> list[Bug]:
        """The open crashes that no replay can clear."""
        unfixed = (bug for bug, state in self.stored.items() if state is not State.FIXED)
        return [bug for bug in unfixed if self._is_hidden(bug)]

    def states_after_replay(self, bug: Bug) -> set[State]:
        """Predict the state of a stored crash after a run or `triage verify`."""
        state = self.stored[bug]
        if bug in self.bugs:
            return {State.OPEN if state is State.OPEN else State.REGRESSED}
        return {state} if self._is_hidden(bug) else {State.FIXED}

    def _is_hidden(self, bug: Bug) -> bool:
        """Return whether no replay can show that a bug is gone."""
        if self.is_broken:
            return bug not in self.bugs
        return bug is Bug.IGNORES_LIMIT and not self.version.declares_limit
