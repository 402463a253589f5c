"""`fuzz run --pytest`: a user's own Hypothesis tests as they are, found by pytest itself."""

from __future__ import annotations

import pathlib
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator

import pytest
from hypothesis import strategies as st
from hypothesis.configuration import storage_directory

from fuzzfarm.harness.tests import farm as farms
from fuzzfarm.harness.tests.farm import LIMIT_S, PATIENCE_S, Done, Farm

pytestmark = [pytest.mark.integration, pytest.mark.usefixtures("anyio_and_fakefs")]

DEATHS = 5
"""The number of process crashes that one test may cause."""
MANY = 220
"""The number of test cases after which a test is reported as testing nothing."""
PATIENT_END = f"""
from fuzzfarm.harness.runs.confirmation import overtime
overtime.RESERVE_S = {PATIENCE_S}
"""
"""Code that gives an interrupted run the time to confirm the failure of its last teardown."""
SUITE = pathlib.Path(__file__).parent / "suite"
FAILING = {
    "test_deep": "RuntimeError in code_of_suite.opens: open",
    "test_word[open]": "AssertionError in test_own.test_word",
    "test_of_a_coroutine": "AssertionError in test_own.test_of_a_coroutine",
    "test_dies": "SIGSEGV in test_own.test_dies",
    "test_with_a_fixture_that_dies": "SIGABRT in conftest.dying",
    "test_with_a_fixture_that_falls": "OSError in conftest.falling: still open",
    "test_in_a_frozen_time": "AssertionError in test_own.test_in_a_frozen_time",
    "test_explicit": "AssertionError in test_own.test_explicit",
    "TestOfClass::test_method": "AssertionError in test_own.TestOfClass.test_method",
    "TestLock::runTest": "AssertionError in test_own.Lock.third: the lock opens",
}
LEFT_OUT = {
    "test_expected": "expected to fail: [NOTRUN] as known",
    "TestOfClass::test_of_a_known_bug": "expected to fail: marked with expectedFailure",
    "test_skipped": "skipped: not today",
    "test_with_a_broken_fixture": "setup failed: no such device",
    "test_with_a_fixture_that_leaves": "setup failed: no database",
    "test_with_a_fixture_that_dies": "stopped after killing 5 worker processes",
    "test_dies": "stopped after killing 5 worker processes",
}


def write_suite(project: pathlib.Path) -> None:
    """Write a project with many forms of tests, in the same folder as the code under test."""
    (project / "tests").mkdir()
    for path in SUITE.glob("*.txt"):
        text = path.read_text(encoding="utf-8")
        name = "code_of_suite.py" if path.stem == "code.py" else f"tests/{path.stem}"
        (project / name).write_text(text, encoding="utf-8")
    (project / "pyproject.toml").write_text(
        '[project]\nname = "suite"\nversion = "1"\n\n[tool.pytest.ini_options]\n'
        'filterwarnings = ["error"]\naddopts = "--ff --strict-config"\nfaulthandler_timeout = 60\n',
        encoding="utf-8",
    )


def share_tables(project: pathlib.Path) -> None:
    """Share Hypothesis's Unicode tables with a project.

    Building them takes as long as everything else.
    """
    st.text().validate()
    tables = storage_directory("unicode_data").path
    if tables.exists():
        shutil.copytree(tables, project / ".hypothesis" / tables.name)


@pytest.fixture(scope="module")
def fuzzed(tmp_path_factory: pytest.TempPathFactory) -> tuple[Farm, Done]:
    """Return the farm and the result of a run over all tests of the project."""
    project = tmp_path_factory.mktemp("project")
    write_suite(project)
    share_tables(project)
    farm = Farm(project / ".fuzz", project)
    arguments = ("run", "-v", "--pytest", "tests/test_own.py", "--seconds", "600", "--jobs", "1")

    def pids(name: str) -> list[str]:
        """Return the process IDs that were recorded under this name."""
        path = project / name
        return path.read_text(encoding="utf-8").split() if path.exists() else []

    def is_enough() -> bool:
        """Return whether the run can end.

        All other bugs must be found. The last process must have run many cases of the empty test,
        and the test whose fixture fails in teardown.
        """
        crashes = farm.crashes.values()
        others = [one for one in crashes if "falling" not in one["title"] and one["state"] != "new"]
        idle_pids = pids("nothing.txt")
        last = idle_pids[-1] if idle_pids else ""
        # Replays write to the second file too, so the worker need not be the last one in it.
        had_turns = last in pids("falling.txt") and idle_pids.count(last) > MANY
        return had_turns and len(others) == len(FAILING) - 1

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(farms, "COMMAND", PATIENT_END + farms.COMMAND)
        done = farm.hunt(*arguments, deaths=2 * DEATHS, until=is_enough)
    assert farm.wait_until_alone(PATIENCE_S) == []
    return farm, done


@pytest.fixture
def farm(tmp_path: pathlib.Path) -> Iterator[Farm]:
    """Yield a farm with an empty project, and check that no process outlives the test."""
    (tmp_path / "tests").mkdir()
    farm = Farm(tmp_path / "home", tmp_path)
    yield farm
    assert farm.wait_until_alone(PATIENCE_S) == []


def crash_named(farm: Farm, title: str) -> str:
    """Return the ID of the crash whose title starts with this text."""
    (found,) = [
        crash for crash, record in farm.crashes.items() if record["title"].startswith(title)
    ]
    return found


def test_every_bug_of_the_suite_is_found_beyond_failures_and_deaths(
    fuzzed: tuple[Farm, Done],
) -> None:
    """It has functions, parameters, fixtures, coroutines, methods, machines and a segfault."""
    farm, done = fuzzed
    assert done.code == 1, done.stdout + done.stderr
    titles = [record["title"] for record in farm.crashes.values()]
    for test, title in FAILING.items():
        assert any(found.startswith(title) for found in titles), f"{test}\n{done.stdout}"
    assert len(titles) == len(FAILING), done.stdout
    assert {record["state"] for record in farm.crashes.values()} == {"confirmed"}


def test_every_test_is_named_in_the_summary(fuzzed: tuple[Farm, Done]) -> None:
    """The summary shows each test's work, or why it did none. Non-Hypothesis tests are omitted."""
    _, done = fuzzed
    summaries = dict(re.findall(r"^tests/test_own\.py::(\S+): (.*)$", done.stdout, re.MULTILINE))
    for names, why in re.findall(r"^\d+ tests were left out \((.*?)\): (.*)$", done.stdout, re.M):
        if why.endswith(tuple(LEFT_OUT.values())):
            summaries |= {name.partition("::")[2]: why for name in names.split(", ")}
    assert set(summaries) == {
        *FAILING,
        *LEFT_OUT,
        "test_word[sesame]",
        "test_holds",
        "test_of_nothing",
    }
    for test, why in LEFT_OUT.items():
        assert summaries[test].endswith(why)
    for test in FAILING.keys() - LEFT_OUT.keys():
        assert summaries[test].endswith(", 1 distinct failure"), summaries
    assert re.fullmatch(
        r"[\d,]+ executions in [\d.]+ s, \d+ coverage features", summaries["test_holds"]
    )
    assert summaries["test_of_nothing"].endswith("rejected every test case")
    # The two tests that kill their workers did run, whether or not a count got out in time.
    assert f"\n5 of {len(summaries)} tests ran no test case\n" in done.stdout


def test_fixtures_are_torn_down(fuzzed: tuple[Farm, Done]) -> None:
    """A module fixture lasts several time slices, and is torn down unless its process dies."""
    farm, _ = fuzzed
    lines = (farm.project / "log.txt").read_text(encoding="utf-8").split()
    assert lines.count("down") >= 1
    assert 0 <= lines.count("up") - lines.count("down") <= 10


def test_a_failure_is_reported_in_the_words_of_hypothesis(fuzzed: tuple[Farm, Done]) -> None:
    """The report has the arguments, and the lines to paste above the test."""
    farm, _ = fuzzed
    output = farm.fuzz("replay", "--verbose", crash_named(farm, FAILING["test_deep"])).stdout
    assert output.startswith("tests/test_own.py::test_deep\n@reproduce_failure(")
    assert "@example(first=123456789, second=246913579)" in output
    steps = farm.fuzz("replay", crash_named(farm, FAILING["TestLock::runTest"])).stdout
    assert "state.second(number=4711)\n  state.third()" in steps


def test_plain_pytest_replays_what_was_found(fuzzed: tuple[Farm, Done]) -> None:
    """Failures go into the tests' own example database, so one test case each is enough."""
    farm, _ = fuzzed
    output = subprocess.run(
        [
            sys.executable,
            "-m",
            "pytest",
            "-q",
            "--hypothesis-profile=again",
            "-k",
            "not dies and not leaves and not known and not nothing",
        ],
        cwd=farm.project,
        capture_output=True,
        text=True,
        timeout=LIMIT_S,
        check=False,
    ).stdout
    failed = {
        line.split("::", 1)[1].split(" - ")[0] for line in output.splitlines() if "FAILED" in line
    }
    behind = {"test_with_a_fixture_that_falls"}  # pytest reports it on the last test
    assert failed == {*FAILING.keys() - LEFT_OUT.keys() - behind, "test_word[sesame]"}, output


def test_a_test_case_is_minimized_by_its_choices(fuzzed: tuple[Farm, Done]) -> None:
    """`triage minimize` works on a suite's crashes as on any other."""
    farm, _ = fuzzed
    crash = crash_named(farm, FAILING["TestOfClass::test_method"])
    done = farm.triage("minimize", crash, "--seconds", "240", "--jobs", "1")
    assert done.code == 0, done.stdout + done.stderr
    assert "text='zebra'" in farm.fuzz("replay", crash).stdout


@pytest.mark.nightly
def test_a_budget_is_shared_among_hundreds_of_tests(farm: Farm) -> None:
    """Every test gets a time slice early, long before any test has used its full share."""
    seen = farm.project / "seen"
    seen.mkdir()
    (farm.project / "tests" / "test_many.py").write_text(
        "import pathlib, pytest\nfrom hypothesis import given, strategies as st\n\n"
        '@pytest.mark.parametrize("number", range(200))\n@given(value=st.integers())\n'
        'def test_one(number, value):\n    pathlib.Path("seen", str(number)).touch()\n',
        encoding="utf-8",
    )
    done = farm.hunt(
        "run",
        "--pytest",
        "tests",
        "--seconds",
        "600",
        "--jobs",
        "2",
        until=lambda: len(list(seen.iterdir())) == 200,
    )
    assert done.code == 130, done.stdout
    tests = [event for event in farm.said("SuiteTestFinished") if event["executions"]]
    assert len({event["test"] for event in tests}) == 200, done.stdout


@pytest.mark.parametrize(
    ("code", "options", "why"),
    [
        ("def test_plain(): pass\n", "", "no Hypothesis test among the 1 collected tests"),
        ("def test_plain(): pass\n", " -k rare", "options deselect 1"),
        ("import nowhere\n", "", "No module named 'nowhere'"),
        ("import pytest\npytest.skip('no cat', allow_module_level=True)", "", "Skipped: no cat"),
        ("", "", "no Hypothesis test among the 0"),
    ],
)
def test_a_suite_without_tests_of_hypothesis_is_rejected_in_one_line(
    farm: Farm, code: str, options: str, why: str
) -> None:
    """The message describes what pytest collected."""
    (farm.project / "tests" / "test_x.py").write_text(code, encoding="utf-8")
    suite = f"tests/test_x.py{options}"
    done = farm.fuzz("run", "--pytest", suite, "--minutes", "4", "--jobs", "1")
    assert done.code == 2, done.stdout
    assert f"pytest {suite}: " in done.stderr
    assert why in done.stderr


def test_code_beside_the_tests_is_found(farm: Farm) -> None:
    """The project's folder is searched, as with `python -m pytest`."""
    (farm.project / "pytest.ini").write_text("[pytest]\n", encoding="utf-8")
    (farm.project / "beside.py").write_text("def double(n): return 2 * n\n", encoding="utf-8")
    (farm.project / "tests" / "test_x.py").write_text(
        "import beside\nfrom hypothesis import given, strategies as st\n\n"
        "@given(st.integers())\ndef test_even(n):\n    assert beside.double(n) % 2 == 0\n",
        encoding="utf-8",
    )
    done = farm.fuzz("run", "-v", "tests/test_x.py", "--executions", "20", "--jobs", "1")
    assert (done.code, "test_even: " in done.stdout) == (0, True), done.stderr


def test_a_missing_path_is_rejected(farm: Farm) -> None:
    """The message is pytest's own."""
    done = farm.fuzz("run", "--pytest", "tests/test_y.py", "--minutes", "4", "--jobs", "1")
    assert done.code == 2
    assert "file or directory not found: tests/test_y.py" in done.stderr


def test_a_variable_keeps_failures_out_of_the_database_of_hypothesis(
    tmp_path: pathlib.Path,
) -> None:
    code = "import hypothesis as h\n@h.given(h.strategies.booleans())\ndef test_x(it): assert it"
    (tmp_path / "test_x.py").write_text(code, encoding="utf-8")
    farm = Farm(tmp_path / "home", tmp_path, variables={"FUZZ_NO_HYPOTHESIS_DATABASE": "1"})
    assert farm.fuzz("run", "test_x.py", "--executions", "20", "--seed", "1").code == 1
    assert not list(tmp_path.glob(".hypothesis/examples/*/*"))
