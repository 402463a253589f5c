"""`--until-plateau` stops the jobs that find nothing new, and gives their cores to the others."""

import json

import pytest

from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.runs.plateau import Lull
from fuzzfarm.harness.tests.projects import Run, write_target
from fuzzfarm.targets.support.errors import FarmError

CHECKS = "{name: Fuzz(f'mine.code:{name}', 'a check') for name in ('flat', 'steep')}"
STEPS = 400
# `steep` reaches one more branch at a time, until its second lane has run for a while.
CODE = """
import pathlib, time
JOBS = pathlib.Path(__file__).parents[2] / ".fuzz/runs"
STATE = {"step": 0, "left": 3}
def flat(data, subject):
    time.sleep(0.02)
    return 1 if data else 0
def steep(data, subject):
    STATE["left"] -= any(JOBS.glob("*/jobs/*steep*-2"))
    if STATE["left"] > 0:
        STATE["step"] += 1
    time.sleep(0.3)
    step = STATE["step"]
""" + "".join(f"    if step == {step}: return {step}\n" for step in range(STEPS))


def test_a_lull_ends_with_a_branch_or_a_crash_but_not_with_a_hit_count():
    lull = Lull()
    assert lull.length_s(1.0, edges=5, features=9, others=0) == 0
    assert lull.length_s(3.0, edges=5, features=20, others=0) == 2
    assert lull.length_s(4.0, edges=5, features=20, others=1) == 0
    assert lull.length_s(9.0, edges=6, features=21, others=1) == 0


def test_without_branches_a_new_feature_ends_a_lull():
    lull = Lull()
    assert lull.length_s(2.0, edges=0, features=0, others=0) == 2
    assert lull.length_s(3.0, edges=0, features=1, others=0) == 0


@pytest.mark.parametrize("seconds", [0, -1, 0.5, float("inf"), float("nan"), "5m", True])
def test_a_bad_duration_is_rejected(seconds):
    with pytest.raises(FarmError, match=r"until.plateau"):
        RunRequest(until_plateau=seconds)


@pytest.mark.integration
def test_a_stopped_job_leaves_its_core_to_the_other_and_the_run_ends_by_itself(tmp_path):
    project = write_target(tmp_path, CHECKS, CODE)
    done = project.command("run", "mine", "--until-plateau", "15s", "--jobs", "2", "--json")
    run = Run(done.returncode, [json.loads(line) for line in done.stdout.splitlines()])
    assert (run.code, run.events[-1]["reason"]) == (0, "plateau"), done.stderr
    assert run.events[0]["budget_s"] > 3600
    stops = [it["job"] for it in run.of("Noticed") if "plateau" in it["message"]]
    assert stops == ["mine:flat@own", "mine:steep@own"]
    ends = {it["job"]: it for it in run.of("JobFinished")}
    assert set(ends) == {*stops, "mine:steep@own#2"}
    assert {end["plateau_s"] for end in ends.values()} == {15}
    assert ends["mine:steep@own"]["fuzzed_s"] > ends["mine:steep@own"]["active_s"]
    assert not run.of("WorkerDied")


@pytest.mark.nightly
def test_every_test_of_a_suite_runs_before_the_suite_stops(tmp_path):
    project = write_target(tmp_path, "{}", "")
    test = "@given(st.booleans())\ndef test_{}(flag):\n    time.sleep(0.5)\n"
    text = "import time\nfrom hypothesis import given, strategies as st\n"
    (project.folder / "test_slow.py").write_text(text + "".join(map(test.format, range(8))))
    done = project.command("run", "test_slow.py", "--until-plateau", "1", "--jobs", "1")
    assert "ran no test case" not in done.stdout
    assert ", stopped at a plateau\n" in done.stdout
    assert "because each job had reached a plateau or its end\n" in done.stdout
