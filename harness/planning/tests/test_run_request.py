"""A run request survives JSON, and an invalid one is rejected in one line."""

from __future__ import annotations

import dataclasses
import pathlib
import shlex
from typing import Any

import pytest

from fuzzfarm.harness.commands.run import command
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.targets.support.errors import FarmError

FULL = RunRequest(
    selections=["resp", "sql@sqlglot"],
    pytest=[pathlib.Path("tests/test_a.py"), "tests -k 'a or b'"],
    seconds=5,
    executions=100,
    scale=0.5,
    jobs=3,
    engine="choices",
    seed="abc",
    fault="off-by-one",
    pins=["attrs==25.1.0"],
    seeds=[pathlib.Path("more seeds")],
    home=pathlib.Path("state"),
    consent=True,
    fail_on=[],
    sandbox=False,
)
FIELDS = {field.name for field in dataclasses.fields(RunRequest)}


@pytest.mark.parametrize("given", [RunRequest(), RunRequest(minutes=1.5, seed=7), FULL])
def test_a_request_survives_json(given: RunRequest) -> None:
    restored = RunRequest.from_json(given.to_json())
    assert (restored, hash(restored)) == (given, hash(given))
    assert given.to_dict().keys() == FIELDS


def test_every_option_is_a_field_or_chooses_the_output() -> None:
    assert {option.name for option in command.params if option.name != "alias"} ^ FIELDS == {
        "as_json",
        "every_crash",
        "is_verbose",
        "junit",
        "metrics_port",
    }


def test_the_command_line_of_a_request_means_the_same() -> None:
    with command.make_context("run", shlex.split(FULL.command_line())[2:]) as context:
        parsed = {name: context.params[name] for name in FIELDS - {"python"}}  # taken before click
    assert parsed.pop("fail_on") == "nothing"
    assert RunRequest(**parsed, fail_on=()) == FULL
    assert RunRequest(selections=["resp"]).command_line() == "fuzz run resp"
    assert RunRequest(python="env").command_line() == "fuzz run --python env"


@pytest.mark.parametrize(
    ("record", "message"),
    [
        ({"secs": 5}, "unknown key 'secs': use selections, "),
        ({1: 5}, "unknown key 1"),
        ("resp", "'resp' is not a run request"),
        ({"selections": "resp"}, "selections is 'resp': give a list of strings"),
        ({"selections": [1]}, "give a list of strings"),
        ({"selections": None}, "give a list of strings"),
        ({"selections": ["a\0"]}, "NUL"),
        ({"seconds": "5"}, "seconds is '5': give a number"),
        ({"seconds": [5]}, "give a number"),
        ({"jobs": True}, "give a whole number"),
        ({"executions": 1.5}, "give a whole number"),
        ({"sandbox": 0}, "give true or false"),
        ({"seconds": 1}, "at least 3 seconds"),
        ({"minutes": float("nan")}, "at least 3 seconds"),
        ({"seconds": 5, "minutes": 1}, "cannot be combined"),
        ({"jobs": 0}, "of 1 or more"),
        ({"scale": 0}, "above 0"),
        ({"fail_on": ["old"]}, "any of new, regressed, unfiled, known"),
    ],
)
def test_an_invalid_request_is_rejected_in_one_line(record: Any, message: str) -> None:
    with pytest.raises(FarmError, match=message) as raised:
        RunRequest.from_dict(record)
    assert "\n" not in str(raised.value)


def test_text_that_is_not_json_is_rejected() -> None:
    with pytest.raises(FarmError, match="give a JSON object"):
        RunRequest.from_json("{")
