"""`fuzz list` shows what can be selected, and reports broken targets."""

from __future__ import annotations

import dataclasses
import importlib
import json
import pathlib
import re

import pytest
from click.testing import CliRunner

from fuzzfarm.harness.commands.list import command
from fuzzfarm.harness.planning import planning
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests.own_code import MAIN_TARGETS, rules_of


@pytest.fixture(autouse=True)
def _project(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Create a project whose only package cannot be imported."""
    (tmp_path / "pyproject.toml").write_text('[tool.fuzzfarm]\ntargets = ["absent_q"]\n', "utf-8")
    monkeypatch.chdir(tmp_path)


@pytest.mark.integration
def test_every_target_is_shown_with_checks_and_subjects() -> None:
    """The list goes to stdout. Broken targets go to stderr and do not stop the listing."""
    result = CliRunner().invoke(command, ["--verbose"])
    assert result.exit_code == 0
    lines = result.stdout.splitlines()
    assert any(line.startswith("canary  A target that fails on purpose") for line in lines)
    assert any(line.split()[:2] == [":sing", "fuzz"] for line in lines)
    assert any(line.split()[:4] == ["@reference", "no", "package", "needed"] for line in lines)
    assert result.stderr.startswith("broken: absent_q: ")
    assert "there is no module 'absent_q'" in result.stderr


def test_json_has_the_same_information() -> None:
    """The object has names, kinds, packages, versions, missing requirements and broken targets."""
    shown = json.loads(CliRunner().invoke(command, ["--json", "canary"]).stdout)
    (canary,) = shown["targets"]
    assert (canary["name"], canary["on_purpose"]) == ("canary", True)
    (sing,) = canary["checks"]
    assert (sing["name"], sing["kind"], sing["subjects"]) == ("sing", "fuzz", ["reference"])
    (reference,) = canary["subjects"]
    assert (reference["package"], reference["version"], reference["missing"]) == (None, None, [])
    assert [item["name"] for item in shown["broken"]] == ["absent_q"]


@pytest.mark.integration
def test_a_selection_shows_only_what_it_matches() -> None:
    """Without a subject, all subjects are listed.

    A selection that matches nothing is a usage error.
    """
    result = CliRunner().invoke(command, ["canary:s*@ref*"], env={"COLUMNS": "200"})
    assert [line.split()[0] for line in result.stdout.splitlines()] == [
        "canary", ":sing", "@reference",
    ]  # fmt: skip
    for wrong in ("canry", "", "canary:", "absent_q"):
        raised = CliRunner().invoke(command, [wrong]).exception
        assert isinstance(raised, FarmError), wrong


@pytest.mark.integration
def test_the_overview_of_a_large_project_fits_on_a_screen(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    (tmp_path / "pyproject.toml").write_text('[project]\nname = "shop"\nversion = "1"\n')
    (tmp_path / "shop.py").write_text("def price(text):\n    return 1\n")
    harness = "import atheris\natheris.Setup([], print)\natheris.Fuzz()\n"
    for number in range(30):
        (tmp_path / f"fuzz_{number}.py").write_text(harness)
    lines = CliRunner().invoke(command, []).stdout.splitlines()
    assert lines[:2] == ["your project", "  package   fuzz run shop"]
    assert "  harness   and 18 more" in lines
    assert len(lines) <= 24
    assert max(map(len, lines)) <= 80
    assert CliRunner().invoke(command, ["--verbose"]).stdout.count("fuzz run fuzz_") == 30


WSGI = "def app(environ, start_response):\n    return []\n"
ENTRY = '[tool.fuzzfarm.servers.mine]\napp = "shop:app"\n'


@pytest.mark.integration
@pytest.mark.parametrize(
    ("source", "settings", "kinds"),
    [
        (WSGI, "", ["application"]),
        ("from elsewhere import app\n", ENTRY, ["server"]),
        (f"{WSGI}def price(text):\n    return 1\n", "", ["package", "application"]),
        (f"{WSGI}from _shop import price\n", "", ["package", "application"]),
        ("from _shop import price\n", "", ["package"]),
    ],
)
def test_a_module_with_only_an_application_is_no_package(
    tmp_path, monkeypatch, source, settings, kinds
):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "pyproject.toml").write_text(f'[project]\nname = "shop"\nversion = "1"\n{settings}')
    (tmp_path / "shop.py").write_text(source)
    (tmp_path / "_shop.py").write_text("def price(text):\n    return 1\n")
    listed = json.loads(CliRunner().invoke(command, ["--json"]).stdout)["project"]
    assert [part["kind"] for part in listed] == kinds
    if kinds == ["application"]:
        with pytest.raises(FarmError, match="the application shop:app has no entry"):
            planning.selected((), ())


def listed(*arguments: str) -> str:
    """Return the output of the command for 100 columns."""
    result = CliRunner().invoke(command, arguments, env={"COLUMNS": "100"}, catch_exceptions=False)
    return result.stdout


def section(text: str, heading: str) -> str:
    """Return the lines below the heading with this beginning."""
    (found,) = (block for block in text.split("\n\n") if block.startswith(heading))
    return found.partition("\n")[2]


def test_the_overview_shows_the_eight_targets_apart() -> None:
    text = listed()
    assert section(text, "targets for your").strip().split(", ") == sorted(MAIN_TARGETS)
    assert "functions" in section(text, "other targets")


@pytest.mark.parametrize("target", MAIN_TARGETS)
def test_every_setting_word_and_rule_is_printed_with_a_meaning(target: str) -> None:
    brief, whole = listed(target), listed(target, "-v")
    assert max(map(len, (brief + whole).splitlines())) <= 100
    assert len(brief.splitlines()) <= 110
    interface = importlib.import_module(f"fuzzfarm.targets.{target}.interface")
    for field in dataclasses.fields(interface.Features):
        row = rf"(?m)^  {field.name.replace('_', '-')}(?: = \S+)?  +[A-Z].*\n((?:   .*\n)*)"
        short, long = (
            re.search(row, section(text, "optional promises, as") + "\n") for text in (brief, whole)
        )
        assert short, field.name
        assert long, field.name
        for word in field.metadata["choices"]:
            assert word in re.split(r"[,\s]+", short[1])
            assert re.search(rf"(?m)^    {word}  +\S", long[1]), word
    observed = "optional promises that a run observes"
    for word in (*interface.Trait, *getattr(interface, "OPERATION_TRAITS", ())):
        assert word in re.split(r"[,\s]+", section(brief, observed))
        meaning = re.search(rf"(?m)^  {word}  +(\S.*)", section(whole, observed))
        assert meaning, word
        assert (meaning[1] == "It has this operation.") != isinstance(word, interface.Trait)
    for rule in rules_of(target):
        assert f"{rule.name} {rule.sentence}" in " ".join(whole.split())
    for name in importlib.import_module(f"fuzzfarm.targets.{target}").TARGET.faults:
        assert f"  {name}  " in section(whole, "bugs that")


@pytest.mark.parametrize(
    ("target", "required", "other"),
    [
        ("resp", "values", "max-depth"),
        ("path", "contained", "refuses-links"),
        ("gossip", "converges", "replicates"),
        ("kv", "answers", "serializable"),
    ],
)
def test_only_promises_that_always_apply_are_called_required(target, required, other) -> None:
    names = re.findall(r"(?m)^  (\S+)", section(listed(target), "promises that every"))
    assert required in names
    assert other not in names
    assert f"\n  {other}  " in listed(target, "-v")


KIT = '''"""Words."""
from fuzzfarm import FunctionKit, Rule

def split(text: str):
    """Return the words."""

def check(split, text):
    split(text)

RULES = [
    Rule("keeps", "No word is lost.", "us"),
    Rule("trims", "No word is empty.", "us", needs=("tidy",)),
]
TARGET = FunctionKit(split, inputs=lambda draw: draw.choice(["a b"]), check=check, rules=RULES)
'''


def test_a_kit_of_the_user_is_listed_with_its_promises(tmp_path: pathlib.Path) -> None:
    (tmp_path / "pyproject.toml").write_text('[tool.fuzzfarm]\ntargets = ["listed_kits"]\n')
    (tmp_path / "listed_kits" / "words").mkdir(parents=True)
    (tmp_path / "listed_kits" / "__init__.py").touch()
    (tmp_path / "listed_kits" / "words" / "__init__.py").write_text(KIT)
    text = listed("words")
    assert section(text, "promises that every") == "  keeps  No word is lost."
    assert section(text, "optional promises").rstrip() == "  tidy = false  No word is empty."
