"""A stored input keeps its values when names and orders change around it.

In the sources, `«old|new»` marks an edit that fixes nothing.
"""

import re

import pytest

from fuzzfarm.harness.crashes import renamed_tests, store
from fuzzfarm.harness.crashes.stored_meanings import input_of
from fuzzfarm.harness.engines.choices.meaning.sources import rebuilt
from fuzzfarm.harness.engines.go import stored_order
from fuzzfarm.harness.failures.meaning import Meaning, Owner, Value, attached
from fuzzfarm.harness.jobs import replay_cases, replay_evidence
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.harness.tests.farm import Farm, git
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.frontends.gofuzz.settings import GoSettings
from fuzzfarm.targets.frontends.pyfunction.layout import FIELD
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    CALL,
    METHOD,
    Program,
    Step,
    dumps,
)

LIBRARY = """
import dataclasses, enum
from typing import Literal

def holds(is_wrong):
    return IS_FIXED or not is_wrong

class Mode(enum.Enum):
    «FAST, EXACT|EXACT, FAST» = 1, 2

@dataclasses.dataclass
class Box:
    «width|height»: bool
    «height|width»: bool

    def fit(self, «low, high|high, low»):
        return 1 / holds(self.width and not self.height and low < high)

def wrap(
    «text: str, fill: str, mode: Mode|mode: Mode, fill: str, text: str»,
    «side|edge»: Literal[«"left", "right"|"right", "left"»],
    box: Box,
    «|is_strict: bool = False,»
):
    is_wrong = (text, fill, mode, «side|edge») == ("a", "b", Mode.EXACT, "right")
    return 1 / holds(is_wrong and box.width != box.height)

def cut(text: str«, size: int|»):
    return 1 / holds(«size == 7|False»)
"""
SUITE = """
import pytest
from hypothesis import given, strategies as st
from hypothesis.stateful import RuleBasedStateMachine, rule
import lab

@given(«st.just(1), st.just(2)|st.just(2), st.just(1)»)
def test_«old|new»(«low, high|high, low»):
    assert lab.holds(low < high)

class Test«Old|New»:
    @pytest.mark.parametrize("case", [«(1,), (2,)|(2,), (1,)»])
    @given(box=st.builds(lab.Box, st.just(True), st.just(False)), _=st.integers())
    def test_cases(self, case, box, _):
        assert lab.holds(case == (1,) and box.width)

class «Old|New»(RuleBasedStateMachine):
    @rule(number=st.sampled_from([«7|0»]))
    def add(self, number):
        assert lab.holds(number == 7)

Test«Machine|Steps» = «Old|New».TestCase
"""
EDITED = """
import pytest
from hypothesis import given, strategies as st
import lab

@given(st.tuples(«st.just(1), st.just(2)|st.just(2), st.just(1)»))
def test_pair(pair):
    «low, high|high, low» = pair
    assert lab.holds(low < high)

@pytest.mark.parametrize("case", [«(1,)|(3,)», (2,)])
@given(st.none())
def test_replaced(case, _):
    assert lab.holds(case == (1,))
"""


def write(path, text, *, is_edited, is_fixed=False):
    text = re.sub(r"«(.*?)\|(.*?)»", rf"\{1 + is_edited}", text)
    path.parent.mkdir(exist_ok=True)
    path.write_text(text.replace("IS_FIXED", str(is_fixed)), encoding="utf-8")


@pytest.fixture
def farm(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "pyproject.toml").write_text('[project]\nname = "lab"\nversion = "1"\n')
    write(tmp_path / "lab.py", LIBRARY, is_edited=False)
    return Farm(tmp_path / ".fuzz", tmp_path)


def replay(farm, selection, inputs):
    """Return each input's outcome, with the reason why it shows no fix."""
    home = open_home(farm.home)
    job = replay_cases.job_of(replay_cases.ReplayCase(b"", selection), discover(), home)
    with replay_cases.replaying(home, job) as replayer:
        return [
            (each, replay_evidence.gap_in(each, job, None)) for each in map(replayer.run, inputs)
        ]


def assert_survives(farm, selection, inputs):
    """Check that the inputs that fail go on failing after the edits, until the bug is fixed."""
    for is_edited in (False, True, True):  # the meaning from an adapted replay is right, too
        write(farm.project / "lab.py", LIBRARY, is_edited=is_edited)
        failures = [outcome.failure for outcome, _ in replay(farm, selection, inputs)]
        assert all(failures) if is_edited else any(failures)
        assert {failure.type for failure in failures if failure} == {"ZeroDivisionError"}
        inputs = [input_of(*pair) for pair in zip(inputs, failures, strict=True) if pair[1]]
    write(farm.project / "lab.py", LIBRARY, is_edited=True, is_fixed=True)
    assert {gap for _, gap in replay(farm, selection, inputs)} == {None}


@pytest.mark.integration
@pytest.mark.core
def test_a_function_gets_its_stored_arguments(farm):
    inputs = [FIELD.join([b"a", b"b", b"\1", b"\1", box]) for box in (b"\xff", b"\0\xff")]
    assert_survives(farm, "pyfunction:call@name://lab:wrap", inputs)


@pytest.mark.integration
@pytest.mark.core
def test_a_program_gives_its_arguments_to_the_same_parameters(farm):
    box, mode = Step(CALL, "lab:Box", [True, False]), ["name", "lab:Mode.EXACT"]
    fit = Step(METHOD, "lab:Box.fit", [["ref", 0], 1, 2])
    wrap = Step(CALL, "lab:wrap", ["a", "b", mode], {"side": "right", "box": ["ref", 0]})
    inputs = [dumps(Program([box, last])) for last in (fit, wrap)]
    assert_survives(farm, "pyfunction:methods@name://lab:Box?methods=all", inputs)


@pytest.mark.integration
@pytest.mark.core
def test_a_function_that_has_lost_a_parameter_gives_no_verdict(farm):
    selection, data = "pyfunction:call@name://lab:cut", FIELD + b"\7"
    ((outcome, _),) = replay(farm, selection, [data])
    write(farm.project / "lab.py", LIBRARY, is_edited=True)
    ((_, gap),) = replay(farm, selection, [input_of(data, outcome.failure)])
    assert "no longer has the parameter `size`" in gap.reason


def test_a_go_input_follows_the_order_of_the_parameters(tmp_path):
    test = "func FuzzCut(f *testing.F) {\n\tf.Fuzz(func(t *testing.T, «a, b|b, a» int) {})\n}\n"
    data = b"go test fuzz v1\nint(1)\nint(2)\n"
    write(tmp_path / "old/cut_test.go", test, is_edited=False)
    write(tmp_path / "new/cut_test.go", test, is_edited=True)
    old, new = (
        GoSettings(folder=str(tmp_path / name), function="FuzzCut") for name in ("old", "new")
    )
    stored = attached(data, stored_order.adapted(data, old)[1].meaning)
    assert stored_order.adapted(stored, new)[0] == b"go test fuzz v1\nint(2)\nint(1)\n"


@pytest.mark.nightly
def test_crashes_follow_their_tests_and_parameters(farm):
    tests, options = farm.project / "tests", ("--executions", "200", "--jobs", "1")
    write(tests / "test_old.py", SUITE, is_edited=False)
    write(tests / "test_edited.py", EDITED, is_edited=False)
    done = farm.fuzz("run", "tests", *options)
    assert len(farm.crashes) == 5, done
    (tests / "test_old.py").unlink()
    write(tests / "test_new.py", SUITE, is_edited=True)
    write(tests / "test_edited.py", EDITED, is_edited=True)
    write(farm.project / "lab.py", LIBRARY, is_edited=True)
    done = farm.fuzz("run", "tests", *options)
    assert [crash["state"] for crash in farm.crashes.values()] == ["confirmed"] * 5, done
    assert len(farm.said("RunFinished")[0]["known_crashes"]) == 4, done

    def sources(home):
        texts = (path.read_text() for path in home.glob("crashes/*/crash.json"))
        return re.findall(r'"source": ?"(.*?)"', "".join(texts))

    copy = Farm(farm.project / ".copy", farm.project)
    copy.triage("import", str(farm.home))
    assert not any(source.startswith("lab.Box") for source in sources(copy.home))
    copy.triage("import", "--trusted", str(farm.home))
    assert any(source.startswith("lab.Box") for source in sources(copy.home))

    write(farm.project / "lab.py", LIBRARY, is_edited=True, is_fixed=True)
    done = farm.fuzz("run", "tests", *options)
    (left,) = (crash for crash in store.crashes(Home(farm.home)) if crash.state != "fixed")
    assert "no longer gives it the stored parameters" in left.gap.reason, done


@pytest.mark.nightly
def test_a_crash_is_verified_after_the_selected_file_has_moved(farm):
    write(farm.project / "test_old.py", SUITE, is_edited=False)
    farm.fuzz("run", "test_old.py::test_old", "--executions", "5", "--jobs", "1")
    (crash,) = farm.crashes
    (farm.project / "test_old.py").unlink()
    write(farm.project / "tests/test_new.py", SUITE, is_edited=True)
    assert farm.fuzz("replay", crash).code == 1
    for is_fixed, state in ((False, "confirmed"), (True, "fixed")):
        write(farm.project / "lab.py", LIBRARY, is_edited=False, is_fixed=is_fixed)
        done = farm.triage("verify", crash, "--times", "1")
        assert [record["state"] for record in farm.crashes.values()] == [state], done


def test_an_object_is_rebuilt_after_a_parameter_of_its_class_was_renamed():
    value = Value("span", "difflib.Match(a=1, b=2, length=3)", ("difflib",))
    assert rebuilt(value, {}).size == 3


def source(*tests):
    functions = (f"def {name}(n):\n    assert lab.{function}(n)\n" for name, function in tests)
    return "import hypothesis, lab\n" + "".join(functions)


@pytest.mark.parametrize("is_recorded", [True, False], ids=["from its record", "from Git"])
@pytest.mark.parametrize(
    ("now", "expected"),
    [
        ([("test_b", "cut")], "test_b"),
        ([("test_a", "wrap")], "test_a"),
        ([("test_b", "wrap")], "test_a"),
        ([("test_b", "cut"), ("test_c", "cut")], "test_a"),
        ([], "test_a"),
    ],
    ids=["renamed", "edited", "replaced", "ambiguous", "deleted"],
)
def test_only_a_new_test_with_the_same_code_is_a_successor(farm, now, expected, is_recorded):
    test, meaning = "test_lab.py::test_a[1]", None
    for file in ("test_lab.py", "test_copy.py"):
        (farm.project / file).write_text(source(("test_a", "cut")))
    if is_recorded:
        meaning = Meaning(owner=renamed_tests.described(Owner(test)))
    else:
        for command in (["init"], ["add", "."], ["commit", "-m", "Add"]):
            git(farm.project, *command)
    (farm.project / "test_lab.py").write_text(source(*now))
    assert renamed_tests.current_name(test, meaning) == f"test_lab.py::{expected}[1]"
    if not is_recorded:
        git(farm.project, "commit", "-am", "Edit")
        assert renamed_tests.current_name(test, meaning) == f"test_lab.py::{expected}[1]"
