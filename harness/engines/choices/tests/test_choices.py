"""The choices engine, through `fuzz run` on a user's target of properties and a machine."""

from __future__ import annotations

import pathlib
from collections.abc import Iterator
from typing import Any

import pytest
from hypothesis.database import choices_from_bytes

from fuzzfarm.harness.tests.farm import PATIENCE_S, Farm
from fuzzfarm.targets.toolkit import case_files

pytestmark = pytest.mark.integration

DEEP = pathlib.Path(__file__).parent / "deep"
MANY = ("--executions", "30000", "--seed", "1", "--jobs", "1")
"""Several times the executions needed. A slow machine takes longer but finds the same bugs."""


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """Create a project with the target `deep`."""
    folder = tmp_path_factory.mktemp("project")
    package = folder / "mine" / "deep"
    package.mkdir(parents=True)
    (folder / "mine" / "__init__.py").write_text("", encoding="utf-8")
    for path in DEEP.glob("*.txt"):
        (package / path.stem).write_text(path.read_text(encoding="utf-8"), encoding="utf-8")
    (folder / "pyproject.toml").write_text(
        '[tool.fuzzfarm]\ntargets = ["mine"]\n', encoding="utf-8"
    )
    return folder


@pytest.fixture
def farm(tmp_path: pathlib.Path, project: pathlib.Path) -> Iterator[Farm]:
    """Yield a farm with a new state directory, and check that no process outlives the test."""
    farm = Farm(tmp_path / "home", project)
    yield farm
    assert farm.wait_until_alone(PATIENCE_S) == []


def crash(farm: Farm) -> dict[str, Any]:
    """Return the only stored crash."""
    (found,) = farm.crashes.values()
    return found


def stored(farm: Farm) -> bytes:
    """Return the generator's decisions for the only stored crash."""
    (path,) = (farm.home / "crashes").glob("*/input")
    return case_files.decisions_in(path.read_bytes())


@pytest.mark.nightly
def test_nested_comparisons_are_solved(farm: Farm) -> None:
    """Four numbers depend on each other.

    The operand of a failed comparison becomes the next value.
    """
    done = farm.hunt("run", "deep:nested", *MANY, crashes=1)
    assert done.code == 1, done.stdout
    found = crash(farm)
    assert (found["kind"], found["state"]) == ("exception", "confirmed")
    # A run has little time to minimize it.
    assert farm.triage("minimize", found["id"], "--seconds", "20").code == 0
    assert choices_from_bytes(stored(farm)) == (31337, 94018, 94019, 0xDEADBEEF)
    assert "value=(31337, 94018, 94019, 3_735_928_559)" in farm.fuzz("replay", found["id"]).stdout


@pytest.mark.nightly
def test_steps_in_the_right_order_are_found(farm: Farm) -> None:
    """The machine's bug needs five steps, one of which takes a specific number."""
    done = farm.hunt("run", "deep:lock", *MANY, crashes=1)
    assert done.code == 1, done.stdout
    assert "a dropped key was read" in crash(farm)["title"]
    done = farm.triage("minimize", crash(farm)["id"], "--seconds", "30")
    assert done.code == 0, done.stdout
    lines = farm.fuzz("replay", crash(farm)["id"]).stdout.splitlines()
    steps = [line.partition("(")[0].removeprefix("state.") for line in lines[2:8]]
    assert steps == ["open", "unlock", "put", "drop", "get", "teardown"]


def test_the_choices_of_a_native_death_are_kept(farm: Farm) -> None:
    """Choices are recorded before the test continues, so that the crash can be replayed."""
    done = farm.hunt("run", "deep:dies", *MANY, crashes=1)
    assert done.code == 1, done.stdout
    assert (crash(farm)["kind"], crash(farm)["state"]) == ("death", "confirmed")
    assert farm.fuzz("replay", crash(farm)["id"]).code == 1


def test_a_hang_is_interrupted_and_kept(farm: Farm) -> None:
    """The worker continues in the same process."""
    done = farm.hunt("run", "deep:hangs", *MANY, crashes=1)
    assert done.code == 1, done.stdout
    assert (crash(farm)["kind"], crash(farm)["state"]) == ("hang", "confirmed")


def test_a_second_run_begins_with_the_corpus_of_the_first(farm: Farm) -> None:
    """Corpus inputs are stored on disk, named by their content."""
    assert farm.fuzz("run", "deep:holds", "--executions", "200", "--jobs", "1").code == 0
    kept = sorted(path.name for path in (farm.home / "corpus" / "deep" / "holds").iterdir())
    assert kept
    assert all(len(name) == 64 for name in kept)
    done = farm.fuzz("run", "deep:holds", "--executions", "200", "--jobs", "1")
    assert done.code == 0, done.stdout
    assert farm.said("JobFinished")[-1]["edges"] > 0


def test_a_broken_strategy_is_rejected_in_one_line(farm: Farm) -> None:
    """A strategy that raises is the user's mistake."""
    done = farm.fuzz("run", "deep:broken", "--executions", "1")
    assert done.code == 2
    assert "mine.deep.checks:broken raised ValueError: no strategy today" in done.stderr


@pytest.mark.nightly
def test_both_engines_share_the_corpus_of_a_check_with_a_strategy(farm: Farm) -> None:
    """Each engine starts from the other's corpus.

    Inputs are bytes for both, including failing ones.
    """
    command = ("run", "deep:frames", "--executions", "1000", "--jobs", "1")
    done = farm.fuzz(*command, "--engine", "choices")
    assert done.code == 1, done.stdout + done.stderr
    corpus = farm.home / "corpus" / "deep" / "frames"
    kept = sorted(corpus.iterdir())
    assert kept
    replayed = farm.fuzz("replay", str(kept[0]), "deep:frames")
    assert f"with {kept[0].stat().st_size:,} byte" in replayed.stdout
    found = set(farm.crashes)
    assert {farm.crashes[crash]["state"] for crash in found} <= {"confirmed", "new"}
    runs = len(farm.journals())
    again = set[str]()

    def is_found() -> bool:
        if len(farm.journals()) > runs:
            again.update(event["crash"] for event in farm.said("CrashFound"))
        return bool(found & again)

    farm.hunt("run", "deep:frames", "--minutes", "4", "--jobs", "1", until=is_found)
    assert found & again
    done = farm.fuzz(
        "run", "deep:frames", "--executions", "100", "--jobs", "1", "--engine", "choices"
    )
    assert done.code in {0, 1}
    assert farm.said("JobFinished")[-1]["edges"] > 0


@pytest.mark.core
@pytest.mark.parametrize(
    ("selection", "engine", "why"),
    [
        ("deep:nested", "atheris", "not bytes; omit --engine to use the choices engine"),
        (
            "canary",
            "choices",
            "has no Hypothesis strategy; omit --engine to use the atheris engine",
        ),
    ],
)
def test_an_engine_that_cannot_drive_a_check_is_rejected(
    farm: Farm, selection: str, engine: str, why: str
) -> None:
    """The message names an engine that can."""
    done = farm.fuzz("run", selection, "--engine", engine, "--executions", "1")
    assert done.code == 2
    assert done.line.endswith(why)
