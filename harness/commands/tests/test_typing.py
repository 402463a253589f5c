"""The command line accepts any time unit, any letter case, partial words and paths."""

from __future__ import annotations

import pathlib

import click
import pytest

from fuzzfarm.harness.commands.options.durations import MINUTES, SECONDS
from fuzzfarm.harness.tests.examples import EXAMPLES
from fuzzfarm.harness.tests.farm import Farm, write_project

TIMES = {
    "5": 5.0,
    "5m": 5.0,
    "90s": 1.5,
    "1h": 60.0,
    "1h30m": 90.0,
    "1.5 h": 90.0,
    "1,5": 1.5,
    "0,250": 0.25,
    "1000,500": 1000.5,
    "2min": 2.0,
    ".5": 0.5,
    "1e1": 10.0,
}


@pytest.mark.parametrize(("text", "minutes"), TIMES.items())
def test_durations_are_parsed_with_their_units(text: str, minutes: float) -> None:
    """A unit after the number overrides the option's unit."""
    assert MINUTES.convert(text, None, None) == minutes
    if text[-1].isalpha():
        assert SECONDS.convert(text, None, None) == 60 * minutes


@pytest.mark.parametrize("text", ["", "m", "5x", "5m3", "1,5,2", "soon"])
def test_an_invalid_duration_is_rejected(text: str) -> None:
    """The error shows the valid forms."""
    with pytest.raises(
        click.BadParameter, match=r"give a number of minutes, or e\.g\. 90s, 5m or 1h30m"
    ):
        MINUTES.convert(text, None, None)


@pytest.fixture(scope="module")
def own(tmp_path_factory: pytest.TempPathFactory) -> Farm:
    """Create a project with one target and one Hypothesis test."""
    place = tmp_path_factory.mktemp("own")
    project = write_project(place / "project", {"clean": EXAMPLES["clean"]})
    (project / "tests").mkdir()
    (project / "tests" / "test_add.py").write_text(
        "from hypothesis import given, strategies as st\n\n"
        "@given(st.integers())\ndef test_add(n):\n    assert n + 1 > n\n",
        encoding="utf-8",
    )
    return Farm(place / "home", project)


@pytest.mark.integration
def test_a_run_without_a_selection_runs_what_the_project_offers(own: Farm) -> None:
    """The project's targets and Hypothesis tests run, but no built-in target does."""
    done = own.fuzz("run", "--executions", "20")
    assert done.code == 0, done.stderr
    (started,) = own.said("RunStarted")
    assert started["selections"] == ["clean", "pytest:tests@suite://tests/test_add.py"]


@pytest.mark.integration
def test_the_path_of_a_file_of_tests_is_a_suite(own: Farm) -> None:
    """The path works as it does after --pytest."""
    for text in ("tests/test_add.py", "tests/test_add.py::test_add"):
        done = own.fuzz("run", text, "--executions", "20")
        assert done.code == 0, done.stderr
        assert done.stdout.startswith(f"{text}: ")


@pytest.mark.integration
@pytest.mark.core
def test_names_are_case_insensitive(own: Farm) -> None:
    """This applies only if the match is unambiguous."""
    for text in ("CLEAN", "Clean:READ@Own"):
        assert own.fuzz("list", text).stdout.startswith("clean  ")
    assert own.fuzz("list", "clear").code == 2


@pytest.mark.integration
@pytest.mark.core
def test_an_unknown_command_gets_suggestions(own: Farm) -> None:
    """This holds for both programs. `-h` shows help, also for a subcommand."""
    done = own.fuzz("rnu")
    assert done.code == 2
    assert "there is no command 'rnu': did you mean run?" in done.stderr
    assert "did you mean minimize?" in own.triage("minimise", "x").stderr
    for arguments in (["-h"], ["run", "-h"]):
        assert "Usage: fuzz" in own.fuzz(*arguments).stdout


@pytest.mark.integration
@pytest.mark.core
def test_without_targets_the_message_suggests_what_to_run(tmp_path: pathlib.Path) -> None:
    """The message is one line with examples."""
    (tmp_path / "project").mkdir()
    done = Farm(tmp_path / "home", tmp_path / "project").fuzz("run")
    assert done.code == 2
    assert "fuzz run resp" in done.line
