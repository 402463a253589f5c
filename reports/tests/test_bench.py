"""`fuzz bench` really runs both sides of each comparison. Its goals need longer runs."""

from __future__ import annotations

import dataclasses
import pathlib

import pytest

from fuzzfarm.harness.workers.protocol.spec import read
from fuzzfarm.reports.bench import overhead


@pytest.mark.integration
def test_both_sides_of_the_overhead_are_measured(tmp_path: pathlib.Path) -> None:
    """Both sides have a positive rate of executions per CPU second, and the ratio matches.

    This holds even if the measuring process uses more memory than a side may.
    """
    case = next(case for case in overhead.CASES if case.check == "nothing")
    large = bytearray(1400 << 20)
    measured = overhead.measure(case, 1, tmp_path)
    del large
    (ours,), (plain,) = measured.ours, measured.plain
    assert ours > 0
    assert plain > 0
    assert measured.ratio == ours / plain
    assert measured.grammar_ratio is None


@pytest.mark.nightly
def test_a_check_with_a_grammar_is_also_measured_with_it(tmp_path: pathlib.Path) -> None:
    case = next(case for case in overhead.CASES if case.name == "resp:parse")
    measured = overhead.measure(dataclasses.replace(case, executions=3000), 1, tmp_path)
    (with_grammar,), (plain,) = measured.with_grammar, measured.plain
    assert measured.grammar_ratio == with_grammar / plain > 0
    specs = [read(path) for path in sorted(tmp_path.glob("scratch/*/spec.json"))]
    assert [spec.plain_mutations for spec in specs] == [True, True, False]


def test_the_overhead_table_states_which_ratio_has_grammars_on() -> None:
    first, second = overhead.CASES[:2]
    rows = [
        overhead.Measured(first, (300.0,), (100.0,), 12.0, (50.0,)),
        overhead.Measured(second, (200.0,), (100.0,)),
    ]
    title, _, with_grammar, without, *_ = overhead.table(rows)
    assert title.index("grammars off") < with_grammar.index("3.000") < title.index("grammars on")
    assert with_grammar.split()[-4:] == ["50", "0.500", "12", "us"]
    assert without.endswith("the check has no grammar")
