"""When a run traces its crashes. The clock is simulated, and the tracing process is real."""

import dataclasses
import types

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.cause_groups import traces
from fuzzfarm.harness.jobs import replay_cases
from fuzzfarm.harness.jobs.plan import make_jobs
from fuzzfarm.harness.runs.group_evidence import Collector
from fuzzfarm.harness.runs.totals import Totals
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.farm import pause
from fuzzfarm.targets.discovery.registry import discover

PARSER = """
def normalize(sql):
    if sql.startswith("!"):
        return [][0]
    if sql.startswith("?"):
        return {}[0]
    return sql.upper()
"""


@pytest.fixture(scope="module")
def found(tmp_path_factory):
    """Return a state directory with two crashes of one subject, and their job."""
    home = open_home(tmp_path_factory.mktemp("home"))
    file = tmp_path_factory.mktemp("project") / "two_bugs.py"
    file.write_text(PARSER)
    (job,), _ = make_jobs([f"sql:total@{file}:normalize"], discover(names=["sql"]), home, (), 1)
    crashes = []
    with replay_cases.replaying(home, job) as replayer:
        for data in (b"!", b"?"):
            seen = replay_cases.occurrence(job, replayer.run(data).failure, data, "run", 1.0)
            crashes.append(store.record(home, dataclasses.replace(seen, failed=1, tries=1))[0])
    return home, job, crashes


def collector_at(found, folder, budget_s, passed_s, *, start_s=0.2, are_known=False):
    home, job, crashes = found
    places = types.SimpleNamespace(
        budget_s=budget_s,
        passed_s=lambda: passed_s,
        left_s=lambda: budget_s - passed_s,
        jobs=[types.SimpleNamespace(job=job, start_s=start_s, totals=Totals())],
    )
    jobs = {crash.id: job for crash in crashes}
    collector = Collector(home, folder, places, jobs, jobs if are_known else ())
    collector.poll()
    return collector


@pytest.mark.parametrize(("budget_s", "passed_s"), [(60, 50), (60, 59), (10, 9), (3600, 100)])
def test_most_of_a_run_is_left_to_fuzzing(found, tmp_path, budget_s, passed_s):
    assert not collector_at(found, tmp_path, budget_s, passed_s).running


def test_no_round_begins_that_the_import_would_use_up(found, tmp_path):
    assert not collector_at(found, tmp_path, 60, 53, start_s=6).running


def test_a_short_round_does_not_try_known_crashes_again(found, tmp_path):
    assert not collector_at(found, tmp_path, 40, 35.5, are_known=True).running


@pytest.mark.integration
@pytest.mark.parametrize("are_known", [False, True])
def test_the_last_round_stores_spectra_once(found, tmp_path, request, are_known):
    home, _, crashes = found
    for crash in crashes:
        request.addfinalizer((home.crash(crash.id) / traces.FILE).unlink)
    collector = collector_at(found, tmp_path / "first", 3600, 3571, are_known=are_known)
    assert collector.running
    while collector.running:
        pause(0.05)
        collector.poll()
    assert all(traces.load(home, crash).spectrum.jumps for crash in crashes)
    assert not collector_at(found, tmp_path / "second", 3600, 3571).running
