"""Each changed function gets its share of the gate, and no recorded call on it is lost."""

import pytest

from fuzzfarm.harness.changes.focus import with_share
from fuzzfarm.harness.revisions.diff.tests.projects import BRIEFLY, edit, repository

DURATIONS = """
SECONDS = {"s": 1, "m": 60, "h": 3600}

def parse(text: str) -> int:
    total = 0
    for part in text.split(" "):
        number, unit = part[:-1], part[-1:]
        if unit not in SECONDS or not number.isdecimal():
            raise ValueError(f"not a duration: {text!r}")
        total += int(number) * SECONDS[unit]
    return total
"""
ADDED = """
def rate(count: int, text: str) -> float:
    return count / parse(text)

def share(part: str, whole: str) -> float:
    return parse(part) / parse(whole)
"""
TESTS = """
import pytest
from durations import parse

@pytest.mark.parametrize("minutes", range(1, {}))
def test_parse(minutes):
    assert parse(f"7919h {{minutes}}m") == 7919 * 3600 + 60 * minutes
"""
FILES = {
    "pyproject.toml": '[project]\nname = "durations"\nversion = "1"\n',
    "durations/__init__.py": DURATIONS,
}
GATE = ("gate", "--base", "HEAD", "--jobs", "1", "--executions")
F, G = ("a.py", "f"), ("b.py", "f")


@pytest.mark.parametrize(
    ("weights", "reached", "shared"),
    [
        ([1, 2], [(), ()], [1, 2]),
        ([1, 9], [(F,), ()], [9, 9]),
        ([30, 10, 2, 80], [(F,), (F,), (G,), ()], [30, 10, 40, 80]),
        ([4, 4], [(F,), (F, G)], [2, 6]),
        ([0, 3], [(F,), ()], [0, 3]),
    ],
)
def test_changed_functions_get_equal_shares(weights, reached, shared):
    assert with_share(weights, reached) == pytest.approx(shared)


@pytest.mark.nightly
def test_new_functions_get_the_values_of_the_corpus(tmp_path):
    farm = repository(tmp_path, FILES | {"tests/test_parse.py": TESTS.format(2)})
    assert farm.fuzz("run", *BRIEFLY, "2000").code == 0
    (farm.project / "durations/__init__.py").write_text(DURATIONS + ADDED)
    done = farm.fuzz(*GATE, "2000")
    assert done.code == 1, done.stdout + done.stderr
    for name in ("rate", "share"):
        assert f"ZeroDivisionError in durations.{name}" in done.stdout


@pytest.mark.nightly_cases("True")
@pytest.mark.integration
@pytest.mark.parametrize("is_recorded_before", [False, True])
def test_the_one_recorded_call_that_a_change_breaks_is_reported(tmp_path, is_recorded_before):
    farm = repository(tmp_path, FILES | {"tests/test_parse.py": TESTS.format(140)})
    if is_recorded_before:  # the call passes then, and is not among the samples
        assert farm.fuzz("run", *BRIEFLY, "1").code == 0
    broken = f"    assert total != {7919 * 3600 + 60 * 137}\n    return total"
    edit(farm, "durations/__init__.py", {"    return total": broken})
    done = farm.fuzz(*GATE, "1", "--json")
    assert "AssertionError in durations.parse" in done.stdout, done.stderr


SPAN = """
class Span:
    def __init__(self, seconds: int):
        self.seconds = seconds

    def __eq__(self, other):
        return isinstance(other, Span) and self.seconds == other.seconds

    def __setstate__(self, state):
        vars(self).update(state)
"""


@pytest.mark.integration
def test_a_change_that_breaks_copying_is_not_taken_for_a_missing_property(tmp_path):
    tests = "from durations import Span\n\ndef test_spans():\n    [*map(Span, range(9))]\n"
    farm = repository(tmp_path, FILES | {"durations/__init__.py": SPAN, "tests/test_a.py": tests})
    edit(farm, "durations/__init__.py", {"vars(self).update(state)": "raise AssertionError"})
    assert "AssertionError in durations.Span.__setstate__" in farm.fuzz(*GATE, "1", "--json").stdout
