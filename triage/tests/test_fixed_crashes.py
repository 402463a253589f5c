"""A fixed crash shows no doubt from before its fix, and `--fail-on open` accepts only a fix."""

import json
import time

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.crash import Trial, of, tried
from fuzzfarm.harness.crashes.facts import Gap
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.triage.tests.filing import noted_trial, occurrence
from fuzzfarm.triage.tests.stores import ran
from fuzzfarm.triage.verification import Verified, suspected

DOUBT = suspected("exception", [[False]])
GAP = Gap(1.0, "the test is skipped", False)


def stored_by_an_older_version(tmp_path, passing_version):
    """Return a state directory and its crash, whose record has a doubt and an outdated gap."""
    home = open_home(tmp_path / ".fuzz")
    crash, _ = store.record(home, occurrence())
    noted_trial(home, crash, passing_version, 0, tries=10)
    file = home.crash(crash.id) / "crash.json"
    record = json.loads(file.read_text())
    record["trials"][f"{passing_version} passed"]["reason"] = DOUBT
    record["last_gap"] = {"time_s": GAP.time_s, "reason": GAP.reason, "is_allowed": False}
    file.write_text(json.dumps(record))
    return home.root, crash.id


@pytest.mark.parametrize(
    "words",
    ["show ID", "show ID --json", "list --json", "export ID --format markdown"],
)
def test_a_fixed_crash_shows_the_replays_of_its_fix_and_no_doubt(tmp_path, capsys, words):
    home, crash = stored_by_an_older_version(tmp_path, "5.0.2")
    _, output, _ = ran(capsys, *words.replace("ID", crash).split(), "--home", home)
    assert "fixed" in output
    assert "0/10" in output
    assert [text for text in (DOUBT, GAP.reason, "3/3") if text in output] == []


def test_a_flaky_crash_keeps_its_doubt(tmp_path, capsys):
    home, crash = stored_by_an_older_version(tmp_path, "5.0.1")
    record = json.loads(ran(capsys, "show", crash, "--json", "--home", home)[1])
    assert (record["state"], record["trials"]["5.0.1 passed"]["reason"]) == ("flaky", DOUBT)


@pytest.mark.parametrize(
    ("version", "failed", "facts", "still_fails"),
    [
        pytest.param("5.0.2", 0, {}, False, id="fixed"),
        pytest.param("5.0.2", 3, {}, True, id="confirmed"),
        pytest.param("5.0.2", 1, {}, True, id="flaky"),
        pytest.param("5.0.1", 0, {}, True, id="passes on the same code"),
        pytest.param("5.0.1", 0, {"gap": GAP}, False, id="no verdict"),
        pytest.param("5.0.1", 0, {"gap": GAP, "others": ("crash-1",)}, True, id="another crash"),
        pytest.param("5.0.1", 0, {"gap": GAP, "is_met_again": True}, True, id="found by a search"),
    ],
)
def test_a_crash_still_fails_unless_it_is_fixed_or_untested(version, failed, facts, still_fails):
    trial = Trial(version, time.time(), failed, 3)
    assert Verified(tried(of(occurrence()), trial), trial, **facts).still_fails is still_fails
