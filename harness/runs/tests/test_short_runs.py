"""A short run shares its time among its targets, and starts only the jobs that it can test."""

import collections
from types import SimpleNamespace

import pytest

from fuzzfarm.harness.planning.modes import GATE
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.runs import short_runs
from fuzzfarm.harness.tests.farm import ROOT, Farm

MINUTE = Options("run", (), budget_s=60.0, seed=1, parallel=1, command="")
EIGHT = ("resp", "sql", "path", "mysql", "wasm", "kv", "gossip", "scheduler")


def job_of(target, *, is_reference=False, can_pause=True):
    job = SimpleNamespace(
        selected=SimpleNamespace(found=SimpleNamespace(name=target)),
        engine=SimpleNamespace(capabilities=SimpleNamespace(can_pause=can_pause)),
        is_reference=is_reference,
    )
    totals = SimpleNamespace(executions=0)
    return SimpleNamespace(job=job, started=False, start_s=None, waited_s=0.0, totals=totals)


def simulated(jobs, executions_per_s):
    """Return the time of each job that starts, in order. Each start takes a second."""
    ran_s = collections.defaultdict(float)
    run = short_runs.ShortRun(jobs, MINUTE, lambda index: ran_s.get(index, 0.0))
    left_s = MINUTE.budget_s
    while left_s > 0:
        index, *_ = run.preferred(range(len(jobs)))
        running = jobs[index]
        if not running.started:
            running.started, running.start_s = True, 1.0
            left_s -= 1
        ran_s[index] += 0.25
        left_s -= 0.25
        running.totals.executions += executions_per_s[running.job.selected.found.name] / 4
    return ran_s


def test_each_target_gets_its_share_and_each_job_a_real_test():
    jobs = [job_of(target) for target in ("many", "slow") for _ in range(50)]
    *finished, _ = simulated(jobs, {"many": 1000, "slow": 4}).items()
    many = [ran_s for index, ran_s in finished if index < 50]
    slow = [ran_s for index, ran_s in finished if index >= 50]
    assert (set(many), set(slow)) == ({short_runs.LEAST_S}, {short_runs.MOST_S})
    assert sum(many) + len(many) == pytest.approx(sum(slow) + len(slow), abs=4)


def test_references_and_suites_start_last():
    jobs = [job_of("a", can_pause=False), job_of("a", is_reference=True), job_of("a")]
    assert [*simulated(jobs, {"a": 1000})] == [2, 1, 0]


@pytest.mark.parametrize(
    ("targets", "changes", "is_short"),
    [
        ("ab" * 20, {}, True),
        ("a" * 40, {}, False),
        ("ab" * 5, {}, False),
        ("ab" * 20, {"executions": 100}, False),
        ("ab" * 20, {"mode": GATE}, False),
    ],
)
def test_only_a_crowded_run_of_several_targets_is_short(targets, changes, is_short):
    options = Options("run", (), 60.0, 1, 1, "", **changes)
    assert short_runs.is_short([job_of(name).job for name in targets], options) is is_short


@pytest.mark.nightly
def test_all_eight_targets_have_a_row_and_the_first_does_not_take_all_slots(tmp_path):
    farm = Farm(tmp_path / "home", ROOT)
    done = farm.fuzz("run", *EIGHT, "--seconds", "15", "--jobs", "2", "--fail-on", "nothing")
    assert done.code == 3, done.stdout + done.stderr
    rows = [line.partition(":")[0] for line in done.stdout.splitlines()]
    shared = [target for target in EIGHT if target != "gossip"]  # which has only one job
    assert [*dict.fromkeys(row for row in rows if row in EIGHT)] == shared
    assert "gossip:" in done.stdout
    started = dict.fromkeys(event["job"] for event in farm.said("JobStarted"))
    # Near the end, a target that is already imported may go before one that is slow to import.
    first = [job.partition(":")[0] for job in started][:4]
    assert len(set(first)) >= min(len(first), 2), started
