"""One bug of a suite does not hide the next, and its time goes to the tests that still pass."""

import os
import subprocess
import sys

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.cause_groups.groups import groups_of
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.tests.farm import LIMIT_S, Farm

pytestmark = pytest.mark.integration

LIBRARY = """
def in_branches(number):
    if number < 0:
        return -number
    if number > 40:
        return 40
    return number

def in_expressions(value):
    if isinstance(value, int):
        return abs(value)
    return value[:1]

def with_options(number, style):
    if style == "a":
        number += 0
    elif style == "b":
        number -= 0
    return number % 30

def inverse(number):
    return 1 / max(3 - number, 0)

def halve(number):
    if number % 7 == 6:
        return 0
    return number / 2

def same(number):
    if number == 918273645:
        return 0
    return number
"""
SUITE = """
import os
from hypothesis import given, seed, settings, strategies as st
import shop

numbers = st.integers(-50, 50)

def survives(function, value):
    result = function(value)
    assert result == value

@given(numbers)
def test_branches(number):
    survives(shop.in_branches, number)

@given(numbers | st.binary(max_size=2))
def test_expressions(value):
    survives(shop.in_expressions, value)

@given(st.integers(0, 60), st.sampled_from("abc"))
def test_options(number, style):
    assert shop.with_options(number, style) == number

@given(st.integers(0, 999))
def test_inverse(number):
    shop.inverse(number)

@given(st.integers(0, 999))
def test_next_inverse(number):
    shop.inverse(number + 1)

@given(st.integers(0, 999))
def test_double(number):
    assert 2 * shop.halve(number) == number

@given(st.integers(1, 999))
def test_positive(number):
    assert shop.halve(number) > 0

@given(st.integers())
def test_magic(number):
    assert shop.same(number) == number

@given(st.booleans())
def test_flag(flag):
    shop.same(flag)

@seed(5)
@settings(max_examples=30)
@given(st.lists(numbers))
def test_seeded(items):
    with open(os.environ.get("CASES", "farm.txt"), "a") as log:
        print(items, file=log)
"""
QUOTING_SUITE = """
from hypothesis import given, strategies as st

@given(st.text("abcdefgh", min_size=6, max_size=6))
def test_word(word):
    if word != "aaaaaa":
        raise ValueError(
            "unknown word: %s" % word
        )
"""


@pytest.fixture(scope="module")
def farm(tmp_path_factory):
    """Return the farm after a run of a suite whose library is installed."""
    root = tmp_path_factory.mktemp("causes")
    farm, packages = Farm(root / "home", root / "project"), root / "site-packages"
    farm.project.mkdir()
    packages.mkdir()
    (packages / "shop.py").write_text(LIBRARY)
    (farm.project / "test_shop.py").write_text(SUITE)
    farm.variables["PYTHONPATH"] = str(packages)
    done = farm.fuzz("run", "test_shop.py", "--executions", "3000", "--jobs", "1", "--seed", "1")
    assert done.code == 1, done
    return farm


def cases_of(crash):
    return [example.failure.case for example in (crash.example, *crash.other_samples)]


def names_of(crashes):
    return sorted({case.test.split("::")[1] for crash in crashes for case in cases_of(crash)})


@pytest.mark.parametrize(
    ("test", "expected"),
    [
        ("test_branches", {"number=-1": "return -number", "number=41": "return 40"}),
        (
            "test_expressions",
            {"value=-1": "return abs(value)", r"value=b'\x00\x00'": "return value[:1]"},
        ),
        ("test_inverse", {"number=3": "return 1 / max(3 - number, 0)"}),
        ("test_next_inverse", {"number=2": "return 1 / max(3 - number, 0)"}),
        ("test_magic", {"number=918273645": "return 0"}),
        ("test_options", {"number=30": "return number % 30"}),
    ],
)
def test_each_test_has_one_smallest_example_for_each_cause(farm, test, expected):
    cases = [case for crash in store.crashes(Home(farm.home)) for case in cases_of(crash)]
    found = [
        (case.arguments[0].replace("_", ""), case.cause.lines[0].code)
        for case in cases
        if case.test.endswith(f"::{test}")
    ]
    assert sorted(found) == sorted(expected.items())


def test_only_tests_with_one_cause_share_a_group(farm):
    home = Home(farm.home)
    groups = [names_of(group.members) for group in groups_of(home, list(store.crashes(home)))]
    assert sorted(group for group in groups if len(group) > 1) == [
        ["test_double", "test_positive"],
        ["test_inverse", "test_next_inverse"],
    ]


def test_a_test_starts_with_the_test_cases_of_plain_pytest(farm):
    variables = {"PYTHONPATH": farm.variables["PYTHONPATH"], "CASES": "plain.txt"}
    command = [sys.executable, "-m", "pytest", "-k", "seeded"]
    subprocess.run(
        command, cwd=farm.project, env=os.environ | variables, check=True, timeout=LIMIT_S
    )
    plain = (farm.project / "plain.txt").read_text().splitlines()
    assert len(plain) == 30
    assert (farm.project / "farm.txt").read_text().splitlines()[:30] == plain


def test_failing_and_exhausted_tests_leave_their_time_to_the_others(farm):
    counts = {test["test"]: test["executions"] for test in farm.said("SuiteTestFinished")}
    passing = counts["test_shop.py::test_seeded"]
    assert passing > 2 * counts["test_shop.py::test_inverse"]
    assert passing > 5 * counts["test_shop.py::test_flag"]


def test_shrinking_makes_no_crashes_from_a_message_that_quotes_the_input(tmp_path):
    farm = Farm(tmp_path / "home", tmp_path / "project")
    farm.project.mkdir()
    (farm.project / "test_words.py").write_text(QUOTING_SUITE)
    done = farm.fuzz("run", "test_words.py", "--executions", "3", "--jobs", "1", "--seed", "1")
    assert done.code == 1, done
    assert len([*store.crashes(Home(farm.home))]) <= 3
