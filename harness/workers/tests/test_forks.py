"""Processes that the code under test starts behave as they do under plain Python."""

from __future__ import annotations

import pathlib

import pytest

from fuzzfarm.harness.tests.farm import PATIENCE_S, Example, Farm, write_project

pytestmark = pytest.mark.integration

FORKS = """
import concurrent.futures, faulthandler, multiprocessing, os, signal, sys, threading

def status_of(work):
    pid = os.fork()
    if pid == 0:
        work()
        return None
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])

def ends(work, expected):
    status = status_of(work)
    assert status in (None, expected), (status, expected)
    return status is not None

def is_plain():
    numbers = signal.SIGTERM, signal.SIGUSR1, signal.SIGVTALRM
    assert {signal.getsignal(number) for number in numbers} == {signal.SIG_DFL}
    assert signal.pthread_sigmask(signal.SIG_BLOCK, ()) == set()
    assert signal.getitimer(signal.ITIMER_VIRTUAL) == (0, 0)
    assert threading.excepthook is threading.__excepthook__ or "pytest" in sys.modules
    assert not faulthandler.is_enabled()
    with open("/proc/self/maps") as maps:
        assert "last-input" not in maps.read()

def raw():
    return (
        ends(is_plain, 0)
        and ends(lambda: sys.exit(7), 7)
        and ends(lambda: 1 / 0, 1)
        and ends(lambda: signal.raise_signal(signal.SIGALRM), -signal.SIGALRM)
        and ends(os.abort, -signal.SIGABRT)
    )

def wait():
    threading.Event().wait(3600)

def terminated(method):
    child = multiprocessing.get_context(method).Process(target=wait)
    child.start()
    child.terminate()
    child.join()
    assert child.exitcode == -signal.SIGTERM, child.exitcode

def double(number):
    return 2 * number

def pools(method):
    context = multiprocessing.get_context(method)
    with context.Pool(1) as pool:
        assert pool.map(double, [1, 2]) == [2, 4]
        pool.apply_async(wait)
    with concurrent.futures.ProcessPoolExecutor(1, context) as executor:
        assert executor.submit(double, 4).result() == 8

def make():
    def subject(data):
        if raw():
            terminated("fork")
            pools("fork")
            if data == b"report":
                raise KeyError("the parent goes on")
    return subject
"""
TESTS = """
from hypothesis import given, strategies as st
import pytest, forks

@pytest.fixture(scope="module")
def once():
    pid = forks.os.getpid()
    yield
    assert forks.os.getpid() == pid

@given(st.data())
def test_forks(once, data):
    if forks.raw() and forks.ends(lambda: data.draw(st.integers()), 0):
        for method in ("fork", "spawn", "forkserver"):
            forks.terminated(method)
            forks.pools(method)
"""


def test_forks_of_a_check_end_by_themselves(tmp_path: pathlib.Path) -> None:
    """Only the worker's own failure is reported, and it is confirmed by a replay that forks too."""
    project = write_project(tmp_path / "project", {"forks": Example(FORKS, seeds=(b"report",))})
    init = project / "examples" / "forks" / "__init__.py"
    init.write_text(init.read_text().replace("=0.2", "=60").replace("mib=64", "mib=4096"))
    farm = Farm(tmp_path / "home", project)
    done = farm.fuzz("run", "forks", "--executions", "3", "--jobs", "1")
    found = [
        (record["title"].partition(" ")[0], record["state"]) for record in farm.crashes.values()
    ]
    assert found == [("KeyError", "confirmed")], done.stdout + done.stderr
    assert not farm.said("WorkerDied")
    assert farm.wait_until_alone(PATIENCE_S) == []


@pytest.mark.nightly
def test_children_of_a_hypothesis_test_work_with_each_start_method(tmp_path: pathlib.Path) -> None:
    """A fork that returns from the test neither goes on fuzzing nor tears fixtures down."""
    (tmp_path / "forks.py").write_text(FORKS)
    (tmp_path / "test_forks.py").write_text(TESTS)
    farm = Farm(tmp_path / "home", tmp_path)
    done = farm.fuzz("run", "test_forks.py", "--executions", "1", "--jobs", "1")
    assert not farm.crashes, done.stdout
    (test,) = farm.said("SuiteTestFinished")
    assert test["executions"] > 0
    assert test["failures"] == []
    assert farm.wait_until_alone(PATIENCE_S) == []
