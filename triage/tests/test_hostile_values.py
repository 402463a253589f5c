"""A crash record with any value replaced is either read or reported as unreadable."""

from __future__ import annotations

import copy
import dataclasses
import json
import random
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from fuzzfarm.harness.crashes.crash import Bisection, Crash, Issue, Trial, tried
from fuzzfarm.harness.crashes.store import change, record
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.harness.tests.examples import EXAMPLES
from fuzzfarm.harness.tests.farm import PATIENCE_S, write_project
from fuzzfarm.triage.tests.barrage import Ended, fire, of_crash, of_home, verbs
from fuzzfarm.triage.tests.stores import seen

SEED = 11
RUNNING = ("verify", "minimize", "bisect", "keep", "file")
"""The slow subcommands, which read the same data as the others."""
VALUES: tuple[Any, ...] = (
    None, True, False, 0, -1, 3.5, 10**400, -(10**4000), 1e308,
    float("nan"), float("inf"), float("-inf"),
    "", "\ud800", "x" * 100_000, "\u202e\x1b[31m|\n", "1e999", "nan", "9" * 5000, "../../x",
    [], {}, [[[[1]]]], {"a": {"b": 1}}, [None], ["\ud800"],
)  # fmt: skip


def stored(home: Home) -> tuple[Crash, Crash]:
    """Store a crash with every kind of fact, and a second crash."""
    frame = Frame("subject", "read", 3, "subject.py", "return int(text)")
    cause = Failure("exception", "KeyError", "k", frames=(frame,), via="cause")
    failure = dataclasses.replace(seen().failure, frames=(frame, frame), chain=(cause,))
    failure = dataclasses.replace(failure, members=(cause,))
    occurrence = dataclasses.replace(seen(), target="once", failure=failure)
    other, _ = record(home, dataclasses.replace(seen(b"x", "other"), target="once"))
    crash, _ = record(home, occurrence)
    return change(home, crash.id, _with_facts), other


def _with_facts(crash: Crash) -> Crash:
    return dataclasses.replace(
        tried(crash, Trial("8.1.0", 1.0, 1, 2, "time")),
        issues={"owner/name": Issue(1, "url", 1.0)},
        bisections={"package redis": Bisection(1.0, "1", "2", skipped=("3",))},
    )


def value_paths(value: object, at: tuple[Any, ...] = ()) -> Iterator[tuple[Any, ...]]:
    """Yield the path to every value in a JSON document."""
    yield at
    if isinstance(value, dict | list):
        for key in value if isinstance(value, dict) else range(len(value)):
            yield from value_paths(value[key], (*at, key))


def variants(record: dict[str, Any], count: int) -> Iterator[str]:
    """Yield JSON documents that differ from a valid one in one or two values, each in turn."""
    rng = random.Random(SEED)
    ways = [way for way in value_paths(record) if way]
    rng.shuffle(ways)
    for number in range(count):
        changed: Any = copy.deepcopy(record)
        _put(changed, ways[number % len(ways)], rng)
        if number % 3 == 0:
            _put(changed, rng.choice(ways), rng)
        yield json.dumps(changed)


def _put(record: Any, way: tuple[Any, ...], rng: random.Random) -> None:
    *above, last = way
    try:
        for key in above:
            record = record[key]
        if rng.random() < 0.2:
            del record[last]
        else:
            record[last] = copy.deepcopy(rng.choice(VALUES))  # the other path may lead into it
    except (KeyError, IndexError, TypeError):
        return  # the other change removed this path


@pytest.mark.integration
@pytest.mark.parametrize("count", [4, pytest.param(80, marks=pytest.mark.nightly)])
def test_no_value_breaks_a_subcommand(tmp_path: Path, count: int) -> None:
    """For any `crash.json`, no subcommand crashes, prints invalid JSON or prints raw text."""
    project = write_project(tmp_path / "project", {"once": EXAMPLES["once"]})
    good = open_home(tmp_path / "good")
    crash, other = stored(good)
    facts = json.loads((good.crash(crash.id) / "crash.json").read_text())
    commands: list[list[str]] = []
    for number, text in enumerate(variants(facts, count)):
        home = tmp_path / f"home-{number}"
        shutil.copytree(good.root, home)
        (Home(home).crash(crash.id) / "crash.json").write_text(text)
        for verb in (verb for verb in verbs() if verb not in RUNNING):
            commands += of_crash(verb, crash.id, other.id, home) + of_home(verb, home)
        rest = ["--home", str(home)]
        commands += [["list", "--json", *rest], ["show", crash.id, "--json", *rest]]
        for form in ("sarif", "junit", "markdown"):
            commands.append(["export", "--format", form, *rest])
    for command, ended in zip(commands, fire(project, commands), strict=True):
        _check(command, ended)


def _check(command: list[str], ended: Ended) -> None:
    context = f"{' '.join(command)}\n{ended.stdout[:2000]}{ended.stderr}"
    assert ended.code in (0, 1, 2, 3), context
    assert "Traceback (most recent call last)" not in ended.stderr, context
    assert all(letter.isprintable() or letter in "\n\t" for letter in ended.stdout), context
    assert all(letter.isprintable() or letter == "\n" for letter in ended.stderr), context
    assert ended.wall_s < PATIENCE_S, context
    assert ended.peak_mib < 400, context
    if {"--json", "json", "sarif"} & {*command} and ended.stdout:
        json.loads(ended.stdout, parse_constant=_refuse)


def _refuse(constant: str) -> None:
    raise AssertionError(f"{constant} is no JSON")
