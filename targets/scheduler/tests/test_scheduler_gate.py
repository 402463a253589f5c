"""The gate judges a change to a cron function by its base, and by the saved contract."""

from __future__ import annotations

import re
import subprocess

import pytest

from fuzzfarm.harness.revisions.diff.subject_regressions import FEWEST_SIMILAR
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.scheduler.inputs import examples, probes
from fuzzfarm.targets.scheduler.subjects.comparison import COMPARISON
from fuzzfarm.targets.toolkit.claims import Claim

pytestmark = pytest.mark.integration

MINUTE_S = 1_526_176_740
SHOP = """from datetime import timedelta

RANGES = ((0, 59), (0, 23), (1, 31), (1, 12), (0, 6))


def values(field, low, high):
    for term in field.split(","):
        span, _, step = term.partition("/")
        first, _, last = span.partition("-")
        if span == "*":
            first, last = low, high
        elif not last:
            last = high if step else first
        yield from range(int(first), int(last) + 1, int(step or 1))


def next_time(expression, after):
    fields = expression.split()
    minutes, hours, days, months, weekdays = (
        set(values(field, *ends)) for field, ends in zip(fields, RANGES)
    )
    combine = all if "*" in (fields[2], fields[4]) else any
    start = after.replace(second=0, microsecond=0) + timedelta(minutes=1)
    for offset in range(3000):
        day = start + timedelta(days=offset)
        if day.month in months and combine((day.day in days, day.isoweekday() % 7 in weekdays)):
            for hour in sorted(hours):
                for minute in sorted(minutes):
                    if (moment := day.replace(hour=hour, minute=minute)) >= start:
                        return moment
    return None
"""


def project(folder, source):
    (folder / "shop.py").write_text(source)
    (folder / "pyproject.toml").write_text(
        '[project]\nname = "shop"\nversion = "1.0"\n\n'
        '[tool.fuzzfarm.subjects]\nscheduler = "shop:next_time"\n'
    )
    (folder / ".gitignore").write_text("home\n__pycache__\n")
    return Farm(folder / "home", folder)


def gate(farm, folder, changed):
    git = ["git", "-c", "user.name=a", "-c", "user.email=a@example.org"]
    for command in (["init", "-q", "-b", "main"], ["add", "-A"], ["commit", "-qm", "base"]):
        subprocess.run([*git, *command], cwd=folder, check=True)
    (folder / "shop.py").write_text(changed)
    return farm.fuzz("gate", "scheduler", "--base", "main", "--jobs", "1", "--executions", "50")


@pytest.mark.nightly
def test_a_change_of_dialect_is_shown_as_a_call(tmp_path):
    changed = SHOP.replace("last = high if", "last = max(high, 7) if").replace(
        "    combine =", "    weekdays = {weekday % 7 for weekday in weekdays}\n    combine ="
    )
    done = gate(project(tmp_path, SHOP), tmp_path, changed)
    assert done.code == 0, done.stdout + done.stderr
    assert re.search(r'next_time\(".* [0-6]/\d", after=datetime\(', done.stdout), done.stdout


@pytest.mark.nightly
def test_a_lost_zone_fails_although_zones_are_not_declared(tmp_path):
    changed = SHOP.replace("return moment", "return moment.replace(tzinfo=None)")
    done = gate(project(tmp_path, SHOP), tmp_path, changed)
    assert done.code == 1, done.stdout + done.stderr
    assert "the next time has lost its zone" in done.stdout


@pytest.mark.nightly
def test_an_open_crash_does_not_keep_a_feature_from_being_saved(tmp_path):
    flawed = SHOP.replace("first, last = low, high", "first, last = 0 if step else low, high")
    farm = project(tmp_path, flawed)
    saved = farm.fuzz(
        "run", "scheduler", "--save", "--jobs", "1", "--executions", "60", "--seed", "1"
    )
    assert "a star with a step" in saved.stdout, saved.stdout + saved.stderr
    assert 'days = "either"' in (tmp_path / "pyproject.toml").read_text(), saved.stdout
    done = gate(farm, tmp_path, flawed.replace("else any", "else all"))
    assert done.code == 1, done.stdout + done.stderr


def test_the_equivalents_of_a_claim_are_other_seconds_of_its_minute():
    """A base that rounds up is right by luck just before a clock change, and only there."""
    probe = next(iter(examples.fixed()))._replace(start_s=MINUTE_S + 59.5)
    claim = Claim("expressions", probe.encode(), ("zones = true",))
    others = [*COMPARISON.equivalent_claims(claim)]
    assert {other.declarations for other in others} == {claim.declarations}
    starts = {probes.decode(other.data).start_s for other in others}
    assert len(starts) > FEWEST_SIMILAR
    assert all(0 <= start_s - MINUTE_S < 59 for start_s in starts)
