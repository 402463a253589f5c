"""The health check: decides whether a job really tested its subject, and if not, why.

A run is never reported as clean if one of its jobs fails this check. A new crash still gives
exit code 1, unless only `unreached` jobs show it, because that is a mistake in the check.
"""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.events.events import JobNotTested
from fuzzfarm.harness.runs.totals import Totals
from fuzzfarm.harness.sandbox.attempts import CONNECT, TABLE, remedy
from fuzzfarm.harness.sandbox.denials import Denial
from fuzzfarm.targets.support.operation_reports import FIX
from fuzzfarm.targets.toolkit.contracts import ACCEPTS_VALID_INPUT, REJECTED
from fuzzfarm.targets.toolkit.remarks import ALL_REJECTED, SKIPPED

MIN_FAILURES: Final = 3
"""The minimum number of irreproducible failures for a job to fail the health check."""
NEARLY_ALL: Final = 0.9
"""The share of executions that counts as all, because the last ones may not have been counted."""
FEW_EXECUTIONS: Final = 100
"""The number of executions below which a job may not have had a chance to reach its package."""
STARVATION: Final = ((0.75, FEW_EXECUTIONS), (0.9, 10 * FEW_EXECUTIONS))
"""Shares of its time that a job may wait for a CPU, each with the executions that it then needs."""
LAST_MOMENT_S: Final = 1.0
"""The time below which a job counts as one that had no time to begin, if the run has done work."""
UNREACHED: Final = "unreached"
UNCALLED: Final = "uncalled"
UNJUDGED: Final = "unjudged"


@dataclasses.dataclass(frozen=True, slots=True)
class HealthFacts:
    """The facts about a job at the end of a run."""

    executions: int
    other_lanes: int = 0
    """The executions of the other workers of the same check and subject."""
    run_executions: int = 0
    """The executions of all jobs in the run."""
    refusal: str = ""
    """The reason for which the job ended early; empty if it did not."""
    is_blind: bool = False
    """Whether the job was expected to record coverage but recorded none."""
    instrument: tuple[str, ...] = ()
    unreached: str = ""
    """The package that a harness imports and has never called, if there is one."""
    starved_s: float = 0.0
    """The part of `waited_s` for which the job could have run, but got no CPU."""
    failures: int = 0
    unconfirmed: tuple[int, str] = (0, "")
    """The count and title of the job's most frequent failure that never reproduced."""
    untested: Mapping[str, int] = dataclasses.field(default_factory=dict)
    """Executions that gave no verdict, by reason."""
    blocked: int = 0
    blocked_server: Denial | None = None
    """The connection that was denied to the server under test, after which no failure counts."""
    idle_tests: tuple[str, ...] = ()
    """Tests that were set up and ran no test case."""
    waited_s: float = 0.0
    has_work: bool = True
    """Whether the job still had work left when the run ended."""
    is_in_trial: bool = False
    """Whether the job was running trials, which count as executions only when they end."""
    lanes: Sequence[Totals] = ()
    """The totals of all workers of the same check and subject, whose evidence counts for each."""
    checks: Sequence[Totals] = ()
    """The totals of all workers of the subject, if all checks of its target have run."""


def check(facts: HealthFacts) -> JobNotTested | None:
    """Return why a job did not test its subject, or None if it did."""
    return next((problem for rule in _RULES for problem in rule(facts)), None)


def _ended_early(facts: HealthFacts) -> Iterator[JobNotTested]:
    if facts.refusal:
        cause = f"it ended after {facts.executions:,} executions: {facts.refusal}"
        yield JobNotTested("ended", cause, "")


def _called_nothing(facts: HealthFacts) -> Iterator[JobNotTested]:
    reports = [lane.uncalled for lane in facts.lanes if lane.uncalled is not None]
    if reports and all(reports):
        fix = (
            f"allow the access that the code needs under [{TABLE}], shorten `skip`, or call the "
            "code in a test, from which its arguments are learned"
        )
        yield JobNotTested(UNCALLED, f"no callable was tested: {reports[0]}", fix)


def _entered_no_handler(facts: HealthFacts) -> Iterator[JobNotTested]:
    operations = [pair for lane in facts.lanes for pair in lane.operations.items()]
    if not operations or not all(reason for _, reason in operations):
        return
    answered = collections.Counter(reason for _, reason in operations if FIX in reason)
    if not answered:
        fix = "give it more time, and check `schema` and `exclude`"
        yield JobNotTested(UNCALLED, "no request of any operation was answered", fix)
        return
    ((usual, _),) = answered.most_common(1)
    first, *others = sorted({name for name, reason in operations if reason == usual})
    names = f"{first} and {len(others)} more were" if others else f"{first} was"
    cause, _, fix = usual.rpartition(FIX)
    yield JobNotTested(
        UNCALLED, f"no request is known to have reached a handler: {names} {cause}", fix
    )


def _did_nothing(facts: HealthFacts) -> Iterator[JobNotTested]:
    if facts.executions or facts.other_lanes:
        return
    if facts.is_in_trial:
        yield JobNotTested("idle", f"no trial ended in {facts.waited_s:.0f} s", "give it more time")
    elif facts.has_work:
        cause = f"no input was run: the worker was still starting after {facts.waited_s:.0f} s"
        yield JobNotTested("idle", cause, "give it more time")
    else:
        cause = "no input was run: none of its tests can run"
        yield JobNotTested("idle", cause, "see the reasons above", is_skip=True)


def _has_idle_tests(facts: HealthFacts) -> Iterator[JobNotTested]:
    if facts.idle_tests:
        first, *others = facts.idle_tests
        names = f"{first} and {len(others)} more" if others else first
        yield JobNotTested(
            "idle", f"{names} ran no test case", "see the reasons above", is_skip=True
        )


def _lacked_server(facts: HealthFacts) -> Iterator[JobNotTested]:
    if denial := facts.blocked_server:
        cause = f"the sandbox blocked its server's attempt to {CONNECT} {denial.resource}"
        yield JobNotTested("blocked", cause, remedy(denial.setting))


def _was_blocked(facts: HealthFacts) -> Iterator[JobNotTested]:
    if 2 * facts.blocked > facts.executions:
        fix = "follow the advice for its blocked attempts"
        yield JobNotTested("blocked", "the sandbox ended most executions", fix)


def _gave_no_verdict(facts: HealthFacts) -> Iterator[JobNotTested]:
    if 2 * sum(facts.untested.values()) > facts.executions:
        reason = max(facts.untested, key=facts.untested.__getitem__)
        is_skip = SKIPPED in reason or reason == ALL_REJECTED
        cause = f"most executions gave no verdict, because {reason}"
        yield JobNotTested("undecided", cause, "", is_skip)


def _accepted_nothing(facts: HealthFacts) -> Iterator[JobNotTested]:
    valid = sum(lane.rules[ACCEPTS_VALID_INPUT.name] for lane in facts.lanes)
    rejected = sum(lane.rules[ACCEPTS_VALID_INPUT.key_of(REJECTED)] for lane in facts.lanes)
    if valid and rejected >= valid:
        fix = "fix that, or give it an input that it accepts with --seeds DIR"
        yield JobNotTested("rejecting", "the code rejected every valid input", fix, is_skip=True)


def _saw_nothing(facts: HealthFacts) -> Iterator[JobNotTested]:
    if not facts.is_blind:
        return
    modules = ", ".join(facts.instrument) or "the project"
    if facts.failures >= NEARLY_ALL * facts.executions:
        cause = f"every input failed before it reached {modules}"
        yield JobNotTested(UNREACHED, cause, "correct the check, its adapter or `instrument`")
    else:
        fix = "name the modules that the check really runs in `instrument`"
        yield JobNotTested("blind", f"no branch of {modules} was reached", fix)


def _missed_package(facts: HealthFacts) -> Iterator[JobNotTested]:
    if facts.unreached and facts.executions >= FEW_EXECUTIONS:
        cause = f"none of its {facts.executions:,} executions called {facts.unreached}"
        fix = "look for an error that the harness hides with `except`, or for an early return"
        yield JobNotTested(UNREACHED, cause, fix, is_skip=True)


def _left_seeds(facts: HealthFacts) -> Iterator[JobNotTested]:
    reports = [lane.seeds for lane in facts.lanes if lane.seeds is not None]
    if reports and (best := min(reports, key=lambda report: report.left)).left:
        fix = "give it more time, or use --executions N without a time limit, which runs all seeds"
        yield JobNotTested("seeds", f"it ran only {best.done:,} of {best.total:,} seeds", fix)


def _left_promises(facts: HealthFacts) -> Iterator[JobNotTested]:
    required = {name for totals in facts.checks for name in totals.required_rules}
    if names := sorted(it for it in required if not any(one.rules[it] for one in facts.checks)):
        cause = f"no input was judged by the promise{'s' * bool(names[1:])} {', '.join(names)}"
        fix = "make the kit's inputs and check reach `owes` for it, or give the run more time"
        yield JobNotTested(UNJUDGED, cause, fix)


def _was_starved(facts: HealthFacts) -> Iterator[JobNotTested]:
    if not facts.has_work or not facts.waited_s:
        return
    if facts.waited_s < LAST_MOMENT_S and facts.run_executions >= FEW_EXECUTIONS:
        return
    share = min(facts.starved_s / facts.waited_s, 1.0)
    executions = facts.executions + facts.other_lanes
    if any(share >= least and executions < needed for least, needed in STARVATION):
        cause = (
            f"it made only {executions:,} executions, because it waited for a CPU for "
            f"{share:.0%} of its {facts.waited_s:.1f} s"
        )
        yield JobNotTested(
            "starved", cause, "use --executions, fewer --jobs or a machine with less load"
        )


def _failed_unconfirmed(facts: HealthFacts) -> Iterator[JobNotTested]:
    count, title = facts.unconfirmed
    if count >= MIN_FAILURES and 2 * count > facts.executions:
        cause = (
            f"{count:,} of {facts.executions:,} executions had a failure that does not reproduce "
            f"in a clean process ({title})"
        )
        fix = "look for state that one execution leaves for the next, and reset it in the check"
        yield JobNotTested("unconfirmed", cause, fix)


_RULES: Final[tuple[Callable[[HealthFacts], Iterator[JobNotTested]], ...]] = (
    _lacked_server,
    _ended_early,
    _did_nothing,
    _called_nothing,
    _was_blocked,
    _gave_no_verdict,
    _accepted_nothing,
    _failed_unconfirmed,
    _saw_nothing,
    _was_starved,
    _left_seeds,
    _missed_package,
    _entered_no_handler,
    _has_idle_tests,
    _left_promises,
)
