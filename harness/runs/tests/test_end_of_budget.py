"""A failure at the end of the budget is confirmed, or else stored as unconfirmed, and never lost.

Each test ends the budget when the failure has happened, so none depends on the machine's speed.
"""

import dataclasses
import shutil
import subprocess
import textwrap
import types

import pytest

from fuzzfarm.harness.jobs.plan import make_jobs
from fuzzfarm.harness.runs.confirmation import overtime
from fuzzfarm.harness.runs.confirmation.findings import Findings
from fuzzfarm.harness.runs.confirmation.reproduction import Trials
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests import farm as farms
from fuzzfarm.harness.tests.farm import PATIENCE_S, Farm
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.frontends.cluster.tests import test_search
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require
from fuzzfarm.targets.support import deadlines

ENDING = """
import glob, sys
from fuzzfarm.harness.runs.confirmation import overtime
from fuzzfarm.harness.runs import slots

def left_s(self, reserve_s=0.0):
    if glob.glob({mark!r}):
        self.budget_s = min(self.budget_s, self.passed_s())
    return usual(self, reserve_s)

usual, slots.Slots.left_s = slots.Slots.left_s, left_s
overtime.OVERTIME_S = {overtime_s}
from fuzzfarm.harness.cli import main
sys.exit(main())
"""
SLOW_START = r"""
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* A replay, whose last argument is the file `candidate`, ends the budget and starts slowly. */
int LLVMFuzzerInitialize(int *count, char ***arguments) {
  if (strstr((*arguments)[*count - 1], "candidate")) {
    close(creat(MARK, 0600));
    sleep(2);
  }
  return 0;
}
__attribute__((noinline)) void first_bug(void) { abort(); }
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  if (size == 9 && !memcmp(data, "the first", 9)) first_bug();
  return 0;
}
"""


@pytest.fixture
def farm(tmp_path):
    (tmp_path / "marks").mkdir()
    (tmp_path / "project" / "seeds").mkdir(parents=True)
    settings = f'[tool.fuzzfarm.sandbox]\nwrite = ["{tmp_path}/marks"]\n'
    (tmp_path / "project" / "pyproject.toml").write_text(settings)
    (tmp_path / "project" / "seeds" / "passing").write_text("fine")
    (tmp_path / "project" / "seeds" / "failing").write_text("the first")
    farm = Farm(tmp_path / "home", tmp_path / "project")
    yield farm
    assert farm.wait_until_alone(PATIENCE_S) == []


def marker_file(farm):
    return farm.project.with_name("marks") / "failed"


def run_until_marked(farm, *arguments, overtime_s=120):
    """Run with a budget that ends as soon as the code under test has created the mark."""
    code = ENDING.format(mark=str(marker_file(farm)), overtime_s=overtime_s)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(farms, "COMMAND", code.replace("{", "{{").replace("}", "}}"))
        return farm.fuzz("run", *arguments, "--seeds", "seeds", "--jobs", "1", "--minutes", "4")


def harness(farm, body):
    code = f"""\
import pathlib, sys, time
import atheris

MARK = pathlib.Path({str(marker_file(farm))!r})

def test(data):
    if data == b"the first":
{textwrap.indent(body, " " * 8)}

atheris.Setup(sys.argv, test)
atheris.Fuzz()
"""
    (farm.project / "fuzz_it.py").write_text(code)
    return "fuzz_it.py"


@pytest.fixture
def binary(farm):
    require("clang")
    (farm.project / "slow.c").write_text(SLOW_START)
    flags = ["-g", "-fsanitize=fuzzer,address", f'-DMARK="{marker_file(farm)}"']
    subprocess.run(["clang", *flags, "slow.c", "-o", "slow"], cwd=farm.project, check=True)
    return "./slow"


@pytest.mark.parametrize(
    "variables",
    [pytest.param({}, marks=pytest.mark.nightly), {"FUZZ_NO_PRELOAD": "1"}],
    ids=["library", "plain"],
)
@pytest.mark.integration
def test_a_native_crash_that_is_being_replayed_is_confirmed(farm, binary, variables):
    farm = dataclasses.replace(farm, variables=variables)
    done = run_until_marked(farm, binary)
    assert done.code == 1, done.stdout + done.stderr
    (crash,) = farm.crashes.values()
    assert (crash["state"], "first_bug" in crash["title"]) == ("confirmed", True)
    assert farm.said("RunFinished")[0]["reason"] == "budget"


@pytest.mark.nightly
def test_a_native_crash_without_time_for_a_replay_is_stored_under_its_real_name(farm, binary):
    done = run_until_marked(farm, binary, overtime_s=0)
    assert done.code == 3, done.stdout + done.stderr
    ((name, crash),) = farm.crashes.items()
    assert (crash["state"], "first_bug" in crash["title"]) == ("new", True)
    assert f"`triage verify {name}`" in done.stderr
    assert farm.triage("verify", name, "--times", "1").code == 1
    assert {it: record["state"] for it, record in farm.crashes.items()} == {name: "confirmed"}


@pytest.mark.integration
def test_the_next_run_confirms_an_unconfirmed_crash(farm):
    # Only the replay is slow and ends the budget, because it comes after the worker's failure.
    seen, slow = (marker_file(farm).with_name(name) for name in ("seen", "slow"))
    slow.touch()
    is_slow = f"pathlib.Path('{seen}').exists() and pathlib.Path('{slow}').exists()"
    body = f"if {is_slow}: MARK.touch(); time.sleep(3600)\n"
    selection = harness(farm, f"{body}pathlib.Path('{seen}').touch()\nraise KeyError")
    assert run_until_marked(farm, selection, overtime_s=0).code == 3
    assert [it["state"] for it in farm.said("CrashFound")] == ["unconfirmed"]
    slow.unlink()
    assert farm.fuzz("run", selection, "--executions", "1").code == 1
    assert [it["state"] for it in farm.crashes.values()] == ["confirmed"]


@pytest.mark.parametrize(
    ("ending", "code", "titles"),
    [
        pytest.param("pass", 0, [], id="passing"),
        pytest.param("raise KeyError", 1, ["KeyError"], id="failing", marks=pytest.mark.nightly),
    ],
)
@pytest.mark.parametrize("judge", ["run", pytest.param("verify", marks=pytest.mark.nightly)])
@pytest.mark.integration
def test_an_unfinished_input_is_stored_until_a_replay_judges_it(farm, judge, ending, code, titles):
    slow = marker_file(farm).with_name("slow")
    slow.touch()
    body = f"if pathlib.Path('{slow}').exists(): time.sleep(1.5); MARK.touch(); time.sleep(3600)"
    selection = harness(farm, f"{body}\n{ending}")
    done = run_until_marked(farm, selection, "-timeout=3000", overtime_s=0)
    assert done.code == 3, done.stdout + done.stderr
    ((name, crash),) = farm.crashes.items()
    assert (crash["title"].partition(":")[0], name in done.stderr) == ("unfinished input", True)
    slow.unlink()
    if judge == "run":
        done = farm.fuzz("run", selection, "-timeout=3000", "--executions", "1")
    else:
        done = farm.triage("verify", name)
    assert done.code == code, done.stdout + done.stderr
    assert [crash["title"].split()[0] for crash in farm.crashes.values()] == titles


@pytest.mark.parametrize(
    ("state", "end_s"),
    [
        ({}, 10.3),
        ({"is_shortening": True}, 12.5),
        ({"urgent": 1}, 10 + deadlines.scaled(120.0)),
        ({"urgent": 1, "is_bounded": True}, 10.3),
        ({"urgent": 1, "is_interrupted": True}, 1.0),
    ],
)
def test_replays_end_soon_unless_they_decide_the_result_of_a_whole_run(monkeypatch, state, end_s):
    state = {"urgent": 0, "is_shortening": False, "is_interrupted": False, **state}
    clock = types.SimpleNamespace(monotonic=lambda: 0.0)
    monkeypatch.setattr(overtime, "time", clock)
    extra = overtime.Overtime(left_s=10.0, is_bounded=state.pop("is_bounded", False))
    assert not extra.is_over(**state)
    clock.monotonic = lambda: end_s - 0.01
    assert not extra.is_over(**state)
    clock.monotonic = lambda: end_s + 0.01
    assert extra.is_over(**state)


@pytest.mark.nightly
def test_a_hang_that_began_before_the_end_is_found(farm):
    selection = harness(farm, "time.sleep(1.5)\nMARK.touch()\nwhile True: pass")
    done = run_until_marked(farm, selection, "-timeout=2")
    assert done.code == 1, done.stdout + done.stderr
    assert [(it["kind"], it["state"]) for it in farm.said("CrashFound")] == [("hang", "confirmed")]


@pytest.mark.integration
def test_a_slow_input_that_passes_is_no_crash(farm):
    selection = harness(farm, "time.sleep(1.5)\nMARK.touch()\ntime.sleep(1)")
    done = run_until_marked(farm, selection, "-timeout=60")
    assert (done.code, farm.crashes) == (3, {}), done.stdout + done.stderr
    assert "it ran only 1 of 2 seeds" in done.stdout


@pytest.mark.integration
def test_a_regression_input_that_was_not_replayed_gives_no_verdict(farm):
    selection = harness(farm, "raise KeyError")
    assert farm.fuzz("run", selection, "--seeds", "seeds", "--executions", "5").code == 1
    (crash,) = farm.crashes
    assert farm.triage("keep", crash).code == 0
    (farm.project / "seeds" / "failing").unlink()
    shutil.rmtree(farm.home)
    harness(farm, "MARK.touch()\ntime.sleep(3600)")
    done = run_until_marked(farm, selection, overtime_s=0)
    assert done.code == 3, done.stdout + done.stderr
    assert f"1 regression input could not be replayed, such as {crash}" in done.stderr


@pytest.mark.nightly
def test_a_cluster_repeats_its_first_failing_trial_after_the_budget(farm):
    require("redis-server")
    (farm.project / "pyproject.toml").write_text(test_search.TABLE % test_search.FORGETS)
    code = ENDING.format(mark=f"{farm.home}/crashes/crash-*", overtime_s=120)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(farms, "COMMAND", code.replace("{", "{{").replace("}", "}}"))
        done = farm.fuzz("run", "cluster@mine", "--minutes", "4")
    assert (done.code, farm.said("RunFinished")[0]["reason"]) == (1, "budget")
    assert [it["state"] for it in farm.crashes.values()] == ["confirmed"]


@pytest.mark.integration
def test_a_generated_call_that_was_never_ranked_is_only_a_possible_bug(farm, monkeypatch):
    (farm.project / "shop.py").write_text("def price(item: str):\n    return item.upper()\n")
    monkeypatch.chdir(farm.project)
    data = b'{"program":1,"steps":[["call","shop:price",[null],{}]]}'
    home = open_home(farm.home)
    (job,), _ = make_jobs(["pyfunction:package@name://shop"], discover(), home, (), 1)
    trials = Trials(home.root / "trials", 1)
    findings = Findings(home, "run", trials, "")
    findings.resume(job, data, None)
    while trials.pending:
        list(findings.judge(trials.poll()))
        farms.pause(0.01)
    trials.abandon()
    (found,) = findings.found.values()
    assert (found.title.split()[0], found.is_optional) == ("AttributeError", True)
