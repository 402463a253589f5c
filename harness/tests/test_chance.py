"""A test that leaks state fails itself, and a rerun excuses only a few integration tests."""

import re
import subprocess
import sys

import pytest

from fuzzfarm.harness.tests.farm import LIMIT_S, ROOT

pytestmark = pytest.mark.integration

LEAKING = """
import os, signal, subprocess, sys, threading
import pytest
from fuzzfarm.harness.tests import leaked_state

leaked_state.EXIT_S = 0
pytestmark = pytest.mark.integration
START, done, children = os.getcwd(), threading.Event(), []

def test_variable(): os.environ["LEFT"] = "1"
def test_folder(): os.chdir("/")
def test_path(): sys.path.append("left")
def test_handler(): signal.signal(signal.SIGUSR1, print)
def test_timer(): signal.alarm(3600)
def test_thread(): threading.Thread(target=done.wait).start()
def test_child(): children.append(subprocess.Popen("cat", stdin=subprocess.PIPE))

def test_tidy(monkeypatch):
    done.set()
    children[0].communicate()
    assert ("LEFT" in os.environ, os.getcwd(), "left" in sys.path) == (False, START, False)
    monkeypatch.setenv("RESTORED", "1")
"""
FAILING = """
import os
import pytest

IS_ALONE = "PYTEST_XDIST_WORKER" not in os.environ

@pytest.mark.integration
@pytest.mark.parametrize("name", ["one", "two", "three", "four"])
def test_flaky(name): assert IS_ALONE

@pytest.mark.integration
def test_broken(): assert False

@pytest.mark.integration
def test_leaky(): IS_ALONE or os.chdir("/")

def test_fast(): assert IS_ALONE
"""
SLOW = """
import os, timeit
import pytest
from fuzzfarm.harness.tests import timings

pytestmark = pytest.mark.integration

def work(): timeit.timeit(timings.SAMPLE_WORK, number=10)

def test_always(): work()
def test_crowded(): "PYTEST_XDIST_WORKER" in os.environ and work()

@pytest.mark.nightly
def test_long(): work()
"""


def run_pytest(folder, text, *arguments):
    (folder / "test_some.py").write_text(text)
    command = [sys.executable, "-m", "pytest", "-c", ROOT / "pyproject.toml", "--rootdir", "."]
    command += ["--confcutdir=.", "--basetemp=temporary", "test_some.py", *arguments]
    return subprocess.run(
        command, cwd=folder, capture_output=True, text=True, timeout=LIMIT_S, check=False
    )


@pytest.mark.core
def test_a_leak_fails_its_own_test_and_no_other(tmp_path):
    done = run_pytest(tmp_path, LEAKING, "-n", "0")
    failed = re.findall(r"(?m)^(?:ERROR|FAILED) test_some.py::test_(\w+)", done.stdout)
    assert failed == ["variable", "folder", "path", "handler", "timer", "thread", "child"]
    assert "leaked state: os.environ changed: LEFT" in done.stdout


@pytest.mark.nightly_cases("one or broken-1-lines1", "flaky-1-lines2", "fast-1-lines3")
@pytest.mark.parametrize(
    ("selection", "code", "lines"),
    [
        ("one", 0, ["FLAKY, find the cause: test_flaky[one]"]),
        (
            "one or broken",
            1,
            ["FAILED twice: test_broken", "FLAKY, find the cause: test_flaky[one]"],
        ),
        ("flaky", 1, []),
        ("fast", 1, []),
        ("leaky", 1, []),
    ],
)
def test_which_failures_are_rerun(tmp_path, monkeypatch, selection, code, lines):
    monkeypatch.delenv("PYTEST_XDIST_WORKER", raising=False)
    log = tmp_path / "reruns"
    log.touch()
    done = run_pytest(tmp_path, FAILING, "-n", "1", "-k", selection, f"--rerun-alone={log}")
    assert done.returncode == code, done.stdout
    assert log.read_text().replace("test_some.py::", "").splitlines() == lines


@pytest.mark.nightly
def test_a_test_fails_if_it_is_too_slow_alone_too_unless_it_is_nightly(tmp_path, monkeypatch):
    monkeypatch.delenv("PYTEST_XDIST_WORKER", raising=False)
    log = tmp_path / "reruns"
    done = run_pytest(
        tmp_path, SLOW, "-n", "1", "-m", "", "--max-cpu-seconds=0.1", f"--rerun-alone={log}"
    )
    assert done.returncode == 1, done.stdout
    assert log.read_text().replace("test_some.py::", "").splitlines() == [
        "FAILED twice: test_always",
        "too slow next to other tests: test_crowded",
    ]
