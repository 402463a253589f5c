"""Measuring the time that a process waited for a CPU."""

import os
import subprocess
import sys
import time
from collections.abc import Iterator

import psutil
import pytest

from fuzzfarm.harness.runs import health
from fuzzfarm.harness.tests import starvation
from fuzzfarm.harness.tests.farm import PATIENCE_S, Farm, finish, pause
from fuzzfarm.targets.support.platform.procfs import starved_s

SPIN = "import os; os.sched_setaffinity(0, {int(os.environ['CPU'])})\nwhile True: pass"
SLEEP = "import time; print(flush=True); time.sleep(3600)"


@pytest.fixture
def processes() -> Iterator[list[subprocess.Popen[bytes]]]:
    """Yield two busy processes that share one CPU, and one idle process."""
    environment = {**os.environ, "CPU": str(min(os.sched_getaffinity(0)))}
    several = [
        subprocess.Popen([sys.executable, "-c", code], env=environment, stdout=subprocess.PIPE)
        for code in (SPIN, SPIN, SLEEP)
    ]
    yield several
    for process in several:
        process.kill()
        process.communicate()


@pytest.mark.integration
def test_waiting_for_a_processor_is_distinguished_from_silence(
    processes: list[subprocess.Popen[bytes]],
) -> None:
    """Two processes that share a CPU each wait half of the time. A sleeping process never waits."""
    spinning, _, sleeping = processes
    assert sleeping.stdout is not None
    sleeping.stdout.readline()  # it has finished starting
    end_s = time.monotonic() + PATIENCE_S
    while psutil.Process(sleeping.pid).status() != psutil.STATUS_SLEEPING:
        assert time.monotonic() < end_s
        pause(0.02)
    before_s = (starved_s(spinning.pid), starved_s(sleeping.pid))
    while starved_s(spinning.pid) < before_s[0] + 0.3:
        assert time.monotonic() < end_s
        pause(0.02)
    assert starved_s(sleeping.pid) < before_s[1] + 0.1


def test_a_finished_process_has_no_waiting_time() -> None:
    """A process may have exited by the time it is inspected."""
    with subprocess.Popen([sys.executable, "-c", ""]) as process:
        process.wait()
    assert starved_s(process.pid) == 0.0


@pytest.mark.parametrize(
    ("facts", "reason"),
    [
        ({"executions": 40, "starved_s": 8.0}, "starved"),
        ({"executions": 900, "starved_s": 9.5}, "starved"),
        ({"executions": 900, "starved_s": 8.0}, None),
        ({"executions": 40, "starved_s": 2.0}, None),
        ({"executions": 40, "starved_s": 9.5, "has_work": False}, None),
        ({"executions": 900, "starved_s": 9.5, "other_lanes": 900}, None),
        ({"executions": 0, "other_lanes": 900}, None),
        ({"executions": 40, "starved_s": 8.0, "run_executions": 5000}, "starved"),
        ({"executions": 40, "starved_s": 0.28, "waited_s": 0.3, "run_executions": 5000}, None),
        ({"executions": 40, "starved_s": 0.28, "waited_s": 0.3, "run_executions": 40}, "starved"),
    ],
)
def test_few_executions_fail_the_health_check_only_for_lack_of_a_cpu(facts, reason):
    problem = health.check(health.HealthFacts(**{"waited_s": 10.0, **facts}))
    assert (problem and problem.reason) == reason


LIMITS = {
    "recorded test": """
from fuzzfarm.targets.frontends.pyfunction.programs.recording.time_limit import Overdue, limited
limit = limited(0.4)
""",
    "compared call": """
from fuzzfarm.harness.engines.programs.processes.observer import _Overdue as Overdue, _limited
limit = _limited(0.1)
""",
}
UNDER_LIMIT = """
from fuzzfarm.harness.tests.starvation import starve
import os, time
try:
    with limit:
        starve(0.6)
        print("starved", flush=True)
        time.sleep(100)
except Overdue:
    print("interrupted", flush=True)
os._exit(0)
"""


@pytest.mark.integration
@pytest.mark.parametrize("limit", LIMITS)
def test_a_time_limit_counts_sleep_but_no_wait_for_a_cpu(limit):
    with starvation.busy_core():
        command = [sys.executable, "-c", LIMITS[limit] + UNDER_LIMIT]
        done = subprocess.run(command, capture_output=True, text=True, check=True)
    assert done.stdout.split() == ["starved", "interrupted"]


@pytest.mark.nightly
@pytest.mark.alone
def test_a_run_that_other_processes_starve_does_not_pass(tmp_path):
    (tmp_path / "slow.py").write_text("def work(data: bytes):\n    return sum(range(300_000))\n")
    cpu = str(min(os.sched_getaffinity(0)))
    farm = Farm(tmp_path / "home", tmp_path, prefix=("taskset", "--cpu-list", cpu))
    spinning = []

    def starve():
        if farm.journals() and farm.said("JobReady") and not spinning:
            command, environment = [sys.executable, "-S", "-c", SPIN], {"CPU": cpu}
            spinning.extend(subprocess.Popen(command, env=environment) for _ in range(30))

    run = farm.start("run", "slow:work", "--seconds", "25", "--jobs", "1")
    try:
        while run.poll() is None:
            starve()
            pause(0.05)
    finally:
        for process in spinning:
            process.kill()
            process.wait()
    done = finish(run, 0.0)
    assert (done.code, "because it waited for a CPU" in done.stdout) == (3, True), done.stdout
