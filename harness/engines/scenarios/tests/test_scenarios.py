"""Each scenario of a suite runs once, at its scale. A failure becomes a replayable crash."""

from __future__ import annotations

import pathlib
import subprocess
import sys
from xml.etree import ElementTree

import pytest

from fuzzfarm.harness.tests.farm import Farm, write_project
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select

SCHEMA = str(pathlib.Path(__file__).parents[4] / "triage" / "tests" / "data" / "junit-10.xsd")
TARGET = '''"""Scenarios: an example for tests."""

from fuzzfarm.targets.toolkit.kinds import Subject, Suite, Target

TARGET = Target(
    subjects={"own": Subject("examples.scenes:adapter", "an example")},
    checks={
        "play": Suite("examples.scenes:play", ("calm", "stormy"), "two scenarios"),
        "once": Suite("examples.scenes:moody", ("moody",), "the first failure counts", retries=0),
        "again": Suite("examples.scenes:moody", ("moody",), "it may fail once"),
    },
)


def adapter():
    return None


def moody(data, subject):
    """Fails the first time that it is played anywhere."""
    try:
        open("played", "x").close()
    except FileExistsError:
        return
    raise ValueError("not today")


def play(data, subject):
    name, scale = data.split()
    if name == b"stormy" and float(scale) > 0.5:
        raise ValueError("too much of it")
    return f"{100 * float(scale):.0f} drops"
'''


@pytest.fixture
def farm(tmp_path: pathlib.Path) -> Farm:
    project = write_project(tmp_path, {}, writable=".")
    folder = project / "examples" / "scenes"
    folder.mkdir(parents=True)
    (folder / "__init__.py").write_text(TARGET, encoding="utf-8")
    (project / "examples" / "__init__.py").write_text('"""Examples."""\n', encoding="utf-8")
    return Farm(tmp_path / "home", project)


@pytest.mark.integration
@pytest.mark.core
def test_scenarios_run_once_and_end_the_run(farm: Farm) -> None:
    done = farm.fuzz("run", "scenes:play", "--scale", "0.5")
    assert done.code == 0, done.stdout + done.stderr
    assert "calm: 1 execution in 0.0 s; 50 drops" in done.stdout
    assert "because nothing was left to run" in done.stdout
    assert [test["test"] for test in farm.said("SuiteTestFinished")] == ["calm", "stormy"]
    assert "not tested" not in done.stdout


@pytest.mark.integration
def test_the_account_lists_the_scenarios_that_the_budget_cuts_off(farm: Farm) -> None:
    text = TARGET.replace('"calm", "stormy"', '"calm", "stormy", "late"')
    text = text.replace('raise ValueError("too much of it")', "threading.Event().wait()")
    (farm.project / "examples/scenes/__init__.py").write_text(f"{text}import threading\n")
    done = farm.fuzz("run", "scenes:play", "--minutes", "0.05")
    assert done.code == 0
    assert "1 of 3 scenarios" in done.stdout
    assert "not tested: stormy: the scenario was cut off" in done.stdout
    assert "not tested: late: the run ended before the scenario began" in done.stdout


@pytest.mark.integration
@pytest.mark.core
def test_a_scenario_that_fails_is_a_crash(farm: Farm) -> None:
    done = farm.fuzz("run", "scenes:play")
    assert done.code == 1, done.stdout + done.stderr
    ((name, record),) = farm.crashes.items()
    assert record["state"] == "confirmed"
    again = farm.fuzz("replay", name)
    assert again.code == 1
    assert "too much of it" in again.stdout


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize(
    ("check", "code", "state"), [("once", 1, "confirmed"), ("again", 0, "flaky")]
)
def test_a_suite_specifies_whether_a_failure_is_rechecked(farm, check, code, state) -> None:
    done = farm.fuzz("run", f"scenes:{check}")
    assert done.code == code, done.stdout + done.stderr
    ((_, record),) = farm.crashes.items()
    assert record["state"] == state


@pytest.mark.integration
@pytest.mark.core
def test_scenarios_can_be_found_in_the_subject(farm: Farm) -> None:
    place = farm.project / "examples" / "scenes" / "__init__.py"
    text = TARGET.replace('("calm", "stormy")', '"examples.scenes:found"')
    text += "\n\ndef found(subject):\n    return (f'{subject}-sea', 'calm')\n"
    place.write_text(text, encoding="utf-8")
    done = farm.fuzz("run", "scenes:play")
    assert done.code == 0, done.stdout + done.stderr
    assert [test["test"] for test in farm.said("SuiteTestFinished")] == ["None-sea", "calm"]


@pytest.mark.integration
@pytest.mark.core
def test_a_run_is_written_as_junit(farm: Farm, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "reports" / "run.xml"
    farm.fuzz("run", "scenes:play", "--junit", str(file))
    top = ElementTree.parse(file).getroot()
    # Use a separate process, because other packages' patches to ABCs break xmlschema.
    code = "import sys, xmlschema; xmlschema.XMLSchema(sys.argv[1]).validate(sys.argv[2])"
    subprocess.run([sys.executable, "-c", code, SCHEMA, str(file)], check=True)
    (suite,) = top
    assert (suite.get("tests"), suite.get("failures")) == ("2", "1")
    tags = {case.get("name"): [part.tag for part in case] for case in suite}
    assert tags == {"calm": ["system-out"], "stormy": ["failure"]}
    assert "too much of it" in ElementTree.tostring(suite, encoding="unicode")


def test_a_suite_runs_only_when_named() -> None:
    registry = discover()
    names = {item.check_name for item in select(["kv", "kv:*"], registry)}
    assert "machine" in names
    assert "stress" not in names
    assert [item.check_name for item in select(["kv:stress"], registry)] == ["stress"]


@pytest.mark.parametrize("scale", ["0", "-1", "101", "nan"])
def test_an_unknown_scale_is_reported(farm: Farm, scale: str) -> None:
    done = farm.fuzz("run", "scenes:play", "--scale", scale)
    assert done.code == 2
    assert "give a number above 0 and at most 100" in done.line
