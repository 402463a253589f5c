"""Reads and changes triage decisions (accept, merge, split), and applies them to stored crashes."""

from __future__ import annotations

import dataclasses
import pathlib
import shutil
from collections.abc import Callable, Iterable

from fuzzfarm.harness.crashes import input_records, regressions, rulings, stored_cases
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.crash import AS, Crash
from fuzzfarm.harness.crashes.folder import read
from fuzzfarm.harness.crashes.rulings import Accepted, Rulings
from fuzzfarm.harness.failures.meaning import meaning_of
from fuzzfarm.harness.jobs.replay_conditions import needs_of_stored
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.discovery.registry import Found, discover
from fuzzfarm.targets.support.errors import FarmError


def accepted_of(several: Iterable[Crash]) -> dict[str, Accepted]:
    """Return the acceptance of each accepted crash by ID.

    Crashes of unknown targets are omitted.
    """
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
    """Change the target's triage decisions with `how`, and update the IDs of its stored crashes.

    Return the path of the decisions file, and a mapping from each changed ID to the new ID.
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


def keep_input(found: Found, folder: str, crash: Crash, *, is_accepted: bool) -> pathlib.Path:
    """Store a crash's inputs in the repository, with their records, and return the first path."""
    earlier = regressions.copies_of(found, folder, crash)
    was_kept = any(not input_records.read(path).is_from_accept for path in earlier)
    further = [sample.input for sample in crash.other_cases]
    for path in earlier:
        data = input_records.with_meaning(path, path.read_bytes())
        if path.name == regressions.name_of_example(crash.id, crash.data):
            regressions.remove(path)
        elif path.name == crash.id and data != crash.data and was_kept and meaning_of(data):
            further.insert(0, data)  # it may guard a test or a cause that has been fixed since
    inputs = {regressions.name_of_example(crash.id, data): data for data in further}
    is_from_accept = is_accepted and not was_kept
    record = input_records.InputRecord(crash.package, needs_of_stored(crash), is_from_accept)
    is_generated = stored_cases.is_generated(crash.example.failure)
    for name, data in (inputs | {crash.id: crash.data}).items():
        content = stored_cases.encoded(data) if is_generated else bytes(data)
        path = regressions.keep(found, folder, name, content)
        meaning = meaning_of(data) if content == data else None
        input_records.write(path, dataclasses.replace(record, meaning=meaning))
    return path


def without(decided: Rulings, crash: Crash, what: str) -> Rulings:
    """Return the decisions without those of kind `what` about this crash.

    Raise FarmError if there is no such decision.
    """
    names = {crash.id, *crash.aliases, rulings.whole(crash).id}
    kept = tuple(item for item in getattr(decided, what) if item.crash not in names)
    if kept == getattr(decided, what):
        raise FarmError(f"{crash.id} was not {what}: nothing to undo")
    return dataclasses.replace(decided, **{what: kept})


def part(home: Home, into: Crash) -> list[str]:
    """Restore the crashes that were merged into `into`, and return their IDs.

    Each gets back its old input and its own occurrences, including those seen since the merge.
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
    """Return the crash without the data of `others`; `first` is its state before the merge."""
    marks = tuple(f"{AS}{name}" for name in others)
    runs = {run: seen for run, seen in crash.runs.items() if not run.endswith(marks)}
    is_own = (crash.fingerprint, crash.example.owner) == (first.fingerprint, first.example.owner)
    example = crash.example if is_own else first.example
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
    """Copy crash folders before they are merged, so that the merge can be undone."""
    if not all(crashes.place(home, name).exists() for name in names):
        return
    for name in names:
        if not (_merged(home) / name).exists():
            shutil.copytree(home.crash(name), _merged(home) / name)
