"""Runs with copies of the installed Hypothesis whose private parts have changed."""

from __future__ import annotations

import dataclasses
import pathlib
import re
import shutil
import subprocess
import sys
from collections.abc import Mapping

import hypothesis
import pytest
from hypothesis import given
from hypothesis import strategies as st
from hypothesis.database import choices_from_bytes, choices_to_bytes

from fuzzfarm.harness.tests.farm import ROOT, Done, Farm
from fuzzfarm.targets.support import stored_choices

pytestmark = pytest.mark.integration

LINE = f"tests ran without coverage guidance on Hypothesis {hypothesis.__version__}, because"
PRIVATE = (
    "choice_permitted",
    "choices_from_bytes",
    "choices_to_bytes",
    "ConjectureRunner",
    "StateForActualGivenExecution",
    "execute_once",
    "execute_explicit_examples",
    "get_state_machine_test",
    "with_reporter",
    "skip_exceptions_to_reraise",
    "StopTest",
    "_hypothesis_internal_use_settings",
    "hypothesis_explicit_examples",
    "deterministic_PRNG",
)
RENAMED = {rf"\b({'|'.join(PRIVATE)})\b": r"\1_2"}
OTHER_FORMAT = {
    r'return b"".join\(parts\)\n\n\ndef _choices_from': 'return b"".join(parts)[::-1]\n\n\n'
    "def _choices_from",
    r"return _choices_from_bytes\(buffer\)": "return _choices_from_bytes(buffer[::-1])",
}
BREAKS_LATE = {
    r"(def choice_permitted\(.*\n)": r"\1"
    "    if constraints.get('max_value') == 9999 and 'engines' in __import__('sys')._getframe(1)"
    ".f_code.co_filename:\n        raise TypeError('a new kind of constraint')\n"
}
LIBRARY = """
import os

def parse(number):
    if number > 1000:
        raise ValueError("too large")
    if number < -1000:
        raise KeyError("too small")

def store(number):
    if number > 1000:
        os.abort()
"""
SUITE = """
import pytest
from hypothesis import example, given, settings, strategies as st
from hypothesis.stateful import RuleBasedStateMachine, rule
import library

@pytest.fixture(scope="module")
def zero():
    return 0

class TestParser:
    @settings(max_examples=1)
    @given(number=st.integers(-9999, 9999))
    def test_parse(self, zero, number):
        library.parse(number + zero)

@example(-1)
@given(st.integers(0, 9))
def test_example(number):
    assert number >= 0

def test_expected():
    @given(st.integers(0, 99))
    def check(number):
        assert number < 10

    with pytest.raises(AssertionError):
        check()

class Counter(RuleBasedStateMachine):
    total = 0

    @rule(amount=st.integers(1, 5))
    def add(self, amount):
        self.total += amount
        assert self.total < 12

TestCounter = Counter.TestCase
"""
FATAL = """
from hypothesis import given, strategies as st
import library

@given(st.integers(0, 2000))
def test_store(number):
    library.store(number)
"""
TARGET = """
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, rule
from fuzzfarm import Fuzz, Machine, Property, Subject, Target

def adapter():
    import library
    return library.parse

def numbers():
    return st.integers(0, 9999)

def digits():
    return numbers().map(lambda number: b"n%d" % number)

def holds(number, parse):
    parse(number)

def reads(data, parse):
    if data[:1] == b"n" and data[1:].isdigit():
        parse(int(data[1:]))

def machine(parse):
    class Sum(RuleBasedStateMachine):
        total = 0

        @rule(amount=st.integers(100, 500))
        def subtract(self, amount):
            self.total -= amount
            parse(self.total)

    return Sum

TARGET = Target(
    subjects={"own": Subject("mine.sums:adapter", "a parser", instrument=("library",))},
    checks={
        "value": Property("mine.sums:numbers", "mine.sums:holds", "numbers are parsed"),
        "steps": Machine("mine.sums:machine", "sums are parsed"),
        "text": Fuzz("mine.sums:reads", "digits are parsed", strategy="mine.sums:digits"),
    },
)
"""
SETTINGS = """
[tool.fuzzfarm]
targets = ["mine"]

[tool.pytest.ini_options]
filterwarnings = ["error"]
"""
RUN_SUITE = ("run", "test_library.py", "--jobs", "1", "--executions", "600")


def changed_copy(folder: pathlib.Path, changes: Mapping[str, str]) -> pathlib.Path:
    """Copy the installed Hypothesis into the folder, with regular expressions replaced."""
    package = pathlib.Path(hypothesis.__file__).parent
    shutil.copytree(package, folder / package.name)
    for module in package.parent.glob("_hypothesis_*.py"):
        shutil.copy(module, folder)
    for pattern, replacement in changes.items():
        total = 0
        for path in folder.rglob("*.py"):
            text, count = re.subn(pattern, replacement, path.read_text(encoding="utf-8"))
            total += count
            if count:
                path.write_text(text, encoding="utf-8")
        assert total, f"the installed Hypothesis has no {pattern}"
    return folder


@dataclasses.dataclass(frozen=True, slots=True)
class Changed(Farm):
    """A farm whose commands import Hypothesis from another folder."""

    packages: pathlib.Path

    def environment(self) -> dict[str, str]:
        return Farm.environment(self) | {"PYTHONPATH": f"{self.packages}:{ROOT}"}


def project_in(folder: pathlib.Path) -> Farm:
    """Write a project with a suite and a target, and return a farm with the usual Hypothesis."""
    (folder / "mine" / "sums").mkdir(parents=True)
    files = {
        "library.py": LIBRARY,
        "test_library.py": SUITE,
        "test_fatal.py": FATAL,
        "mine/__init__.py": "",
        "mine/sums/__init__.py": TARGET,
        "pyproject.toml": SETTINGS,
    }
    for name, text in files.items():
        (folder / name).write_text(text, encoding="utf-8")
    return Farm(folder / ".fuzz", folder)


def with_packages(farm: Farm, packages: pathlib.Path, home: str = ".fuzz") -> Changed:
    """Return a farm for the same project that uses the Hypothesis in `packages`."""
    return Changed(farm.project / home, farm.project, packages)


def crash_with(farm: Farm, text: str) -> str:
    """Return the ID of the only crash whose title has this text."""
    (found,) = {event["crash"] for event in farm.said("CrashTold") if text in event["title"]}
    return str(found)


def assert_reported_once(farm: Farm, done: Done) -> None:
    """Check that the run has one line and one event about the loss of guidance."""
    assert (done.stdout + done.stderr).count(LINE) == 1, done.stdout + done.stderr
    assert [event["kind"] for event in farm.said("LeftOut")].count("guidance") == 1


@pytest.fixture(scope="module")
def renamed(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """Return a Hypothesis in which many private names have changed."""
    return changed_copy(tmp_path_factory.mktemp("renamed"), RENAMED)


@pytest.fixture(scope="module")
def guided(tmp_path_factory: pytest.TempPathFactory) -> Farm:
    """Return a farm that has fuzzed the suite with guidance."""
    farm = project_in(tmp_path_factory.mktemp("guided"))
    done = farm.fuzz(*RUN_SUITE)
    assert "without coverage guidance" not in done.stdout + done.stderr
    assert len(farm.crashes) == 4, done.stdout
    return farm


@pytest.mark.nightly
def test_a_suite_has_the_same_crashes_without_guidance(
    guided: Farm, renamed: pathlib.Path, tmp_path: pathlib.Path
) -> None:
    farm = with_packages(project_in(tmp_path), renamed)
    done = farm.fuzz(*RUN_SUITE)
    assert done.code == 1, done.stdout + done.stderr
    assert_reported_once(farm, done)
    assert farm.crashes.keys() == guided.crashes.keys()
    assert {record["state"] for record in farm.crashes.values()} == {"confirmed"}
    assert farm.said("JobFinished")[0]["executions"] >= 600
    assert "state.add(amount=" in done.stdout
    crash = crash_with(farm, "too large")
    assert farm.triage("minimize", crash, "--jobs", "1").code == 0
    replayed = farm.fuzz("replay", crash)
    assert replayed.code == 1
    assert "number=1001" in replayed.stdout
    assert Farm(farm.home, farm.project).fuzz("replay", crash).code == 1
    edited = SUITE.replace("(-9999, 9999)", "(0, 1)").replace("(1, 5)", "(0, 0)")
    (tmp_path / "test_library.py").write_text(edited, encoding="utf-8")
    assert [farm.fuzz("replay", it).code for it in (crash, crash_with(farm, "Counter"))] == [1, 1]
    (tmp_path / "library.py").write_text(LIBRARY.replace("> 1000", "> 99999"), encoding="utf-8")
    assert farm.triage("verify", crash).code == 0
    assert farm.crashes[crash]["state"] == "fixed"


@pytest.mark.nightly
def test_stored_crashes_and_corpus_survive_another_database_format(
    guided: Farm, tmp_path: pathlib.Path
) -> None:
    farm = with_packages(guided, changed_copy(tmp_path, OTHER_FORMAT), "copy")
    shutil.copytree(guided.home, farm.home)
    corpus = set(farm.home.glob("corpus/pytest/tests/*"))
    crash = crash_with(guided, "too large")
    verified = farm.triage("verify", crash)
    assert "replays failed" in verified.stdout, verified
    assert farm.fuzz(*RUN_SUITE).code in (0, 1)
    assert {record["state"] for record in farm.crashes.values()} == {"confirmed"}
    assert corpus
    assert corpus <= set(farm.home.glob("corpus/pytest/tests/*"))

    fresh = with_packages(guided, tmp_path, "fresh")
    assert fresh.fuzz("run", "sums:value", "--executions", "100").code == 1
    crash = crash_with(fresh, "too large")
    assert "Hypothesis has already shrunk" in fresh.triage("minimize", crash).stdout
    assert Farm(fresh.home, fresh.project).fuzz("replay", crash).code == 1


@pytest.mark.core
def test_a_shrunk_example_is_kept_and_survives_an_upgrade(tmp_path: pathlib.Path) -> None:
    upgraded = project_in(tmp_path / "project")
    older = changed_copy(tmp_path / "packages", RENAMED | OTHER_FORMAT)
    farm = with_packages(upgraded, older)
    farm.fuzz("run", "sums:value", "--jobs", "1", "--executions", "100")
    ((crash, record),) = farm.crashes.items()
    assert record["example"]["failure"]["case"]["arguments"] == ["value=1001"]
    assert upgraded.fuzz("replay", crash).code == 1
    (farm.project / "library.py").write_text(LIBRARY.replace("> 1000", "> 99999"), "utf-8")
    assert upgraded.fuzz("replay", crash).code == 0


@pytest.mark.nightly
def test_checks_run_without_guidance(renamed: pathlib.Path, tmp_path: pathlib.Path) -> None:
    farm = with_packages(project_in(tmp_path), renamed)
    done = farm.fuzz("run", "sums", "--engine", "choices", "--jobs", "1", "--executions", "300")
    assert done.code == 1, done.stdout + done.stderr
    assert_reported_once(farm, done)
    assert [record["state"] for record in farm.crashes.values()] == ["confirmed"] * 2
    assert [event["crashes"] for event in farm.said("JobFinished")] == [1, 1, 1]
    assert all(event["executions"] >= 300 for event in farm.said("JobFinished"))
    assert "state.subtract(amount=" in done.stdout


@pytest.mark.nightly
def test_a_process_crash_is_confirmed_and_its_values_verify_the_fix(
    renamed: pathlib.Path, tmp_path: pathlib.Path
) -> None:
    farm = with_packages(project_in(tmp_path), renamed)
    farm.hunt("run", "test_fatal.py", "--minutes", "4", "--jobs", "1", crashes=1)
    ((crash, record),) = farm.crashes.items()
    assert record["state"] == "confirmed"
    assert re.search(r"number=\d{4}", farm.fuzz("replay", crash).stdout)
    (tmp_path / "library.py").write_text(LIBRARY.replace("os.abort()", "pass"), encoding="utf-8")
    assert farm.triage("verify", crash).code == 0
    assert farm.crashes[crash]["state"] == "fixed"


@pytest.mark.parametrize("selection", ["test_library.py::TestParser", "sums:value"])
@pytest.mark.nightly
def test_a_mismatch_in_the_middle_of_a_run_ends_only_guidance(
    selection: str, tmp_path: pathlib.Path
) -> None:
    packages = changed_copy(tmp_path / "packages", BREAKS_LATE)
    farm = with_packages(project_in(tmp_path / "project"), packages)
    done = farm.fuzz("run", selection, "--jobs", "1", "--executions", "400")
    assert done.code == 1, done.stdout + done.stderr
    assert_reported_once(farm, done)
    assert "a new kind of constraint" in done.stdout
    assert all("in library.parse" in event["title"] for event in farm.said("CrashFound"))


@pytest.mark.parametrize(
    "changes",
    [
        {r"\bprovider_kw\b": "provider_options"},
        {r"\b_stateful_run_times\b": "_rule_times"},
        {r"\bspan_start\b": "span_begin"},
        {r"\bever_executed\b": "has_run"},
        {r"def choice_permitted\(": "def choice_permitted(*_):\n    return False\ndef _old("},
    ],
    ids=["signature", "attribute", "callback", "flag", "behavior"],
)
def test_the_self_test_detects_a_change(changes: dict[str, str], tmp_path: pathlib.Path) -> None:
    program = (
        "from fuzzfarm.harness.engines.choices import compatibility\n"
        "print(compatibility.problem(of_suite=True))"
    )
    done = subprocess.run(
        [sys.executable, "-c", program],
        cwd=tmp_path,
        env={"PYTHONPATH": f"{changed_copy(tmp_path, changes)}:{ROOT}"},
        capture_output=True,
        text=True,
        check=True,
    )
    assert done.stdout.startswith("its internals have changed")


@pytest.mark.core
@given(st.lists(st.booleans() | st.integers() | st.floats() | st.binary() | st.text()), st.binary())
def test_stored_choices_have_the_format_of_hypothesis(choices: list[bool], noise: bytes) -> None:
    encoded = stored_choices.choices_to_bytes([*choices, noise * 40])
    assert encoded == choices_to_bytes([*choices, noise * 40])
    assert repr(stored_choices.choices_from_bytes(encoded)) == repr(choices_from_bytes(encoded))
    decoded = stored_choices.choices_from_bytes(noise)
    assert decoded is None or repr(decoded) == repr(choices_from_bytes(noise))
