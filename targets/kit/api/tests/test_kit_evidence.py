"""A run of a kit is tested only if each required promise has judged an input."""

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.kit.api.tests import samples

KIT = '''"""Doubling."""
from fuzzfarm import Equals, FunctionKit, Holds, Rule

TWICE = Rule("twice", "The result is twice the number.", "the name")
EVEN = Rule("even", "The result is even.", "the name")
SMALL = Rule("small", "The result is small.", "the name", needs=("bounded",))


def double(number: int):
    """Return twice the number."""


def value(double, number):
    if number >= FIRST:
        double(number).owes(TWICE, Equals(2 * number))


def parity(double, number):
    if number >= SECOND:
        double(number).owes(EVEN, Holds("result % 2 == 0"))


TARGET = FunctionKit(
    double,
    inputs=lambda draw: draw.integer(0, 9),
    check={"value": value, "parity": parity},
    rules=[TWICE, EVEN, SMALL],
)
'''
CODE = "numbers_of_kit:double"


@pytest.mark.integration
@pytest.mark.nightly_cases("both judge", "one check", "declared")
@pytest.mark.parametrize(
    ("selection", "first", "second", "code", "words"),
    [
        pytest.param(f"@{CODE}", 0, 0, 0, "0 new crashes", id="both judge"),
        pytest.param(f"@{CODE}", 0, 10, 3, "judged by the promise even;", id="never asked"),
        pytest.param(f":value@{CODE}", 0, 10, 0, "0 new crashes", id="one check"),
        pytest.param(f"@{CODE}?bounded", 0, 0, 3, "the promise small;", id="declared"),
        pytest.param(f"@{CODE}", 10, 10, 2, "did not call the code", id="never called"),
    ],
)
def test_each_required_promise_needs_an_input(tmp_path, selection, first, second, code, words):
    (tmp_path / "kits/doubling").mkdir(parents=True)
    text = KIT.replace("FIRST", str(first)).replace("SECOND", str(second))
    (tmp_path / "kits/doubling/__init__.py").write_text(text)
    (tmp_path / "numbers_of_kit.py").write_text("def double(number):\n    return number + number\n")
    (tmp_path / "pyproject.toml").write_text('[tool.fuzzfarm]\ntargets = ["kits"]\n')
    farm = Farm(tmp_path / "home", tmp_path)
    done = farm.fuzz("run", f"doubling{selection}", "--executions", "30", "--jobs", "1")
    assert (done.code, words in done.stdout + done.stderr) == (code, True), done


@pytest.mark.integration
def test_an_object_keeps_a_promise_that_its_answers_prevent_from_arising(tmp_path):
    (tmp_path / "kits/limiter").mkdir(parents=True)
    kit = samples.OF_GUIDE["fuzz_targets/limiter/__init__.py"]
    # A sliding window never gets to twice its limit, and no history lasts for a year.
    never = "call.time_ms > 4e10 and call.owes(YEAR, Equals(True))\n        asked.append"
    kit = kit.replace("asked.append", never).replace("rules=[", "rules=[YEAR, ")
    kit = kit.replace("SLACK_MS = ", 'YEAR = Rule("year", "It lasts.", SOURCE)\nSLACK_MS = ')
    (tmp_path / "kits/limiter/__init__.py").write_text(kit)
    (tmp_path / "limits.py").write_text(samples.CODE)
    (tmp_path / "pyproject.toml").write_text('[tool.fuzzfarm]\ntargets = ["kits"]\n')
    farm = Farm(tmp_path / "home", tmp_path)
    done = farm.fuzz("run", "limiter@limits:Log", "--executions", "200", "--jobs", "1")
    assert (done.code, "judged by the promise year;" in done.stdout) == (3, True), done
