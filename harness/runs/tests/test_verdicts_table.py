"""The table of excuses: a failure that was seen stays red until evidence or a person clears it."""

import dataclasses
import types

import pytest

from fuzzfarm.harness.crashes import chance, rulings
from fuzzfarm.harness.crashes.cause_groups.tests.test_grouping import raised
from fuzzfarm.harness.crashes.crash import Issue, Trial, tried
from fuzzfarm.harness.events.events import CrashFound
from fuzzfarm.harness.planning.request import NEWS, USUAL_KINDS
from fuzzfarm.harness.runs import verdicts
from fuzzfarm.harness.tests.farm import Farm, git

NIGHT = (*NEWS, "unfiled")
KNOWN = CrashFound("crash-1", False, "confirmed", "1/1", "exception", "title", 1, "")
UNJUDGED = {"state": "unconfirmed", "reproduced": ""}
# The exit codes by default, with `--fail-on new,regressed`, and in a night of the action.
MET = {
    "known": ({}, (1, 0, 1)),
    "new": ({"new": True}, (1, 1, 1)),
    "filed": ({"is_tracked": True}, (1, 0, 0)),
    "filed and regressed": ({"is_tracked": True, "regressed": True}, (1, 1, 1)),
    "rare": ({"new": True, "state": "flaky", "reproduced": "1/900"}, (1, 1, 1)),
    "never shown": ({"new": True, "state": "flaky", "reproduced": "0/100"}, (0, 0, 0)),
    "unjudged": (UNJUDGED, (3, 3, 3)),
    "new and unjudged": (UNJUDGED | {"new": True}, (3, 3, 3)),
    "accepted": ({"accepted": "harmless"}, (0, 0, 0)),
    "accepted and unjudged": (UNJUDGED | {"accepted": "harmless"}, (0, 0, 0)),
    "possible": ({"new": True, "is_optional": True}, (0, 0, 0)),
    "like another": ({"new": True, "same_as": "crash-2", "cause": "shared"}, (1, 1, 1)),
}


@pytest.mark.parametrize("name", MET)
def test_the_exit_code_for_a_crash_that_a_run_has_met(name):
    changes, codes = MET[name]
    found = KNOWN._replace(**changes)
    assert tuple(verdicts.exit_code_of(found, it) for it in (USUAL_KINDS, NEWS, NIGHT)) == codes
    assert verdicts.exit_code_of(found, ()) == 0


def test_possible_by_itself_adds_to_the_default():
    assert verdicts.exit_code_of(KNOWN._replace(is_optional=True), ("possible",)) == 1


UNTRIED = dataclasses.replace(raised("KeyError", 1), trials={})
FAILING = tried(UNTRIED, Trial("1.0", 2.0, 3, 3))
FILED = dataclasses.replace(FAILING, issues={"a/b": Issue(1, "", 1.0)})
STORED = {
    "failing": (FAILING, False, (True, False, True)),
    "filed": (FILED, False, (True, False, False)),
    "filed, in a suite": (FILED, True, (True, False, True)),
    "unjudged": (UNTRIED, False, (True, True, True)),
    "never shown": (tried(UNTRIED, Trial("1.0", 2.0, 0, 3)), False, (False, False, False)),
    "fixed": (tried(FAILING, Trial("2.0", 3.0, 0, 3)), False, (False, False, False)),
}


@pytest.mark.parametrize("name", STORED)
def test_the_stored_crashes_without_whose_verdict_a_run_cannot_pass(name, tmp_path, monkeypatch):
    crash, is_suite, expected = STORED[name]
    monkeypatch.setattr(rulings, "place", lambda _: tmp_path)
    able = types.SimpleNamespace(capabilities=types.SimpleNamespace(is_finite=is_suite))
    job = types.SimpleNamespace(selected=types.SimpleNamespace(found=None), usual_engine=able)
    modes = (USUAL_KINDS, NEWS, NIGHT)
    assert tuple(verdicts.needs_verdict(crash, job, it) for it in modes) == expected
    rulings.write(tmp_path, rulings.Rulings((rulings.Accepted(crash.id, "", "", "later"),)))
    assert not verdicts.needs_verdict(crash, job, USUAL_KINDS)


@pytest.mark.parametrize(("failed", "tries"), [(5, 6), (5, 10), (5, 135), (3, 1000)])
def test_a_base_with_the_same_rate_seldom_passes_all_its_replays(failed, tries):
    replays = chance.replays_to_rule_out(failed, tries)
    assert replays >= tries
    assert (1 - failed / tries) ** replays < chance.MISSED


def test_only_enough_passes_fix_a_rare_crash_and_it_then_stays_fixed():
    rare = tried(UNTRIED, Trial("1.0", 2.0, 5, 100))
    assert tried(rare, Trial("2.0", 3.0, 0, 10)).state == "flaky"
    fixed = tried(rare, Trial("2.0", 3.0, 0, 300))
    assert (fixed.state, tried(fixed, Trial("2.0", 4.0, 0, 1)).state) == ("fixed", "fixed")


RARE = """
import secrets

def ticket(name: str) -> int:
    return [1][secrets.randbelow(1000) < {}]
"""


@pytest.fixture
def shop(tmp_path):
    farm = Farm(tmp_path / "home", tmp_path / "project")
    farm.project.mkdir()
    (farm.project / "pyproject.toml").write_text('[tool.fuzzfarm]\nignore = ["shop"]\n')
    return farm


@pytest.mark.integration
def test_a_rare_failure_fails_every_run(shop):
    (shop.project / "shop.py").write_text(RARE.format(80))
    assert shop.fuzz("run", "shop:ticket", "--executions", "300", "--jobs", "1").code == 1
    done = shop.fuzz("run", "shop:ticket", "--executions", "300", "--jobs", "1")
    assert (done.code, "0 new crashes, 1 known" in done.stdout) == (1, True)


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("on_base", "now", "code"),
    [(0, 40, 1), (40, 40, 0), (2, 500, 1)],
    ids=["new", "old", "far more often"],
)
def test_the_base_excuses_a_rare_failure_only_at_a_similar_rate(shop, on_base, now, code):
    (shop.project / "shop.py").write_text(RARE.format(on_base))
    git(shop.project, "init", "-q")
    git(shop.project, "add", "-A")
    git(shop.project, "commit", "-qm", "Sell tickets")
    (shop.project / "shop.py").write_text(RARE.format(now) + "# A comment.\n")
    done = shop.fuzz("gate", "shop:ticket", "--base", "HEAD", "--executions", "300", "--jobs", "1")
    assert done.code == code, done.stdout + done.stderr


SPINNING = """
import re
import threading

class Store:
    def __init__(self):
        self._data = {}
        self._lock = threading.Lock()
        self._owner = threading.get_ident()

    def get(self, key):
        with self._lock:
            return self._data.get(key)

    def set(self, key, value):
        if threading.get_ident() != self._owner:
            pass
        with self._lock:
            self._data[key] = value

    def delete(self, key):
        with self._lock:
            return self._data.pop(key, None) is not None
"""


@pytest.mark.nightly
def test_a_gate_that_ends_a_slow_job_judges_its_last_input(shop):
    settings = '[tool.fuzzfarm.subjects]\nkv = { code = "shop:Store", concurrent = true }\n'
    (shop.project / "pyproject.toml").write_text(settings)
    (shop.project / "shop.py").write_text(SPINNING)
    git(shop.project, "init", "-q")
    git(shop.project, "add", "-A")
    git(shop.project, "commit", "-qm", "Keep a store")
    endless = SPINNING.replace("pass", 're.fullmatch("(a+)+", "a" * 60 + "b")')
    (shop.project / "shop.py").write_text(endless)
    done = shop.fuzz("gate", "kv:concurrent", "--base", "HEAD", "--jobs", "1")
    assert (done.code, "hang" in done.stdout) == (1, True), done.stdout + done.stderr
