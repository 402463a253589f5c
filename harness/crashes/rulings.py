"""Triage decisions, stored in the repository: which crashes are accepted, merged or split.

A target's `rulings.json` is next to its corpus, so that it is reviewed and versioned with the code.
For a target that is installed elsewhere, the file is in `.fuzzfarm/<target>/` of the user's
project.
"""

from __future__ import annotations

import dataclasses
import datetime
import functools
import json
import os
import pathlib
import re
from collections.abc import Iterator
from typing import Any

from fuzzfarm.harness.crashes.crash import AS, SPLIT, Crash, named, own_ids
from fuzzfarm.harness.support.home import write_atomic
from fuzzfarm.targets.discovery.registry import Found
from fuzzfarm.targets.support import bounded_files
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.project_folders import ROOT_MARKERS, up_to_root

FILE = "rulings.json"
FORMAT = 1


@dataclasses.dataclass(frozen=True, slots=True)
class Accepted:
    """The decision to tolerate a crash of `package`.

    The crash is still counted, and the user is notified when it stops happening.
    """

    crash: str
    package: str
    title: str
    reason: str
    upstream: str = ""


@dataclasses.dataclass(frozen=True, slots=True)
class AcceptedMember:
    """The fact that `crash` was accepted with a group, so that both can be withdrawn together."""

    crash: str
    group: str
    """The crash that the user named when accepting the group."""


@dataclasses.dataclass(frozen=True, slots=True)
class AcceptedSubject:
    """A `code://` subject that had the accepted `crash`, for clones that lack the crash."""

    crash: str
    subject: str
    setting: tuple[str, ...]
    """The code that the settings named for the target."""
    site: str
    """The function that failed, or "" for a wrong answer."""
    error: str
    """A digest of the fingerprint without that function."""


@dataclasses.dataclass(frozen=True, slots=True)
class Merged:
    """The decision that `crash` is the same bug as `into`, and is counted under that ID."""

    crash: str
    into: str
    reason: str = ""


@dataclasses.dataclass(frozen=True, slots=True)
class Split:
    """The decision that occurrences of `crash` whose message or stack contains `where` are another
    bug.
    """

    crash: str
    where: str
    reason: str = ""


@dataclasses.dataclass(frozen=True, slots=True)
class Ungrouped:
    """The decision that `crash` has a cause of its own, so that it belongs to no group."""

    crash: str
    reason: str = ""


@dataclasses.dataclass(frozen=True, slots=True)
class Dismissed:
    """The decision that a `crash` that was first seen before `time` came from a wrong test."""

    crash: str
    time: str
    """The time of the decision, in ISO 8601."""

    def __post_init__(self) -> None:
        datetime.datetime.fromisoformat(self.time)

    @classmethod
    def at(cls, crash: str, time_s: float) -> Dismissed:
        """Return the decision at this Unix time."""
        return cls(crash, datetime.datetime.fromtimestamp(time_s, datetime.UTC).isoformat())

    def covers(self, crash: Crash) -> bool:
        """Return whether this is the dismissed crash, and not a later one with its ID."""
        is_older = crash.first_s <= datetime.datetime.fromisoformat(self.time).timestamp()
        return is_older and self.crash in (crash.id, *crash.aliases)


@dataclasses.dataclass(frozen=True)
class Rulings:
    """All triage decisions about the crashes of one target."""

    accepted: tuple[Accepted, ...] = ()
    merged: tuple[Merged, ...] = ()
    split: tuple[Split, ...] = ()
    ungrouped: tuple[Ungrouped, ...] = ()
    dismissed: tuple[Dismissed, ...] = ()
    accepted_members: tuple[AcceptedMember, ...] = ()
    accepted_subjects: tuple[AcceptedSubject, ...] = ()

    @functools.cached_property
    def ids(self) -> frozenset[str]:
        """The IDs of the crashes that are accepted, merged, split or taken out of a group."""
        names = {*self._accepted_at, *self._apart, *(item.crash for item in self.split)}
        return frozenset(names.union(*((item.crash, item.into) for item in self.merged)))

    def acceptance(self, crash: Crash) -> Accepted | None:
        """Return the decision that accepts this crash, or None."""
        found = [
            self._accepted_at[it] for it in (crash.id, *crash.aliases) if it in self._accepted_at
        ]
        return self.accepted[min(found)] if found else None

    def keeps_apart(self, crash: Crash) -> bool:
        """Return whether a user took this crash out of its group."""
        return not self._apart.isdisjoint((crash.id, *crash.aliases))

    @functools.cached_property
    def _accepted_at(self) -> dict[str, int]:
        """The index of the first acceptance of each crash ID."""
        return {item.crash: at for at, item in reversed(list(enumerate(self.accepted)))}

    @functools.cached_property
    def _apart(self) -> frozenset[str]:
        return frozenset(item.crash for item in self.ungrouped)

    def ruled(self, crash: Crash) -> Crash:
        """Return the crash under the ID that the decisions give it.

        Splits are applied first, then merges.
        """
        crash = whole(crash)  # a split may have been undone
        names = {crash.id, *crash.aliases}
        for item in self.split:
            if item.crash in names and item.where in _all_text(crash):
                line = f"{crash.fingerprint.partition(SPLIT)[0]}{SPLIT}{item.where}"
                crash = named(dataclasses.replace(crash, id="", fingerprint=line, aliases=()))
                break
        for _ in self.merged:  # merges may form a chain
            names = {crash.id, *crash.aliases}
            into = {item.into for item in self.merged if names & {item.crash, item.into}}
            chosen = min(into - {item.crash for item in self.merged}, default=min(into, default=""))
            if chosen in ("", crash.id):
                break
            aliases = tuple(sorted((names | into) - {chosen}))
            # The counts of one run under two IDs must be added, so they need different keys.
            runs = {f"{run}{AS}{crash.id}": seen for run, seen in crash.runs.items()}
            crash = dataclasses.replace(crash, id=chosen, aliases=aliases, runs=runs)
        return crash


NONE = Rulings()
"""The empty set of decisions."""


def whole(crash: Crash) -> Crash:
    """Return the crash from which a user split this one off, or the crash itself if it was not
    split off.
    """
    line, mark, _ = crash.fingerprint.partition(SPLIT)
    if not mark or crash.id not in own_ids(crash):
        return crash
    return named(dataclasses.replace(crash, id="", fingerprint=line, aliases=()))


def place(found: Found, start: pathlib.Path | None = None) -> pathlib.Path:
    """Return the folder for a target's triage decisions and regression inputs, in the current
    repository.

    The search for the project begins at `start`, which defaults to the working directory.
    """
    start = start or pathlib.Path.cwd()
    project = find_project(start)
    root = pathlib.Path(up_to_root(str(start.absolute()))[-1])
    if found.runs_named_code:
        return root / ".fuzzfarm" / found.name
    if found.built_in and (folder := os.environ.get("FUZZ_DECISIONS")):
        return root / folder / found.name
    is_installed = bool({"site-packages", "dist-packages"} & set(found.corpus.parts))
    if project is not None:
        root = project[0].parent
    elif (start / ".fuzzfarm" / found.name).is_dir():
        root = start
    if found.corpus.resolve().is_relative_to(root.resolve()) and not is_installed:
        return found.corpus
    if not is_installed and not any((root / name).exists() for name in ROOT_MARKERS):
        return found.corpus  # there is no other repository than the one with the target
    return root / ".fuzzfarm" / found.name


def read(folder: pathlib.Path) -> Rulings:
    """Read the decisions in `folder`, or return `NONE` if there is no file.

    Raise FarmError if the file is invalid.
    """
    path = folder / FILE
    try:
        text = bounded_files.text(path, bounded_files.DATA_BYTES)
        record: dict[str, Any] = bounded_files.json_data(_without_last_commas(text))
        if record["format"] != FORMAT:
            raise ValueError(f"the format is {record['format']!r}, but must be {FORMAT}")
        return Rulings(
            accepted=tuple(Accepted(**_checked(item)) for item in record["accepted"]),
            merged=tuple(Merged(**_checked(item)) for item in record["merged"]),
            split=tuple(Split(**_checked(item)) for item in record["split"]),
            ungrouped=tuple(Ungrouped(**_checked(item)) for item in record.get("ungrouped", ())),
            dismissed=tuple(Dismissed(**_checked(item)) for item in record.get("dismissed", ())),
            accepted_members=tuple(_accepted_members(record)),
            accepted_subjects=tuple(map(_accepted_subject, record.get("accepted_subjects", ()))),
        )
    except FileNotFoundError:
        return NONE
    except OSError as error:
        raise FarmError(f"{path} cannot be read: {error.strerror}") from error
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise FarmError(
            f"{path} is invalid: {type(error).__name__}: {error}; correct it by hand, or "
            "revert its last change"
        ) from error


def _accepted_members(record: dict[str, Any]) -> Iterator[AcceptedMember]:
    # Files of 0.4.0 have the other key, with further fields.
    for item in (*record.get("accepted_members", ()), *record.get("accepted_causes", ())):
        yield AcceptedMember(**_checked({"crash": item["crash"], "group": item["group"]}))


def _accepted_subject(item: dict[str, Any]) -> AcceptedSubject:
    texts = {key: str(value) for key, value in item.items()}
    return AcceptedSubject(**_checked({**texts, "setting": tuple(map(str, item["setting"]))}))


def _checked(item: dict[str, Any]) -> dict[str, Any]:
    """Return a decision with its crash IDs normalized. Raise ValueError if an ID is malformed."""
    ids = {key: item[key].strip().lower() for key in ("crash", "into", "group") if key in item}
    for name in ids.values():
        if not re.fullmatch("crash-[0-9a-f]{12}", name):
            raise ValueError(f"{name!r} is not a full crash ID (crash- and 12 hex digits)")
    return item | ids


def _without_last_commas(text: str) -> str:
    """Remove trailing commas from JSON, which remain when a user deletes a decision by hand."""
    return re.sub(r'("(?:[^"\\]|\\.)*+"?)|,(?=\s*+[\]}])', lambda found: found[1] or " ", text)


def write(folder: pathlib.Path, rulings: Rulings) -> pathlib.Path:
    """Write the decisions to `folder`, sorted to keep diffs small, and return the file's path."""
    folder.mkdir(parents=True, exist_ok=True)
    record = {
        "format": FORMAT,
        "accepted": _records(rulings.accepted),
        "merged": _records(rulings.merged),
        "split": _records(rulings.split),
    }
    if rulings.ungrouped:  # the key is optional, so that format 1 covers files with and without it
        record["ungrouped"] = _records(rulings.ungrouped)
    if rulings.dismissed:
        record["dismissed"] = _records(rulings.dismissed)
    if rulings.accepted_members:
        record["accepted_members"] = _records(rulings.accepted_members)
    if rulings.accepted_subjects:
        record["accepted_subjects"] = _records(rulings.accepted_subjects)
    text = json.dumps(record, indent=2, ensure_ascii=False)
    path = folder / FILE
    write_atomic(path, f"{text}\n".encode("utf-8", "backslashreplace"))
    return path


def _records(items: tuple[Any, ...]) -> list[dict[str, str]]:
    records = [dataclasses.asdict(item) for item in items]
    return sorted(records, key=lambda record: json.dumps(record, sort_keys=True))


def _all_text(crash: Crash) -> str:
    failure = crash.example.failure
    links = (failure, *failure.chain)
    frames = (f"{frame.module}.{frame.function}" for link in links for frame in link.frames)
    return "\n".join([*(link.message for link in links), *frames])
