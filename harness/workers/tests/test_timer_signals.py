"""The signals and exceptions of fuzzfarm's own timers are never crashes of the code under test."""

import pathlib
import signal
import subprocess
import sys
import types

import pytest

from fuzzfarm.harness.support.early_start import CODE
from fuzzfarm.harness.tests.farm import Example, Farm, write_project
from fuzzfarm.harness.workers import fork_server

RESETS = """
import signal

def make():
    def subject(data):
        if data in (b"SIGVTALRM", b"SIGPROF", b"SIGALRM"):
            number = signal.Signals[data.decode()]
            signal.signal(number, signal.SIG_DFL)
            while number == signal.SIGVTALRM:
                pass
            signal.raise_signal(number)
    return subject
"""
ALWAYS = "def read(data, subject): subject(b'SIGVTALRM')"
ESCAPES = """
from fuzzfarm.harness.engines.atheris.worker import AtherisWorker
from fuzzfarm.targets.toolkit.oracles import Hang

def escape(_worker):
    raise Hang("outside any execution")

def make():
    AtherisWorker._after_batch = escape
    return len
"""
EXITS_SLOWLY = """
import signal, sys, time

class Slow:
    def __del__(self, sleep=time.sleep):
        sleep(0.05)

sys.slow = Slow()

def main(arguments):
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, 0.005, 0.005)
    return 7
"""


def farm_with(folder, example):
    return Farm(folder / "home", write_project(folder / "project", {"timed": example}))


@pytest.mark.nightly
def test_a_timer_without_its_handler_gives_no_verdict(tmp_path):
    farm = farm_with(tmp_path, Example(RESETS, seeds=(b"SIGVTALRM", b"SIGPROF", b"SIGALRM")))
    done = farm.fuzz("run", "timed", "--jobs", "1", "--executions", "10")
    # A replay has no timer that sends SIGALRM, so that signal is the code's own.
    assert [crash["title"] for crash in farm.crashes.values()] == ["unnamed SIGALRM"]
    assert "'SIGVTALRM' has no verdict" in done.stdout + done.stderr
    pathlib.Path(farm.project, "input").write_text("SIGVTALRM")
    replayed = farm.fuzz("replay", "input", "timed")
    assert replayed.code == 3
    assert "neither passed nor failed, because SIGVTALRM" in replayed.stdout + replayed.stderr


@pytest.mark.integration
@pytest.mark.core
def test_a_job_is_not_tested_if_a_timer_keeps_ending_its_workers(tmp_path):
    farm = farm_with(tmp_path, Example(RESETS, read=ALWAYS))
    done = farm.fuzz("run", "timed", "--jobs", "1", "--executions", "500")
    assert (done.code, farm.crashes) == (3, {})
    assert "10 executions gave no verdict" in done.stdout + done.stderr


@pytest.mark.integration
@pytest.mark.core
def test_an_interruption_of_the_search_itself_is_an_internal_error(tmp_path):
    farm = farm_with(tmp_path, Example(ESCAPES))
    done = farm.fuzz("run", "timed", "--jobs", "1", "--executions", "500")
    assert (done.code, farm.crashes) == (70, {})


def test_no_timer_runs_while_the_interpreter_shuts_down(tmp_path):
    (tmp_path / "slow.py").write_text(EXITS_SLOWLY)
    command = [sys.executable, "-c", CODE, "slow"]
    assert subprocess.run(command, cwd=tmp_path, timeout=60, check=False).returncode == 7


def test_a_fork_exits_even_if_printing_its_error_is_interrupted(monkeypatch):
    def interrupted():
        raise TimeoutError

    monkeypatch.setattr(signal, "signal", lambda *_: None)
    monkeypatch.setattr(fork_server, "traceback", types.SimpleNamespace(print_exc=interrupted))
    monkeypatch.setattr(fork_server, "os", types.SimpleNamespace(_exit=sys.exit))
    with pytest.raises(SystemExit):
        fork_server._work(None)
