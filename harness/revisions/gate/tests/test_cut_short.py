"""A gate reports a regression when it finds it, and never passes if it is cut short."""

import json
import os
import signal
import time
import xml.etree.ElementTree as ET

import psutil
import pytest

from fuzzfarm.harness.tests.farm import PATIENCE_S, Farm, finish, pause
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import commit, edit, repository

pytestmark = pytest.mark.integration

PAUSING = """\
import os, pathlib, time

MARKS = pathlib.Path(os.environ["MARKS"])

def wait_in(moment):
    if (MARKS / moment).exists():
        (MARKS / "draft").write_text(str(os.getpid()))
        (MARKS / "draft").rename(MARKS / "waiting")
        time.sleep(3600)

if "fuzzfarm-base-" in __file__:
    wait_in("base")
else:
    wait_in("confirmation" if (MARKS / "called").exists() else "search")
"""
ROWS = """\
import pausing

def parse(data: bytes):
    (pausing.MARKS / "called").touch()
    return data.split(b",")[1] if len(data) % 2 else None
"""
SETTINGS = '[tool.fuzzfarm.sandbox]\nwrite = ["$MARKS"]\n'
FUNCTION = '[[tool.fuzzfarm.functions]]\nname = "rows:parse"\n'
GATE = ("gate", "--base", "HEAD", "--jobs", "1")
SHORT = (*GATE, "--executions", "100")
ENDLESS = (*GATE, "--executions", "1000000000")


def project(tmp_path, files):
    root = repository(tmp_path / "project", {"pausing.py": PAUSING, **files})
    commit(root, "Begin")
    (tmp_path / "marks").mkdir()
    return Farm(tmp_path / "home", root, variables={"MARKS": str(tmp_path / "marks")})


@pytest.fixture
def widened(tmp_path):
    """Return a project whose change makes an old crash occur for further inputs."""
    farm = project(tmp_path, {"pyproject.toml": SETTINGS + FUNCTION, "rows.py": ROWS})
    edit(farm.project / "rows.py", "len(data) % 2", "len(data) < 9999")
    return farm


@pytest.fixture
def known(tmp_path):
    """Return the same project, with a state directory that has the old crash."""
    farm = project(tmp_path, {"pyproject.toml": SETTINGS + FUNCTION, "rows.py": ROWS})
    assert farm.fuzz("run", "--executions", "100", "--jobs", "1").code == 1
    edit(farm.project / "rows.py", "len(data) % 2", "len(data) < 9999")
    return farm


def wait_for(is_reached, process):
    deadline_s = time.monotonic() + PATIENCE_S
    while not is_reached():
        if process.poll() is not None or time.monotonic() > deadline_s:
            process.terminate()
            pytest.fail(str(process.communicate()))
        pause(0.02)


def paused_gate(farm, moment, *arguments):
    """Start a gate, and return it once one of its processes waits at a moment of its work."""
    marks = farm.project.parent / "marks"
    (marks / moment).touch()
    process = farm.start(*arguments)
    wait_for((marks / "waiting").exists, process)
    (marks / moment).unlink()
    return process


def has_error(junit):
    return any(element.tag in ("error", "failure") for element in ET.parse(junit).iter())


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("moment", "number"),
    [("search", signal.SIGTERM), ("confirmation", signal.SIGINT), ("base", signal.SIGTERM)],
)
def test_an_interrupted_gate_has_no_verdict_and_the_next_one_fails(widened, moment, number):
    junit = widened.project.parent / "junit.xml"
    process = paused_gate(widened, moment, *SHORT, "--junit", str(junit))
    process.send_signal(number)
    done = finish(process, 0.0)
    assert done.code == 130, done.stdout + done.stderr
    assert done.stdout.splitlines()[-1] == "no verdict: the gate was interrupted"
    assert "the base has it too" not in done.stdout
    assert has_error(junit)
    assert widened.wait_until_alone(PATIENCE_S) == []
    assert widened.fuzz(*SHORT).code == 1


@pytest.mark.core
def test_an_interrupted_replay_on_the_base_does_not_excuse_a_known_crash(known):
    process = paused_gate(known, "base", *SHORT, "--json")
    os.killpg(process.pid, signal.SIGINT)  # as a terminal sends it
    done = finish(process, 0.0)
    end = json.loads(done.stdout.splitlines()[-1])
    assert (done.code, end["exit_code"], end["reason"]) == (130, 130, "interrupted")
    assert end["known_crashes"] == end["old_crashes"] == []


def test_a_killed_replay_on_the_base_leaves_a_known_crash_untested(known):
    marks = known.project.parent / "marks"
    (marks / "base").touch()
    process = known.start(*SHORT)
    while process.poll() is None:  # the gate may ask early, and again at its end
        if (marks / "waiting").exists():
            parents = psutil.Process(int((marks / "waiting").read_text())).parents()
            (marks / "waiting").unlink()
            next(each for each in parents if "base_replay" in " ".join(each.cmdline())).kill()
        pause(0.02)
    done = finish(process, 0.0)
    assert done.code == 3, done.stdout + done.stderr
    assert "the replay on the base was killed" in done.stdout
    assert "the base has it too" not in done.stdout


def test_the_time_limit_ends_a_replay_on_the_base(known):
    (known.project.parent / "marks/base").touch()
    done = known.fuzz(*SHORT, "--minutes", "10s", "--json")
    end = json.loads(done.stdout.splitlines()[-1])
    assert (done.code, end["reason"], end["known_crashes"]) == (3, "late", [])
    assert 9 < end["wall_s"] <= done.wall_s
    assert known.wait_until_alone(PATIENCE_S) == []


def test_an_interrupted_survey_leaves_an_error_in_the_junit_file(tmp_path):
    digest = "import pausing\n\ndef normalize(sql: str):\n    return sql\n"
    subject = '[tool.fuzzfarm.subjects]\nsql = "edge:normalize"\n'
    farm = project(tmp_path, {"pyproject.toml": SETTINGS + subject, "edge.py": digest})
    edit(farm.project / "edge.py", "return sql", "return sql.strip()")
    process = paused_gate(farm, "base", *SHORT, "--junit", str(tmp_path / "junit.xml"))
    process.terminate()
    done = finish(process, 0.0)
    assert (done.code, "passed" in done.stdout) == (130, False)
    assert has_error(tmp_path / "junit.xml")


@pytest.mark.nightly
def test_a_regression_is_printed_while_its_job_runs_and_outlasts_an_interruption(tmp_path):
    correct = ROWS.replace("[1]", "[-1]").replace("len(data) % 2", "data")
    farm = project(tmp_path, {"pyproject.toml": SETTINGS + FUNCTION, "rows.py": correct})
    edit(farm.project / "rows.py", "[-1]", "[1]")
    process = farm.start(*ENDLESS)
    log = farm.home / "gate/runs/gate/events.jsonl"
    wait_for(lambda: log.exists() and "is a regression" in log.read_text(), process)
    assert '"CrashFound"' in log.read_text()
    assert '"JobFinished"' not in log.read_text()
    process.terminate()
    done = finish(process, 0.0)
    assert "is a regression, so the gate will fail: IndexError in rows.parse" in done.stderr
    assert (done.code, done.stdout.splitlines()[-1]) == (1, "failed: 1 new crash, 0 known")


def test_named_code_gets_its_whole_budget_before_a_package_starts(tmp_path):
    source = "def first(data: bytes):\n    return len(data)\n\ndef second(data: bytes):\n    pass\n"
    entries = "".join(FUNCTION.replace("parse", name) for name in ("first", "second"))
    settings = f'[project]\nname = "rows"\nversion = "1"\n{entries}'
    farm = project(tmp_path, {"pyproject.toml": settings, "rows/__init__.py": source})
    edit(farm.project / "rows/__init__.py", "len(data)", "len(data) + 1")
    done = farm.fuzz(*GATE, "--json")
    events = map(json.loads, done.stdout.splitlines())
    started = [
        event["job"].rpartition("//")[2] for event in events if event["event"] == "JobStarted"
    ]
    assert started == ["rows:first", "rows:second", "rows:first", "rows"]
