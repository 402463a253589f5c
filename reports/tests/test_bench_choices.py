"""`fuzz bench choices`: its cases have the bugs they describe, and its statistics are right."""

from __future__ import annotations

import json
import pathlib
import re
import subprocess

import pytest
from click.testing import CliRunner

from fuzzfarm.reports.bench.choices import race, verdicts
from fuzzfarm.reports.bench.choices.cases import CASES, Case, case_named, replace
from fuzzfarm.reports.bench.choices.examples import show
from fuzzfarm.reports.bench.choices.planted import planted_named
from fuzzfarm.reports.bench.choices.race import OURS, RIVALS, Result, environment_of
from fuzzfarm.reports.bench.choices.referee import Spec
from fuzzfarm.reports.bench.choices.verdicts import PLAIN, Row
from fuzzfarm.reports.bench.commands.choices import command
from fuzzfarm.reports.bench.rivals import surroundings
from fuzzfarm.targets.support.errors import FarmError

OF_PACKAGES = [case for case in CASES if case.package]
OWN = [case for case in CASES if not case.package]


def example_fails(case: Case, python: pathlib.Path) -> bool:
    """Return whether the example triggers the case's bug. No other failure is allowed."""
    command = [str(python), "-P", "-m", "fuzzfarm.reports.bench.choices.examples", case.name]
    done = subprocess.run(
        command, env=surroundings(python), capture_output=True, text=True, timeout=300, check=False
    )
    assert done.returncode in (0, 1), done.stderr
    return done.returncode == 1


@pytest.fixture(scope="module")
def envs(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    return tmp_path_factory.mktemp("envs")


def test_half_of_the_cases_are_of_real_packages() -> None:
    """At least ten properties and four machines in all."""
    assert len(OF_PACKAGES) >= len(CASES) / 2
    machines = [case for case in CASES if "Machine(" in source_of(case)]
    assert len(machines) >= 4
    assert len(CASES) - len(machines) >= 10
    assert 2 * len([case for case in machines if case.package]) >= len(machines)


def source_of(case: Case) -> str:
    folder = pathlib.Path(verdicts.__file__).parent / "checks"
    return (folder / f"{case.name}.py").read_text(encoding="utf-8")


@pytest.mark.nightly
def test_a_bug_injected_in_a_target_is_a_case_when_it_is_named(tmp_path: pathlib.Path) -> None:
    case = planted_named("gossip+part-is-all")
    result = race.run(case, PLAIN, Spec(case.name, 1, 30.0, str(tmp_path)), tmp_path)
    assert result.seconds is not None, result
    with pytest.raises(FarmError, match="there is no such injected bug"):
        planted_named("gossip+none")


@pytest.mark.parametrize("case", OWN, ids=lambda case: case.name)
def test_the_example_of_our_own_code_fails(case: Case) -> None:
    """The error must be exactly the one that counts as the bug."""
    with pytest.raises(Exception, match=re.escape(case.message)) as caught:
        show(case)
    assert case.is_bug(caught.value)


@pytest.mark.parametrize("case", OF_PACKAGES, ids=lambda case: case.name)
@pytest.mark.nightly
def test_the_example_fails_in_the_named_release_only(case: Case, envs: pathlib.Path) -> None:
    """The example passes in the fixed release, and without the injected bug."""
    assert example_fails(case, environment_of(case, OURS, envs))
    assert not example_fails(case, environment_of(case, OURS, envs, case.fixed or case.package))


def test_injecting_a_bug_leaves_other_links_to_the_file_alone(tmp_path: pathlib.Path) -> None:
    """An installer shares one file between its cache and all environments."""
    case = case_named("intervaltree_tree")
    assert case.plant is not None
    path, cached = tmp_path / case.plant.file, tmp_path / "cached"
    path.parent.mkdir()
    cached.write_text(case.plant.old, encoding="utf-8")
    path.hardlink_to(cached)
    replace(case.plant, tmp_path)
    assert path.read_text(encoding="utf-8") == case.plant.new
    assert cached.read_text(encoding="utf-8") == case.plant.old


def test_an_injection_that_matches_no_source_is_rejected(tmp_path: pathlib.Path) -> None:
    """If the source does not match, the release would be left without a bug."""
    case = case_named("intervaltree_tree")
    assert case.plant is not None
    path = tmp_path / case.plant.file
    path.parent.mkdir()
    path.write_text(2 * case.plant.old, encoding="utf-8")
    with pytest.raises(ValueError, match="does not occur exactly once in"):
        replace(case.plant, tmp_path)


@pytest.mark.parametrize(
    ("one", "other", "expected"),
    [
        ([1, 2, 3], [4, 5, 6], 2 / 20),
        ([1, 2, 3, 4], [5, 6, 7, 8], 2 / 70),
        ([1, 2, 3, 4, 5], [6, 7, 8, 9, 10], 2 / 252),
        ([1, 2, 3, 4, 6], [5, 7, 8, 9, 10], 4 / 252),  # U = 1
        ([1, 2, 3, 5, 6], [4, 7, 8, 9, 10], 8 / 252),  # U = 2, the critical value at 5 %
        ([1, 2, 3, 4, 8], [5, 6, 7, 9, 10], 14 / 252),  # U = 3
        ([5], [5], 1.0),
        ([7, 7, 7], [7, 7, 7, 7], 1.0),
        ([1, 2, 60, 60], [60, 60, 60, 60], 30 / 70),  # ties are permuted too
    ],
)
def test_p_values_match_the_tables(one: list[float], other: list[float], expected: float) -> None:
    """The p-values are exact, two-sided and symmetric in the samples."""
    assert verdicts.chance_of_u(one, other) == pytest.approx(expected)
    assert verdicts.chance_of_u(other, one) == pytest.approx(expected)


@pytest.mark.parametrize(
    ("sizes", "critical"), [((5, 5), 2), ((5, 6), 3), ((6, 6), 5), ((7, 7), 8), ((4, 8), 4)]
)
def test_critical_values_are_those_of_the_table_for_five_percent(
    sizes: tuple[int, int], critical: int
) -> None:
    """The critical value is the largest U that is significant in a two-sided test."""
    for u in (critical, critical + 1):
        one, other = samples_with(u, *sizes)
        assert verdicts.u_of(one, other) == u
        assert (verdicts.chance_of_u(one, other) <= 0.05) == (u == critical)


def samples_with(u: int, few: int, many: int) -> tuple[list[float], list[float]]:
    """Return two samples of these sizes, where the first has the larger value in `u` pairs."""
    passed = [min(many, max(0, u - many * number)) for number in range(few)]
    one = [float(count) + 0.5 - number / 100 for number, count in enumerate(passed)]
    return one, [float(number + 1) for number in range(many)]


def row(ours: list[float | None], theirs: list[float | None]) -> Row:
    """Return a row with these times."""
    sides = {OURS: ours, "hypothesis": theirs}
    results = {side: tuple(Result(one, 100) for one in all_) for side, all_ in sides.items()}
    return Row("door", "", 60.0, results)


def test_ahead_and_behind_need_more_than_noise() -> None:
    """The goal needs enough cases ahead, none behind, and a minimum ratio."""
    fast = row([1, 2, 3, 4, 5], [None, None, None, 40, 50])
    slow = row([None, 50, 51, 52, 53], [1, 2, 3, 4, 5])
    alike = row([1, 3, 5, 7, 9], [2, 4, 6, 8, 10])
    assert [one.verdict("hypothesis") for one in (fast, slow, alike)] == [
        "ahead",
        "behind",
        "noise",
    ]
    assert fast.ratio("hypothesis") == 20.0
    assert verdicts.is_reached([fast, fast, alike])
    assert not verdicts.is_reached([fast, fast, slow])
    assert not verdicts.is_reached([fast, alike])
    assert not verdicts.is_reached([row([10, 11, 12, 13, 14], [20, 21, 22, 23, 24])])


@pytest.mark.parametrize(
    ("ours", "enough_s"),
    [
        ([1.0, 2.0, 3.0], 20.0),  # ten times the median
        ([0.1, 0.1, 0.2], 5.0),
        ([1.0, 1.0, 40.0], 40.0),  # no baseline stops before our slowest find
        ([1.0, 8.0, 9.0], 60.0),
        ([1.0, 1.0, None], 60.0),
    ],
)
def test_a_baseline_is_stopped_once_the_result_is_decided(
    ours: list[float | None], enough_s: float
) -> None:
    """The time limit is 60 s."""
    assert verdicts.enough_s([Result(one, 100) for one in ours], 60.0) == enough_s


def test_speed_is_the_number_of_test_cases_in_the_time_that_was_used() -> None:
    """A seed that finds nothing used all its time. A baseline without test cases is omitted."""
    sides: dict[str, tuple[Result, ...]] = {
        OURS: (Result(2.0, 600), Result(None, 1400)),
        "hypothesis": (Result(None, 1000), Result(None, 1000)),
        "atheris": (Result(None, 0), Result(None, 0)),
    }
    (expected,) = verdicts.speeds([Row("case", "", 8.0, sides)])
    assert expected.startswith(
        "hypothesis: fuzzfarm runs 1.60 times as many test cases per CPU second"
    )


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize(
    "rival",
    [pytest.param(one, marks=pytest.mark.nightly) if one != PLAIN else one for one in RIVALS],
)
def test_the_command_runs_both_sides_of_a_case(rival: str, tmp_path: pathlib.Path) -> None:
    """One small case gets a short budget, and each side really runs the test."""
    path = tmp_path / "results.json"
    arguments = ["--seconds", "2", "--seeds", "1", "--only", "script", "--against", rival]
    arguments += ["--output", str(path), "--home", str(tmp_path / "home")]
    result = CliRunner().invoke(command, arguments, standalone_mode=False)
    assert result.exception is None, result.output
    record = json.loads(path.read_text(encoding="utf-8"))
    (row,) = record["rows"]
    assert set(row["sides"]) == {OURS, rival}
    assert all(results[0]["executions"] > 0 for results in row["sides"].values()), row
    assert result.return_value == (0 if record["reached"] else 1)
    assert "script" in result.output


def test_unknown_names_are_rejected() -> None:
    """The error lists the valid names."""
    for arguments, expected in (
        (["--only", "nothing"], "matches no case"),
        (["--against", "afl"], "choose from hypothesis"),
        (["--seconds", "0"], "at least"),
    ):
        result = CliRunner().invoke(command, arguments, standalone_mode=False)
        assert expected in str(result.exception)
