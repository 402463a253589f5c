"""Decides which crashes of a gate are old, which means that the base has them too."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Mapping, Sequence

from fuzzfarm.harness import signals
from fuzzfarm.harness.gate.changes import Changes
from fuzzfarm.harness.home import Home
from fuzzfarm.harness.planning.comparison import Comparison, Failing
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.errors import FarmError


@dataclasses.dataclass(frozen=True, slots=True)
class Base:
    """The base of a change, which may be examined until the monotonic time `deadline_s`."""

    home: Home
    change: Changes
    deadline_s: float

    def compare(self, failing: Sequence[Failing]) -> Comparison:
        """Return the old crashes, and the reason for each crash that could not be compared."""
        if self.change.unknown:
            return _comparison(failing, [], {it.crash: self.change.unknown for it in failing})
        if not self.change.files:
            # Only regression inputs have run, and there is no change that they could fail unjustly.
            return Comparison([])
        old: list[str] = []
        reasons: dict[str, str] = {}
        try:
            self._replay(failing, old, reasons)
        except (OSError, FarmError, git.GitError) as error:
            reasons = {it.crash: f"the base cannot be run: {error}" for it in failing}
        return _comparison(failing, old, reasons)

    def _replay(self, failing: Sequence[Failing], old: list[str], reasons: dict[str, str]) -> None:
        # Most gates have no crash, and these modules are slow to import.
        from fuzzfarm.harness.gate import base_checkout, base_questions, base_replay
        from fuzzfarm.harness.revisions.attempts import Verdict

        tree = base_questions.working_tree(self.change)
        questions = []
        for one in failing:
            try:
                questions.append(base_questions.question(self.home, self.change, tree, one))
            except FarmError as error:
                reasons[one.crash] = str(error)
        answers = {}
        if questions and not self._why_stopped():
            with base_checkout.checked_out(self.change) as copy:
                if not base_checkout.project_in(self.change, copy).is_dir():
                    raise FarmError("it lacks the project's folder")
                request = base_replay.Request(tree, copy, questions)
                variables = base_checkout.variables(self.change, copy)
                answers = dict(base_replay.ask(request, variables, self.deadline_s))
        for crash in (it.crash.id for it in questions):
            if (answer := answers.get(crash)) is None:
                reasons[crash] = self._why_stopped() or "the replay on the base ended unexpectedly"
            elif answer.verdict is Verdict.BAD:
                old.append(crash)
            elif answer.verdict is Verdict.SKIP:
                reasons[crash] = f"the base cannot be run: {answer.note}"

    def _why_stopped(self) -> str:
        """Return why the base may not be examined any further, or ""."""
        if signals.received():
            return "the gate was interrupted before the base had run"
        is_late = time.monotonic() >= self.deadline_s
        return "the time limit was reached before the base had run" if is_late else ""


def _comparison(
    failing: Sequence[Failing], old: Sequence[str], reasons: Mapping[str, str]
) -> Comparison:
    """Return a comparison with one line for the crashes of a job that have the same reason."""
    alike: dict[tuple[str, str], list[Failing]] = {}
    for one in (it for it in failing if it.crash in reasons):
        alike.setdefault((one.job.name, " ".join(reasons[one.crash].split())), []).append(one)
    notices = []
    for (_, reason), members in alike.items():
        names = ", ".join(it.crash for it in members)
        verb = "count" if members[1:] else "counts"
        notices.append((members[0].job, f"{names} {verb} as new, because {reason}"))
    return Comparison(old, notices)
