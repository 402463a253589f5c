"""`run(request)` works from any thread, shares no state between runs and leaves nothing behind."""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any, TypeVar

import pytest

from fuzzfarm import RunRequest, run
from fuzzfarm.harness.support.exit_status import InternalError
from fuzzfarm.harness.tests.farm import (
    LIMIT_S,
    PATIENCE_S,
    ROOT,
    Example,
    Farm,
    check_journal,
    write_project,
)
from fuzzfarm.targets.support.errors import FarmError

pytestmark = pytest.mark.integration

T = TypeVar("T")
SECRET = "dummy-4711-not-a-real-token"
PASSES = "def make():\n    return lambda data: data[:1] == b'a' and len(data)\n"
FAILS = """
import os

def parse(data):
    if data == b"bad":
        raise ValueError(os.environ.get("SERVICE_TOKEN"))

def make():
    return parse
"""
WRITES = """
import pathlib

def parse(data):
    if data == b"bad":
        pathlib.Path(__file__).with_name("written").touch()

def make():
    return parse
"""
EXAMPLES = {
    "passes": Example(PASSES),
    "fails": Example(FAILS, seeds=(b"bad",)),
    "writes": Example(WRITES, seeds=(b"bad",)),
}
LONG = {"selections": ["passes"], "minutes": 60, "jobs": 1}


@pytest.fixture
def farm(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Farm]:
    """Provide a project as the working directory, with a home and a temporary folder."""
    farm = Farm(tmp_path / "home", write_project(tmp_path / "project", EXAMPLES))
    monkeypatch.chdir(farm.project)
    monkeypatch.setenv("FUZZ_HOME", str(farm.home))
    monkeypatch.delenv("FUZZ_SANDBOX", raising=False)
    (tmp_path / "tmp").mkdir()
    monkeypatch.setenv("TMPDIR", str(tmp_path / "tmp"))
    monkeypatch.setattr(tempfile, "tempdir", None)
    yield farm
    assert farm.wait_until_alone(PATIENCE_S) == []


def short(name: str, **fields: Any) -> list[dict[str, Any]]:
    return list(run({"selections": [name], "executions": 200, "seed": 1, **fields}))


def kinds(events: list[dict[str, Any]]) -> list[str]:
    return [event["event"] for event in events]


def until(kind: str, events: Iterator[dict[str, Any]]) -> dict[str, Any]:
    return next(event for event in events if event["event"] == kind)


def in_thread(work: Callable[[], T]) -> T:
    """Call a function in a thread that has ended when this returns."""
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(work).result(LIMIT_S)


def assert_stopped_in_order(farm: Farm) -> None:
    assert farm.children() == []
    assert list(farm.home.with_name("tmp").iterdir()) == []
    check_journal(farm.events())
    assert farm.events()[-1]["reason"] == "interrupted"
    folder = os.open(farm.journals()[-1].parent, os.O_RDONLY)
    try:
        fcntl.flock(folder, fcntl.LOCK_EX | fcntl.LOCK_NB)
    finally:
        os.close(folder)


def test_a_run_in_a_thread_yields_its_masked_log_and_changes_nothing_here(
    farm: Farm, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    def state() -> object:
        handlers = [signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM)]
        descriptors = len(list(pathlib.Path("/proc/self/fd").iterdir()))
        return handlers, dict(os.environ), list(sys.path), descriptors

    monkeypatch.setenv("SERVICE_TOKEN", SECRET)
    before = state()
    events = in_thread(lambda: short("fails"))
    assert state() == before
    check_journal(events)
    assert [json.dumps(event) for event in events] == farm.journals()[0].read_text().splitlines()
    assert events[0]["command"] == "fuzz run fails --executions 200 --seed 1"
    assert events[-1]["exit_code"] == 1
    assert "***" in until("CrashFound", iter(events))["title"]
    files = [path for path in farm.home.rglob("*") if path.is_file()]
    assert [path for path in files if SECRET.encode() in path.read_bytes()] == []
    assert capfd.readouterr() == ("", "")


@pytest.mark.nightly
def test_a_second_run_sees_changed_code_and_settings(farm: Farm) -> None:
    (crash,) = short("fails")[-1]["new_crashes"]
    (farm.project / "examples" / "fails" / "subject.py").write_text(PASSES)
    with (farm.project / "pyproject.toml").open("a") as settings:
        settings.write("misspelled = 1\n")
    events = short("fails")
    assert (events[-1]["exit_code"], events[-1]["fixed_crashes"]) == (0, [crash])
    assert re.match("left out: .*misspelled", events[1]["message"])


@pytest.mark.nightly
@pytest.mark.usefixtures("farm")
def test_concurrent_runs_have_their_own_sandboxes() -> None:
    with ThreadPoolExecutor(2) as pool:
        confined, free = pool.map(lambda on: short("writes", sandbox=on), (True, False))
    check_journal(confined)
    check_journal(free)
    assert "AttemptBlocked" in kinds(confined)
    assert "AttemptBlocked" not in kinds(free)
    assert pathlib.Path("examples/writes/written").exists()


def test_a_run_outlives_its_threads_and_does_not_wait_for_its_consumer(farm: Farm) -> None:
    events = in_thread(lambda: run(RunRequest(selections=["passes"], executions=2000, jobs=1)))
    first = in_thread(lambda: next(events))
    assert farm.wait_until_alone(LIMIT_S) == []
    received = [first, *in_thread(lambda: list(events))]
    assert received == farm.events()
    assert (received[-1]["reason"], received[-1]["exit_code"]) == ("executions", 0)
    assert not {"WorkerDied", "CrashFound"} & set(kinds(received))


def test_another_thread_stops_a_run_in_order(farm: Farm) -> None:
    events = run(LONG)
    until("JobReady", events)
    in_thread(events.stop)
    rest = list(events)
    assert kinds(rest)[-3:] == ["JobFinished", "Accounted", "RunFinished"]
    assert rest[-1]["exit_code"] == 130
    assert_stopped_in_order(farm)
    events.stop()


@pytest.mark.core
@pytest.mark.usefixtures("farm")
def test_a_run_that_is_stopped_at_once_has_a_first_and_a_last_event() -> None:
    events = run(LONG)
    events.stop()
    received = list(events)
    check_journal(received)
    assert received[-1]["exit_code"] == 130


@pytest.mark.nightly_cases("raise")
@pytest.mark.parametrize("how", ["break", "raise", "close"])
def test_leaving_early_cleans_up(farm: Farm, how: str) -> None:
    if how == "close":
        with run(LONG) as events:
            until("JobReady", events)
        assert list(events) == []
    else:
        with contextlib.suppress(LookupError):
            for event in run(LONG):
                if event["event"] == "JobReady":
                    if how == "raise":
                        raise LookupError
                    break
    assert_stopped_in_order(farm)


@pytest.mark.parametrize("end", ["sys.exit()", "os.kill(os.getpid(), 9)"])
def test_a_run_ends_with_its_caller(farm: Farm, end: str) -> None:
    code = (
        f"import os, sys; from {run.__module__} import run; events = run({LONG})\n"
        f"while next(events)['event'] != 'JobReady': pass\n{end}"
    )
    done = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, timeout=LIMIT_S, check=False
    )
    assert done.stderr == b""
    farm.wait_until_alone(PATIENCE_S)
    assert_stopped_in_order(farm)


def test_a_killed_supervisor_is_an_error(farm: Farm) -> None:
    events = run(LONG)
    until("JobReady", events)
    commands = {pid: pathlib.Path(f"/proc/{pid}/cmdline").read_bytes() for pid in farm.children()}
    (supervisor,) = (pid for pid, line in commands.items() if b"request_process" in line)
    os.kill(supervisor, signal.SIGKILL)
    with pytest.raises(InternalError, match="killed by signal 9"):
        list(events)


@pytest.mark.parametrize(
    ("fields", "arguments"),
    [({"selections": ["passez"]}, ["passez"]), ({"seeds": ["gone"]}, ["--seeds", "gone"])],
)
def test_a_mistake_raises_the_line_of_the_command(
    farm: Farm, fields: dict[str, Any], arguments: list[str]
) -> None:
    with pytest.raises(FarmError) as raised:
        list(run(fields))
    done = farm.fuzz("run", *arguments)
    assert (done.line, done.code) == (f"fuzz: {raised.value}", raised.value.exit_code)


@pytest.mark.usefixtures("farm")
def test_an_unknown_engine_is_a_mistake() -> None:
    with pytest.raises(FarmError, match="steam"):
        short("passes", engine="steam")


@pytest.mark.usefixtures("farm")
def test_the_example_of_the_manual_runs(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    page = (ROOT / "docs/reference/api.md").read_text(encoding="utf-8")
    (example,) = re.findall(r"```python\n(.*?)```", page, re.DOTALL)
    exec(example, {})
    assert capsys.readouterr().out == "exit code 0\n"
    assert [key for key in RunRequest().to_dict() if f"`{key}`" not in page] == []
