"""A package run fails only on evidence, and only if no test expects the error."""

import pytest

from fuzzfarm.harness.engines.programs import reported_programs
from fuzzfarm.harness.engines.programs.tests.shop import write
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.frontends.pyfunction.programs.program import CALL, Program, Step, dumps
from fuzzfarm.targets.toolkit import doubts

PROJECT = '[project]\nname = "shop"\nversion = "1"\n'
CALLING = dumps(Program([Step(CALL, "shop:parse", [""])]))


@pytest.mark.parametrize(
    ("kind", "name", "is_likely"),
    [
        ("exception", "KeyError", False),
        ("oracle", "Violation", False),
        ("hang", "Hang", False),
        ("leak", "Leak", False),
        ("death", "exit 1", False),
        ("death", "SIGSEGV", True),
    ],
)
def test_only_a_memory_fault_is_likely_without_a_rank(kind, name, is_likely):
    ranked = reported_programs.ranked(CALLING, Failure(kind, name), "shop")
    assert (not doubts.of(ranked)) == is_likely


def test_a_rank_that_was_about_another_failure_is_replaced():
    fatal = reported_programs.ranked(CALLING, Failure("death", "SIGSEGV"), "shop")
    error = Failure("exception", "KeyError")
    assert not doubts.of(reported_programs.ranked(fatal, error, "shop"))
    again = reported_programs.ranked(doubts.without_rank(fatal), error, "shop")
    assert doubts.grounds_of(again, "").rules == ("not-judged", "no-evidence")


def farm_of(tmp_path, files):
    return Farm(tmp_path / "home", write(tmp_path / "project", {"pyproject.toml": PROJECT} | files))


def run(farm):
    return farm.fuzz("run", "--executions", "300", "--jobs", "1")


THREADED = """
import threading
def parse(text: str):
    thread = threading.Thread(target=lambda: text[0])
    thread.start()
    thread.join()
"""


@pytest.mark.integration
@pytest.mark.core
def test_an_error_in_a_thread_is_only_a_possible_bug(tmp_path):
    farm = farm_of(tmp_path, {"shop/__init__.py": THREADED})
    done = run(farm)
    assert (done.code, "1 possible bug" in done.stdout) == (0, True), done
    assert "no rule has judged it" in farm.triage("show", *farm.crashes).stdout


EXPECTING = """
import pytest
from shop import parse
def rejects(text):
    with pytest.raises({error}):
        {call}
def test_empty(): rejects('')
def test_blocked():
    parse('a')
    open(__file__, 'w')
"""
LATE = {
    "pyproject.toml": f"{PROJECT}[tool.fuzzfarm.package]\nrecord-seconds = 1\n",
    "shop/__init__.py": "def parse(text: str):\n    return text[0]\n",
    "tests/test_a.py": "import time\ntime.sleep(1.2)\ndef test_nothing(): ...\n",
}


@pytest.mark.nightly_cases("another error")
@pytest.mark.integration
@pytest.mark.parametrize(
    ("error", "call", "code"),
    [
        pytest.param("IndexError", "parse(text)", 0, id="expected"),
        pytest.param("TypeError", "parse(None)", 1, id="another error"),
        pytest.param("IndexError", "parse('a'), text[0]", 1, id="of the test itself"),
    ],
)
def test_the_tests_that_had_no_time_are_asked_before_a_run_fails(tmp_path, error, call, code):
    farm = farm_of(tmp_path, LATE | {"tests/test_b.py": EXPECTING.format(error=error, call=call)})
    done = run(farm)
    assert "1 of 2 test files were not collected" in done.stderr
    assert (done.code, len(farm.crashes)) == (code, code), done
    assert "blocked" not in done.stdout
    recording = next(farm.home.glob("recordings/*.jsonl"))
    assert recording.read_text().count('{"searched":"parse"}') == 1
    run(farm)
    assert recording.read_text().count('{"searched":"parse"}') == 1


@pytest.mark.integration
def test_an_error_is_expected_even_if_its_call_cannot_be_stored(tmp_path):
    test = (
        "import pytest, shop, threading\ndef test_empty():\n"
        "    with pytest.raises(IndexError): shop.parse('', threading.Lock())\n"
    )
    code = "def parse(text: str, lock=None):\n    return text[0]\n"
    farm = farm_of(tmp_path, {"shop/__init__.py": code, "test_a.py": test})
    assert (run(farm).code, farm.crashes) == (0, {})
