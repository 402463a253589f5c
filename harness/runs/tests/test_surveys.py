"""The survey at the end of a run keeps its time, saves what holds, and reports our own bugs."""

import contextlib
import tomllib

import pytest

from fuzzfarm.harness.tests import farm as farms
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.kit.feature_trials import Effort, FeatureTrials
from fuzzfarm.targets.kit.trials import Trial
from fuzzfarm.targets.kv import TARGET
from fuzzfarm.targets.kv.checks.concurrent import in_process
from fuzzfarm.targets.kv.tests import racing
from fuzzfarm.targets.tests import own_code
from fuzzfarm.targets.tests.contract_subjects import edited

pytestmark = pytest.mark.integration
SHORT = ("--executions", "100", "--jobs", "1")
BREAK_SURVEY = """
import sys

def break_it(event, arguments):
    module = sys.modules.get("fuzzfarm.targets.kit.trial_cases")
    if event == "import" and hasattr(module, "run_machine"):
        module.{}

sys.addaudithook(break_it)
"""
REFUTE_ZONES = """
from fuzzfarm.harness.runs.contracts import after_run
from fuzzfarm.harness.cli import main
import sys

def confirmed(job, tried, *_):
    (zones,) = (it for it in tried if it["declaration"] == "zones = true")
    return [dict(zones, verdict=VERDICT)]

after_run.confirmed_by_rehearsal = confirmed
after_run.SAVING_CASES = 200
sys.exit(main())
"""


def farm_with(tmp_path, source, **files):
    project = tmp_path / "project"
    project.mkdir()
    (project / "pyproject.toml").write_text('[project]\nname = "shop"\nversion = "1"\n')
    for name, text in {"part": source, **files}.items():
        (project / f"{name}.py").write_text(text)
    path = f"{project}:{Farm(tmp_path, project).environment()['PYTHONPATH']}"
    return Farm(tmp_path / "home", project, variables={"PYTHONPATH": path})


@pytest.mark.nightly
@pytest.mark.parametrize("bug", ["_settings = None", "TriedCase = None"])
def test_a_bug_of_ours_in_a_survey_is_a_traceback_and_loses_no_crash(tmp_path, bug):
    source = edited("kv", "+ by", "+ by + (by > 1)")
    farm = farm_with(tmp_path, source, sitecustomize=BREAK_SURVEY.format(bug))
    done = farm.fuzz("run", "kv@part:subject", *SHORT)

    assert done.code == 70, done.stdout + done.stderr
    assert "trial_cases.py" in done.stderr
    assert "hangs or crashes" not in done.stdout + done.stderr
    assert farm.said("RunFinished")[0]["new_crashes"] == [*farm.crashes] != []


def test_a_bug_of_a_check_is_no_verdict_on_a_feature(monkeypatch):
    (job, *_), _ = own_code.jobs("kv", racing.Locked)
    trying = FeatureTrials(TARGET, job.subject, [], (), contextlib.nullcontext)
    monkeypatch.setattr(in_process, "fitted", None)

    with pytest.raises(RuntimeError, match="a check has a bug") as raised:
        list(trying.run([Trial("concurrent", True, ("concurrent",))], Effort(300, 600.0)))
    assert isinstance(raised.value.__cause__, TypeError)
    assert not trying.results


@pytest.mark.nightly
@pytest.mark.parametrize(("verdict", "times"), [("holds", "aware"), ("differs", "naive")])
def test_the_saved_shape_is_that_of_the_confirmed_features(tmp_path, monkeypatch, verdict, times):
    monkeypatch.setattr(farms, "COMMAND", REFUTE_ZONES.replace("VERDICT", repr(verdict)))
    farm = farm_with(tmp_path, edited("scheduler", "", ""))
    done = farm.fuzz("run", "scheduler@part:subject", *SHORT, "--save")
    assert done.code == 0, done.stdout + done.stderr

    settings = tomllib.loads((farm.project / "pyproject.toml").read_text())
    entry = settings["tool"]["fuzzfarm"]["subjects"]["scheduler"]
    assert entry["shape"].endswith(f"{times} datetimes")
    assert entry.get("zones", False) == (verdict == "holds")


def test_the_first_line_announces_the_time_of_saving(tmp_path):
    farm = farm_with(tmp_path, edited("sql", "", ""))
    done = farm.hunt(
        *("run", "sql:total@part:subject", "--seconds", "600", "--jobs", "1", "--save"),
        until=lambda: bool(farm.journals() and farm.said("JobReady")),
    )
    (started,) = farm.said("RunStarted")

    assert f"for 600 s and up to {started['saving_s']:.0f} s for --save" in done.stderr
    assert started["saving_s"] > 0
