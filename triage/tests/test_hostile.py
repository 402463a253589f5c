"""On damaged state and hostile files, every subcommand prints one clear line and loses nothing."""

from __future__ import annotations

import dataclasses
import json
import os
import random
from collections.abc import Callable
from pathlib import Path

import pytest

from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.tests.examples import EXAMPLES
from fuzzfarm.harness.tests.farm import write_project
from fuzzfarm.triage.tests.barrage import Ended, fire, fire_each, of_crash, of_file, of_home, verbs
from fuzzfarm.triage.tests.hostile import check, ids, new_home

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Create a project with the target of the crashes."""
    return write_project(tmp_path_factory.mktemp("project"), {"once": EXAMPLES["once"]})


def edited(**changes: object) -> Callable[[Path], object]:
    """Return a function that changes fields of `crash.json`."""

    def edit(folder: Path) -> None:
        facts = json.loads((folder / "crash.json").read_text())
        (folder / "crash.json").write_text(json.dumps({**facts, **changes}))

    return edit


def replaced(data: bytes, name: str = "crash.json") -> Callable[[Path], object]:
    """Return a function that replaces the content of a file."""
    return lambda folder: (folder / name).write_bytes(data)


def _cut(folder: Path) -> None:
    path = folder / "crash.json"
    path.write_bytes(path.read_bytes()[:-100])


def _link(folder: Path) -> None:
    (folder / "crash.json").unlink()
    (folder / "crash.json").symlink_to("crash.json")


def _pipe(name: str) -> Callable[[Path], object]:
    def make(folder: Path) -> None:
        (folder / name).unlink()
        os.mkfifo(folder / name)

    return make


RUN = {"count": 1, "first_s": 1.0, "last_s": 1.0, "versions": []}
DAMAGE: dict[str, Callable[[Path], object]] = {
    "broken JSON": replaced(b"{"),
    "cut off": _cut,
    "empty": replaced(b""),
    "binary": replaced(random.Random(1).randbytes(5000)),
    "a list": replaced(b"[]"),
    "null": replaced(b"null"),
    "deep": replaced(b"[" * 200_000),
    "deep objects": replaced(b'{"format":' * 100_000),
    "huge": lambda folder: os.truncate(folder / "crash.json", 500 << 20),
    "huge integer": replaced(b'{"format": ' + b"9" * 100_000 + b"}"),
    "another format": edited(format=99),
    "newer": edited(fingerprint_version=99),
    "wrong types": edited(subjects=3, runs="many"),
    "no runs": edited(runs={}),
    "endless count": edited(runs={"r": {**RUN, "count": 10**4000}}),
    "not a time": edited(runs={"r": {**RUN, "last_s": float("nan")}}),
    "never": edited(runs={"r": {**RUN, "first_s": float("-inf")}}),
    "surrogates": edited(id="crash-\ud800", fingerprint="\udfff"),
    "terminal": edited(id="\x1b[2J\x1b]0;owned\x07\u202e", format="\x1b[31m\r\n"),
    "another id": edited(id="crash-000000000000"),
    "gone": lambda folder: (folder / "crash.json").unlink(),
    "loop": _link,
    "pipe": _pipe("crash.json"),
    "input gone": lambda folder: (folder / "input").unlink(),
    "input changed": replaced(b"other", "input"),
    "input huge": lambda folder: os.truncate(folder / "input", 1 << 40),
    "input a pipe": _pipe("input"),
}


def content(folder: Path) -> dict[str, tuple[int, int]]:
    """Return the size and time of each file, neither of which reading changes."""
    status = ((path.name, path.lstat()) for path in folder.iterdir())
    return {name: (one.st_size, one.st_mtime_ns) for name, one in status}


@dataclasses.dataclass(frozen=True, slots=True)
class Damaged:
    """The results of subcommands that got the damaged crash, and of those that read all crashes."""

    ids: list[str]
    named: list[tuple[list[str], Ended]]
    over_all: list[tuple[list[str], Ended]]
    untouched: bool


@pytest.fixture(scope="module")
def damaged(project: Path, tmp_path_factory: pytest.TempPathFactory) -> dict[str, Damaged]:
    """Run every subcommand on every kind of damage, in one process to save start-up time."""
    homes = {how: new_home(tmp_path_factory.mktemp("homes") / "home") for how in DAMAGE}
    known = {how: ids(home) for how, home in homes.items()}
    before: dict[str, object] = {}
    named: dict[str, list[list[str]]] = {}
    over_all: dict[str, list[list[str]]] = {}
    for how, home in homes.items():
        first, _, bad = known[how]
        DAMAGE[how](home.crash(bad))
        before[how] = content(home.crash(bad))
        named[how] = [one for verb in verbs() for one in of_crash(verb, bad, first, home.root)]
        over_all[how] = [one for verb in verbs() for one in of_home(verb, home.root)]
    commands = [one for how in DAMAGE for one in (*named[how], *over_all[how])]
    ended = iter(fire(project, commands))
    return {
        how: Damaged(
            ids=known[how],
            named=[(command, next(ended)) for command in named[how]],
            over_all=[(command, next(ended)) for command in over_all[how]],
            untouched=content(home.crash(known[how][2])) == before[how],
        )
        for how, home in homes.items()
    }


@pytest.mark.core_cases(
    "cut off",
    "empty",
    "binary",
    "a list",
    "null",
    "deep",
    "deep objects",
    "huge",
    "huge integer",
    "another format",
    "newer",
    "wrong types",
    "no runs",
    "endless count",
    "not a time",
    "never",
    "surrogates",
    "terminal",
    "another id",
    "gone",
    "loop",
    "pipe",
    "input gone",
    "input changed",
    "input huge",
    "input a pipe",
)
@pytest.mark.parametrize("how", DAMAGE)
def test_a_damaged_crash_is_one_line(damaged: dict[str, Damaged], how: str) -> None:
    """A subcommand that is given the crash reports the damage, does nothing and exits with code 2.

    One that reads all crashes names it, and continues with the others.
    """
    result = damaged[how]
    first, second, bad = result.ids
    is_newer = how in ("another format", "newer")  # the whole state directory is then rejected
    assert result.named
    for command, ended in (*result.named, *result.over_all):
        context = f"{' '.join(command)}\n{ended.stdout}{ended.stderr}"
        check(ended, context)
        lines = [line for line in ended.stderr.splitlines() if bad in line]
        assert len(lines) == 1, context
        assert "cannot be read" in lines[0] or command[0] == "import" or is_newer, context
        assert len(lines[0]) < 600, context
    for command, ended in result.named:
        assert ended.code == 2, command
        if "json" in command:
            assert bad in json.loads(ended.stdout)["error"], command
        else:
            assert ended.stdout == "", command
        assert ended.stderr.count("\n") == 1, command
    for command, ended in result.over_all:
        if is_newer and command[0] != "import":
            assert (ended.code, "a newer fuzzfarm" in ended.line) == (2, True), command
            continue
        if command[0] == "group":  # it prints only counts
            assert "crashes: 2," in ended.stdout, command
            continue
        assert first in ended.stdout, command
        assert second in ended.stdout, command
    assert result.untouched


def _sparse(path: Path) -> None:
    path.touch()
    os.truncate(path, 500 << 20)


def _real(path: Path) -> None:
    line = b'  File "/a/b.py", line 3, in f\n    x()\n' * 1000
    with path.open("wb") as file:
        file.write(b"Traceback (most recent call last):\n")
        while file.tell() < 500 << 20:
            file.write(line * 100)


@pytest.mark.nightly
@pytest.mark.parametrize("fill", [_sparse, pytest.param(_real, marks=pytest.mark.nightly)])
def test_a_trace_of_half_a_gigabyte(
    project: Path, tmp_path: Path, fill: Callable[[Path], None]
) -> None:
    """No subcommand reads the whole trace, or a log of that size. The crash is still usable."""
    home = new_home(tmp_path / "home")
    first, _, big = ids(home)
    trace, log = home.crash(big) / "trace.txt", tmp_path / "log.txt"
    fill(trace)
    log.hardlink_to(trace)
    rest = ["--home", str(home.root)]
    good = [
        ["show", big, *rest],
        ["show", "--json", big, *rest],
        ["list", *rest],
        *(["export", big, "--format", form, *rest] for form in ("json", "sarif", "markdown")),
        ["import", str(home.root), "--home", f"{home.root}-2"],
        ["import", str(log), "--on", "once", *rest],
    ]
    other = [
        *(one for verb in ("explain", "verify") for one in of_crash(verb, big, first, home.root)),
        ["fingerprint", str(log)],
        ["import", str(log), *rest],
    ]
    for command, ended in zip([*good, *other], fire(project, [*good, *other]), strict=True):
        check(ended, f"{' '.join(command)}\n{ended.stdout[:2000]}{ended.stderr}")
        assert len(ended.stdout) < 1 << 20
        if command in good[:-1]:
            assert (ended.code, ended.stderr) == (0, "")
    copy = Home(Path(f"{home.root}-2"))
    assert (copy.crash(big) / "trace.txt").stat().st_size <= 1 << 20


GARBAGE: dict[str, Callable[[Path], object]] = {
    "random": lambda path: path.write_bytes(random.Random(2).randbytes(1 << 20)),
    "empty": lambda path: path.write_bytes(b""),
    "zeros": lambda path: path.write_bytes(bytes(1 << 20)),
    "one line": lambda path: path.write_bytes(b"x" * (9 << 20)),
    "half a traceback": lambda path: path.write_text("Traceback (most recent call last):\n  Fi"),
    "UTF-16": lambda path: path.write_text("Traceback\n", encoding="utf-16"),
    "half a zip": lambda path: path.write_bytes(b"PK\x03\x04" + random.Random(3).randbytes(999)),
    "half a gzip": lambda path: path.write_bytes(b"\x1f\x8b" + random.Random(4).randbytes(999)),
    "folder": lambda path: path.mkdir(),
    "dangling": lambda path: path.symlink_to("nowhere"),
}


@pytest.fixture(scope="module")
def refused(
    project: Path, tmp_path_factory: pytest.TempPathFactory
) -> dict[str, list[tuple[list[str], Ended]]]:
    """Run every subcommand that reads files on each kind of garbage, in one process."""
    commands: dict[str, list[list[str]]] = {}
    for kind, make in GARBAGE.items():
        path = tmp_path_factory.mktemp("garbage") / "garbage \x1b[31m\u202e"
        make(path)
        commands[kind] = [one for verb in verbs() for one in of_file(verb, str(path))]
    return fire_each(project, commands)


@pytest.mark.parametrize("kind", GARBAGE)
def test_garbage_files_are_rejected(
    refused: dict[str, list[tuple[list[str], Ended]]], kind: str
) -> None:
    """Every subcommand that reads files names the file in one line, and exits with code 2."""
    assert {"fingerprint", "import"} <= {command[0] for command, _ in refused[kind]}
    for command, ended in refused[kind]:
        context = f"{command}\n{ended.stdout}{ended.stderr}"
        check(ended, context)
        assert ended.code == 2, context
        assert "garbage \\x1b[31m\\u202e" in ended.stderr, context
        assert ended.stderr.count("\n") == 1, context
