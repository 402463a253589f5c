"""`fuzz bench estimate` pairs runs with their continuations, and scores the predictions."""

import json

import pytest
from click.testing import CliRunner

from fuzzfarm.harness.runs.estimate import chance_of, predict, weight_of
from fuzzfarm.reports.bench.commands.estimate import command
from fuzzfarm.reports.bench.estimate import chains, checks, fitting, pairs, table


def record(check, executions, edges, *found_at):
    history = {"executions": executions, "active_s": executions / 100, "edges": edges}
    history["discoveries"] = [[at, at / 100, edges] for at in found_at]
    end = {"edges": edges, "features_seen_once": 2, "active_s": 1.0}
    return {"check": check, "seed": 1, "end": end, "history": history}


RECORDS = [
    record("growing", 1000, 10, 700, 800, 900),
    record("growing", 4000, 12, 700, 800, 900, 3000),
    record("flat", 1000, 5, 3),
    record("flat", 4000, 5, 3),
    record("flat", 16_000, 5, 3),
]


def test_a_pair_is_two_runs_of_one_check():
    found = list(pairs.real_pairs(RECORDS))
    assert [(it.check, it.history.executions, it.came_true, it.is_first) for it in found] == [
        ("growing", 1000, True, True),
        ("flat", 1000, False, True),
        ("flat", 4000, False, False),
    ]
    assert table.brier(found, lambda _: 0.25) == pytest.approx((0.75**2 + 2 * 0.25**2) / 3)


def test_the_fit_separates_the_outcomes():
    found = list(pairs.cut_pairs(RECORDS))
    model = fitting.fit(found)
    chances = [chance_of(weight_of(it.history, model.decay), model) for it in found]
    assert {it.came_true for it in found} == {True, False}
    assert chances[0] > 0.5 > max(chances[3:])


def test_saved_runs_are_scored_again(tmp_path):
    (tmp_path / "runs").write_text("".join(f"{json.dumps(it)}\n" for it in RECORDS))
    result = CliRunner().invoke(command, ["--load", str(tmp_path / "runs")], standalone_mode=False)
    assert result.return_value == 0
    assert "| always the base rate of these pairs | 0.222 |" in result.output


def test_no_subject_is_both_fitted_and_scored():
    fitted, scored = ({it.split("@")[-1] for it in of} for of in (checks.FITTING, checks.SCORING))
    assert not fitted & scored


@pytest.mark.integration
def test_the_scored_prediction_is_the_one_that_the_run_reported():
    runs = list(chains.chain("resp:parse@reference", 500, 1, 0.0))
    (pair,) = pairs.real_pairs(runs)
    assert predict(pair.history) == runs[0]["end"]["chance_new_branch"]
    assert runs[1]["end"]["executions"] == pytest.approx(3 * pair.history.executions, rel=0.05)
