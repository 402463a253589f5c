"""An event log is folded into a run's report, which is rendered as a page."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.harness.crashes.crash import Crash, Occurrence, of
from fuzzfarm.harness.events.events import (
    KINDS,
    Accounted,
    AttemptBlocked,
    Compared,
    ContractChecked,
    CrashesGrouped,
    CrashFound,
    CrashTold,
    DifferenceFound,
    DiffFinished,
    Envelope,
    Event,
    Evidence,
    InputKept,
    JobFinished,
    JobNotTested,
    JobReady,
    JobRefused,
    JobStarted,
    LeftOut,
    NodeJoined,
    NodeLeftOut,
    NodeLost,
    Noticed,
    Progress,
    RunFinished,
    RunStarted,
    SuiteTestFinished,
    TargetChosen,
    WorkerDied,
    to_json,
)
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.planning.obligations import not_tested
from fuzzfarm.reports.fold import LoggedRun, fold
from fuzzfarm.reports.markdown import markdown

A, B, C = "resp:parse@redis-py", "resp:parse@reference", "sql:split@sqlparse"
OUTLOOK = {"chance_new_branch": 0.15, "horizon_s": 60.0, "fuzzed_s": 20.0, "since_branch_s": 8.0}
CRASH = of(
    Occurrence(
        target="resp",
        check="parse",
        subject="redis-py",
        package="redis",
        subject_version="8.1.0",
        failure=Failure(
            "exception", "ValueError", "x|y", frames=(Frame("redis.p", "<module>", 1),)
        ),
        own=("redis",),
        data=b"abcd",
        run="r",
        time_s=5.0,
        count=7,
    )
)
FOUND = CrashFound(
    CRASH.id, True, "confirmed", "3/3", "exception", CRASH.title, 9, f"fuzz replay {CRASH.id}"
)
EVENTS: list[tuple[str | None, Event]] = [
    (None, RunStarted(("resp", "sql"), (A, B, C), 60.0, 7, 2, "fuzz run resp sql --seconds 60")),
    (A, JobStarted(11, 0, "8.1.0")),
    (B, JobStarted(12, 0, None)),
    (A, Progress(500, 50.0, 10, 20, 3, 0, 0.01, 10.0)),
    (B, Progress(900, 90.0, 11, 21, 4, 0, 0.02, 10.0)),
    (A, InputKept("0" * 64, 5)),
    (A, FOUND),
    (A, WorkerDied(11, "SIGSEGV", None)),
    (A, JobStarted(13, 1, "8.1.0")),
    (A, WorkerDied(13, "SIGSEGV", None)),
    (A, JobReady(0.25)),
    (B, Noticed("said *twice*")),
    (B, Noticed("said *twice*")),
    (C, JobRefused("sqlparse is not installed", 3)),
    (A, SuiteTestFinished("tests/test_x.py::test_one", 500, 2.5, 12, (), "")),
    (A, CrashTold(CRASH.id, CRASH.title, "a.py:3", "x[0]", "", ("b''",), 9, "fuzz replay x")),
    (A, JobFinished(123456, 12, 34, 5, 1, 20.0, 0.6667, 0.5, None, 2, 100, **OUTLOOK)),
    (None, RunFinished("budget", 1, (CRASH.id,), (), (), 60.2)),
]


def journal(events: list[tuple[str | None, Event]]) -> list[bytes]:
    """Return these events as the lines of an event log."""
    return [
        to_json(Envelope("r", 1_700_000_000.0 + at, job, event)).encode() + b"\n"
        for at, (job, event) in enumerate(events)
    ]


def page(run: LoggedRun, stored: dict[str, Crash] | None = None, option: str = "") -> str:
    """Return the run's report as Markdown."""
    return markdown(run, stored if stored is not None else {CRASH.id: CRASH}, option)


@pytest.mark.parametrize("label", ["regressed", "old"])
def test_a_crash_is_counted_under_the_label_of_its_line(label):
    found = FOUND._replace(new=False, regressed=label == "regressed")
    end = RunFinished("budget", 1, (), (CRASH.id,), (), 60.2, **{f"{label}_crashes": (CRASH.id,)})
    text = page(fold("r", journal([EVENTS[0], (A, found), (None, end)])))
    assert f"- Found: 0 new crashes, 1 {label}, 0 flaky" in text
    assert f"`{CRASH.id}`, {label}" in text


def test_a_whole_run() -> None:
    """The report shows jobs, time shares, coverage, crashes and replay commands."""
    run = fold("r", journal(EVENTS))
    assert not run.problems
    assert (run.jobs[A].starts, run.jobs[A].kept) == (2, 1)
    assert run.jobs[A].deaths == {"SIGSEGV": 2}
    text = page(run)
    for part in (
        "# Run r",
        "- Command: `fuzz run resp sql --seconds 60`",
        "`resp`, `sql`; time budget 60 s, 2 workers, seed 7",
        "- Started: 2023-11-14 22:13:20 UTC",
        "- Ended: time budget used up, after 60.2 s, exit code 1",
        "- Found: 1 new crash, 0 known, 0 flaky",
        f"| `{A}` | 8.1.0 | 67% | 20.0 | 123,456 | 6,173 | 12 | 34 | 5 | 1 | 0.500 | 8 s ago "
        "| about 15% in another 60 s |",
        f"- `{A}`: a worker died from SIGSEGV, 2×",
        f"- `{B}` did not finish: its numbers are the last that it reported",
        f"- `{C}` could not run: sqlparse is not installed",
        f"`fuzz replay {CRASH.id}`",
        "said \\*twice\\* (2 times)",
        "Current state: new, 4 bytes, 7 occurrences in 1 run.",
        "ValueError in redis.p.&lt;module&gt;: x\\|y",
    ):
        assert part in text
    assert "Missing or damaged data" not in text
    assert f"`fuzz replay {CRASH.id} --home '/a b'`" in page(run, {}, " --home '/a b'")
    assert "missing from the state directory" in page(run, {})


def test_a_run_that_did_not_finish() -> None:
    """The report is still made, and states that the run is unfinished."""
    run = fold("r", journal(EVENTS[:7]))
    assert run.problems == ["no RunFinished event: the run is still active or was killed"]
    text = page(run)
    assert "**not finished**; the last event came after 6.0 s" in text
    assert "Found: 1 crash so far" in text
    assert f"| `{B}` | – | 50% | 10.0 | 900 |" in text
    assert f"`{C}` was never started" in text


def test_damaged_lines_are_named() -> None:
    """The other lines still count."""
    lines = journal(EVENTS)
    lines[3] = b"\xff\n"
    lines[4] = b"{}\n"
    lines[5] = b'["a"]\n'
    record = json.loads(to_json(Envelope("r", 1.0, A, FOUND)))
    lines[6] = json.dumps({**record, "size_bytes": "9"}).encode()
    lines[7] = b"[" * 100_000
    lines[-1] = lines[-1][:40]
    run = fold("r", lines)
    numbers = [problem.split()[1] for problem in run.problems if problem.startswith("line")]
    assert numbers == ["4", "5", "6", "7", "8", "18"]
    assert "line 18 is not a valid event (truncated)" in run.problems[5]
    assert "CrashFound: size_bytes is '9'" in run.problems[3]
    assert "## Missing or damaged data" in page(run)
    assert "123,456" in page(run)


def test_an_empty_event_log_and_one_without_beginning() -> None:
    """Both give a report that states what is missing."""
    assert fold("r", []).problems[0] == "the event log is empty"
    late = fold("r", journal(EVENTS[1:]))
    assert late.problems == ["the start of the event log is missing: no RunStarted event"]
    assert "123,456" in page(late)
    assert fold("r", journal(EVENTS + EVENTS)).problems == [
        "line 19 is a RunStarted event, which must come first",
        "line 36 is a second RunFinished event",
    ]


values = st.none() | st.booleans() | st.integers() | st.floats() | st.text() | st.lists(st.text())


@pytest.mark.integration
@given(
    st.lists(
        st.sampled_from([event for _, event in EVENTS]).flatmap(
            lambda event: st.builds(
                lambda changes: event._replace(**changes),
                st.dictionaries(
                    st.sampled_from(event._fields),
                    values,
                    max_size=2,
                ),
            )
        ),
        max_size=5,
    ),
    st.none() | st.text(max_size=5),
)
def test_any_event_log_gives_a_page(events: list[Event], job: str | None) -> None:
    """Even wrong or huge values give a page of printable lines, never an exception."""
    text = page(fold("r", [line.encode("utf-8", "replace") for line in map_json(events, job)]))
    assert all(line.isprintable() for line in text.split("\n"))


def map_json(events: list[Event], job: str | None) -> list[str]:
    """Return the events as the lines of an event log."""
    return [to_json(Envelope("r", 1.0, job, event)) + "\n" for event in events]


SHORTCOMINGS = {
    "Has lost: `delete-result`": ContractChecked(
        "kv@m:S", "a", "a", (), (), ("delete-result",), (), ()
    ),
    "the sandbox blocked an attempt to create /a": AttemptBlocked("create", "/a", "s", None, 0, ""),
    "1 package was not instrumented": LeftOut("package", ("fast",), "it is compiled"),
    "not tested: shop.cli: a script": Accounted(
        (not_tested("public module", "shop.cli", "a script"),)
    ),
    "did not test its subject: the cause; the fix": JobNotTested("blind", "the cause", "the fix"),
    "node a was lost: it left": NodeLost("a", "it left"),
    "node b is left out: it is too old": NodeLeftOut("b", "it is too old"),
}


@pytest.mark.parametrize("words", SHORTCOMINGS)
def test_the_page_shows_what_a_job_could_not_do(words: str) -> None:
    assert words in page(fold("r", journal([*EVENTS[:7], (A, SHORTCOMINGS[words])])))


def test_every_kind_of_event_is_known_here() -> None:
    """A new kind must be folded, or be left out on purpose."""
    gate = (Compared("main (0123)", ("a.py",)), TargetChosen("resp", True, "a.py changed"))
    gate += (NodeJoined("a", 1, 1), CrashesGrouped((CRASH.id,)))
    gate += (DifferenceFound("diff-1", "result", "", "f differs", "new", "", (), ()),)
    gate += (DiffFinished("main", 1, 1), Evidence("operation", (), True, ""))
    others = [event for _, event in EVENTS] + list(SHORTCOMINGS.values())
    assert set(KINDS) == {type(event).__name__ for event in (*gate, *others)}
    assert not fold("r", journal([(None, event) for event in gate])).jobs
