"""How persons' decisions are taken: where a crash's rulings are, and crashes under new rulings."""

from __future__ import annotations

import dataclasses
import pathlib
import shutil
from collections.abc import Callable, Iterable

from fuzzfarm.harness.crashes import rulings
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.crash import AS, Crash
from fuzzfarm.harness.crashes.folder import read
from fuzzfarm.harness.crashes.rulings import Accepted, Rulings
from fuzzfarm.harness.home import Home
from fuzzfarm.targets.discovery.registry import Found, discover
from fuzzfarm.targets.support.errors import FarmError


def accepted_of(several: Iterable[Crash]) -> dict[str, Accepted]:
    """Crash id → why it is tolerated, of those that are, as far as their targets are known here."""
    known = discover().found
    decided: dict[str, Rulings] = {}
    tolerated: dict[str, Accepted] = {}
    for crash in several:
        if crash.target not in known:
            continue
        if crash.target not in decided:
            decided[crash.target] = rulings.read(rulings.place(known[crash.target]))
        if accepted := decided[crash.target].acceptance(crash):
            tolerated[crash.id] = accepted
    return tolerated


def decide(
    home: Home, found: Found, how: Callable[[Rulings], Rulings]
) -> tuple[pathlib.Path, dict[str, str]]:
    """Change the target's rulings, and give the home's crashes the ids that follow.

    Returns the file of the rulings, and the new ids of crashes that have another one now, by old.
    """
    folder = rulings.place(found)
    decided = how(rulings.read(folder))
    path = rulings.write(folder, decided)
    moved = {}
    for crash in list(crashes.crashes(home)):
        if not isinstance(crash, Crash) or crash.target != found.name:
            continue
        into = decided.ruled(crash).id
        if into != crash.id:
            _remember(home, crash.id, into)
            crashes.change(home, crash.id, decided.ruled)
            moved[crash.id] = into
    return path, moved


def without(decided: Rulings, crash: Crash, what: str) -> Rulings:
    """The rulings without those of kind `what` on this crash; FarmError when there is none."""
    names = {crash.id, *crash.aliases, rulings.whole(crash).id}
    kept = tuple(item for item in getattr(decided, what) if item.crash not in names)
    if kept == getattr(decided, what):
        raise FarmError(f"{crash.id} was not {what}: nothing to undo")
    return dataclasses.replace(decided, **{what: kept})


def part(home: Home, into: Crash) -> list[str]:
    """Tell apart again what was merged into a crash of this home; returns the ids that are back.

    Each has the input that it had, and its own sightings, also those since then.
    """
    kept = {name: read(_merged(home) / name) for name in (into.id, *into.aliases)}
    then = {name: crash for name, crash in kept.items() if isinstance(crash, Crash)}
    first = then.pop(into.id, None)
    if first is None:
        return []
    for name, crash in then.items():
        mark = f"{AS}{name}"
        runs = {run: seen for run, seen in into.runs.items() if run.endswith(mark)}
        own = {run.removesuffix(mark): seen for run, seen in runs.items()}
        crashes.absorb(home, dataclasses.replace(crash, runs={**crash.runs, **own}))
    crashes.change(home, into.id, lambda crash: _without(crash, first, tuple(then)))
    for name in (into.id, *then):
        shutil.rmtree(_merged(home) / name)
    return sorted(then)


def _without(crash: Crash, first: Crash, others: tuple[str, ...]) -> Crash:
    """The crash without what belongs to others; `first` is what it was before they came."""
    marks = tuple(f"{AS}{name}" for name in others)
    runs = {run: seen for run, seen in crash.runs.items() if not run.endswith(marks)}
    example = crash.example if crash.fingerprint == first.fingerprint else first.example
    return dataclasses.replace(
        first,
        runs={**first.runs, **runs},
        example=example,
        trials={**crash.trials, **first.trials},
        issues={**crash.issues, **first.issues},
        bisections={**crash.bisections, **first.bisections},
    )


def _merged(home: Home) -> pathlib.Path:
    return home.set_aside / "merged"


def _remember(home: Home, *names: str) -> None:
    """Keep crashes as they are before they become one: a person may be wrong."""
    if not all(crashes.place(home, name).exists() for name in names):
        return
    for name in names:
        if not (_merged(home) / name).exists():
            shutil.copytree(home.crash(name), _merged(home) / name)
