"""A failure that only instrumentation causes is no crash: the code runs uninstrumented instead."""

from __future__ import annotations

import pathlib

import pytest

from fuzzfarm.harness.revisions.gate.state import FOLDER
from fuzzfarm.harness.tests.farm import Farm, git
from fuzzfarm.harness.tests.instrumented import left_out, target, titles, write

pytestmark = pytest.mark.integration

SERIALIZES = """
    import marshal

    def stored(number):
        return number + 1 if number else 0

    def read(data):
        marshal.dumps(stored.__code__)
        if {fails}:
            raise KeyError("behind the serialization")
"""
SHORT = ("--jobs", "1", "--executions", "20")


def test_code_that_serializes_itself_passes_a_short_run(tmp_path: pathlib.Path) -> None:
    code = SERIALIZES.format(fails="len(data) > 10**6")
    farm = write(tmp_path, {**target(), "toy.py": code})
    done = farm.fuzz("run", "toy", *SHORT)
    assert done.code == 0, done.stdout + done.stderr
    assert farm.crashes == {}
    assert list(left_out(farm)) == ["toy.stored"]
    assert "1 function was not instrumented (toy.stored): an input raised ValueError" in done.stdout
    [finished] = farm.said("JobFinished")
    assert finished["executions"] >= 40, "the executions that failed are repeated"
    assert finished["edges"] > 0


def test_a_genuine_failure_of_the_same_input_hides_nothing(tmp_path: pathlib.Path) -> None:
    farm = write(tmp_path, {**target(), "toy.py": SERIALIZES.format(fails="len(data) < 2")})
    assert farm.fuzz("run", "toy", *SHORT).code == 1
    assert titles(farm) == ["KeyError in toy.read: 'behind the serialization'"]
    assert list(left_out(farm)) == ["toy.stored"]


@pytest.mark.core
def test_an_import_that_fails_only_when_instrumented_is_no_rejection(
    tmp_path: pathlib.Path,
) -> None:
    code = """
        import marshal
        def stored(): return 1
        marshal.dumps(stored.__code__)
        def read(data): return data or None
    """
    farm = write(tmp_path, {**target(), "toy.py": code})
    done = farm.fuzz("run", "toy", *SHORT)
    assert done.code == 0, done.stdout + done.stderr
    assert farm.said("JobRefused") == []
    assert left_out(farm)["toy.stored"].startswith("the import failed only when")


def test_an_import_that_always_fails_is_rejected_once(tmp_path: pathlib.Path) -> None:
    farm = write(tmp_path, {**target(), "toy.py": "raise ValueError('no settings')"})
    assert farm.fuzz("run", "toy", *SHORT).code == 2
    [refusal] = farm.said("JobRefused")
    assert "no settings" in refusal["message"]
    assert left_out(farm) == {}


def test_a_failure_that_needs_a_worker_stays_flaky(tmp_path: pathlib.Path) -> None:
    code = """
        import itertools, sys
        calls = itertools.count()
        def read(data):
            if next(calls) == 5 and "fuzzfarm.harness.workers.fork_server" in sys.argv:
                raise KeyError
    """
    farm = write(tmp_path, {**target(), "toy.py": code})
    farm.fuzz("run", "toy", *SHORT)
    assert [event["state"] for event in farm.said("CrashFound")] == ["flaky"]
    assert left_out(farm) == {}


@pytest.mark.core
def test_code_that_the_subject_has_replaced_is_never_switched_back(tmp_path: pathlib.Path) -> None:
    """Workers switch between code that reports comparisons and code that does not."""
    code = """
        def answer():
            return "old"
        constants = tuple("new" if one == "old" else one for one in answer.__code__.co_consts)
        answer.__code__ = answer.__code__.replace(co_consts=constants)
        def read(data):
            assert answer() == "new"
    """
    farm = write(tmp_path, {**target(), "toy.py": code})
    assert farm.fuzz("run", "toy", "--jobs", "1", "--executions", "600").code == 0
    assert (titles(farm), left_out(farm)) == ([], {})


@pytest.mark.nightly
def test_stored_inputs_survive_until_the_cause_is_known(tmp_path: pathlib.Path) -> None:
    code = SERIALIZES.format(fails="data[:1] == b'a' and data[1:2] == b'b' and len(data) > 10**6")
    farm = write(tmp_path, {**target(), "toy.py": code})
    corpus = farm.home / "corpus" / "toy" / "read"
    farm.fuzz("run", "toy", "--jobs", "1", "--executions", "50000")
    assert any(path.read_bytes().startswith(b"ab") for path in corpus.iterdir())
    farm.fuzz("run", "toy", *SHORT)
    assert any(path.read_bytes().startswith(b"ab") for path in corpus.iterdir())


@pytest.mark.nightly
def test_a_gate_gives_the_same_result_each_time(tmp_path: pathlib.Path) -> None:
    results = []
    for name in ("first", "second"):
        code = SERIALIZES.format(fails="data[:1] == b'x'")
        farm = write(tmp_path / name, {**target(), "toy.py": code})
        git(farm.project, "init", "--quiet")
        done = farm.fuzz("gate", "toy", "--executions", "2000")
        assert done.code == 1, done.stdout + done.stderr
        gate = Farm(farm.home / FOLDER, farm.project)
        [finished] = gate.said("JobFinished")
        results.append((titles(gate), left_out(gate), finished["executions"], finished["features"]))
    assert results[0] == results[1]
    assert list(results[0][1]) == ["toy.stored"]


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("effect", "reason"),
    [
        ("os.abort()", "the worker crashed (SIGABRT)"),
        ("while True: pass", "reached the time limit"),
    ],
)
def test_deaths_and_hangs_are_diagnosed_too(
    tmp_path: pathlib.Path, effect: str, reason: str
) -> None:
    code = f"""
        import os
        def inspected(): return 1
        def read(data):
            if len(inspected.__code__.co_consts) > 2:
                {effect}
    """
    farm = write(tmp_path, {**target(timeout_s=0.2), "toy.py": code})
    assert farm.fuzz("run", "toy", *SHORT).code == 0
    assert farm.crashes == {}
    assert reason in left_out(farm)["toy.inspected"]


@pytest.mark.nightly
def test_the_tests_and_fixtures_of_a_suite_are_diagnosed(tmp_path: pathlib.Path) -> None:
    """The hook for `in` adds a frame to each level of the recursion."""
    code = """
        import marshal, sys

        class Chain:
            def __init__(self, length):
                self.length = length
            def __contains__(self, item):
                return not self.length or item in Chain(self.length - 1)

        def model():
            return 1

        def build():
            return marshal.dumps(model.__code__)
    """
    tests = """
        import sys, pytest, toy
        from hypothesis import given, strategies as st

        @pytest.fixture(scope="module")
        def built():
            return toy.build()

        @given(st.integers())
        def test_deep(item):
            assert item in toy.Chain(sys.getrecursionlimit() * 6 // 10)

        @given(st.integers())
        def test_built(built, item):
            assert built
    """
    farm = write(tmp_path, {"pyproject.toml": "", "toy.py": code, "test_toy.py": tests})
    done = farm.fuzz("run", "--pytest", "test_toy.py", "--jobs", "1", "--executions", "300")
    assert done.code == 0, done.stdout + done.stderr
    assert farm.crashes == {}
    reasons = left_out(farm)
    assert "the recursion limit" in reasons["toy.Chain.__contains__"]
    assert "the setup of a test failed" in reasons["toy.model"]
    for test in farm.said("SuiteTestFinished"):
        assert (test["failures"], test["note"], test["idle"]) == ([], "", False)
