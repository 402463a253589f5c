"""A search finds each bug, and its exported test gives the verdict of a replay."""

import pytest

from fuzzfarm.targets.kit.races import threads
from fuzzfarm.targets.scheduler import reference
from fuzzfarm.targets.scheduler.reference import faults
from fuzzfarm.targets.scheduler.tests import racing, samples, shapes, timers, wrapped
from fuzzfarm.targets.scheduler.tests.test_scheduler_faults_as_code import STORIES
from fuzzfarm.targets.scheduler.tests.test_scheduler_races import RACES
from fuzzfarm.targets.scheduler.tests.test_scheduler_timers import WRONG, story_of
from fuzzfarm.targets.tests import exports, findings, machine_findings, machines, races

pytestmark = pytest.mark.integration

MODULES = [module.__name__ for module in (reference, samples, shapes, timers, wrapped)]
NEEDS = {
    "days-both": "days=either",
    "weekday-seven": "syntax=sunday-7",
    "step-from-lowest": "syntax=open-steps",
    "slots-pile-up": "missed=once",
    "next-from-slot": "missed=once",
    "restart-skips": "missed=once",
}
"""The declarations without which an injected bug is a choice that correct code may make."""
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


def searched(code, declarations):
    """Return the first finding. A search without the declarations must have none."""
    if declarations:
        machines.run(machine_findings.machine_of("scheduler", code)[0], 5, 1)
    return machine_findings.searched("scheduler", code, declarations, examples=500)


def bug_of(found, name):
    assert found.test is not None, (name, found)
    return exports.Bug(name, findings.source_of(found), MODULES, {"$CRON_BUG": name})


def test_the_injected_bugs(tmp_path, monkeypatch):
    bugs = []
    for name in STORIES:
        monkeypatch.setenv("CRON_BUG", name)
        code = wrapped.next_time if name in faults.CRON else wrapped.Jobs
        bugs.append(bug_of(searched(code, NEEDS.get(name, "")), name))
    monkeypatch.delenv("CRON_BUG")

    assert exports.wrong_verdicts(tmp_path, bugs) == []


def test_the_bugs_of_functions_and_ticks(tmp_path, monkeypatch):
    bugs = []
    for code, declarations, fix in FIXES:
        found = searched(code, declarations)
        fixed = findings.source_of(found, (code.__name__, fix))
        bugs.append(bug_of(found, code.__name__)._replace(fixed_source=fixed))
    for code, declarations, name in OF_SHAPES:
        monkeypatch.setenv("CRON_BUG", name)
        bugs.append(bug_of(searched(code, declarations), name))
    monkeypatch.delenv("CRON_BUG")

    assert exports.wrong_verdicts(tmp_path, bugs) == []


def test_the_bugs_of_timers_and_files(tmp_path, monkeypatch):
    """The searches for these bugs are long, so `test_scheduler_timers.py` has them at night."""
    bugs = []
    for code, declarations, name, steps, rule in WRONG:
        monkeypatch.setenv("CRON_BUG", name)
        found = machine_findings.played("scheduler", code, declarations, story_of(code, steps))
        assert found.rule == rule, (code, name)
        assert machine_findings.pasted(found) == found.session[-1].outcome, (code, name)
        bugs.append(bug_of(found, name))
    monkeypatch.delenv("CRON_BUG")

    assert exports.wrong_verdicts(tmp_path, bugs) == []


@pytest.mark.skipif(not threads.can_choose_switches(), reason="needs Linux")
def test_the_races(tmp_path):
    bugs = []
    for name in ("runs twice", "added in a tick", "tasks"):
        broken, fixed, plan, _ = RACES[name]
        found = races.demonstrated("scheduler", broken, plan)
        source = findings.source_of(found)
        fixed_source = findings.source_of(found, (broken.__name__, fixed.__name__))
        bugs.append(exports.Bug(name, source, [racing.__name__], fixed_source=fixed_source))

    assert exports.wrong_verdicts(tmp_path, bugs) == []
