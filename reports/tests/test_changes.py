"""Reports start with the changes of the latest night, and chart the earlier ones."""

import re
import shutil

import pytest

from fuzzfarm.harness.corpora.history import History, RunEntry
from fuzzfarm.harness.events import events
from fuzzfarm.harness.events.records import Trend
from fuzzfarm.harness.output.findings import SummaryLayout
from fuzzfarm.harness.output.run_record import RunRecord
from fuzzfarm.harness.output.summary import summary
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.reports.action import history
from fuzzfarm.reports.changes import comparing, layout
from fuzzfarm.reports.changes.nights import divided
from fuzzfarm.reports.changes.records import Tonight
from fuzzfarm.reports.cli import reports
from fuzzfarm.reports.pages import by_night
from fuzzfarm.reports.pages.facts import PageFacts
from fuzzfarm.reports.tests import homes
from fuzzfarm.reports.tests.homes import JOB
from fuzzfarm.reports.tests.test_pages import built
from fuzzfarm.triage.tests.grouped_crashes import member

OTHER = "resp:chunks@redis-py"
USUAL = Trend(
    earlier_runs=3,
    new_edges=0,
    usual_edges=32,
    speed=900.0,
    usual_speed=900.0,
    lost_coverage=False,
    lost_speed=False,
    saturated=False,
    quiet_runs=3,
    quiet_s=600.0,
)


@pytest.fixture
def home(tmp_path):
    return open_home(tmp_path / "home")


def at(hour):
    return homes.BEGIN_S + 3600 * hour


def finished(edges=32, **trend):
    return events.JobFinished(900, edges, edges, 5, 0, 9, 1, 0, None, 1, 9, trend=USUAL | trend)


def found(crash, kind="exception"):
    return events.CrashFound(crash.id, True, "confirmed", "1/1", kind, "", 1, "")


def run(home, hour, *logged, job=JOB, **ending):
    """Write the event log of a run that takes a minute, and return its name."""
    name = f"run-{hour:07.3f}"
    started = events.RunStarted((job,), (job,), 60, 1, 1, "")
    ended = events.RunFinished("budget", 0, (), (), (), 60)._replace(**ending)
    entries = [(0, None, started), *((1, job, event) for event in logged), (60, None, ended)]
    lines = (events.Envelope(name, at(hour) + after_s, *rest) for after_s, *rest in entries)
    home.run(name).mkdir()
    (home.run(name) / "events.jsonl").write_text("\n".join(map(events.to_json, lines)) + "\n")
    return name


def news(home, *names, **missing):
    return layout.text(comparing.latest(home, Tonight(names, missing)))


@pytest.mark.parametrize(
    ("starts", "sizes"),
    [
        ("a:9 b:10 a:33 b:34", [2, 2]),  # midnight is between the hours 9 and 10
        ("a:0 b:0.1 b:0.2 a:0.3", [2, 2]),
        ("a:0 b:24", [1, 1]),
        ("a:0 a:0.01 a:24", [2, 1]),
    ],
)
def test_a_night_is_one_round_of_the_jobs(home, starts, sizes):
    for job, hour in (start.split(":") for start in starts.split()):
        run(home, float(hour), job=job)
    assert [len(night.runs) for night in divided(PageFacts(home).runs())] == sizes


@pytest.mark.integration
@pytest.mark.parametrize("hours", [0.1, 24])
def test_each_change_of_a_bug_is_reported_once(home, hours):
    crash, names, headlines = homes.crash(home, 0), [], []
    for night, state in enumerate(["new", "known", "fixed", "", "regressed", "regressed", "fixed"]):
        fails = state not in ("fixed", "")
        homes.replayed(home, crash, at(night * hours) + 1, f"1.{night}", fails=fails)
        ending = {f"{state}_crashes": (crash.id,)} if state else {}
        names.append(run(home, night * hours, *[found(crash)] * fails, **ending))
        headlines.append(news(home).splitlines()[0])
    assert headlines == [
        "1 new crash; 1 open crash.",
        "Nothing changed; 1 open crash.",
        "1 fixed crash; 0 open crashes.",
        "Nothing changed; 0 open crashes.",
        "1 regressed crash; 1 open crash.",
        "Nothing changed; 1 open crash.",
        "1 fixed crash; 0 open crashes.",
    ]
    assert [news(home, name).splitlines()[0] for name in names] == headlines


def test_fixes_that_no_event_log_has(home):
    stays, returns = homes.crash(home, 0), homes.crash(home, 1)
    names = [run(home, 0, found(stays), found(returns))]
    for crash in (stays, returns):
        homes.replayed(home, crash, at(12), "2.0", fails=False)
    homes.replayed(home, returns, at(24) + 1, "3.0", fails=True)
    names.append(run(home, 24, found(returns), regressed_crashes=(returns.id,)))
    assert news(home).startswith("1 regressed crash, 1 fixed crash; 1 open crash.")
    homes.replayed(home, stays, at(48) + 1, "4.0", fails=False)
    run(home, 48, found(returns), regressed_crashes=(returns.id,))
    assert news(home) == "Nothing changed; 1 open crash."
    for name in names:
        shutil.rmtree(home.run(name))
    assert news(home) == "Nothing changed; 1 open crash."


@pytest.mark.integration
def test_bugs_are_counted_as_groups(home):
    first, _ = (member(home, name, time_s=at(0)) for name in ("get", "hget"))
    run(home, 0)
    assert news(home).startswith("2 new crashes in 1 group; 2 open crashes in 1 group.")
    later = member(home, "zscore", time_s=at(24))
    run(home, 24)
    headline, line = news(home).splitlines()
    assert headline == "1 new crash in 1 known group; 3 open crashes in 1 group."
    assert re.search(f"{later.id}.*1 new crash in the group of {first.id}", line)
    page = built(home).read_text()
    for text in (
        'Open crashes</dt><dd>3 <span class="quiet">in 1 group<',
        "has a new crash",
        '"last">2026-09-22',
    ):
        assert text in page


def test_a_night_with_untested_jobs_is_not_quiet(home):
    both = run(home, 0, finished(new_edges=2)), run(home, 1, finished(new_edges=3), job=OTHER)
    assert news(home) == "Nothing changed; 0 open crashes, 5 new branches."
    for names in (both, ()):
        assert "not tested: kv: no results" in news(home, *names, kv="no results")
    run(home, 24)
    assert f"not tested: {OTHER}: ran earlier, but has not run again" in news(home)
    run(home, 48, events.JobRefused("redis is missing", 3), exit_code=3)
    assert f"not tested: {JOB}: redis is missing" in news(home)
    log = home.run(run(home, 72)) / "events.jsonl"
    log.write_text(log.read_text().splitlines()[0])
    assert "was killed" in news(home)


def test_every_output_names_collapsed_and_saturated_jobs(home, capsys):
    ends = {
        JOB: finished(3, lost_coverage=True, lost_speed=True, speed=0.5, saturated=True),
        OTHER: finished(saturated=True),
    }
    record = RunRecord()
    for hour, (job, end) in enumerate(ends.items()):
        run(home, hour, end, job=job)
        record.note(job, end)
    terminal = "\n".join(
        summary(record, events.RunFinished("budget", 1, (), (), (), 1), SummaryLayout())
    )
    assert exit_status.run(reports, ["build", "--home", str(home.root)]) == 0
    history.announce(home, Tonight())
    report, annotation = capsys.readouterr()
    page = built(home).read_text()
    for text in (terminal, report.partition("## This run")[0], annotation, page):
        assert "branches fell from 32 to 3, and speed fell from 900 to 0.5 executions" in text
    assert annotation.startswith(f"::warning::collapsed: {JOB}")
    assert f"saturated (nothing new for a long time): {OTHER}\n" in terminal
    for text in (report, page):
        assert text.count("no new branch or crash in 10 min of fuzzing over 3 runs") == 1
        assert f"fuzz coverage {OTHER}" in text


@pytest.mark.parametrize("is_stored", [True, False])
def test_a_public_page_neither_shows_a_private_crash_nor_reads_as_quiet(home, is_stored):
    secret = homes.crash(home, 0, check="functions:rows")
    if not is_stored:
        shutil.rmtree(home.crash(secret.id))
    run(home, 0, found(secret, "exception" if is_stored else events.PRIVATE), exit_code=1)
    assert news(home).startswith("1 new crash;" if is_stored else "1 new private crash;")
    page = built(home, "--public").read_text()
    assert "No change to show, but 1 run failed; 0 open crashes." in page
    assert (secret.id[6:12] in page, "read_0" in page) == (False, False)


@pytest.mark.integration
def test_reloading_the_corpus_is_not_charted_as_growth(home):
    homes.run(home, 0)
    assert "Branches covered, by seconds" in built(home).read_text()
    homes.run(home, 1)
    page = built(home).read_text()
    assert "by seconds" not in page
    homes.run(home, 2, points=25)
    page = built(home).read_text()
    assert "New branches in the latest run" in page
    assert "Branches, from run to run" in page


def test_the_history_and_the_logs_complete_each_other(home):
    run(home, 24, finished(20))
    logged = run(home, 48, finished(30))
    expired = RunEntry("expired", at(0), 9, 9, 900, 10, 10, 0, 0)
    histories = {JOB: History(runs=[expired, expired._replace(run=logged, edges=30)])}
    series = by_night.series(divided(PageFacts(home).runs()), histories, at(99))
    assert (series.labels, series.edges(JOB)) == (["09-21", "09-22", "09-23"], [10, 20, 30])


def test_the_chart_omits_the_branches_that_were_summed_over_a_suite(home):
    summed = RunEntry("summed", at(0), 9, 9, 900, 600, 0, 0, 0, loaded_edges=600)
    latest = RunEntry(run(home, 24, finished(30)), at(24), 9, 9, 900, 30, 0, 0, 0, counts_once=True)
    histories = {JOB: History(runs=[summed, latest], counts_once=True)}
    assert branches(home, histories) == [None, 30]


def branches(home, histories=None):
    return by_night.series(divided(PageFacts(home).runs()), histories or {}, at(999)).total_edges()


def full_night(home, hour):
    for order, job in enumerate([OTHER, JOB, "kv:model@redis"]):
        run(home, hour + order / 10, finished(), job=job)


@pytest.mark.parametrize("hour", [0.5, 12, 19, 23])
def test_a_manual_run_of_one_job_is_no_night(home, hour):
    full_night(home, 0)
    run(home, hour, finished(5))
    assert ("not tested" in news(home)) == (hour > 20)
    full_night(home, 24)
    nights = comparing.by_night(PageFacts(home).runs(), [], (), Tonight())
    assert [changes.night.is_partial for changes in nights] == [False, True, False]
    assert not any(changes.not_tested for changes in nights)
    assert branches(home) == [96, 96]


def test_jobs_that_miss_a_night_are_counted_and_keep_their_branches(home):
    full_night(home, 0)
    run(home, 12, finished())
    run(home, 24, finished(33))
    assert news(home).startswith("2 jobs not tested;")
    assert branches(home) == [96, 97]


def test_only_a_run_that_has_loaded_its_corpus_can_lose_branches(home):
    entries = [
        RunEntry(f"run-{day}", at(24 * day), 9, 9, 900, edges, 0, 0, 0, loaded)
        for day, (edges, loaded) in enumerate([(90, 80), (5, None), (7, 7)])
    ]
    assert branches(home, {JOB: History(runs=entries)}) == [90, 90, 7]


@pytest.mark.parametrize("fixed_hour", [0.1, 12])
def test_later_fixes_do_not_rewrite_the_open_bugs_of_a_night(home, fixed_hour):
    stays, returns = homes.crash(home, 0), homes.crash(home, 1)
    first = run(home, 0, found(stays), found(returns))
    for crash in (stays, returns):
        homes.replayed(home, crash, at(fixed_hour), "2.0", fails=False)
    changes = comparing.latest(home, Tonight())
    assert (changes.open_in_night, changes.open_bugs) == (2, 0)
    homes.replayed(home, returns, at(24) + 1, "3.0", fails=True)
    run(home, 24, found(returns), regressed_crashes=(returns.id,))
    assert news(home, first).startswith("2 new crashes; 2 open crashes.")
    assert news(home).startswith("1 regressed crash, 1 fixed crash; 1 open crash.")
