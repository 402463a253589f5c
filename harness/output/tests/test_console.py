"""The console output of a run."""

from __future__ import annotations

import fcntl
import os
import pty
import re
import select
import shlex
import struct
import subprocess
import sys
import termios
import time
from collections.abc import Iterable

import pytest
import rich.cells

from fuzzfarm.harness.engines.reproducers import Line, Reproducer, Role, of_values, section
from fuzzfarm.harness.events.events import (
    CrashFound,
    Envelope,
    Event,
    InputKept,
    JobFinished,
    JobRefused,
    JobStarted,
    Noticed,
    Progress,
    RunFinished,
    RunStarted,
    WorkerDied,
)
from fuzzfarm.harness.events.finding import Location
from fuzzfarm.harness.output import packages
from fuzzfarm.harness.output.console import DEATHS_SHOWN, Console
from fuzzfarm.harness.output.findings import SummaryLayout
from fuzzfarm.harness.output.tests.descriptions import description_of
from fuzzfarm.harness.tests.farm import PATIENCE_S, ROOT

JOB = "resp:parse"
"""A job name with a colon. With another colon after it, `:parse:` looks like an emoji code."""
STARTED = RunStarted(("kv",), (JOB, "kv:other"), 60.0, 7, 1, "fuzz run kv")
PROGRESS = Progress(12345, 678.9, 41, 99, 17, 2, 0.06, 3.0)
END = JobFinished(12345, 41, 99, 17, 2, 10.0, 0.5, 0.0, None, 3, 1000)._replace(
    chance_new_branch=0.25, horizon_s=30.0, fuzzed_s=10.0, since_branch_s=4.0
)


Ids = tuple[str, ...]


def finished(
    reason: str = "budget", new: Ids = (), known: Ids = (), flaky: Ids = ()
) -> RunFinished:
    return RunFinished(reason, 1 if new else 0, new, known, flaky, 61.04)


def crash(name: str, *, new: bool = True, state: str = "confirmed") -> CrashFound:
    return CrashFound(
        name, new, state, "1/1", "exception", "KeyError in a.b[0]", 1, f"fuzz replay {name}"
    )


def receive(events: Iterable[Event], job: str | None = JOB) -> None:
    console = Console()
    for event in events:
        console.receive(Envelope("r", 0.0, job, event))


@pytest.fixture(autouse=True)
def no_wishes(monkeypatch: pytest.MonkeyPatch) -> None:
    """Ignore this machine's terminal preferences."""
    for name in ("FORCE_COLOR", "NO_COLOR", "TTY_COMPATIBLE", "TTY_INTERACTIVE"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("COLUMNS", "120")


def test_plain_lines_off_a_terminal(capsys: pytest.CaptureFixture[str]) -> None:
    """There are no control codes, wrapping or emoji.

    Progress goes to stderr, and the summary to stdout.
    """
    long = "a [bold]message[/bold] :bug: " + "x" * 200
    receive(
        [STARTED, JobStarted(1, 0, None), PROGRESS, InputKept("ab", 2), Noticed(long), finished()]
    )
    captured = capsys.readouterr()
    assert not re.search(r"[\x00-\x09\x0b-\x1f\x7f]", captured.out + captured.err)
    start, progress, noticed = captured.err.splitlines()
    assert start == "2 jobs for 60 s, 1 at a time, seed 7"
    assert progress.startswith(f"{JOB}: 12,345 executions, 41 branches, 2 crashes, ")
    assert progress.endswith("s left")
    assert noticed == f"{JOB}: {long}"
    assert captured.out.splitlines() == [
        "1 of 2 jobs did not start in time: kv:other; running all of them takes about 146 s",
        "0 new crashes, 0 known; stopped after 61.0 s because the time budget was used up",
    ]


def test_progress_is_not_repeated_at_once(capsys: pytest.CaptureFixture[str]) -> None:
    """A log gets one progress line per job and interval."""
    receive([STARTED, PROGRESS, PROGRESS, PROGRESS])
    assert capsys.readouterr().err.count("12,345 executions") == 1


def test_a_notice_of_the_run_names_no_job(capsys: pytest.CaptureFixture[str]) -> None:
    receive([Noticed("disk is nearly full")], job=None)
    assert capsys.readouterr().err == "disk is nearly full\n"


def test_crash_lines_end_with_the_replay(capsys: pytest.CaptureFixture[str]) -> None:
    """Each crash is printed when it is found and again in the summary, new ones first."""
    found = [
        crash("crash-3", new=False, state="flaky"),
        crash("crash-2", new=False),
        crash("crash-1"),
    ]
    end = finished(new=("crash-1",), known=("crash-2",), flaky=("crash-3", "crash-of-another-run"))
    receive([*found, end])
    captured = capsys.readouterr()
    lines = [
        "crash-1 new, confirmed (reproduced 1/1): KeyError in a.b[0]  fuzz replay crash-1",
        "crash-2 known, confirmed (reproduced 1/1): KeyError in a.b[0]  fuzz replay crash-2",
        "crash-3 known, flaky (reproduced 1/1): KeyError in a.b[0]  fuzz replay crash-3",
    ]
    assert captured.err.splitlines() == [f"{JOB}: {line}" for line in reversed(lines)]
    assert captured.out.splitlines() == [
        *lines,
        "",
        "1 new crash, 1 known, 2 flaky; stopped after 61.0 s because the time budget was used up",
        "next: triage show crash-1",
    ]


def test_the_summary_begins_with_what_a_user_needs(capsys: pytest.CaptureFixture[str]) -> None:
    """It shows the failure, its location and input, whose code failed, and the next command."""
    location = Location("src/a.py", 3, code="rows[name]")
    bytes_of = description_of("crash-1", "KeyError in a.b", location=location)
    steps = of_values(section("test case", ("f(n=1)", "g()")))
    case = description_of(
        "crash-2",
        "KeyError in c.d",
        location=Location("c/d.py", 9),
        package="c 2.0",
        reproducer=steps,
    )
    end = finished(new=("crash-2",), known=("crash-1",))
    receive([crash("crash-1", new=False), crash("crash-2"), bytes_of, case, end])
    assert capsys.readouterr().out.splitlines()[:-2] == [
        "crash-2  new, confirmed (reproduced 1/1), found in c 2.0",
        "  KeyError in c.d",
        "  c/d.py:9",
        "  test case:",
        "    f(n=1)",
        "    g()",
        "  fuzz replay crash-2",
        "crash-1  known, confirmed (reproduced 1/1)",
        "  KeyError in a.b",
        "  src/a.py:3: rows[name]",
        "  input of 1 byte: 'x'",
        "  fuzz replay crash-1",
        "",
    ]


def test_each_job_has_one_line_and_the_next_command_comes_last(capsys) -> None:
    console, job = Console(), "pyfunction:call@name://json:loads"
    started = RunStarted((job,), (job, f"{job}#2"), 60.0, 7, 2, "fuzz run json:loads --home 'a b'")
    for name, event in ((None, started), (job, END), (f"{job}#2", END), (None, finished())):
        console.receive(Envelope("r", 0.0, name, event))
    assert capsys.readouterr().out.splitlines() == [
        "json:loads: 24,690 executions in 10.0 s, 41 branches",
        "0 new crashes, 0 known; stopped after 61.0 s because the time budget was used up",
        "next: fuzz coverage json:loads --home 'a b'",
    ]


@pytest.mark.parametrize("width", [40, 60, 100])
def test_a_summary_fits_the_terminal_and_shows_where_values_differ(capsys, monkeypatch, width):
    monkeypatch.setenv("COLUMNS", str(width))
    values = (
        Line(label, f"{[*range(60), last, *range(30)]}") for label, last in (("a", 777), ("b", 888))
    )
    replay = f"fuzz replay crash-1 --home '/some folder/{'x' * 150}'"
    description = description_of(
        "crash-1", "word \u6f22\u5b57 " * 30, command=replay, reproducer=of_values((*values,))
    )
    receive([crash("crash-1"), description, END, finished(new=("crash-1",))])
    out = capsys.readouterr().out
    assert max(map(rich.cells.cell_len, out.splitlines())) <= width
    assert ("59, 777, 0" in out, "59, 888, 0" in out, "30, 31" in out) == (True, True, False)
    command = re.search(r"(?ms)^  fuzz replay.*?[^\\]$", out)[0]
    echoed = subprocess.check_output(["sh", "-c", f"printf '%s\\n' {command}"], text=True)
    assert echoed.splitlines() == shlex.split(replay)


def test_later_crashes_are_brief_but_keep_their_reproducers(capsys) -> None:
    names = [f"crash-{number}" for number in range(7)]
    calls = ("import shop", *["cart.add(1)"] * 8, "cart.pay()")
    short = Line("call", "; ".join(calls[1:]), Role.PYTHON)
    program = Reproducer(tuple(Line("call", call, Role.PYTHON) for call in calls), short)
    description = [description_of(name, "KeyError", reproducer=program) for name in names]
    receive([*map(crash, names), *description, END, finished(new=tuple(names))])
    lines = capsys.readouterr().out.splitlines()
    assert (len(lines) <= 40, lines.count("  call: cart.pay()")) == (True, 2)
    assert lines[lines.index("crash-6  new: KeyError") + 1] == f"  {short}"


def test_a_package_without_a_total_of_branches_shows_their_count() -> None:
    api = {"public": 4, "reached": 3, "unreached": [], "branches": 0}
    assert packages.reached([END._replace(api=api)]) == "3 of 4 public callables and 41 branches"


def test_the_verbose_summary_of_jobs(capsys: pytest.CaptureFixture[str]) -> None:
    """It shows rates, shares, restarts and the chance of more finds, or a job's rejection."""
    console = Console(SummaryLayout(is_verbose=True))
    unknown = JobFinished(0, 0, 0, 0, 0, 0.0, 0.0, 0.0, None, 0, 0)
    for job, event in (
        (JOB, WorkerDied(5, "SIGSEGV", None)),
        (JOB, END),
        ("kv:other", unknown),
        ("kv:third", JobRefused("needs module absent", 3)),
        ("kv:third#2", JobRefused("needs module absent", 3)),  # shares its work
        (None, finished()),
    ):
        console.receive(Envelope("r", 0.0, job, event))
    captured = capsys.readouterr()
    assert captured.out.splitlines() == [
        f"{JOB}: 12,345 executions in 10.0 s (50% of the time), 1,234/s",
        "  reached 41 branches, kept 17 inputs; slowest execution < 40 ms; 1 restart",
        "  last new branch: 4 s ago; chance of a new branch: about 25% in another 30 s",
        "kv:other: 0 executions in 0.0 s (0% of the time), 0/s",
        "  reached 0 branches, kept 0 inputs; slowest execution < 40 ms",
        "  no input was run: the worker was still starting after 0 s; give it more time",
        "kv:third: did not run: needs module absent",
        "0 new crashes, 0 known; stopped after 61.0 s because the time budget was used up",
        "next: reports build",
    ]
    assert f"{JOB}: worker 5 ended (SIGSEGV); restarted" in captured.err
    assert captured.err.count("cannot run: needs module absent") == 1


@pytest.mark.parametrize(
    ("reason", "words"),
    [
        ("budget", "the time budget was used up"),
        ("interrupted", "the run was interrupted"),
        ("nothing-left", "nothing was left to run"),
        ("broke: KeyError", "fuzzfarm hit an internal error (broke: KeyError)"),
    ],
)
def test_the_last_line_explains_why_the_run_ended(
    capsys: pytest.CaptureFixture[str], reason: str, words: str
) -> None:
    receive([finished(reason)])
    assert capsys.readouterr().out.endswith(f"because {words}\n")


def test_a_gate_out_of_time_is_not_called_a_bug(capsys: pytest.CaptureFixture[str]) -> None:
    """The summary names the time limit as the cause, instead of an internal error."""
    receive([finished("late")])
    assert capsys.readouterr().out.splitlines()[-1] == (
        "0 new crashes, 0 known; stopped after 61.0 s because the gate reached its time limit"
    )


def test_many_deaths_are_counted(capsys: pytest.CaptureFixture[str]) -> None:
    """A job whose workers die all the time does not fill the log."""
    receive([WorkerDied(number, "SIGSEGV", None) for number in range(50)] + [END, finished()])
    captured = capsys.readouterr()
    assert len(captured.err.splitlines()) == DEATHS_SHOWN + 1
    assert "50 restarts" in captured.out


SHOW = """
import os, sys
from fuzzfarm.harness.output.console import Console
from fuzzfarm.harness.events.events import *
console = Console()
def hear(event, job="kv:key"):
    console.receive(Envelope("r", 0.0, job, event))
hear(RunStarted(("kv",), ("kv:key", "kv:other"), 60.0, 7, 1, "fuzz run kv"), None)
hear(JobStarted(1, 2, None), "kv:other")
hear(Progress(12345, 678.9, 41, 99, 17, 2, 0.06, 3.0))
title = "KeyError in a very long place" + ".x" * 90
hear(CrashFound("crash-1", True, "confirmed", "1/1", "exception", title, 1, "fuzz replay crash-1"))
for number in range(60):
    hear(JobStarted(1, 0, None), f"kv:job-with-a-name-of-some-length-{number}@subject-{number}")
hear(Noticed("look here"))
sys.stdin.readline()  # the live view redraws itself meanwhile
hear(RunFinished("interrupted", 0, (), (), (), 2.0), None)
"""


@pytest.mark.integration
@pytest.mark.parametrize(("rows", "columns"), [(24, 80), (40, 120)])
def test_a_live_table_on_a_terminal(rows: int, columns: int) -> None:
    """The table lists all jobs, is redrawn in place, and disappears at the end."""
    ours, theirs = pty.openpty()
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))
    environment = {"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT), "TERM": "xterm-256color"}
    process = subprocess.Popen(
        [sys.executable, "-c", SHOW],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=theirs,
        env=environment,
    )
    os.close(theirs)
    assert process.stdin is not None
    try:
        shown = read_until(ours, lambda text: text.count("12,345") >= 2)
        process.stdin.write(b"\n")
        process.stdin.flush()
        stdout, _ = process.communicate(timeout=PATIENCE_S)
        shown += read_until(ours, lambda _: False)
    finally:
        process.kill()
        process.wait()
        os.close(ours)
    plain = re.sub(r"\x1b\[[0-9;?]*[A-Za-z]", "", shown)
    assert "branches" in plain
    assert max(map(len, plain.splitlines())) <= columns
    titles = re.findall(r"KeyError in a very long\s+place", plain)
    assert len(titles) == plain.count("crash-1 "), "once a view"
    assert re.search(r"kv:key\W+12,345\W+4,115\W+41\W+17\W+2\W+60 ms", plain)
    assert "2 restarts" in plain
    assert "kv:key: look here" in plain
    assert re.search(r"\d+ s left", plain)
    assert "\x1b[" in shown, "it is redrawn in place"
    assert shown.rindex("\x1b[?25h") > shown.index("\x1b[?25l"), "the cursor is given back"
    assert "12,345" not in stdout.decode()
    assert stdout.decode().endswith("because the run was interrupted\n")


def read_until(fd: int, enough: object) -> str:
    """Read from a terminal until the text is enough, the terminal closes, or the time is up."""
    assert callable(enough)
    shown = b""
    end_s = time.monotonic() + PATIENCE_S
    while not enough(shown.decode("utf-8", "replace")):
        ready, _, _ = select.select([fd], [], [], max(end_s - time.monotonic(), 0))
        if not ready:
            break
        try:
            chunk = os.read(fd, 1 << 16)
        except OSError:  # the other side is closed
            break
        shown += chunk
    return shown.decode("utf-8", "replace")
