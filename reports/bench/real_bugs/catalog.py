"""Reads the lists of fixed bugs and of upgrades. README.md describes their fields."""

from __future__ import annotations

import dataclasses
import pathlib
import re
import tomllib
from collections.abc import Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.support.errors import FarmError

SETS: Final = ("tuning", "reporting", "upgrades")
VERDICTS: Final = ("fault", "deliberate", "false")
LISTS: Final = pathlib.Path(__file__).with_name("sets")
PROJECTS: Final = pathlib.Path(__file__).with_name("projects")


@dataclasses.dataclass(frozen=True, kw_only=True)
class Entry:
    """A package, and the way to make a project from one of its releases."""

    name: str
    target: str
    registry: str
    package: str
    copied: Sequence[str]
    into: str = ""
    needs: Sequence[str] = ()
    python: str = ""
    project: str = ""
    subject: str = ""
    language: str = ""
    operation: str = ""
    edits: Sequence[Mapping[str, str]] = ()
    ignore: str = ""

    def __post_init__(self) -> None:
        self._require(re.fullmatch(r"\w[\w.-]*", self.name), "a name that suits a folder")
        self._require(self.registry in ("pypi", "npm", "crates", "go"), "a known `registry`")
        self._require(bool(self.subject) != bool(self.language), "either `subject` or `language`")
        self._require((PROJECTS / self.project).is_dir(), f"the folder projects/{self.project}")
        complete = all(set(edit) == {"file", "old", "new"} for edit in self.edits)
        self._require(complete, "`file`, `old` and `new` in each edit")
        if self.subject:
            tomllib.loads(f"subject = {self.subject}")

    def _require(self, condition: object, what: str) -> None:
        if not condition:
            raise ValueError(f"{self.name} needs {what}")


@dataclasses.dataclass(frozen=True, kw_only=True)
class Bug(Entry):
    """A bug that one release has and a later release fixes."""

    buggy: str
    fixed: str
    reference: str
    description: str
    undo: Mapping[str, str]
    witness: str
    wrong: str
    right: str
    symptom: str

    def __post_init__(self) -> None:
        super().__post_init__()
        self._require(self.undo, "a file in `undo`")
        self._require(self.wrong != self.right, "different lines as `wrong` and `right`")
        self._require(not re.search(self.symptom, ""), "a `symptom` that demands some text")
        for pattern in self.undo.values():
            re.compile(pattern)


@dataclasses.dataclass(frozen=True, kw_only=True)
class Upgrade(Entry):
    """Two releases of a package, with a model-labelled verdict if the gate fails between them."""

    older: str
    newer: str
    verdict: str = ""
    reason: str = ""

    def __post_init__(self) -> None:
        super().__post_init__()
        self._require(self.verdict in ("", *VERDICTS), f"a `verdict` of {', '.join(VERDICTS)}")
        self._require(bool(self.verdict) == bool(self.reason), "a `reason` with its `verdict`")


def load(set_name: str, names: Sequence[str] = ()) -> list[Entry]:
    """Return the entries of a set or TOML file. `names` selects them by name or target."""
    files = sorted(LISTS.glob(f"{set_name}*.toml")) if set_name in SETS else [set_name]
    entries = [entry for file in files for entry in _read(pathlib.Path(file))]
    known = [entry.name for entry in entries]
    if repeated := [name for name in known if known.count(name) > 1]:
        raise FarmError(f"--set {set_name} has {repeated[0]} twice: rename one entry")
    if unknown := set(names) - {*known, *(entry.target for entry in entries)}:
        raise FarmError(f"--set {set_name} has no {min(unknown)}: choose from {', '.join(known)}")
    return [entry for entry in entries if not names or {entry.name, entry.target} & set(names)]


def _read(file: pathlib.Path) -> list[Entry]:
    try:
        tables = tomllib.loads(file.read_text("utf-8"))
        entries: list[Entry] = [Bug(**table) for table in tables.get("bug", ())]
        models = {bug.name: bug for bug in load("tuning")} if "upgrade" in tables else {}
        for table in tables.get("upgrade", ()):
            inherited = _shared_fields(models[table.pop("like")]) if "like" in table else {}
            entries.append(upgrade := Upgrade(**{**inherited, **table}))
            models[upgrade.name] = upgrade
    except (OSError, KeyError, TypeError, ValueError, re.error) as error:
        raise FarmError(
            f"--set {file}: {error}: choose from {', '.join(SETS)}, or a file like "
            f"{LISTS / 'tuning.toml'}"
        ) from None
    return entries


def _shared_fields(entry: Entry) -> dict[str, Any]:
    return {field.name: getattr(entry, field.name) for field in dataclasses.fields(Entry)}
