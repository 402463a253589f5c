"""Crashes of this target are replayed, minimized and exported from the command line."""

from __future__ import annotations

import copy
import hashlib
import json
import pathlib
import subprocess
import sys

import pytest

from fuzzfarm.harness.tests.farm import Farm

pytestmark = pytest.mark.integration

STORED = json.loads(pathlib.Path(__file__).with_name("stored_crashes.json").read_text())
"""Crashes from a release in which this target's modules had other names."""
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


@pytest.mark.core
@pytest.mark.parametrize(
    ("name", "right", "wrong", "step"),
    [
        ("next_time", "t.isoweekday() % 7", "t.weekday()", '>>> next_time("* * * * '),
        ("Scheduler", "due <= now", "due < now", '>>> scheduler.add("a", "* * * * *", now='),
    ],
)
def test_a_bug_has_a_story_and_exports_as_a_test(tmp_path, name, right, wrong, step):
    farm = Farm(tmp_path / "home", tmp_path)
    (tmp_path / "jobs.py").write_text(CRON.replace(right, wrong))
    done = farm.fuzz("run", f"scheduler@jobs:{name}", "--executions", "60", "--jobs", "1")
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


@pytest.mark.core
@pytest.mark.parametrize("crash", STORED)
@pytest.mark.parametrize("has_choices", [True, False])
def test_a_crash_of_an_earlier_release_keeps_its_id(tmp_path, crash, has_choices):
    """Without its choices, the crash is replayed from values that name the old modules."""
    farm, facts = Farm(tmp_path / "home", tmp_path), copy.deepcopy(STORED[crash]["facts"])
    data = bytes.fromhex(STORED[crash]["input"]) if has_choices else b""
    digest, example = hashlib.sha256(data).hexdigest(), facts["example"]
    example |= {"sha256": digest, "size_bytes": len(data)}
    example["failure"]["case"]["meaning"]["choices"] = digest[:16]
    folder = tmp_path / "home/crashes" / crash
    folder.mkdir(parents=True)
    (folder / "input").write_bytes(data)
    (folder / "trace.txt").write_text("")
    (folder / "crash.json").write_text(json.dumps(facts))
    done = farm.fuzz("replay", crash)
    assert "this failure matches the stored crash" in done.stdout, done.stdout + done.stderr
    assert ("on the stored values" not in done.stdout) == has_choices
    assert list(farm.crashes) == [crash]
    fixed = farm.fuzz("replay", crash, example["selection"].partition("+")[0])
    assert fixed.code == 0, fixed.stdout + fixed.stderr
    assert "changed" not in fixed.stdout + fixed.stderr


def farm_with_bug(folder, name):
    (folder / "jobs.py").write_text(CRON.replace(*STORED_DUE[name]["bug"]))
    return Farm(folder / "home", folder)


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


def test_a_corpus_of_the_former_machine_finds_its_crash_under_the_same_id(tmp_path):
    farm, stored = farm_with_bug(tmp_path, "Pausing"), STORED_DUE["Pausing"]
    data, corpus = bytes.fromhex(stored["input"]), tmp_path / "home/corpus/scheduler/due"
    corpus.mkdir(parents=True)
    (corpus / hashlib.sha256(data).hexdigest()).write_bytes(data)

    farm.fuzz("run", "scheduler@jobs:Pausing", "--executions", "1", "--jobs", "1")

    assert list(farm.crashes) == [stored["facts"]["id"]]
