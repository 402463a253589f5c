"""A wrong value is blamed on its source: an option of `fuzz run`, or a key in the settings."""

import contextlib

import pytest

from fuzzfarm.harness.planning.planning import planned
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.support.errors import FarmError

CODE = """
def tidy(text: str):
    return text.strip()

def pair(left: str, right: str):
    return left + right
"""
ENTRY = '[[tool.fuzzfarm.functions]]\nname = "prose:tidy"\n'
WRONG = [
    ("same-as", "two words"),
    ("same-as", "prose:gone"),
    ("inverse", "gone:dumps"),
    ("allow", "two words"),
    ("only-allow", "1"),
    ("format", "klingon"),
    ("no-detect", "ghosts"),
]


@pytest.fixture
def project(tmp_path, monkeypatch):
    (tmp_path / "prose.py").write_text(CODE)
    (tmp_path / "pyproject.toml").write_text(ENTRY)
    monkeypatch.chdir(tmp_path)
    return tmp_path


def error_of(project, selections, **fields):
    request = RunRequest(selections=selections, home=project / "home", **fields)
    with pytest.raises(FarmError) as raised, contextlib.ExitStack() as stack:
        stack.enter_context(planned(request, "", print))
    return str(raised.value)


@pytest.mark.parametrize("selections", [["prose:tidy"], []])
@pytest.mark.parametrize(
    ("key", "value"), [*WRONG, ("root", "gone"), ("seeds", "gone"), ("libfuzzer", "size=1")]
)
def test_a_wrong_option_is_not_blamed_on_the_settings(project, selections, key, value):
    field = "roots" if key == "root" else key.replace("-", "_")
    is_single = key in ("same-as", "inverse", "format")
    message = error_of(project, selections, **{field: value if is_single else [value]})
    assert message.startswith(f"--{key}")
    assert "pyproject.toml" not in message


@pytest.mark.parametrize(("key", "value"), WRONG)
def test_a_wrong_setting_is_not_blamed_on_an_option(project, key, value):
    (project / "pyproject.toml").write_text(f'{ENTRY}{key} = "{value}"')
    message = error_of(project, ["prose:tidy"], roots=["."])
    assert f"pyproject.toml: prose:tidy in [[tool.fuzzfarm.functions]]: {key}" in message
    assert "--" not in message.partition("]]")[2]


def test_a_conflict_names_the_source_of_each_side(project):
    (project / "pyproject.toml").write_text(f'{ENTRY}root = "."')
    message = error_of(project, ["prose:tidy"], no_detect=["path"])
    assert message.startswith("root in the settings needs the path detector, which --no-detect")


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("only-allow", "GoneError"),
        pytest.param("same-as", "pair", marks=pytest.mark.nightly),
        pytest.param("inverse", "pair", marks=pytest.mark.nightly),
    ],
)
def test_an_error_that_a_worker_finds_names_its_source_too(project, key, value):
    farm, run = Farm(project / "home", project), ("run", "prose:tidy", "--executions", "9")
    done = farm.fuzz(*run, f"--{key}", value)
    assert (done.code, f"did not run: --{key} " in done.stdout) == (2, True), done.stdout
    (project / "pyproject.toml").write_text(f'{ENTRY}{key} = "{value}"')
    done = farm.fuzz(*run)
    assert f"pyproject.toml: prose:tidy in [[tool.fuzzfarm.functions]]: {key} " in done.stdout
