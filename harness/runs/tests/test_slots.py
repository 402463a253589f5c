"""A job is started only if there is time for it to do work."""

from __future__ import annotations

import pathlib
import re

import pytest

from fuzzfarm.harness.jobs.plan import make_jobs
from fuzzfarm.harness.runs.slots import shortest
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.tests.examples import CLEAN
from fuzzfarm.harness.tests.farm import Example, Farm, write_project
from fuzzfarm.targets.discovery.registry import discover

SLOW = f"""
    import threading
    threading.Event().wait(3.0)
{CLEAN}"""
MANY = 12


def test_jobs_that_run_to_their_end_start_with_the_shortest(tmp_path: pathlib.Path) -> None:
    server = "@tcp://127.0.0.1:1"
    names = [
        f"kv:stress{server}",
        f"kv:agree{server}",
        "resp:parse@reference",
        f"kv:bursts{server}",
    ]
    jobs = [make_jobs([name], discover(), Home(tmp_path), (), 1)[0][0] for name in names]
    assert [shortest(dict(enumerate(jobs[:end]))) for end in range(5)] == [[], [0], [1], [2], [3]]


@pytest.mark.nightly
def test_a_job_that_begins_gets_to_work(tmp_path: pathlib.Path) -> None:
    """If the budget cannot start every job, the rest are counted once and are not tested."""
    examples = {f"slow{number}": Example(SLOW) for number in range(MANY)}
    farm = Farm(tmp_path / "home", write_project(tmp_path / "project", examples))
    done = farm.fuzz("run", "slow*", "--seconds", "15", "--jobs", "1")
    assert done.code == 3, done.stdout
    finished = farm.said("JobFinished")
    begun = {event["job"] for event in farm.said("JobStarted")}
    assert 1 <= len(begun) < MANY
    assert {event["job"] for event in finished} == begun
    assert all(event["executions"] > 0 for event in finished)
    (rest,) = re.findall(r"^(\d+) of 12 jobs did not start in time: ", done.stdout, re.MULTILINE)
    assert int(rest) == MANY - len(begun)


@pytest.mark.integration
def test_executions_count_even_if_the_worker_could_not_report_them(tmp_path: pathlib.Path) -> None:
    """The last execution stops the whole process, so the worker sends no further report."""
    code = f"""
    import itertools, os, pathlib, signal
    def make():
        numbers = itertools.count(1)
        def read(data):
            if next(numbers) == 7:
                pathlib.Path({str(tmp_path / "stopped")!r}).touch()
                os.kill(os.getpid(), signal.SIGSTOP)
        return read
    """
    farm = Farm(tmp_path / "home", write_project(tmp_path / "project", {"mute": Example(code)}))
    farm.hunt("run", "mute", "--jobs", "1", until=(tmp_path / "stopped").exists)
    assert farm.said("JobFinished")[0]["executions"] >= 7


@pytest.mark.nightly
def test_a_suite_is_never_paused_for_another(tmp_path: pathlib.Path) -> None:
    """A suite's thresholds are in wall-clock seconds, which a pause would inflate."""
    farm = Farm(tmp_path / "home", tmp_path)
    suites = ("mysql_proxy:statistics", "mysql_proxy:statistics@reference+cap-overshoots")
    farm.fuzz("run", *suites, "--jobs", "1", "--scale", "0.05")
    first, second = farm.said("JobStarted")
    own = [it["active_s"] for it in farm.said("SuiteTestFinished") if it["job"] == first["job"]]
    assert second["time_s"] - first["time_s"] >= sum(own) > 0
