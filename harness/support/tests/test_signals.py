"""A signal at any moment ends a command without a traceback, and a run with its summary."""

from __future__ import annotations

import json
import os
import pathlib
import pty
import select
import signal
import subprocess
import sys
import time
from collections.abc import Callable

import pytest

from fuzzfarm.harness.tests import farm as farms
from fuzzfarm.harness.tests.farm import (
    LIMIT_S,
    PATIENCE_S,
    Example,
    Farm,
    check_journal,
    finish,
    pause,
    write_project,
)

AT_EVENT = """
import os, sys
def hook(event, arguments, sent=[]):
    if not sent and event == {event!r} and {text!r} in str(arguments):
        sent.append(True)
        os.kill(os.getpid(), {number})
sys.addaudithook(hook)
"""


@pytest.fixture
def before_main(monkeypatch: pytest.MonkeyPatch) -> Callable[[str], None]:
    """Return a function that makes the test's commands run some code before their `main`."""
    usual = farms.COMMAND
    return lambda code: monkeypatch.setattr(
        farms, "COMMAND", code.replace("{", "{{").replace("}", "}}") + "\n" + usual
    )


def wait_until(process: subprocess.Popen[str], condition: Callable[[], object]) -> None:
    end_s = time.monotonic() + LIMIT_S
    while not condition():
        assert process.poll() is None
        assert time.monotonic() < end_s
        pause(0.02)


def logged(farm: Farm, kind: str) -> int:
    return sum(path.read_text().count(f'"event": "{kind}"') for path in farm.journals())


@pytest.mark.integration
@pytest.mark.parametrize(
    ("room", "words", "number", "summary"),
    [
        ("harness", "run clean", signal.SIGINT, "because the run was interrupted"),
        ("harness", "gate clean", signal.SIGTERM, "no verdict"),
        ("harness", "nightly", signal.SIGHUP, "interrupted"),
        ("harness", "list", signal.SIGINT, ""),
        ("triage", "list", signal.SIGINT, ""),
        ("reports", "build --format html", signal.SIGTERM, ""),
    ],
)
def test_a_signal_during_imports(farm, before_main, room, words, number, summary):
    farm.home.mkdir()
    before_main(AT_EVENT.format(event="import", text="'click'", number=int(number)))
    done = finish(farm.start(*words.split(), room=room), 0.0)
    assert done.code == 130, done.stderr
    assert summary in done.stdout
    assert "Traceback" not in done.stderr
    assert farm.children() == []


@pytest.mark.integration
@pytest.mark.core
def test_a_signal_while_an_environment_is_built(farm, before_main, tmp_path):
    """Programs get their first and last event, and nothing half-built stays."""
    before_main(AT_EVENT.format(event="subprocess.Popen", text="'install'", number=15))
    junit = tmp_path / "junit.xml"
    done = farm.fuzz("run", "sql:total@sqlparse==0.5.0", "--json", "--junit", str(junit))
    assert (done.code, done.stderr.strip()) == (130, "")
    events = [json.loads(line) for line in done.stdout.splitlines()]
    check_journal(events)
    assert events[-1]["reason"] == "interrupted"
    assert junit.exists()
    assert [path for path in (farm.home / "envs").iterdir() if path.is_dir()] == []


@pytest.mark.integration
def test_a_signal_while_the_summary_is_written_changes_nothing(farm, before_main, tmp_path):
    before_main(AT_EVENT.format(event="open", text="junit.xml", number=2))
    junit = tmp_path / "junit.xml"
    done = farm.fuzz("run", "once", "--executions", "5", "--jobs", "1", "--junit", str(junit))
    assert done.code == 1, done.stderr
    assert "KeyError" in junit.read_text()
    check_journal(farm.events())


@pytest.mark.integration
def test_a_closed_terminal_costs_neither_events_nor_crashes(farm, before_main):
    """Writes fail from the moment it closes, and SIGHUP comes later."""
    ours, theirs = pty.openpty()
    before_main(
        f"import os; fd = os.open({os.ttyname(theirs)!r}, os.O_RDWR | os.O_NOCTTY)\n"
        "os.dup2(fd, 1); os.dup2(fd, 2)"
    )
    process = farm.start("run", "once", "--minutes", "9", "--jobs", "1")
    wait_until(process, lambda: select.select([ours], [], [], 0)[0])
    os.close(ours)
    os.close(theirs)
    wait_until(process, lambda: logged(farm, "CrashFound"))
    for _ in range(3):  # the kernel and each shell may send one
        process.send_signal(signal.SIGHUP)
    assert finish(process, 0.0).code == 1
    check_journal(farm.events())
    assert farm.events()[-1]["reason"] == "interrupted"
    assert farm.events()[-1]["new_crashes"] == [*farm.crashes]


@pytest.mark.integration
def test_a_run_under_nohup_continues(farm, before_main):
    ignore = "import signal; signal.signal(signal.SIGHUP, signal.SIG_IGN)"
    before_main(ignore + AT_EVENT.format(event="open", text="events.jsonl", number=1))
    done = farm.fuzz("run", "clean", "--executions", "50", "--jobs", "1")
    assert (done.code, farm.events()[-1]["reason"]) == (0, "executions")


@pytest.mark.integration
def test_a_signal_ends_a_run_whose_output_nobody_takes(farm, before_main):
    before_main(
        "import fcntl, os; from fuzzfarm.harness.support import signals; signals.BLOCKED_S = 0.1\n"
        "os.write(1, bytes(fcntl.fcntl(1, fcntl.F_GETPIPE_SZ)))"
    )
    process = farm.start("run", "clean", "--minutes", "9", "--jobs", "1", "--json")
    wait_until(process, lambda: logged(farm, "RunStarted"))
    process.terminate()
    assert process.wait(LIMIT_S) == 130
    finish(process, 0.0)
    check_journal(farm.events())


@pytest.mark.integration
def test_the_event_log_is_complete_when_the_reader_goes_away(farm, before_main):
    before_main("import os; theirs, ours = os.pipe(); os.close(theirs); os.dup2(ours, 1)")
    assert farm.fuzz("run", "clean", "--minutes", "9", "--jobs", "1", "--json").code == 141
    check_journal(farm.events())


@pytest.mark.integration
def test_a_nightly_run_passes_a_signal_on_and_prints_its_table(tmp_path: pathlib.Path):
    calm = Example("def make(): return len")
    farm = Farm(tmp_path / "home", write_project(tmp_path / "project", {"a": calm, "b": calm}))
    process = farm.start("nightly")
    wait_until(process, lambda: logged(farm, "JobStarted"))
    process.terminate()
    done = finish(process, 0.0)
    assert done.code == 130, done.stderr
    assert "0 of 2 jobs passed, 2 did not run" in done.stdout
    assert len(farm.journals()) == 1
    check_journal(farm.events())
    assert farm.wait_until_alone(PATIENCE_S) == []


SWALLOWED = """
import os, sys, threading
from fuzzfarm.harness.support import signals
class Finalized:
    def __del__(self):
        os.kill(os.getpid(), 15)
def main():
    Finalized()
    threading.Event().wait()
sys.exit(signals.run(main))
"""


def test_a_signal_that_arrives_in_a_finalizer_is_not_lost():
    done = subprocess.run(
        [sys.executable, "-c", SWALLOWED], capture_output=True, timeout=LIMIT_S, check=False
    )
    assert (done.returncode, done.stderr) == (130, b"")
