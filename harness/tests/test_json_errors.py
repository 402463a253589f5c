"""Every command that was asked for JSON prints each kind of error as one JSON object."""

import json
import os
import signal

import click
import pytest

from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.tests import cli_page
from fuzzfarm.harness.tests.farm import Farm, finish
from fuzzfarm.targets.support.errors import FarmError, MissingError


def commands_with_json():
    """Yield each command that prints JSON, with the words that ask for it."""
    for program in cli_page.GROUPS:
        for path, command in cli_page.commands(cli_page.group(program), program):
            options = {name: option for option in command.params for name in option.opts}
            words = path.split()
            if "--json" in options:
                yield pytest.param([*words, "--json"], command, id=path)
            elif "--format" in options and "json" in getattr(
                options["--format"].type, "choices", ()
            ):
                yield pytest.param([*words, "--format", "json"], command, id=path)


COMMANDS = list(commands_with_json())
ERRORS = [
    (FarmError("a mistake"), 2, "a mistake"),
    (MissingError("no package"), 3, "no package"),
    (OSError(28, "No space left on device"), 2, "the disk is full"),
    (KeyboardInterrupt(), 130, "interrupted"),
    (KeyError("ours"), 70, "a bug in fuzzfarm"),
]


def error_of(capsys, words):
    program, *arguments = words
    code = exit_status.run(cli_page.group(program), arguments)
    (line,) = capsys.readouterr().out.splitlines()
    error = json.loads(line)
    assert error["exit_code"] == code
    return error


def test_the_walk_finds_the_commands_of_all_programs():
    found = {parameter.id for parameter in COMMANDS}
    assert found >= {"fuzz run", "fuzz corpus pull", "fuzz matrix", "triage show", "reports build"}


@pytest.mark.parametrize(("words", "command"), COMMANDS)
def test_wrong_use_is_an_error_in_json(capsys, words, command):
    error = error_of(capsys, [*words, "--no-such-option"])
    assert (error["exit_code"], "--no-such-option" in error["error"]) == (2, True)
    if any(it.required and isinstance(it, click.Argument) for it in command.params):
        assert "Missing" in error_of(capsys, words)["error"]


@pytest.mark.parametrize(("words", "command"), COMMANDS)
def test_each_error_of_a_command_is_one_in_json(capsys, monkeypatch, words, command):
    for parameter in command.params:
        monkeypatch.setattr(parameter, "required", False)
    for raised, code, text in ERRORS:

        def fail(raised=raised, **_):
            raise raised

        monkeypatch.setattr(command, "callback", fail)
        error = error_of(capsys, words)
        assert (error["exit_code"], text in error["error"]) == (code, True)
        assert ("KeyError: 'ours'" in error.get("traceback", "")) == (code == 70)


@pytest.mark.parametrize("verb", ["run", "suggest", "matrix"])
def test_a_broken_project_file_is_an_error_in_json(capsys, monkeypatch, tmp_path, verb):
    (tmp_path / "pyproject.toml").write_text("[tool.fuzzfarm")
    monkeypatch.chdir(tmp_path)
    assert "pyproject.toml" in error_of(capsys, ["fuzz", verb, "--json"])["error"]


@pytest.mark.parametrize(
    ("words", "text"),
    [
        ("fuzz ruin --json", "did you mean run?"),
        ("fuzz run --minutes many --json", "'many'"),
        ("fuzz run rsep --json", "'rsep'"),
        ("triage show crash-absent --json", "crash-absent"),
        ("triage list --state gone --compact", "'gone'"),
    ],
)
def test_a_bad_value_is_named_in_json(capsys, monkeypatch, tmp_path, words, text):
    monkeypatch.chdir(tmp_path)
    (tmp_path / ".fuzz").mkdir()
    assert text in error_of(capsys, words.split())["error"]


@pytest.mark.parametrize(
    ("result", "expected"), [("", {"error": "gone", "exit_code": 3}), ("[]", [])]
)
def test_a_command_that_returns_its_code_has_one_document(capsys, result, expected):
    @click.command("tool")
    @click.option("--json", is_flag=True)
    def tool(**_):
        click.echo(result, nl=bool(result))
        click.echo("tool: gone", err=True)
        return 3

    assert exit_status.run(tool, ["--json"]) == 3
    assert json.loads(capsys.readouterr().out) == expected


@pytest.mark.integration
@pytest.mark.parametrize(
    ("room", "words"),
    [("harness", "list --json"), ("triage", "list --json"), ("reports", "build --format=json")],
)
def test_an_interpreter_that_cannot_be_entered_is_an_error_in_json(tmp_path, room, words):
    farm = Farm(tmp_path / ".fuzz", tmp_path)
    done = finish(farm.start(*words.split(), "--python", "absent", room=room), 0)
    assert json.loads(done.stdout) == {"error": done.line.partition(": ")[2], "exit_code": 2}
    assert done.code == 2


@pytest.mark.integration
def test_an_interrupt_before_the_command_starts_is_an_error_in_json(tmp_path):
    started = tmp_path / "started"
    os.mkfifo(started)
    python = tmp_path / "python"
    python.write_text(f"#!/bin/sh\necho > {started}\nexec sleep 60\n")
    python.chmod(0o755)
    process = Farm(tmp_path / ".fuzz", tmp_path).start("list", "--json", "--python", str(python))
    started.read_text()
    os.killpg(process.pid, signal.SIGINT)
    done = finish(process, 0)
    assert (done.code, json.loads(done.stdout)["exit_code"]) == (130, 130)
