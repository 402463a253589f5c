"""A job that makes no progress is ended and reported as not tested, and a hang stays a crash."""

import subprocess
import sys
import types

import pytest

from fuzzfarm.harness.runs import stalls
from fuzzfarm.harness.tests import farm as farms
from fuzzfarm.harness.tests.projects import write_target
from fuzzfarm.harness.workers.protocol import pauses
from fuzzfarm.harness.workers.protocol.messages import Loading
from fuzzfarm.harness.workers.timing import activities

IMPATIENT = """
import sys
from fuzzfarm.harness.runs import stalls
stalls.MARGIN_S = 3
from fuzzfarm.harness.cli import main
sys.exit(main())
"""
ENDLESS_MUTATOR = """
def check(data, subject):
    return len(data) > 3

def mutate(data, most, rng):
    while True:
        pass
"""
DOZING = """
import time

def check(data, subject):
    while len(data) > 2:  # it keeps reporting, and its CPU time reaches the timeout only late
        end = time.process_time() + 0.03
        while time.process_time() < end:
            pass
        time.sleep(0.5)
"""


class Job:
    """A running job, and the clock by which it is watched."""

    def __init__(self, monkeypatch, timeout_s=5.0):
        self.now_s, self.over, self.ready = 0.0, False, True
        self.totals = types.SimpleNamespace(executions=0)
        self.starved_s = 0.0
        self.worker = types.SimpleNamespace(
            paused=False,
            timeout_s=0.0,
            folder="job",
            executions=lambda: 0,
            starved_s=lambda: {1: self.starved_s},
        )
        check = types.SimpleNamespace(timeout_s=timeout_s)
        self.job = types.SimpleNamespace(selected=types.SimpleNamespace(check=check))
        self.watch = stalls.StallWatch()
        monkeypatch.setattr(stalls, "time", types.SimpleNamespace(monotonic=lambda: self.now_s))
        monkeypatch.setattr(stalls, "MARGIN_S", 30)

    def ends_after(self, each_second):
        for _ in range(1000):
            if self.watch.cause(self):
                return self.now_s
            self.now_s += 1
            each_second(self)
        return None


def execute(job):
    job.totals.executions += 1


def pause_half(job):
    job.worker.paused = job.now_s % 2 == 1


def starve_mostly(job):
    job.starved_s += 0.75


def wait_for_server(job):
    job.watch.receive(job, Loading(False))


@pytest.mark.parametrize(
    ("each_second", "end_s"),
    [(id, 40), (pause_half, 80), (starve_mostly, 160), (execute, None), (wait_for_server, None)],
)
def test_only_a_jobs_own_time_without_progress_counts(monkeypatch, each_second, end_s):
    assert Job(monkeypatch).ends_after(each_second) == end_s


def test_a_long_timeout_of_one_input_extends_the_limit(monkeypatch):
    assert Job(monkeypatch, timeout_s=300).ends_after(id) == 630


def test_a_workers_stopwatch_leaves_out_its_pauses(tmp_path, monkeypatch):
    clock = types.SimpleNamespace(now_s=100.0)
    monkeypatch.setattr(activities, "now_s", lambda: clock.now_s)
    pauses.write(tmp_path, 7.0)
    stopwatch = activities.Stopwatch()
    stopwatch.start(str(tmp_path))
    clock.now_s += 10
    pauses.write(tmp_path, 11.0)

    assert stopwatch.elapsed_s() == 6


def run_impatiently(project, monkeypatch):
    monkeypatch.setattr(farms, "COMMAND", IMPATIENT)
    farm = farms.Farm(project.folder / ".fuzz", project.folder)
    return farm, farm.fuzz("run", "mine", "--executions", "5000", "--jobs", "1")


@pytest.mark.nightly
def test_a_job_with_an_endless_mutator_is_not_tested(tmp_path, monkeypatch):
    checks = "{'c': Fuzz('mine.code:check', 'c', mutate='mine.code:mutate', timeout_s=0.5)}"
    farm, done = run_impatiently(write_target(tmp_path, checks, ENDLESS_MUTATOR), monkeypatch)

    assert done.code == 3, done.stdout + done.stderr
    assert "it made no progress for" in done.stdout
    assert not farm.crashes
    assert farm.wait_until_alone(farms.PATIENCE_S) == []


@pytest.mark.integration
def test_a_hang_that_only_the_watchdog_notices_is_a_crash(tmp_path, monkeypatch):
    checks = "{'c': Fuzz('mine.code:check', 'c', timeout_s=1)}"
    farm, done = run_impatiently(write_target(tmp_path, checks, DOZING), monkeypatch)

    assert done.code == 1, done.stdout + done.stderr
    assert [crash["kind"] for crash in farm.crashes.values()] == ["hang"]


@pytest.mark.integration
@pytest.mark.skipif(sys.platform != "linux", reason="it reads the signal masks from /proc")
def test_a_program_of_the_fuzzed_code_has_the_usual_blocked_and_ignored_signals(farm):
    command = ["grep", "-E", "^Sig(Blk|Ign)", "/proc/self/status"]
    usual = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    (farm.project / "shell.py").write_text(
        "import subprocess\n\n"
        "def masks(name: str):\n"
        f"    found = subprocess.run({command}, capture_output=True, text=True).stdout\n"
        f"    assert found == {usual!r}, found\n"
    )
    done = farm.fuzz("run", "shell:masks", "--executions", "20", "--jobs", "1")

    assert done.code == 0, done.stdout + done.stderr
