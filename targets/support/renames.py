"""Finds the other names of a file, or of a function or class in it, in the history of Git.

Each step examines only the change that introduced the current name, so its cost does not depend on
the age of that change. Uncommitted changes count, whether they are staged or not.
"""

from __future__ import annotations

import dataclasses
import difflib
import pathlib
import re
from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from fuzzfarm.targets.support.git import output_or_empty

MOST_STEPS: Final = 8
MOST_FILES: Final = 200
"""The number of files of one change that are compared."""
SIMILAR: Final = 0.5
"""The share of equal words from which a text counts as an edit of another, as in Git."""
_KEYWORDS: Final = "(async def|def|class|func)"
_DEFINITION: Final = re.compile(rf"(?m)^[ \t]*{_KEYWORDS} (\w+)")


class Location(NamedTuple):
    """A file, relative to the project's root, and optionally the name of a definition in it."""

    file: str
    definition: str = ""


@dataclasses.dataclass(frozen=True, slots=True)
class _Change:
    """The step from the revision `before` to `after`, which is empty for the working tree."""

    root: pathlib.Path
    before: str
    after: str

    def text(self, revision: str, file: str) -> str:
        if revision:
            return output_or_empty(self.root, "cat-file", "blob", f"{revision}:./{file}")
        path = self.root / file
        return path.read_text("utf-8", "replace") if path.is_file() else ""

    def files(self, status: str, suffix: str) -> list[str]:
        options = ("--name-only", "--no-renames", "--relative", "-z", f"--diff-filter={status}")
        revisions = filter(None, (self.before, self.after))
        listed = output_or_empty(self.root, "diff", *options, *revisions, "--", f"*{suffix}")
        return listed.split("\0")[:-1]


def definitions(text: str) -> dict[str, str]:
    """Return the text that follows each name which Python or Go source code defines."""
    parts = _DEFINITION.split(text)
    return dict(zip(parts[2::3], parts[3::3], strict=True))


def earlier(root: pathlib.Path, location: Location) -> Iterator[Location]:
    """Yield the locations that this one was renamed or moved from, the latest first."""
    revision = ""
    for _ in range(MOST_STEPS):
        change = _introduction(root, location, revision)
        found = _before(change, location) if change else None
        if change is None or found is None:
            return
        yield found
        location = found
        revision = change.before


def was_removed(root: pathlib.Path, location: Location) -> bool:
    """Return whether the clone has the change that removed a location, which is gone now."""
    return _removal(root, location) is not None


def latest(root: pathlib.Path, location: Location) -> Location | None:
    """Return where the content of a location that is gone is now, or None if that is unclear."""
    for _ in range(MOST_STEPS):
        change = _removal(root, location)
        if change is None:
            return None
        found = [new for new in _added(change, location) if _before(change, new) == location]
        found = [new for new in found if new.definition == location.definition] or found
        if len(found) != 1:
            return None
        (location,) = found
        if _holds(change.text("", location.file), location.definition):
            return location
    return None


def _removal(root: pathlib.Path, location: Location) -> _Change | None:
    uncommitted = _Change(root, "HEAD", "")
    if _holds(uncommitted.text("HEAD", location.file), location.definition):
        return uncommitted
    return _last_change(root, location, "HEAD", "D")


def _added(change: _Change, old: Location) -> Iterator[Location]:
    """Yield the locations that a change has added, and that `old` may have become."""
    suffix = pathlib.PurePath(old.file).suffix
    files = change.files("AM" if old.definition else "A", suffix)
    if not change.after:
        untracked = ("ls-files", "-z", "--others", "--exclude-standard", "--", f"*{suffix}")
        files += output_or_empty(change.root, *untracked).split("\0")[:-1]
    old_text = change.text(change.before, old.file)
    old_body = {old.definition: definitions(old_text).get(old.definition, "")}
    for file in _nearest(files, old.file):
        text = change.text(change.after, file)
        if not old.definition:
            if _most_similar(text, {old.file: old_text}):
                yield Location(file)
            continue
        existing = definitions(change.text(change.before, file))
        for name, body in definitions(text).items():
            if name not in existing and (name == old.definition or _most_similar(body, old_body)):
                yield Location(file, name)


def _nearest(files: list[str], file: str) -> list[str]:
    """Return the files worth comparing. One most likely keeps its name or its folder."""
    ordered = sorted(files, key=lambda other: -difflib.SequenceMatcher(None, other, file).ratio())
    return ordered[:MOST_FILES]


def _introduction(root: pathlib.Path, location: Location, revision: str) -> _Change | None:
    """Return the latest change up to `revision` before which the location did not exist."""
    uncommitted = _Change(root, "HEAD", "")
    if not revision and not _holds(uncommitted.text("HEAD", location.file), location.definition):
        return uncommitted
    return _last_change(root, location, revision, "A")


def _last_change(
    root: pathlib.Path, location: Location, revision: str, status: str
) -> _Change | None:
    """Return the last commit that added or removed a definition, or gave a file this status."""
    pattern = rf"{_KEYWORDS} {location.definition}([^[:alnum:]_]|$)"
    search = [f"--diff-filter={status}"]
    if location.definition:
        search = ["--pickaxe-regex", f"-S{pattern}"]
    log = ("log", "-1", "--format=%H", "--no-patch", "--no-renames", *search, revision or "HEAD")
    commit = output_or_empty(root, *log, "--", f":(literal){location.file}").strip()
    return _Change(root, f"{commit}^", commit) if commit else None


def _holds(text: str, definition: str) -> bool:
    return definition in definitions(text) if definition else bool(text)


def _before(change: _Change, location: Location) -> Location | None:
    """Return where the content of a location was before the change that introduced it."""
    file, name = location
    suffix = pathlib.PurePath(file).suffix
    text = change.text(change.after, file)
    deleted = change.files("D", suffix)
    old_file = file
    old_text = change.text(change.before, file)
    if not old_text:
        texts = {other: change.text(change.before, other) for other in _nearest(deleted, file)}
        old_file = _most_similar(text, texts)
        old_text = texts.get(old_file, "")
    if old_file and _holds(old_text, name):
        return Location(old_file, name)
    if not name:
        return None
    if moved_from := _lost_by(change, name, {*deleted, *change.files("M", suffix)}):
        return Location(moved_from, name)
    new = definitions(text)
    gone = {key: body for key, body in definitions(old_text).items() if key not in new}
    old_name = _most_similar(new.get(name, ""), gone)
    return Location(old_file, old_name) if old_name else None


def _lost_by(change: _Change, name: str, files: set[str]) -> str:
    """Return the one of these files that had a definition before a change and not after, or ""."""
    search = ("grep", "-lzE", rf"^\s*{_KEYWORDS} {name}\b", change.before)
    for found in output_or_empty(change.root, *search).split("\0")[:MOST_FILES]:
        file = found.removeprefix(f"{change.before}:")
        if file in files and not _holds(change.text(change.after, file), name):
            return file
    return ""


def _most_similar(text: str, others: Mapping[str, str]) -> str:
    """Return the key of the text that `text` is an edit of, or ""."""
    words = text.split()
    ratios = {
        key: difflib.SequenceMatcher(None, words, other.split()).quick_ratio()
        for key, other in others.items()
    }
    best = max(ratios, key=ratios.__getitem__, default="")
    return best if words and best and ratios[best] >= SIMILAR else ""
