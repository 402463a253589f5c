"""Reports say what happened: their words fit local runs, and their numbers agree."""

import html
import re
import types

import pytest

from fuzzfarm.harness.events import events
from fuzzfarm.harness.output.presentation.presenting import session_reproducer
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.reports.changes import comparing
from fuzzfarm.reports.changes.records import Tonight
from fuzzfarm.reports.journals import read
from fuzzfarm.reports.markdown import markdown
from fuzzfarm.reports.pages import bugs, charts
from fuzzfarm.reports.tests import homes
from fuzzfarm.reports.tests.test_changes import (
    OTHER,
    at,
    branches,
    finished,
    found,
    full_night,
    run,
)
from fuzzfarm.reports.tests.test_pages import built
from fuzzfarm.targets.toolkit.scripts import Step


@pytest.fixture
def home(tmp_path):
    return open_home(tmp_path / "home")


@pytest.fixture
def drawn(monkeypatch):
    """Return the values of each chart of lines or columns that gets drawn, by its description."""
    values = {}
    for name in ("lines", "columns"):
        monkeypatch.setattr(charts, name, lambda _, data, text: values.update({text: data}))
    return values


def text_of(home, *options):
    """Return the words of the HTML report."""
    body = built(home, *options).read_text().partition("<body>")[2].partition("<script")[0]
    return " ".join(html.unescape(re.sub(r"<[^>]*>", " ", body)).split())


def markdown_of(home):
    return markdown(read(home, None), {}, changes=comparing.latest(home, Tonight()))


def test_the_words_fit_local_runs(home):
    for hour in (0, 0.5, 1):
        full_night(home, hour)
    run(home, 1.5, finished())
    run(home, 1.6, found(homes.crash(home, 1)), finished(), job=OTHER)
    for text in (text_of(home), markdown_of(home)):
        assert "What changed in the 2 runs since 2026-09-21" in text
        assert "time budget used up" in text
        assert re.findall(r"(?i)night|partial|\bbugs?\b", text) == []


def test_the_headline_the_chart_and_the_tables_count_the_same_new_branches(home, drawn):
    for hour, count in enumerate((3, 5, 8)):
        run(home, hour, finished(new_edges=count))
    run(home, 2.1, finished(54, new_edges=54, earlier_runs=0), job=OTHER)
    text = text_of(home)
    assert "8 new branches in the jobs that had run before." in text
    assert drawn["New branches"] == {"new": [3, 5, 8]}
    assert re.search(r"parse@redis-py [^@]* 32 8 5 0 ", text)
    assert re.search(r"chunks@redis-py [^@]* 54 – 5 0 ", text)
    assert re.search(r"Z 2 1,800 8 0 ", text)


def test_the_open_groups_end_at_the_headline_after_a_fix(home, drawn):
    crash = homes.crash(home, 0)
    for hour in range(3):
        run(home, hour, found(crash))
    homes.replayed(home, crash, at(9), "2.0", fails=False)
    text = text_of(home)
    assert "1 fixed crash; 0 open crashes." in text
    assert "1, now 0" in text
    assert drawn["Open groups of crashes"] == [[1, 1, 1, 0]]


def test_a_run_of_another_job_adds_to_the_summed_branches(home):
    full_night(home, 0)
    run(home, 1, finished(40))
    run(home, 1.1, finished(5), job="sql:split@sqlparse")
    assert branches(home) == [96, 109]


@pytest.mark.parametrize(("runs", "has_charts"), [(2, False), (3, True)])
def test_a_history_needs_three_values(home, runs, has_charts):
    homes.crash(home, 0)
    for hour in range(runs):
        run(home, hour, finished(new_edges=1))
    assert ("<svg" in built(home).read_text()) == has_charts


@pytest.mark.parametrize(
    ("counts", "has_charts"), [((1, 2, 3, 4), False), ((900,), False), ((50, 100, 200), True)]
)
def test_a_short_job_gets_only_numbers(home, counts, has_charts):
    points = [events.Progress(count, 1, 9, 9, 1, 0, 0, count) for count in counts]
    run(home, 0, *points)
    page = built(home).read_text()
    assert ("<svg" in page, f"<td>{counts[-1]}</td>" in page) == (has_charts, True)


def excerpt(*steps):
    reproducer = session_reproducer(steps)
    return bugs._excerpt(types.SimpleNamespace(reproducer=reproducer, earlier=()))


def test_a_row_shows_the_call_whose_result_the_last_statement_inspects():
    setup = Step("def connect():\n" + "    pass\n" * 12)
    call = Step("with rejected():\n    parse(b'*99')")
    last = [">>> with rejected():", "...     parse(b'*99')", ">>> peak_bytes", "800"]
    assert excerpt(Step("import shop"), call, Step("peak_bytes", "800")) == last
    assert excerpt(setup, call, Step("peak_bytes", "800")) == [
        "(open the row for the set-up)",
        *last,
    ]


def test_promises_have_a_section_that_a_public_page_omits(home):
    results = [
        {"declaration": declaration, "verdict": verdict, "cases": 1, "detail": detail}
        for declaration, verdict, detail in (
            ('rejects = ["overflow"]', "holds", ""),
            ('rejects = ["no-array"]', "holds", ""),
            ("strict = true", "differs", "it accepts a missing CRLF"),
        )
    ]
    shape = "parse(bytes)"
    run(
        home,
        0,
        events.ContractChecked("resp@shop", shape, shape, (), (), ("waiting",), results, ()),
    )
    for text in (text_of(home), re.sub(r"[`:;]", "", markdown_of(home))):
        assert 'Keeps rejects = ["overflow", "no-array"]' in text
        assert "Does not keep strict = true it accepts a missing CRLF" in text
        assert "Has lost waiting" in text
        assert "contract" not in text
    assert "CRLF" not in text_of(home, "--public")
