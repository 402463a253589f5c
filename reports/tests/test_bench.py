"""`fuzz bench` really runs both sides of each comparison. Its goals need longer runs."""

from __future__ import annotations

import dataclasses
import pathlib

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.harness.workers.protocol.spec import read
from fuzzfarm.reports.bench import keepgoing, overhead, start, wire
from fuzzfarm.reports.bench.commands.start import USUAL
from fuzzfarm.reports.bench.planted.parser import BUGS


@pytest.mark.nightly
def test_continuing_finds_more_than_restarting(tmp_path: pathlib.Path) -> None:
    """Both get the same time and seed. Each injected bug that is hit becomes a separate crash."""
    ((seed, ours, usual),) = keepgoing.compare(1, 8.0, tmp_path)
    assert seed == 1
    assert usual.bugs < ours.bugs <= BUGS
    assert ours.crashes >= ours.bugs - 1  # the last bug may be hit at the very end
    assert usual.restarts > 1
    assert f"{ours.bugs:>3}/{BUGS}" in "\n".join(keepgoing.table([(seed, ours, usual)]))


@pytest.mark.integration
@pytest.mark.core
def test_the_sandboxed_worker_logs_the_bugs_that_it_triggers(tmp_path: pathlib.Path) -> None:
    """Each seed has its own log, which lies outside the folders that a worker may write to."""
    for seed in (1, 2):
        folder = tmp_path / str(seed)
        folder.mkdir()
        assert keepgoing.ours(seed, 60.0, folder, enough=1).bugs > 0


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


@pytest.mark.integration
def test_all_starts_are_measured(tmp_path: pathlib.Path) -> None:
    """The time to the first execution is measured for atheris, and each kind of state directory."""
    measured = start.measure(start.chosen("canary:sing"), 1, tmp_path)
    (plain,), (known,) = measured.plain, measured.known
    assert min(plain, known, *measured.new, *measured.first) > 0
    assert measured.ratio("known") == known / plain
    assert "canary:sing@reference" in "\n".join(start.table([measured]))


def test_the_usual_starts_can_be_measured() -> None:
    """Each names one existing check that takes bytes."""
    assert [start.chosen(name).version for name in USUAL] == [None] * len(USUAL)


@pytest.mark.parametrize(
    ("selection", "expected"),
    [
        ("resp", "'resp' selects "),
        ("scheduler:parse", "does not take bytes"),
        ("resp:parse@redis-py==5.0.0", "omit the version"),
        ("sql:total@sqlglot-parse", "sqlglot-parse"),
    ],
)
def test_a_start_that_cannot_be_measured_is_rejected(
    tmp_path: pathlib.Path, selection: str, expected: str
) -> None:
    """The one-line error comes before any measurement."""
    farm = Farm(tmp_path / "home", tmp_path)
    done = farm.fuzz("bench", "start", "canary:sing", selection)
    assert done.code == 2
    assert expected in done.line


@pytest.mark.integration
@pytest.mark.core
def test_dialogs_per_second_are_measured(tmp_path: pathlib.Path) -> None:
    """The rates of our engine and of plain boofuzz are both positive."""
    measured = wire.measure(1, 1.0, tmp_path)
    (ours,), (usual,) = measured.ours, measured.usual
    assert min(ours, usual) > 0
    assert measured.ratio == ours / usual
    assert "boofuzz" in "\n".join(wire.table(measured))
