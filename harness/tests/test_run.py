"""`fuzz run` end to end: it finds known bugs, stays within its budget, and reports correctly."""

from __future__ import annotations

import dataclasses
import hashlib
import itertools
import os
import pathlib
import re
import time

import pytest

from fuzzfarm.harness.runs.confirmation import overtime
from fuzzfarm.harness.tests.farm import (
    PATIENCE_S,
    Done,
    Farm,
    check_journal,
    finish,
    named,
    pause,
    shas,
)
from fuzzfarm.harness.workers.scheduler import FLOOR
from fuzzfarm.targets.canary.reference import MINIMAL_INPUTS

pytestmark = pytest.mark.integration

BUDGET_S = 3
THREE = ("clean2", "clean3", "clean4")


@dataclasses.dataclass(frozen=True, slots=True)
class Canary:
    """The canary's runs in two state directories, and a second run in the first."""

    first: Farm
    first_run: Done
    again: Done
    count: dict[str, int]
    """The number of occurrences of each crash after the first run, by ID."""
    other: Farm
    other_run: Done


@pytest.fixture(scope="module")
def canary(tmp_path_factory: pytest.TempPathFactory, project: pathlib.Path) -> Canary:
    """Run the canary three times. The first run searches, and the others get failing seeds."""
    place = tmp_path_factory.mktemp("canary")
    first, other = Farm(place / "first", project), Farm(place / "other", project)
    (place / "seeds").mkdir()
    for kind, data in MINIMAL_INPUTS.items():
        (place / "seeds" / kind).write_bytes(data + b" and more")
    seeded = ("run", "canary", "--jobs", "1", "--seeds", str(place / "seeds"), "--executions", "20")
    first_run = first.hunt("run", "canary", "--minutes", "4", "--jobs", "1", crashes=3)
    other_run = other.fuzz(*seeded)
    count = {crash: record["count"] for crash, record in first.crashes.items()}
    again = first.fuzz(*seeded)
    return Canary(first, first_run, again, count, other, other_run)


def test_the_canary_fails_in_its_three_ways_in_every_home(canary: Canary) -> None:
    """The exception, hang and memory failure become three confirmed crashes with stable IDs."""
    assert canary.first_run.code == canary.other_run.code == 1
    assert set(canary.first.crashes) == set(canary.other.crashes)
    assert set(named(canary.first_run)) == set(canary.first.crashes)
    for farm in (canary.first, canary.other):
        assert {record["kind"] for record in farm.crashes.values()} == set(MINIMAL_INPUTS)
        assert {record["state"] for record in farm.crashes.values()} == {"confirmed"}


def test_inputs_of_the_canary_fail_for_the_reason_known(canary: Canary) -> None:
    """Each stored input starts with the bytes that trigger its crash."""
    for crash, record in canary.first.crashes.items():
        data = (canary.first.home / "crashes" / crash / "input").read_bytes()
        assert data.startswith(MINIMAL_INPUTS[record["kind"]])


def test_a_second_run_knows_the_crashes(canary: Canary) -> None:
    """The second run fails too, reports the crashes as known, and raises their counts."""
    assert canary.again.code == 1, canary.again.stdout
    again = named(canary.again)
    assert f"0 new crashes, {len(again)} known" in canary.again.stdout
    assert set(again) == set(canary.count)
    for crash in again:
        record = canary.first.crashes[crash]
        assert record["count"] > canary.count[crash]
        assert len(record["runs"]) == 2


def test_the_budget_is_kept(farm: Farm) -> None:
    """Each execution sleeps for a millisecond, so their number shows how long the worker ran.

    Unlike the time of the whole run, that number does not grow on a busy machine.
    """
    farm.fuzz("run", "clean2", "--seconds", str(BUDGET_S), "--jobs", "1")
    (finished,) = farm.said("RunFinished")
    assert finished["reason"] == "budget"
    assert farm.said("RunStarted")[0]["budget_s"] == BUDGET_S
    assert BUDGET_S - overtime.RESERVE_S <= finished["wall_s"] < PATIENCE_S
    assert sum(job["executions"] for job in farm.said("JobFinished")) <= 1000 * (BUDGET_S + 2)


def test_every_crash_line_has_the_replay_command(canary: Canary) -> None:
    """The summary gives the complete command."""
    for crash in canary.first.crashes:
        assert f"fuzz replay {crash}" in canary.first_run.stdout


def test_an_event_log_has_a_beginning_and_an_end(canary: Canary) -> None:
    """Every line parses.

    There is one `RunStarted`, one `RunFinished`, and one `JobFinished` per job.
    """
    for farm in (canary.first, canary.other):
        check_journal(farm.events())
        (started,) = farm.said("RunStarted")
        assert sorted(event["job"] for event in farm.said("JobFinished")) == sorted(started["jobs"])


def test_three_jobs_share_one_worker(farm: Farm) -> None:
    """Each job gets repeated time slices and its share of the time. Only one runs at once."""
    began_s = time.monotonic()
    process = farm.start("run", "-v", *THREE, "--jobs", "1", "--minutes", "4")
    turns: list[str] = []
    active_s: dict[str, float] = {}
    tried: dict[str, int] = {}
    while (
        not all(tried.get(f"{name}:read@own") for name in THREE)
        or min(turns.count(f"{name}:read@own") for name in THREE) < 2
        or min(active_s.values()) < FLOOR * sum(active_s.values()) / 3
    ):
        assert process.poll() is None
        pause(0.1)
        progress = farm.said("Progress") if farm.journals() else []
        turns = [job for job, _ in itertools.groupby(event["job"] for event in progress)]
        active_s = {event["job"]: event["active_s"] for event in progress}
        tried = {event["job"]: event["executions"] for event in progress}
    process.terminate()
    done = finish(process, began_s)
    finished = farm.said("JobFinished")
    assert len(finished) == 3
    assert all(event["executions"] > 0 for event in finished)
    assert sum(event["active_s"] for event in finished) <= farm.said("RunFinished")[0]["wall_s"]
    shares = re.findall(r"\((\d+)% of the time\)", done.stdout)
    assert 95 <= sum(map(int, shares)) <= 105


@pytest.mark.core
def test_a_home_is_used_again_and_damage_is_set_aside(farm: Farm, tmp_path: pathlib.Path) -> None:
    """The next run reuses the corpus. A damaged file and a huge seed are reported but not fatal."""
    first = farm.fuzz("run", "clean", "--executions", "200")
    corpus = farm.home / "corpus" / "clean" / "read"
    before = shas(corpus)
    assert first.code == 0
    assert before
    victim = hashlib.sha256(b"an input that no search finds again").hexdigest()
    (corpus / victim).write_bytes(b"damaged")
    seeds = tmp_path / "seeds"
    seeds.mkdir()
    (seeds / "good").write_bytes(b"AA")
    with (seeds / "huge").open("wb") as huge:
        os.truncate(huge.fileno(), 1 << 30)
    second = farm.fuzz("run", "clean", "--executions", "200", "--seeds", str(seeds))
    assert second.code == 0
    assert before <= shas(corpus)
    assert farm.said("Progress")[-1]["corpus"] >= len(before)
    notices = [event["message"] for event in farm.said("Noticed")]
    assert len([line for line in notices if str(seeds / "huge") in line]) == 1
    assert len([line for line in notices if victim in line and "; moved to " in line]) == 1
    set_aside = [path for path in (farm.home / "set-aside").rglob("*") if path.is_file()]
    assert [path.read_bytes() for path in set_aside] == [b"damaged"]
    assert second.stderr.count(str(seeds / "huge")) == 1


def test_a_failure_from_leaked_state_is_flaky(farm: Farm) -> None:
    """No earlier input reproduces the failure.

    It is stored as flaky, and does not cause exit code 1.
    """
    done = farm.fuzz("run", "worn", "--executions", "3500")
    assert done.code == 0, done.stdout
    (record,) = farm.crashes.values()
    assert record["state"] == "flaky"
    assert record["reproduced"] == "0/100"
    assert "0 new crashes, 0 known, 1 flaky" in done.stdout
    (found,) = farm.said("CrashFound")
    assert found["state"] == "flaky"


def test_a_run_that_tried_nothing_is_no_success(farm: Farm) -> None:
    """The subject's import outlasts the budget. One line explains what to do."""
    done = farm.fuzz("run", "never_ready", "--seconds", "3", "--jobs", "1")
    assert done.code == 3, done.stdout
    assert re.search(
        r"no input was run: the worker was still starting after \d+ s; give it more time",
        done.stdout,
    )


def test_events_go_to_stdout_for_programs(farm: Farm) -> None:
    """With --json, stdout has the lines of the event log and nothing else."""
    done = farm.fuzz("run", "clean", "--executions", "100", "--json")
    assert done.code == 0
    assert done.stdout == farm.journals()[-1].read_text(encoding="utf-8")


def test_kept_inputs_are_named_by_their_content(canary: Canary) -> None:
    """Names are SHA-256 hashes, so that two corpora can be merged by copying."""
    for path in (canary.first.home / "corpus" / "canary" / "sing").iterdir():
        assert path.name == hashlib.sha256(path.read_bytes()).hexdigest()
