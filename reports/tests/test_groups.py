"""Groups of crashes in a run's summary, in `triage list` and `triage show`, and in reports."""

import json
import re

import pytest

from fuzzfarm.harness.crashes.cause_groups.groups import Group, SuspiciousLine
from fuzzfarm.harness.events import events
from fuzzfarm.harness.output import findings, group_description
from fuzzfarm.harness.output.run_record import RunRecord
from fuzzfarm.harness.output.tests.descriptions import description_of
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests import leaky
from fuzzfarm.reports.action import public_events
from fuzzfarm.reports.cli import reports
from fuzzfarm.reports.tests import homes, test_pages
from fuzzfarm.triage.tests.grouped_crashes import member
from fuzzfarm.triage.tests.stores import ran

browser = test_pages.browser
JOB = homes.JOB
MORE = "and 2 more crashes with the same probable cause"


@pytest.fixture
def home(tmp_path):
    return open_home(tmp_path / "home")


@pytest.fixture
def ids(home):
    """Return the IDs of an exception and of a less severe group of three, the simplest first."""
    group = [member(home, name).id for name in ("get", "hget", "zscore")]
    return [homes.crash(home, 1).id, *group]


def found(name, *, new=True):
    return events.CrashFound(name, new, "confirmed", "3/3", "oracle", "t", 1, f"fuzz replay {name}")


def finished(new, known=(), flaky=()):
    return events.RunFinished("budget", 1, tuple(new), tuple(known), tuple(flaky), 1.0)


def summarized(run, groups, **options):
    record = RunRecord()
    for name in (*run.new_crashes, *run.known_crashes):
        record.note(JOB, found(name, new=name in run.new_crashes))
        record.note(JOB, description_of(name))
    for group in groups:
        record.note("", group)
    return "\n".join(
        findings.crashes(record, run, findings.SummaryLayout(is_verbose=True, **options))
    )


def test_a_summary_shows_the_simplest_crash_of_each_group(home, ids):
    run = finished(reversed(ids))
    groups = list(group_description.of_run(home, run))
    text = summarized(run, groups)
    assert [line.split()[0] for line in text.split("\n") if line.startswith("crash-")] == ids[:2]
    assert f"  {MORE}\n    {groups[1].evidence[0]}\n" in text
    assert "4 crashes in 2 groups; `triage list --all` lists every crash" in text
    everything = summarized(run, groups, every_crash=True)
    assert [name for name in ids if name not in everything] == []
    assert "group" not in everything


def test_a_new_crash_is_named_in_a_known_group_and_comes_first(home, ids):
    run = finished(ids[3:], known=ids[:3])
    text = summarized(run, group_description.of_run(home, run))
    assert text.startswith(f"{ids[1]}  known")
    assert f"{MORE} (1 known, 1 new), such as the new {ids[3]}" in text


def test_flaky_crashes_do_not_change_the_groups_of_the_others(home, ids):
    groups = group_description.of_run(home, finished([*ids[2:], "crash-gone"], flaky=ids[1:2]))
    assert [group.crashes for group in groups] == [tuple(ids[2:]), (ids[1],)]


def test_a_hundred_unrelated_crashes_fit_on_a_screen():
    run = finished(f"crash-{at:012x}" for at in range(100))
    text = summarized(run, ())
    assert text.count("\n") < 50
    assert "100 crashes in 100 groups, of which the last 85 are not shown" in text
    assert summarized(run, (), every_crash=True).count("fuzz replay") == 100


def test_evidence_is_masked_before_it_is_cut(home):
    crashes = (member(home, "get"), member(home, "hget"))
    text = f"{'x' * (group_description.MAX_TEXT - 20)}\n{leaky.TOKEN}"
    group = Group(crashes, crashes[0], "hang", "t", (text,), (SuspiciousLine("a", 1, text),))
    with leaky.environment(API_TOKEN=leaky.TOKEN):
        described = group_description.described(group)
    assert leaky.TOKEN[:6] not in repr(described)
    assert "\n" not in "".join((*described.evidence, *described.suspicious))


def test_a_public_log_has_no_trace_of_a_private_member():
    def group(*names):
        return events.CrashesGrouped(names, "security", ("evidence",), ("a.py:1",))

    jobs = {**dict.fromkeys("abcde", JOB), "f": "kv:x@own", "g": "kv:x@own"}
    groups = [group("a", "b", "c"), group("d", "e"), group("f", "g")]
    entries = [(job, found(name)) for name, job in jobs.items()]
    entries += [(None, event) for event in (*groups, finished(jobs))]
    log = public_events.screen([events.Envelope("r", 0, *it) for it in entries], set("bcdefg"))
    assert [it.event for it in log.entries if isinstance(it.event, events.CrashesGrouped)] == [
        events.CrashesGrouped(("b", "c")),
        events.CrashesGrouped(("d", "e")),
        groups[2],
    ]


@pytest.mark.integration
def test_triage_lists_and_shows_groups(home, ids, capsys):
    def triage(*arguments):
        code, out, _ = ran(capsys, *arguments, "--home", home.root)
        assert code == 0
        return out

    rows, _, evidence = triage("list", "-v").partition(f"\n  {MORE}\n")
    assert re.findall(r"(?m)^crash-\w+", rows) == ids[:2]
    assert "value is out of range" in evidence
    _, first, second = triage("list").splitlines()
    assert [first[:18], second[:18]] == ids[:2]
    assert (first + second).count(f"(+{len(ids) - 2}) ") == 1
    assert sorted(line[:18] for line in triage("list", "--all").splitlines()[1:]) == sorted(ids)
    record = json.loads(triage("list", "--json"))
    assert {it["id"]: it["group"] for it in record["crashes"]} == {
        ids[0]: ids[0],
        **dict.fromkeys(ids[1:], ids[1]),
    }
    assert [it["crashes"] for it in record["groups"]] == [ids[:1], ids[1:]]
    assert "group of" not in triage("show", ids[0])
    section = triage("show", ids[3]).partition("group of 3 crashes")[2].partition("\n\n")[0]
    assert [name for name in ids if name in section] == ids[1:]
    assert "3 crashes have the same probable cause" in triage("export", "--format", "markdown")


@pytest.mark.parametrize("is_old", [False, True])
def test_the_markdown_report_has_groups_also_for_an_old_event_log(home, ids, capsys, is_old):
    run = finished(ids)
    entries = [(None, events.RunStarted((JOB,), (JOB,), 1, 1, 1, "fuzz run"))]
    entries += [(JOB, found(name)) for name in ids]
    entries += [] if is_old else [(None, it) for it in group_description.of_run(home, run)]
    lines = [events.to_json(events.Envelope("r", 0, *it)) for it in (*entries, (None, run))]
    home.run("r").mkdir()
    (home.run("r") / "events.jsonl").write_text("\n".join(lines) + "\n")
    assert exit_status.run(reports, ["build", "--home", str(home.root)]) == 0
    text = capsys.readouterr().out
    assert (text.count("fuzz replay"), "damaged" in text, "no job" in text) == (2, False, False)
    assert f"  - {MORE}\n  - evidence: " in text
    assert f"  - other crashes: `{ids[2]}`, `{ids[3]}`" in text


@pytest.mark.integration
def test_the_public_page_groups_only_public_crashes(home, ids):
    private = member(home, "do", check="gone")
    assert "and 3 more crashes" in test_pages.built(home).read_text()
    page = test_pages.built(home, "--public").read_text()
    assert (MORE in page, private.id in page, ids[1] in page) == (True, False, True)


@pytest.mark.integration
def test_the_page_folds_a_group_into_one_row(browser, home, ids):
    address = test_pages.built(home).as_uri()
    browser.open(address)
    assert browser.ids() == ids[:2]
    browser.one("#words").send_keys("zscore")
    assert browser.ids() == ids[3:]
    browser.open(f"{address}?again#{ids[1]}")
    assert "value is out of range" in browser.one(".evidence").text
    assert [name for name in ids if name in browser.one(".others").text] == ids[2:]
    browser.one("#view [value=all]").click()
    assert browser.ids() == ids
