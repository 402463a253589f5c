"""A run survives process crashes and hangs, stops on request, and leaves no process behind."""

from __future__ import annotations

import itertools
import json
import os
import pathlib
import random
import signal
import subprocess
import time
from collections.abc import Callable
from typing import Any

import pytest

from fuzzfarm.harness.tests.farm import LIMIT_S, PATIENCE_S, Farm, check_journal, finish, pause
from fuzzfarm.targets.canary.reference import MINIMAL_INPUTS

pytestmark = pytest.mark.integration

ENDLESS = ("--minutes", "60")
"""A budget that outlasts every deadline, so that a run which ignores a request fails its test."""


def wait_until(
    process: subprocess.Popen[str], condition: Callable[[], object], interval_s: float = 0.05
) -> None:
    """Wait for a condition, and kill the command if it does not come."""
    end_s = time.monotonic() + LIMIT_S
    while not condition():
        if process.poll() is not None or time.monotonic() > end_s:
            process.kill()
            raise AssertionError(finish(process, 0.0))
        pause(interval_s)


def wait_for(
    farm: Farm, process: subprocess.Popen[str], kind: str, count: int = 1
) -> dict[str, Any]:
    """Wait until the event log has so many events of one kind, and return the last."""
    wait_until(process, lambda: farm.journals() and len(farm.said(kind)) >= count)
    return farm.said(kind)[-1]


def killed(pid: int) -> bool:
    """Kill the process, and return whether it still existed."""
    try:
        os.kill(pid, signal.SIGKILL)
    except ProcessLookupError:
        return False
    return True


def test_a_native_death_is_a_crash_and_the_run_continues(farm: Farm) -> None:
    """Signal, stack and input are stored, the crash replays, and other bugs are found later."""
    done = farm.fuzz("run", "native", "--executions", "3000")
    assert done.code == 1
    deaths = {id_: record for id_, record in farm.crashes.items() if record["kind"] == "death"}
    ((crash, record),) = deaths.items()
    assert record["example"]["failure"]["type"] == "SIGSEGV"
    assert "examples.native.subject" in record["title"]
    folder = farm.home / "crashes" / crash
    assert "in string_at" in (folder / "trace.txt").read_text(encoding="utf-8")
    assert (folder / "input").read_bytes().startswith(b"S")
    assert len(farm.crashes) == 2
    events = farm.events()
    first = next(at for at, event in enumerate(events) if event["event"] == "WorkerDied")
    assert farm.said("JobFinished")[0]["executions"] >= 3000
    assert any(event["event"] == "CrashFound" for event in events[first:])
    again = farm.fuzz("replay", crash)
    assert again.code == 1
    assert "SIGSEGV" in again.stdout
    assert "this failure matches the stored crash" in again.stdout


def test_an_uncaught_error_in_a_thread_or_task_is_a_crash(farm: Farm) -> None:
    """The crash is attributed to the running input, is confirmed, and replays."""
    done = farm.fuzz("run", "threads", "--executions", "50")
    assert done.code == 1, done.stderr
    titles = sorted(record["title"] for record in farm.crashes.values())
    assert [title.partition(":")[0] for title in titles] == [
        "IndexError in examples.threads.subject.wait",
        "KeyError in examples.threads.subject.answer",
    ]
    for crash, record in farm.crashes.items():
        assert record["example"]["failed"] == 1
        assert "this failure matches the stored crash" in farm.fuzz("replay", crash).stdout


@pytest.mark.core
@pytest.mark.parametrize(
    "names",
    [("sleeps", "holds"), pytest.param(("sleeps", "holds", "swallows"), marks=pytest.mark.nightly)],
    ids="-".join,
)
def test_hangs_without_cpu_time_or_with_the_lock_held_are_ended(
    farm: Farm, names: tuple[str, ...]
) -> None:
    """Blocking forever, looping in C code and swallowing the interrupt are all hangs.

    This holds with short time slices too, and every job finds bugs afterwards.
    """
    done = farm.hunt("run", *names, *ENDLESS, "--jobs", "2", crashes=2 * len(names))
    assert done.code == 1
    kinds = {(record["target"], record["kind"]) for record in farm.crashes.values()}
    assert kinds == set(itertools.product(names, ("hang", "exception")))
    assert {record["state"] for record in farm.crashes.values()} == {"confirmed"}
    deaths = farm.said("WorkerDied")
    assert {event["job"] for event in deaths} == {
        f"{it}:read@own" for it in names if it != "sleeps"
    }
    check_journal(farm.events())


def test_inputs_that_end_the_process_end_it_once(farm: Farm) -> None:
    """Corpus inputs that crash the process do not keep a job from fuzzing."""
    corpus = farm.home / "corpus" / "native" / "read"
    corpus.mkdir(parents=True)
    for number in range(5):
        (corpus / f"deadly-{number}").write_bytes(b"S%d!" % number)
    farm.fuzz("run", "native", "--executions", "1000")
    deaths = farm.said("WorkerDied")
    inputs = [event["input_sha256"] for event in deaths]
    assert len(inputs) == len(set(inputs))
    assert farm.said("JobFinished")[0]["executions"] > 0


def test_workers_killed_at_random_cost_nothing(farm: Farm, tmp_path: pathlib.Path) -> None:
    """After ten SIGKILLs of failing workers, no crash is lost and the run stops on request."""
    for kind, data in MINIMAL_INPUTS.items():
        (tmp_path / "seeds").mkdir(exist_ok=True)
        (tmp_path / "seeds" / kind).write_bytes(data)
    rng = random.Random(20)
    arguments = ("--seeds", str(tmp_path / "seeds"), "--seed", "4")
    process = farm.start("run", "canary", *ENDLESS, "--jobs", "1", *arguments)
    kills, starts = 0, 0
    while kills < 10:
        wait_for(farm, process, "JobStarted", starts + 1)
        pause(rng.uniform(0.0, 0.4))
        started = farm.said("JobStarted")
        kills, starts = kills + killed(started[-1]["pid"]), len(started)
    wait_for(farm, process, "JobStarted", starts + 1)
    kinds = {"exception", "hang", "memory"}
    wait_until(process, lambda: {record["kind"] for record in farm.crashes.values()} == kinds)
    process.terminate()
    done = finish(process, 0.0)
    assert done.code == 1, done.stderr
    check_journal(farm.events())
    assert len([died for died in farm.said("WorkerDied") if died["cause"] == "SIGKILL"]) == 10
    (finished,) = farm.said("RunFinished")
    assert finished["reason"] == "interrupted"
    assert sorted(finished["new_crashes"]) == sorted(farm.crashes)


def test_an_occurrence_outlives_the_worker_that_had_it(farm: Farm) -> None:
    """The worker is killed right after a one-time failure, and the crash is still stored."""
    process = farm.start("run", "once", *ENDLESS, "--jobs", "1")
    pid = wait_for(farm, process, "JobStarted")["pid"]
    wait_until(process, lambda: list(farm.home.glob("runs/*/jobs/*/0/sighting-*")), 0.001)
    assert killed(pid)
    wait_for(farm, process, "CrashFound")
    process.terminate()
    done = finish(process, 0.0)
    assert done.code == 1, done.stdout
    (record,) = farm.crashes.values()
    assert record["title"].startswith("KeyError")
    assert record["state"] == "confirmed"


@pytest.mark.parametrize(
    ("number", "times"),
    [
        (signal.SIGINT, 2),
        (signal.SIGTERM, 1),
        pytest.param(signal.SIGINT, 1, marks=pytest.mark.nightly),
        pytest.param(signal.SIGTERM, 2, marks=pytest.mark.nightly),
    ],
)
def test_a_run_stops_on_request(farm: Farm, number: signal.Signals, times: int) -> None:
    """After Ctrl-C or SIGTERM, even twice, the run and all its processes end."""
    process = farm.start("run", "clean2", "once", *ENDLESS, "--jobs", "2")
    wait_for(farm, process, "JobStarted", 2)
    wait_for(farm, process, "CrashFound")
    began_s = time.monotonic()
    for _ in range(times):
        os.kill(process.pid, number)
        pause(0.05)
    done = finish(process, began_s)
    assert done.wall_s < PATIENCE_S
    assert "Traceback" not in done.stderr
    assert farm.wait_until_alone(PATIENCE_S) == []
    check_journal(farm.events())
    (finished,) = farm.said("RunFinished")
    assert finished["reason"] == "interrupted"
    assert sorted(finished["new_crashes"]) == sorted(farm.crashes)
    assert finished["exit_code"] == 1
    # The second signal may arrive while Python is already exiting.
    assert done.code in ([1] if times == 1 else [1, -number])
    assert len(farm.said("JobFinished")) == 2


def test_an_interrupted_run_without_crashes_exits_as_shells_do(farm: Farm) -> None:
    """The run prints its summary and exits with code 130. Paused workers exit too."""
    process = farm.start("run", "clean2", "clean3", "clean4", *ENDLESS, "--jobs", "1")
    wait_for(farm, process, "JobStarted", 2)
    began_s = time.monotonic()
    os.kill(process.pid, signal.SIGINT)
    done = finish(process, began_s)
    assert done.code == 130
    assert done.wall_s < PATIENCE_S
    assert "because the run was interrupted" in done.stdout
    assert farm.wait_until_alone(PATIENCE_S) == []


def test_no_worker_outlives_a_killed_supervisor(farm: Farm) -> None:
    """After `kill -9` of the command all its processes exit."""
    process = farm.start("run", "clean2", "clean3", "clean4", *ENDLESS, "--jobs", "2")
    wait_for(farm, process, "JobStarted", 3)
    assert len(farm.children()) >= 4
    process.kill()
    process.communicate(timeout=PATIENCE_S)
    assert farm.wait_until_alone(PATIENCE_S) == []
    kept = pathlib.Path(farm.journals()[-1]).read_text(encoding="utf-8").splitlines()
    assert json.loads(kept[0])["event"] == "RunStarted"


def test_a_subject_that_crashes_on_every_input_is_reported_as_such(farm: Farm) -> None:
    """Aborting on every input gives one confirmed crash, and the run continues to its end."""
    done = farm.fuzz("run", "doomed", "--executions", "20")
    assert done.code == 1
    assert farm.said("JobFinished")[0]["executions"] >= 20
    (record,) = farm.crashes.values()
    assert record["example"]["failure"]["type"] == "SIGABRT"
    assert record["state"] == "confirmed"


def test_exits_and_noise_of_the_subject_are_not_the_farms(farm: Farm) -> None:
    """`os._exit(0)` and `SystemExit` are crashes.

    The subject's output is never taken for an event.
    """
    done = farm.fuzz("run", "quits", "--executions", "10")
    assert done.code == 1
    kinds = {record["example"]["failure"]["type"] for record in farm.crashes.values()}
    assert kinds == {"exit 0", "SystemExit"}
    assert "noise of the subject" not in done.stdout + done.stderr
