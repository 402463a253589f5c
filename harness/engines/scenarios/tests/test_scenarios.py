"""Each scenario of a suite runs once, at its scale. A failure becomes a replayable crash."""

from __future__ import annotations

import pathlib
import re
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


ASSERTIONS = '''"""A scenario with independent assertions, on two subjects."""

import pathlib

from fuzzfarm.targets.toolkit import scenario
from fuzzfarm.targets.toolkit.kinds import Subject, Suite, Target
from fuzzfarm.targets.toolkit.oracles import Violation

TARGET = Target(
    subjects={
        "good": Subject("examples.scenes:good", "correct"),
        "bad": Subject("examples.scenes:bad", "wrong"),
    },
    checks={"play": Suite("examples.scenes:play", ("calm",), "three assertions")},
)


def good():
    return []


def bad():
    return pathlib.Path("bugs").read_text().split()


def play(data, bugs):
    scenario.read(data, ["calm"])
    for name in ("routing", "closing"):
        with scenario.separately():
            if name in bugs:
                raise Violation(f"{name} is wrong")
    if "end" in bugs:
        raise Violation("the end is wrong")
    return "all is well"
'''


@pytest.mark.integration
def test_each_separate_assertion_is_a_crash_that_replays_by_itself(farm: Farm) -> None:
    (farm.project / "examples/scenes/__init__.py").write_text(ASSERTIONS)
    (farm.project / "bugs").write_text("routing closing end")

    done = farm.fuzz("run", "scenes:play@good", "scenes:play@bad", "--jobs", "1")

    assert done.code == 1, done.stdout + done.stderr
    assert re.search(r"scenes:play@good calm: 1 execution .* s; all is well\n", done.stdout)
    assert re.search(r"scenes:play@bad calm: 1 execution .* s, 3 distinct failures\n", done.stdout)
    assert {record["state"] for record in farm.crashes.values()} == {"confirmed"}
    crashes = {event["title"].split()[0]: event["crash"] for event in farm.said("CrashFound")}
    assert crashes.keys() == {"routing", "closing", "the"}

    (farm.project / "bugs").write_text("routing")
    assert farm.fuzz("replay", crashes["routing"]).code == 1
    assert farm.fuzz("replay", crashes["closing"]).code == 0


@pytest.mark.integration
@pytest.mark.nightly_cases("all")
@pytest.mark.parametrize(("names", "code"), [("stormy", 0), ("calm stormy", 3)], ids=["one", "all"])
def test_a_scenario_that_is_left_out_is_not_tested(farm: Farm, names: str, code: int) -> None:
    leaves_out = f"    if name in {names.encode()}:\n        return 'left out: no rain here'\n"
    text = TARGET.replace("data.split()\n", f"data.split()\n{leaves_out}")
    (farm.project / "examples/scenes/__init__.py").write_text(text)
    done = farm.fuzz("run", "scenes:play")
    assert done.code == code, done.stdout + done.stderr
    assert f"{2 - len(names.split())} of 2 scenarios" in done.stdout
