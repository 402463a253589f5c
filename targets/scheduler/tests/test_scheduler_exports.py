"""A search finds each bug, and its exported test gives the verdict of a replay."""

import inspect

import pytest

from fuzzfarm.harness.workers.demonstrating import stages
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.races import threads
from fuzzfarm.targets.kit.races.plans import Plan
from fuzzfarm.targets.scheduler import reference
from fuzzfarm.targets.scheduler.explaining.explainer import EXPLAINER
from fuzzfarm.targets.scheduler.tests import racing, samples, shapes, timers, wide_samples
from fuzzfarm.targets.scheduler.tests.test_scheduler_expressions import (
    error_of,
    failed_case,
    inputs,
    regressions,
)
from fuzzfarm.targets.scheduler.tests.test_scheduler_races import DUE, RACES, TICK
from fuzzfarm.targets.scheduler.tests.test_scheduler_timers import WRONG, story_of
from fuzzfarm.targets.tests import exports, findings, machine_findings, machines, races
from fuzzfarm.targets.toolkit.claims import Claim

pytestmark = pytest.mark.integration

MODULES = [module.__name__ for module in (reference, samples, shapes, timers, wide_samples)]
OF_SHAPES = [
    *((shapes.naive, "", bug) for bug in ("hour", "rejects", "raises")),
    (shapes.aware, "", "text"),
    (shapes.aware, "zones=true", "zone"),
    *((shapes.Names, "", bug) for bug in ("edge", "rejects", "raises", "remove", "restart")),
]
FIXES = [
    (samples.from_monday, "", "naive"),
    (samples.searches_one_year, "", "naive"),
    (samples.includes_start, "", "naive"),
    (samples.rejects_lists, "", "naive"),
    (samples.ignores_clock_changes, "zones=true", "aware"),
    (samples.ignores_open_steps, "syntax=open-steps", "naive"),
    (samples.FromMonday, "", "Once"),
    (samples.MissesTheExactTime, "", "Once"),
    (samples.RunsTwice, "", "Once"),
    (samples.KeepsRemoved, "", "Once"),
    (samples.ForgetsPauses, "", "Restarts"),
    (samples.RecomputesOnRestart, "missed=once", "Restarts"),
]
WIDE = [
    (wide_samples.both_days, ("days = either",), samples.naive),
    (wide_samples.only_utc, ("zones = true",), wide_samples.any_zone),
    (wide_samples.trusts_callers, (), samples.naive),
    (wide_samples.forgets_fold, (), wide_samples.keeps_fold),
    (wide_samples.has_no_leap_day, (), samples.naive),
    (wide_samples.crashes_on_weeks, (), samples.naive),
]
"""The bugs that the check `expressions` finds, with their declarations and fixes."""
REGRESSIONS = [
    (wide_samples.ignores_suffixes, samples.naive),
    (wide_samples.drops_zone, samples.aware),
    (wide_samples.searches_in_utc, samples.aware),
    (wide_samples.fails_before_gap, samples.aware),
    (wide_samples.NeverLast, samples.Once),
]
"""The bugs that need the gate, because only their base shows what the code is meant to do."""
some_or_all = pytest.mark.parametrize("every", [4, pytest.param(1, marks=pytest.mark.nightly)])
needs_switches = pytest.mark.skipif(not threads.can_choose_switches(), reason="needs Linux")


def searched(code, declarations):
    """Return the first finding. A search without the declarations must have none."""
    if declarations:
        machines.run(machine_findings.machine_of("scheduler", code)[0], 5, 1)
    return machine_findings.searched("scheduler", code, declarations, examples=500)


def bug_of(found, name):
    assert found.test is not None, (name, found)
    return exports.Bug(name, findings.source_of(found), MODULES, {"$CRON_BUG": name})


@pytest.mark.nightly
@some_or_all
def test_the_bugs_of_functions_and_ticks(tmp_path, monkeypatch, every):
    bugs = []
    for code, declarations, fix in FIXES[::every]:
        found = searched(code, declarations)
        fixed = findings.source_of(found, (code.__name__, fix))
        bugs.append(bug_of(found, code.__name__)._replace(fixed_source=fixed))
    for code, declarations, name in OF_SHAPES[::every]:
        monkeypatch.setenv("CRON_BUG", name)
        bugs.append(bug_of(searched(code, declarations), name))
    monkeypatch.delenv("CRON_BUG")

    assert exports.wrong_verdicts(tmp_path, bugs) == []


def first_failure(code, declarations=()):
    """Return the first input that fails the check `expressions`, as a claim, or None."""
    for data in inputs():
        if error_of(data, code, *declarations):
            return Claim("expressions", data, declarations)
    return None


def wide_bug(code, claim, fix):
    assert claim is not None, code
    failed = failed_case(claim, code)
    assessment = stages.assessed(EXPLAINER, failed)
    found = stages.explained(assessment, EXPLAINER.explain(failed), failed, ())
    fixed = findings.source_of(found, (code.__name__, fix.__name__))
    return bug_of(found, code.__name__)._replace(fixed_source=fixed)


def test_every_wide_sample_is_covered():
    defined = {
        value for value in vars(wide_samples).values() if inspect.getmodule(value) is wide_samples
    }
    assert defined <= {value for row in (*WIDE, *REGRESSIONS) for value in row}


@pytest.mark.nightly
def test_the_bugs_for_unusual_input(tmp_path):
    bugs = []
    for code, declarations, fix in WIDE:
        if declarations:
            assert first_failure(code) is None, code
        bugs.append(wide_bug(code, first_failure(code, declarations), fix))
    for code, base in REGRESSIONS:
        assert first_failure(code) is None, code
        claim, _ = next(regressions(base, code))
        bugs.append(wide_bug(code, claim, base))

    assert exports.wrong_verdicts(tmp_path, bugs) == []


@pytest.mark.nightly
@some_or_all
def test_the_bugs_of_timers_and_files(tmp_path, monkeypatch, every):
    """The searches for these bugs are long, so `test_scheduler_timers.py` has them at night."""
    bugs = []
    for code, declarations, name, steps, rule in WRONG[::every]:
        monkeypatch.setenv("CRON_BUG", name)
        found = machine_findings.played("scheduler", code, declarations, story_of(code, steps))
        assert found.rule == rule, (code, name)
        assert machine_findings.pasted(found) == found.session[-1].outcome, (code, name)
        bugs.append(bug_of(found, name))
    monkeypatch.delenv("CRON_BUG")

    assert exports.wrong_verdicts(tmp_path, bugs) == []


@needs_switches
@pytest.mark.nightly
def test_the_races(tmp_path):
    bugs = []
    for name, (broken, fixed, plan, _) in RACES.items():
        if name == "timers":  # it has no test, as is shown below
            continue
        found = races.demonstrated("scheduler", broken, plan)
        source = findings.source_of(found)
        fixed_source = findings.source_of(found, (broken.__name__, fixed.__name__))
        bugs.append(exports.Bug(name, source, [racing.__name__], fixed_source=fixed_source))

    assert exports.wrong_verdicts(tmp_path, bugs) == []


@needs_switches
def test_a_race_of_timer_threads_has_no_test():
    """A script's virtual time for the threads would also hold up the two callers."""
    broken, _, plan, _ = RACES["timers"]
    found = races.demonstrated("scheduler", broken, plan)

    assert races.checker("scheduler", broken)[1].has_threads
    assert (found.rule, found.test) == ("serializable", None)


class LocksTwice(racing.LocksTwice):
    def _locked(self):
        return self.lock


@needs_switches
def test_a_race_at_the_second_visit_of_a_line_has_no_test():
    """The tick takes its lock twice, and a script can stop only at the first visit of a place."""
    plan = Plan(DUE, (TICK,), (Operation("remove", ("a",)),), gaps=(0,))
    found = races.demonstrated("scheduler", LocksTwice, plan)
    (switch,) = races.violation_of("scheduler", LocksTwice, plan).facts.played.course.switches

    assert (switch.line.code, switch.spot) == ("return self.lock", None)
    assert (found.rule, found.test) == ("serializable", None)
