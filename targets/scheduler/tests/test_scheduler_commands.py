"""Crashes of this target are replayed, minimized and exported from the command line."""

from __future__ import annotations

import hashlib
import json
import pathlib
import subprocess
import sys

import pytest

from fuzzfarm.harness.tests.farm import Farm

pytestmark = pytest.mark.integration

STORED_DUE = json.loads(pathlib.Path(__file__).with_name("stored_due_crashes.json").read_text())
"""Crashes of `CRON`, without their frames, from version 0.2, whose machines had fewer rules."""
CRON = """from datetime import timedelta

RANGES = ((0, 59), (0, 23), (1, 31), (1, 12), (0, 6))


def values(field, low, high):
    for term in field.replace("*", f"{low}-{high}").split(","):
        span, _, step = term.partition("/")
        ends = [int(end) for end in span.split("-")]
        yield from range(ends[0], ends[-1] + 1, int(step or 1))


def next_time(expression, after):
    minutes, hours, days, months, weekdays = (
        set(values(field, *ends)) for field, ends in zip(expression.split(), RANGES)
    )
    t = after.replace(second=0, microsecond=0) + timedelta(minutes=1)
    while True:
        if not (t.day in days and t.month in months and t.isoweekday() % 7 in weekdays):
            t = t.replace(hour=0, minute=0) + timedelta(days=1)
        elif t.hour not in hours:
            t = t.replace(minute=0) + timedelta(hours=1)
        elif t.minute not in minutes:
            t += timedelta(minutes=1)
        else:
            return t


class Scheduler:
    def __init__(self):
        self.jobs = {}

    def add(self, name, expression, now):
        self.jobs[name] = expression, next_time(expression, now)

    def remove(self, name):
        del self.jobs[name]

    def run_due(self, now):
        names = [name for name, (_, due) in self.jobs.items() if due <= now]
        for name in names:
            self.add(name, self.jobs[name][0], now)
        return names


class Pausing(Scheduler):
    paused = frozenset()

    def pause(self, name):
        self.paused |= {name}

    def resume(self, name):
        self.paused -= {name}

    def remove(self, name):
        super().remove(name)
        self.resume(name)

    def restart(self):
        self.paused = frozenset(self.paused)

    def run_due(self, now):
        return [name for name in super().run_due(now) if name not in self.paused]
"""
WITHOUT_FUZZFARM = (
    "import sys, runpy; sys.modules['fuzzfarm'] = None; "
    "[test() for name, test in runpy.run_path('exported.py').items() if name.startswith('test_')]"
)


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("name", "right", "wrong", "step"),
    [
        pytest.param(
            "next_time",
            "t.isoweekday() % 7",
            "t.weekday()",
            '>>> next_time("* * * * ',
            marks=pytest.mark.core,
        ),
        pytest.param(
            "Scheduler",
            "due <= now",
            "due < now",
            '>>> scheduler.add("a", "* * * * *", now=',
            marks=pytest.mark.nightly,
        ),
    ],
)
def test_a_bug_has_a_story_and_exports_as_a_test(tmp_path, name, right, wrong, step):
    farm = Farm(tmp_path / "home", tmp_path)
    (tmp_path / "jobs.py").write_text(CRON.replace(right, wrong))
    done = farm.fuzz("run", f"scheduler:due@jobs:{name}", "--executions", "60", "--jobs", "1")
    assert done.code == 1, done.stdout + done.stderr
    (crash,) = farm.crashes
    assert farm.triage("minimize", crash).code == 0
    assert step in farm.triage("show", crash).stdout
    (tmp_path / "exported.py").write_text(farm.triage("export", crash, "--format", "pytest").stdout)
    command = [sys.executable, "-c", WITHOUT_FUZZFARM]
    failed = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert "AssertionError" in failed.stderr
    (tmp_path / "jobs.py").write_text(CRON)
    subprocess.run(command, cwd=tmp_path, check=True)


def farm_with_bug(folder, name):
    (folder / "jobs.py").write_text(CRON.replace(*STORED_DUE[name]["bug"]))
    return Farm(folder / "home", folder)


@pytest.mark.nightly_cases("Scheduler")
@pytest.mark.core_cases("Pausing")
@pytest.mark.parametrize("name", STORED_DUE)
def test_a_crash_of_the_former_machine_replays_until_it_is_fixed(tmp_path, name):
    farm, facts = farm_with_bug(tmp_path, name), STORED_DUE[name]["facts"]
    folder = tmp_path / "home/crashes" / facts["id"]
    folder.mkdir(parents=True)
    (folder / "input").write_bytes(bytes.fromhex(STORED_DUE[name]["input"]))
    (folder / "trace.txt").write_text("")
    (folder / "crash.json").write_text(json.dumps(facts))

    done = farm.fuzz("replay", facts["id"])
    assert "this failure matches the stored crash" in done.stdout, done.stdout + done.stderr
    (tmp_path / "jobs.py").write_text(CRON)
    fixed = farm.fuzz("replay", facts["id"])
    assert fixed.code == 0, fixed.stdout + fixed.stderr


@pytest.mark.nightly
def test_a_corpus_of_the_former_machine_finds_its_crash_under_the_same_id(tmp_path):
    farm, stored = farm_with_bug(tmp_path, "Pausing"), STORED_DUE["Pausing"]
    data, corpus = bytes.fromhex(stored["input"]), tmp_path / "home/corpus/scheduler/due"
    corpus.mkdir(parents=True)
    (corpus / hashlib.sha256(data).hexdigest()).write_bytes(data)

    farm.fuzz("run", "scheduler:due@jobs:Pausing", "--executions", "1", "--jobs", "1")

    assert list(farm.crashes) == [stored["facts"]["id"]]
