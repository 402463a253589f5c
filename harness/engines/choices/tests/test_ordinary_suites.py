"""`fuzz run --pytest` on plain tests that call `@given` functions, and on tests with mocks."""

from __future__ import annotations

import pathlib
import re

import pytest

from fuzzfarm.harness.tests.farm import PATIENCE_S, Done, Farm

pytestmark = [pytest.mark.integration, pytest.mark.usefixtures("anyio_and_fakefs")]

SOURCES = pathlib.Path(__file__).parent / "ordinary"
INNER_BUGS = {
    "AssertionError in laws.check_identity.law",
    "IndexError in test_inner.test_several.first",
    "KeyError in test_inner.test_several.second",
    "EOFError in test_inner.test_goes_on_after_an_expected_failure.later",
    "BufferError in test_inner.test_counts_examples.later",
    "NotImplementedError in test_inner.test_fails_afterwards",
    "OverflowError in library.trip",
    "TimeoutError in test_inner.test_async",
}
PATCHED_BUGS = {
    "KeyError in test_patched.test_fake_files",
    "IndexError in test_patched.test_mocks.holds",
    "EOFError in test_patched.test_patches_in_a_test_case",
    "BufferError in test_patched.test_frozen",
    "OverflowError in test_patched.test_stays_in_another_directory.holds",
}


def hunt(project: pathlib.Path, arguments: str, bugs: set[str]) -> tuple[Farm, Done]:
    """Fuzz a copy of the example project until each of its bugs has a replayed crash."""
    for source in SOURCES.glob("*.txt"):
        (project / source.stem).write_bytes(source.read_bytes())
    (project / "pytest.ini").write_text("[pytest]\n", encoding="utf-8")
    farm = Farm(project / ".fuzz", project)
    options = ("--seconds", "600", "--jobs", "1")
    done = farm.hunt("run", "--pytest", arguments, *options, crashes=len(bugs))
    assert farm.wait_until_alone(PATIENCE_S) == []
    return farm, done


def confirmed(farm: Farm) -> dict[str, str]:
    """Return the ID of each crash by its exception and function; all must be confirmed."""
    assert {crash["state"] for crash in farm.crashes.values()} <= {"confirmed", "minimized"}
    return {crash["title"].partition(":")[0]: name for name, crash in farm.crashes.items()}


@pytest.fixture(scope="module")
def inner(tmp_path_factory: pytest.TempPathFactory) -> tuple[Farm, Done]:
    """Return the farm and the result of a run over the tests with inner `@given` functions."""
    arguments = ". --ignore test_patched.py --continue-on-collection-errors -k 'not deselected'"
    return hunt(tmp_path_factory.mktemp("inner"), arguments, INNER_BUGS)


def test_the_bugs_of_inner_functions_are_found_and_nothing_else(inner: tuple[Farm, Done]) -> None:
    """Neither an expected failure nor a check of the number of examples is a crash."""
    farm, done = inner
    assert confirmed(farm).keys() == INNER_BUGS, done.stdout


@pytest.mark.nightly
def test_a_later_inner_function_replays_and_minimizes(inner: tuple[Farm, Done]) -> None:
    """The function before it fails too, and would hide this failure under plain pytest."""
    farm, _ = inner
    crash = confirmed(farm)["KeyError in test_inner.test_several.second"]
    done = farm.triage("minimize", crash, "--seconds", "100")
    assert done.code == 0, done.stdout + done.stderr
    assert "arguments: number=201" in farm.fuzz("replay", crash).stdout


def test_no_example_is_offered_that_is_not_python(inner: tuple[Farm, Done]) -> None:
    """One argument prints as `<object object at 0x…>`, which cannot be pasted above a test."""
    farm, _ = inner
    shown = farm.fuzz(
        "replay", "-v", confirmed(farm)["TimeoutError in test_inner.test_async"]
    ).stdout
    assert ("@reproduce_failure(" in shown, "@example(" in shown) == (True, False)


def test_plain_tests_without_hypothesis_are_not_run(inner: tuple[Farm, Done]) -> None:
    """Each of them would create a file."""
    farm, _ = inner
    assert not (farm.project / "ran").exists()


def test_tests_that_are_left_out_are_named_by_reason(inner: tuple[Farm, Done]) -> None:
    """Files that are skipped or broken, deselected tests, and plain tests next to fuzzed ones."""
    farm, _ = inner
    named = {re.split("[:;]", it["reason"])[0]: it["names"] for it in farm.said("LeftOut")}
    assert named == {
        "no call of a @given function or a state machine was found": [
            "test_inner.py::TestOfUnittest::test_sibling",
            "test_inner.py::test_find",
        ],
        "deselected by -k, -m, --deselect or a plugin": ["test_inner.py::test_deselected"],
        "the whole file is skipped": ["test_skipped.py"],
        "pytest cannot collect the file": ["test_broken.py"],
    }


def test_a_test_that_is_not_fuzzed_in_full_has_a_note(inner: tuple[Farm, Done]) -> None:
    """Tests that are reached through a fixture or a `unittest` method get no note."""
    farm, _ = inner
    tests = {it["test"].rpartition("::")[2]: it for it in farm.said("SuiteTestFinished")}
    assert tests["test_expects_a_failure"]["note"].startswith("expected to fail")
    assert tests["test_goes_on_after_an_expected_failure"]["note"].endswith("failure: fails")
    assert "is not checked" in tests["test_counts_examples"]["note"]
    assert "another thread" in tests["test_in_a_thread"]["note"]
    for name in ("test_through_a_fixture", "test_method"):
        assert (tests[name]["executions"] > 0, tests[name]["note"]) == (True, "")
    assert not any(test["idle"] for test in tests.values())


def test_a_test_that_skips_every_test_case_is_named_as_skipped(tmp_path: pathlib.Path) -> None:
    """The run ends by itself, because no test is left."""
    (tmp_path / "test_x.py").write_text(
        "import pytest\nfrom hypothesis import given, strategies as st\n\n"
        "@given(st.integers())\ndef test_x(number):\n    pytest.skip('no device')\n",
        encoding="utf-8",
    )
    farm = Farm(tmp_path / ".fuzz", tmp_path)
    done = farm.fuzz("run", "test_x.py", "--seconds", "200", "--jobs", "1")
    assert [test["note"] for test in farm.said("SuiteTestFinished")] == ["skipped: no device"]
    assert done.code == 3, done.stdout


@pytest.mark.nightly
def test_patches_apply_to_the_test_and_not_to_the_farm(tmp_path: pathlib.Path) -> None:
    """The tests assert that they see their fakes, and that the farm has not touched them."""
    # The sandbox's guard resolves the paths that a test writes to.
    sandbox = "[tool.fuzzfarm.sandbox]\ntests = true\n"
    (tmp_path / "pyproject.toml").write_text(sandbox, encoding="utf-8")
    farm, done = hunt(tmp_path, "test_patched.py", PATCHED_BUGS)
    assert confirmed(farm).keys() == PATCHED_BUGS, done.stdout + done.stderr
    databases = {path.parent for path in (tmp_path / ".hypothesis" / "examples").glob("*/*")}
    assert len(databases) >= len(PATCHED_BUGS)
