"""The chance of a new branch, and the history of discoveries that it rests on."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.harness.corpora import history_files
from fuzzfarm.harness.corpora.history import Discovery, History
from fuzzfarm.harness.distributed.results.job_totals import JobTotals, Lane
from fuzzfarm.harness.events.events import JobFinished, Progress, RunFinished
from fuzzfarm.harness.output import outlook
from fuzzfarm.harness.output.findings import SummaryLayout
from fuzzfarm.harness.output.run_record import RunRecord
from fuzzfarm.harness.output.summary import summary
from fuzzfarm.harness.runs import estimate
from fuzzfarm.harness.tests.projects import write_target

END = JobFinished(10_000, 50, 90, 9, 0, 10.0, 1.0, 0.0, None, 0, 0)
CHECKS = {
    "atheris": "{'one': Fuzz('mine.code:check', 'a check')}",
    "choices": "{'one': Property('mine.code:values', 'mine.code:check', 'a check')}",
}
SMALL = """
from hypothesis import strategies
values = strategies.binary
def check(data, subject):
    if len(data) > 1:
        if data[0] % 2:
            return 1
    return 0
"""


def history(executions, *found_at, edges=50):
    found = [Discovery(at, at / 1000, edges) for at in found_at]
    return History(executions, executions / 1000, edges, found)


@pytest.mark.integration
@given(st.integers(1, 10**9), st.lists(st.integers(0, 10**9), max_size=300))
def test_no_history_gives_zero_or_certainty(executions, found_at):
    assert 0.05 <= estimate.predict(history(executions, *found_at)) <= 0.95


def test_late_discoveries_count_and_early_ones_fade():
    stopped = estimate.predict(history(1_000_000, *range(10, 1000, 10)))
    one_late = estimate.predict(history(1_000_000, 900_000))
    growing = estimate.predict(history(1_000_000, *range(500_000, 1_000_000, 20_000)))
    assert stopped <= 0.25 < one_late < 0.8 <= growing


@pytest.mark.parametrize(
    ("past", "doubt", "reason"),
    [
        (history(10_000, edges=0), "", "the job has no branch coverage"),
        (history(199, 5), "", "the job ran fewer than 200 executions"),
        (history(10_000, 5), estimate.EXHAUSTED, "the job has nothing left to run"),
        (History(900, 1.0, 50, [], 800), "", "most executions only loaded seeds and the corpus"),
    ],
)
def test_an_unknown_chance_has_a_reason(past, doubt, reason):
    end = estimate.estimated(END._replace(edges=past.edges), past, doubt)
    assert end.chance_new_branch is None
    assert outlook.sentence(end).endswith(f"chance of a new branch: unknown, because {reason}")


def test_the_lanes_of_a_check_get_one_line():
    end, record = estimate.estimated(END, history(20_000, 4000)), RunRecord()
    for job in ("a:b", "a:c", "a:b#2"):
        record.note(job, end if "b" in job else END._replace(edges=0, no_estimate="of this"))
    lines = list(
        summary(record, RunFinished("budget", 0, (), (), (), 1.0), SummaryLayout(is_verbose=True))
    )
    assert [line.split(": ")[0] for line in lines[:5:2]] == ["a:b", "a:b#2", "  last new branch"]
    assert lines[4].startswith("  last new branch: 16 s ago; chance of a new branch: about ")
    assert lines[4].endswith(" in another 60 s (20 s so far, with 2 workers and any earlier runs)")


def test_a_run_continues_the_earlier_ones():
    earlier = history(1000, 100)
    found = [Discovery(5, 0.1, 48), Discovery(700, 0.5, 51)]
    together = History(3000, 3.0, 51, found).after(earlier)
    assert together == History(4000, 4.0, 51, [*earlier.discoveries, Discovery(1700, 1.5, 51)])


@pytest.mark.parametrize(
    "text",
    [
        "",
        "[]",
        "{",
        "[" * 100_000,
        '{"code": "c"}',
        '{"code": "c", "executions": NaN, "active_s": 1, "edges": 1, "discoveries": []}',
        '{"code": "c", "executions": 1, "active_s": 1, "edges": 1, "discoveries": [["a", 1, 1]]}',
    ],
    ids=range(7),
)
def test_a_damaged_history_is_ignored(tmp_path, text):
    (tmp_path / "file").write_text(text)
    assert history_files.read(tmp_path / "file") == History()


def test_a_branch_that_another_node_has_is_no_discovery():
    totals = JobTotals(is_finite=False)
    for edges, found_at in ((40, (10, 20)), (40, (30, 900)), (41, (50, 600))):
        event = Progress(1000, 1.0, edges, 0, 0, 0, 0.0, 2.0, discovered_at=found_at)
        totals.follow(Lane("node"), event)
    assert [it.executions for it in totals.history.discoveries] == [10, 20, 2600]
    assert (totals.history.executions, totals.history.active_s) == (3000, 6.0)


@pytest.mark.integration
@pytest.mark.parametrize("engine", ["atheris", pytest.param("choices", marks=pytest.mark.nightly)])
def test_loading_the_corpus_is_no_discovery_and_earlier_runs_count(tmp_path, engine):
    project = write_target(tmp_path, CHECKS[engine], SMALL)
    (first,) = project.run("mine", executions=400).of("JobFinished")
    second = project.run("mine", executions=400)
    (end,) = second.of("JobFinished")
    assert first["since_branch_s"] is not None
    assert not any(it["discovered_at"] for it in (*second.of("Progress"), end))
    assert end["fuzzed_s"] == pytest.approx(first["fuzzed_s"] + end["active_s"], abs=0.01)
    assert end["horizon_s"] == pytest.approx(3 * end["fuzzed_s"], abs=0.01)
    assert 0 < end["chance_new_branch"] <= first["chance_new_branch"] < 1
    assert end["chance_next_hour"] is None
