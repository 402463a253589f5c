"""A job's history: its file, the comparison of a run with it, and the shares that follow."""

import dataclasses
import json

import pytest

from fuzzfarm.harness.corpora import history_files
from fuzzfarm.harness.corpora.code_changes import ChangeNearness
from fuzzfarm.harness.corpora.corpora import Corpora, history_path
from fuzzfarm.harness.corpora.history import MOST_DISCOVERIES, MOST_RUNS, Discovery, History, merged
from fuzzfarm.harness.corpora.priorities import Standing, Yield, factors, is_saturated, yield_of
from fuzzfarm.harness.corpora.tests.histories import entry, history_of, saturated
from fuzzfarm.harness.jobs.plan import make_jobs
from fuzzfarm.harness.runs.job_history import JobHistory, trend_of
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.targets.discovery.registry import discover

SHORT = {"cpu_s": 2.0, "active_s": 2.0, "executions": 100}


def test_the_file_of_an_older_version_is_continued(tmp_path):
    old = {"code": "c", "executions": 90, "active_s": 9, "edges": 5, "discoveries": [[20, 2, 5]]}
    (tmp_path / "file").write_text(json.dumps(old))
    history = history_files.read(tmp_path / "file")
    assert (history.active_s, history.quiet_s, history.runs) == (9, 7, [])


def test_a_year_of_runs_stays_small(tmp_path):
    found = [Discovery(10**9, 1e5, 10**4)] * MOST_DISCOVERIES
    history_files.update(tmp_path / "file", history_of(*map(entry, range(365)), discoveries=found))
    assert history_files.read(tmp_path / "file").runs == [*map(entry, range(365 - MOST_RUNS, 365))]
    assert (tmp_path / "file").stat().st_size < 20_000


def test_merging_counts_each_run_once():
    left, right = history_of(entry(0), entry(1)), history_of(entry(0), entry(2))
    both = merged(left, right)
    assert both == merged(right, left) == merged(both, left) == merged(right, both) == saturated()
    year = history_of(*map(entry, range(365)))
    assert merged(left, dataclasses.replace(year, runs=year.runs[-MOST_RUNS:])).active_s == 365 * 60


@pytest.mark.parametrize(
    ("later", "is_changed", "expected"),
    [
        ([entry(1, 10)], False, {"lost_coverage"}),
        ([entry(1, 0)], False, {"lost_coverage"}),
        ([entry(1, 10, **SHORT)], True, {"lost_coverage"}),
        ([entry(1), entry(2, 10, **SHORT)], False, {"lost_coverage"}),
        ([entry(1, 10), entry(2, 10)], False, {"lost_coverage"}),
        ([entry(1, 80)], True, set()),
        ([entry(1, 10, **SHORT)], False, set()),
        ([entry(1, 10, loaded_edges=None, **SHORT)], True, set()),
        ([entry(1, executions=600)], True, {"lost_speed"}),
        ([entry(1, executions=6000, cpu_s=6.0)], False, set()),
        ([entry(1), entry(2)], True, {"saturated"}),
        ([entry(1), entry(2, new_crashes=1)], False, set()),
    ],
)
def test_a_run_is_compared_only_with_what_it_had_time_for(later, is_changed, expected):
    trend = trend_of(history_of(entry(0), *later), is_changed=is_changed)
    assert {name for name, value in trend.items() if value is True} == expected


@pytest.mark.parametrize(
    ("history", "change", "expected"),
    [
        (history_of(), ChangeNearness.NONE, Yield.UNKNOWN),
        (history_of(entry(0, 0), entry(1, 0)), ChangeNearness.NONE, Yield.UNKNOWN),
        (history_of(entry(0)), ChangeNearness.NONE, Yield.FINDING),
        (history_of(entry(0), entry(1, executions=9)), ChangeNearness.NONE, Yield.QUIET),
        (saturated(), ChangeNearness.PACKAGE, Yield.SATURATED),
        (saturated(), ChangeNearness.OWN_FILE, Yield.QUIET),
    ],
)
def test_only_visible_and_ample_effort_saturates_a_job(history, change, expected):
    assert yield_of(history, change) is expected


@pytest.mark.parametrize("count", [1, 7, 100])
def test_saturated_jobs_share_a_tenth_while_another_yields(count):
    first, *others = factors([Standing(Yield.FINDING), *[Standing(Yield.SATURATED)] * count])
    assert sum(others) / (first + sum(others)) == pytest.approx(0.1)


def test_changed_code_gets_more_even_if_all_jobs_are_saturated():
    assert factors([Standing(Yield.SATURATED, change) for change in ChangeNearness]) == [1, 2, 4]


@pytest.mark.parametrize(
    ("quiet", "states", "expected"),
    [(578, 0, False), (20_000, 0, True), (20_000, 9, False), (200_000, 9, True)],
)
def test_saturation_needs_more_evidence_for_a_state_machine(tmp_path, quiet, states, expected):
    history = History(quiet + 10, 120.0, 50, last_find=Discovery(10, 1.0, 50), states=states)
    history_files.update(tmp_path / "file", history)
    assert is_saturated(history_files.read(tmp_path / "file")) == expected


@pytest.mark.parametrize(("selection", "expected"), [("kv:machine", False), ("resp:parse", True)])
def test_a_machine_needs_more_evidence_even_if_its_history_has_no_states(
    tmp_path, selection, expected
):
    home, target = open_home(tmp_path), selection.partition(":")[0]
    (job,), _ = make_jobs([f"{selection}@reference"], discover(names=[target]), home, (), 1)
    corpus = Corpora(home, "run").of(job)
    stored = History(6000, 120.0, 50, last_find=Discovery(10, 1.0, 50))
    history_files.update(history_path(job, corpus), stored)
    assert is_saturated(JobHistory(job, corpus).earlier) == expected


@pytest.mark.parametrize("find", [{"edges": 200, "new_edges": 100}, {"new_crashes": 1}])
def test_merging_keeps_the_finds_of_the_machine_that_ended_first(find):
    lucky = history_of(entry(0), entry(1)._replace(**find))
    lucky.edges = lucky.runs[-1].edges
    lucky.note_find()
    quiet = history_of(entry(0), entry(2), entry(3))
    assert is_saturated(quiet)
    both = merged(lucky, quiet)
    assert both == merged(quiet, lucky) == merged(both, lucky) == merged(quiet, both)
    assert both.edges == lucky.edges
    assert not is_saturated(both)
