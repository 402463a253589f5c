"""An issue whose crash nothing replays is closed, or gets one comment."""

import dataclasses
import pathlib
import shutil
import time

import pytest

from fuzzfarm.harness.crashes import rulings, withheld
from fuzzfarm.harness.events import events
from fuzzfarm.harness.events.event_log import Journal
from fuzzfarm.harness.planning.obligations import not_tested, was_tested
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.triage.commands import dismiss
from fuzzfarm.triage.github import markers, roster
from fuzzfarm.triage.github.decisions import DAY_S
from fuzzfarm.triage.tests.filing import Desk, noted_trial
from fuzzfarm.triage.tests.github_server import TOKEN, serving

OWN_JOB = was_tested(Owed.JOB, "resp:parse@redis-py", "")
OTHER_JOB = was_tested(Owed.JOB, "resp:parse@reference", "")
BROKEN_JOB = not_tested(Owed.JOB, "resp:parse@redis-py", "")
COMPLETE = ("--all-jobs-in", "tonight")


@pytest.fixture
def desk(tmp_path, monkeypatch, capsys):
    (tmp_path / "pyproject.toml").touch()
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GITHUB_TOKEN", TOKEN)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / ".locks"))
    monkeypatch.setenv("NO_PROXY", "*")
    monkeypatch.delenv("GITHUB_RUN_ID", raising=False)
    with serving() as hub:
        yield Desk(hub, open_home(tmp_path / ".fuzz"), capsys)


def changes(desk, *options):
    """File the crashes, and return the actions that do more than count occurrences."""
    code, out, error = desk.file(*options)
    assert code == 0, error
    actions = [line.split()[0] for line in out.splitlines()]
    return [action for action in actions if action not in ("skip", "update", "private")]


def elsewhere(desk):
    return dataclasses.replace(desk, home=open_home(desk.home.root.with_name(".other")))


def run_dismiss(desk, crash, *options):
    assert not exit_status.run(dismiss.command, [crash.id, "--home", str(desk.home.root), *options])
    desk.capsys.readouterr()


def log_run(desk, *items):
    start = events.RunStarted((), (), 1.0, 1, 1, "fuzz run")
    end = events.RunFinished("budget", 0, (), (), (), 1.0)
    with Journal(desk.home.run("tonight")) as log:
        for event in (start, events.Accounted(items), end):
            log.receive(events.Envelope("tonight", time.time(), None, event))


@pytest.mark.integration
def test_a_dismissal_closes_the_issue_until_the_crash_returns(desk):
    crash, empty = desk.seen(), elsewhere(desk)
    assert changes(desk) == ["create"]
    for closer, options in ((empty, ["--everywhere"]), (desk, [])):
        run_dismiss(desk, crash, *options)
        assert "came from a wrong test" in closer.file("--show", yes=False)[1]
        assert (changes(closer), changes(desk)) == (["close"], [])
        assert desk.hub.issues[1]["state_reason"] == "not_planned"
        desk.seen(time_s=time.time())
        assert (changes(desk), changes(empty)) == (["reopen"], [])
    desk.close(1, "not_planned")
    desk.seen(time_s=time.time())
    assert changes(desk) == []


@pytest.mark.integration
def test_a_crash_that_was_seen_after_its_dismissal_needs_a_run_without_it(desk):
    crash, other = desk.seen(), elsewhere(desk)
    changes(desk)
    ruled = rulings.Rulings(dismissed=(rulings.Dismissed.at(crash.id, time.time() - 60),))
    desk.seen(time_s=time.time() - 30)
    changes(desk)
    rulings.write(pathlib.Path(".fuzzfarm", "resp"), ruled)
    assert changes(other) == []
    log_run(other, OWN_JOB)
    assert changes(other) == ["close"]


@pytest.mark.integration
def test_a_group_closes_when_the_rest_is_fixed_and_a_person_can_reopen_it(desk):
    wrong, laptop = desk.seen(), elsewhere(desk)
    changes(desk)
    other, issue = desk.seen(1), desk.hub.issues[1]
    desk.hub.update(issue, {"body": issue["body"] + roster.section([wrong, other])})
    run_dismiss(laptop, laptop.seen(), "--everywhere")
    assert changes(desk) == []
    for version, failed, action in (("6", 0, "close"), ("7", 3, "reopen"), ("8", 0, "close")):
        noted_trial(desk.home, other, version, failed)
        assert (changes(desk), changes(desk)) == ([action], [])
    desk.reopen(1)
    assert changes(desk) == []


@pytest.mark.nightly_cases(
    "False-1-job1-options1-",
    "False-1-job2-options2-no job replays",
    "False-1-job3-options3-",
    "False-40-job4-options4-for a month",
    "True-1-job5-options5-",
    "True-1-job6-options6-no job replays",
)
@pytest.mark.integration
@pytest.mark.parametrize(
    ("is_stored", "age_days", "job", "options", "reason"),
    [
        (False, 1, OWN_JOB, (), "no longer stored"),
        (False, 1, OTHER_JOB, (), ""),
        (False, 1, OTHER_JOB, COMPLETE, "no job replays"),
        (False, 1, BROKEN_JOB, COMPLETE, ""),
        (False, 40, OTHER_JOB, (), "for a month"),
        (True, 1, OTHER_JOB, (), ""),
        (True, 1, OTHER_JOB, COMPLETE, "no job replays"),
        (True, 8, OTHER_JOB, (), "no job replays"),
    ],
)
def test_the_one_comment_needs_evidence(desk, is_stored, age_days, job, options, reason):
    desk.seen(time_s=time.time() - age_days * DAY_S)
    changes(desk)
    desk = desk if is_stored else elsewhere(desk)
    log_run(desk, job)
    assert changes(desk, *options) == (["comment"] if reason else [])
    again = desk.file(*options)[1]
    assert ("#1" in again, reason in again, "comment" in again) == (True, True, False)


@pytest.mark.integration
def test_no_comment_comes_from_another_place_or_for_a_private_crash(desk, monkeypatch):
    def filed_in(job):
        monkeypatch.setenv("GITHUB_RUN_ID", "7" if job else "")
        monkeypatch.setenv("GITHUB_JOB", job)
        return changes(desk)

    crash = desk.seen()
    assert filed_in("nightly") == ["create"]
    desk = elsewhere(desk)
    log_run(desk, OWN_JOB)
    assert (filed_in(""), filed_in("weekly")) == ([], [])
    withheld.write(desk.home, [crash.id])
    assert filed_in("nightly") == []
    withheld.write(desk.home, [])
    assert filed_in("nightly") == ["comment"]
    noted_trial(desk.home, desk.seen(), "6", 0)
    assert filed_in("nightly") == ["close"]


@pytest.mark.integration
@pytest.mark.parametrize("is_stored", [True, False])
@pytest.mark.parametrize(
    ("target", "check", "subject"),
    [("pyharness", "atheris", "file://shop.py"), ("pyfunction", "call", "name://shop:read")],
)
def test_deleted_code_is_named(desk, target, check, subject, is_stored):
    file = pathlib.Path("shop.py")
    file.write_text("def read(data): ...\n")
    desk.seen(target=target, check=check, subject=subject, source="abc")
    assert changes(desk) == ["create"]
    desk = desk if is_stored else elsewhere(desk)
    assert changes(desk) == []
    file.unlink()
    shown = desk.file("--show", yes=False)[1]
    assert f"`{subject.partition('//')[2]}` was deleted or renamed" in shown
    assert markers.UNVERIFIED in shown


@pytest.mark.nightly
def test_a_kept_input_verifies_an_issue_after_the_state_is_lost(desk, tmp_path):
    farm, code = Farm(desk.home.root, tmp_path), tmp_path / "shop.py"
    run = ("run", "shop:first", "--executions", "100", "--jobs", "1")
    broken = "def first(text: str):\n    return text[0]\n"
    code.write_text(broken)
    farm.fuzz(*run)
    assert changes(desk) == ["create"]
    assert farm.triage("keep", *farm.crashes).code == 0
    shutil.rmtree(desk.home.root)
    code.write_text(broken.replace("[0]", "[:1]"))
    farm.fuzz(*run)
    assert (changes(desk), changes(desk, "--close-after", "1")) == (["comment"], ["close"])
    code.write_text(broken)
    farm.fuzz(*run)
    assert changes(desk) == ["reopen"]


@pytest.mark.integration
def test_a_dismissal_closes_a_locked_issue_and_a_return_gets_a_new_one(desk):
    crash, empty = desk.seen(), elsewhere(desk)
    changes(desk)
    desk.lock(1)
    run_dismiss(desk, crash, "--everywhere")
    assert (changes(empty), changes(desk)) == (["close"], [])
    desk.seen(time_s=time.time())
    assert (changes(desk), changes(empty), changes(desk)) == (["create"], [], [])
    assert desk.ours == [(1, "closed"), (2, "open")]
