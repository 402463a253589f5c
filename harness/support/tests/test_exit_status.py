"""How every command ends."""

import os
import subprocess
import sys
from pathlib import Path

import click
import pytest

from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.tests.farm import PATIENCE_S
from fuzzfarm.targets.support.errors import FarmError, MissingError

ROOT = Path(__file__).parents[3]


@click.group(name="tool")
def tool() -> None:
    """Group commands that exit in every possible way."""


@tool.command()
@click.argument("how")
def end(how: str) -> int | None:
    """Exit in the given way."""
    match how:
        case "mistake":
            raise FarmError("given: x\npossible: y")
        case "missing":
            raise MissingError("no server")
        case "bug":
            raise KeyError("ours")
        case "interrupt":
            raise KeyboardInterrupt
        case "eof":
            raise EOFError("ours too")
        case "crashes":
            return 1
        case "exit":
            click.get_current_context().exit(4)
    return None


@pytest.mark.parametrize(
    ("how", "code"),
    [
        ("well", 0),
        ("crashes", 1),
        ("mistake", 2),
        ("missing", 3),
        ("exit", 4),
        ("bug", 70),
        ("eof", 70),
        ("interrupt", 130),
    ],
)
def test_every_end_has_its_exit_code(how: str, code: int) -> None:
    """The codes are 0, the command's own, 2 and 3 (mistakes), 70 (our bug) and 130 (Ctrl-C)."""
    assert code == exit_status.run(tool, ["end", how])


def test_a_mistake_is_one_line_without_traceback(capsys: pytest.CaptureFixture[str]) -> None:
    exit_status.run(tool, ["end", "mistake"])
    assert tuple(capsys.readouterr()) == ("", "tool: given: x possible: y\n")


def test_our_bug_shows_its_traceback(capsys: pytest.CaptureFixture[str]) -> None:
    """An internal error is never disguised as something else."""
    exit_status.run(tool, ["end", "bug"])
    shown = capsys.readouterr().err
    assert "Traceback (most recent call last)" in shown
    assert "KeyError: 'ours'" in shown


@pytest.mark.parametrize("args", [["nonsense"], ["end"], ["end", "well", "--no-such-option"], []])
def test_wrong_use_exits_with_2(args: list[str], capsys: pytest.CaptureFixture[str]) -> None:
    """Unknown commands and options, and missing arguments, print the usage."""
    assert exit_status.run(tool, args) == 2
    shown = capsys.readouterr()
    assert "Usage: tool" in shown.out + shown.err


@pytest.mark.integration
def test_a_reader_that_leaves_early_is_no_bug() -> None:
    """`… | head -1` ends quietly, and not with the code that means new crashes."""
    program = (
        "import sys, click; from fuzzfarm.harness.support import exit_status as outcome\n"
        "@click.command(name='tool')\n"
        "def tool(): [click.echo('x' * 1000) for _ in range(1000)]\n"
        "sys.exit(outcome.run(tool, []))"
    )
    process = subprocess.Popen(
        [sys.executable, "-c", program],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
    )
    assert process.stdout is not None
    assert process.stderr is not None
    process.stdout.read(10)
    process.stdout.close()
    shown = process.stderr.read()
    process.stderr.close()
    assert (process.wait(PATIENCE_S), shown) == (141, b"")


@pytest.mark.integration
@pytest.mark.core
def test_output_to_a_full_disk_is_one_line_and_a_mistake() -> None:
    program = (
        "import sys, click; from fuzzfarm.harness.support import exit_status\n"
        "sys.exit(exit_status.run(click.Command('tool', callback=lambda: click.echo('x')), []))"
    )
    command = ["sh", "-c", '"$@" >/dev/full', "sh", sys.executable, "-E", "-c", program]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    (line,) = done.stderr.splitlines()
    assert (done.returncode, "the disk is full" in line) == (2, True)


def test_a_missing_file_is_blamed_on_the_working_directory_only_if_that_is_gone(
    tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    assert exit_status.system_problem(FileNotFoundError()) == ""
    tmp_path.rmdir()
    assert "working directory was removed" in exit_status.system_problem(FileNotFoundError())


@pytest.mark.integration
def test_no_file_gets_the_number_of_a_closed_stream():
    program = (
        "import os, sys, click; from fuzzfarm.harness.support import exit_status\n"
        "command = click.Command('tool', callback=lambda: os.open('.', os.O_RDONLY))\n"
        "sys.exit(exit_status.run(command, []))"
    )
    command = ["sh", "-c", '"$@" <&- >&-', "sh", sys.executable, "-c", program]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (3, "")
