"""Reports of old runs find their crashes after merges, splits and upgrades."""

import dataclasses
import json

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.rulings import NONE, Merged, Rulings, Split
from fuzzfarm.harness.crashes.tests.test_older_crashes import hang
from fuzzfarm.harness.events import events
from fuzzfarm.harness.events.event_log import Journal
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.older import make_older
from fuzzfarm.reports.cli import reports
from fuzzfarm.reports.nightly.jobs import NightlyJob
from fuzzfarm.reports.nightly.results import result
from fuzzfarm.reports.pages.facts import PageFacts
from fuzzfarm.reports.tests import homes

RUN = "run-000"


@pytest.fixture
def home(tmp_path):
    return open_home(tmp_path)


@pytest.fixture
def build(home, capsys):
    def built(form):
        assert exit_status.run(reports, ["build", "--format", form, "--home", str(home.root)]) == 0
        return capsys.readouterr().out

    return built


def log(home, new, known=()):
    """Write the event log of a run that found these crashes."""
    ids = [tuple(crash.id for crash in group) for group in (new, known)]
    found = [
        events.CrashFound(it.id, it in new, "confirmed", "1/1", it.kind, it.title, 1, it.replay)
        for it in (*new, *known)
    ]
    test = events.SuiteTestFinished("t", 1, 1, 0, tuple(it.fingerprint for it in new), "")
    ended = events.JobFinished(9, 1, 1, 1, len(found), 1, 1, 0, None, 1, 9)
    with Journal(home.run(RUN)) as journal:
        journal.receive(
            events.Envelope(RUN, 1, None, events.RunStarted((), (homes.JOB,), 1, 1, 1, ""))
        )
        for event in (*found, test, ended):
            journal.receive(events.Envelope(RUN, 1, homes.JOB, event))
        journal.receive(events.Envelope(RUN, 2, None, events.RunFinished("budget", 1, *ids, (), 1)))


def merge(home, crash, into):
    return store.change(home, crash.id, Rulings(merged=(Merged(crash.id, into.id),)).ruled)


def test_a_chain_of_merges_counts_once(home, build):
    first, second, last, other = (homes.crash(home, number) for number in range(4))
    log(home, new=(first, second, other), known=(last,))
    merged = merge(home, merge(home, first, second), last)
    page = build("markdown")
    assert "no longer" not in page
    assert "2 new crashes, 0 known, 0 flaky" in page
    assert page.count("fuzz replay") == 2
    assert f"fuzz replay {last.id}" in page
    record = json.loads(build("json"))
    assert record["crashes"].keys() == record["stored"].keys() == {last.id, other.id}
    assert record["renamed"] == {first.id: last.id, second.id: last.id}
    (run,) = PageFacts(home).runs()
    assert run.jobs[homes.JOB].totals.crashes == 2
    assert run.jobs[homes.JOB].tests["t"].failures == (merged.fingerprint, other.fingerprint)
    assert result(NightlyJob("resp", ("resp",), 1.0), run).crashes == (last.id, other.id)


def test_a_split_leads_to_the_part_that_the_run_saw(home, build):
    crash = homes.crash(home, 0)
    log(home, new=(crash,))
    part = store.change(home, crash.id, Rulings(split=(Split(crash.id, "row 0"),)).ruled)
    store.absorb(home, dataclasses.replace(crash, runs={"later": crash.runs[RUN]}))
    assert json.loads(build("json"))["renamed"] == {crash.id: part.id}


def test_a_split_that_was_undone_leads_to_the_whole(home, build):
    crash = homes.crash(home, 0)
    part = store.change(home, crash.id, Rulings(split=(Split(crash.id, "row 0"),)).ruled)
    log(home, new=(part,))
    store.change(home, part.id, NONE.ruled)
    assert json.loads(build("json"))["renamed"] == {part.id: crash.id}


def test_an_id_of_an_earlier_fingerprint_is_followed(home, build):
    crash, _ = store.record(home, hang(run=RUN))
    then = make_older(home, crash)
    log(home, new=(dataclasses.replace(crash, id=then),))
    page = build("markdown")
    assert f"This run reported it as `{then}`" in page
    assert f"fuzz replay {crash.id}" in page


def test_a_crash_that_is_gone_is_not_taken_for_another(home, build):
    crash = homes.crash(home, 0)
    log(home, new=(crash, dataclasses.replace(crash, id="crash-0123456789ab")))
    assert build("markdown").count("missing from the state directory") == 1
