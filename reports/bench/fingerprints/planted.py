"""Reads the definitions of injected bugs: the package, the source edit and the failing inputs."""

from __future__ import annotations

import dataclasses
import pathlib
import tomllib
from collections.abc import Callable, Mapping
from typing import Any

PACKAGES = pathlib.Path(__file__).parent / "packages"
"""The folder with one TOML file for each package."""


@dataclasses.dataclass(frozen=True, slots=True)
class Edit:
    """A replacement of `old`, which must occur exactly once in `file`, with `new`.

    In `new`, `⟦expression⟧` marks the code that some simulated commits extract into a function.
    """

    file: str
    old: str
    new: str


@dataclasses.dataclass(frozen=True, slots=True)
class Bug:
    """An injected bug. `edits` inject it, and the package's `entries` reach it with `inputs`.

    `kind` is a `Failure.kind`, and `type` is the exception class or the signal. `function` is the
    qualified name of the failing function in the first edit's file. `rename` lists the words that a
    simulated commit renames. `direct` is an optional entry point close to the failing function.

    An input is a text or a list `[before, repeated, times, after]`. Each crash replaces `«w»` in it
    with a random word and `«n»` with a random number.
    """

    name: str
    kind: str
    type: str
    edits: tuple[Edit, ...]
    function: str
    entries: tuple[str, ...]
    inputs: tuple[Any, ...]
    rename: tuple[tuple[str, str], ...]
    direct: str
    share: float


@dataclasses.dataclass(frozen=True, slots=True)
class Package:
    """A released package, its pinned requirements (itself first), and its entry points.

    Each of `entries` is an expression that uses `text` or `data`, or a function body if it has
    several lines. Inputs are encoded with `encoding`. `guards` lists the functions
    (`file:function`) that a simulated commit changes to re-raise every error as another type.
    """

    name: str
    requirements: tuple[str, ...]
    own: tuple[str, ...]
    part: str
    encoding: str
    imports: str
    entries: Mapping[str, str]
    guards: tuple[str, ...]
    bugs: tuple[Bug, ...]


def packages(folder: pathlib.Path = PACKAGES) -> list[Package]:
    """Read all packages in the folder. Raise KeyError or TOMLDecodeError for a malformed file."""
    return [read(path) for path in sorted(folder.glob("*.toml"))]


def read(path: pathlib.Path) -> Package:
    """Read one package's TOML file."""
    table = tomllib.loads(path.read_text(encoding="utf-8"))
    entries: dict[str, str] = table["entries"]
    return Package(
        name=path.stem,
        requirements=tuple(table["requirements"]),
        own=tuple(table["own"]),
        part=table["part"],
        encoding=table.get("encoding", "utf-8"),
        imports=table["imports"],
        entries=entries,
        guards=tuple(table.get("guards", ())),
        bugs=tuple(_bug(item, tuple(entries)) for item in table["bugs"]),
    )


def _bug(table: dict[str, Any], entries: tuple[str, ...]) -> Bug:
    edits = [Edit(item["file"], item["old"], item["new"]) for item in table.get("also", ())]
    return Bug(
        name=table["name"],
        kind=table.get("kind", "exception"),
        type=table["type"],
        edits=(Edit(table["file"], table["old"], table["new"]), *edits),
        function=table["function"],
        entries=tuple(table.get("entries", entries)),
        inputs=tuple(table["inputs"]),
        rename=tuple(table.get("rename", {}).items()),
        direct=table.get("direct", ""),
        share=float(table.get("share", 1)),
    )


def planted(bug: Bug, source: Callable[[str], str]) -> dict[str, str]:
    """Apply a bug's edits and return the edited texts by file name, with the `⟦⟧` marks.

    `source` returns a file's text. Raise ValueError unless each edit matches exactly once.
    """
    texts: dict[str, str] = {}
    for edit in bug.edits:
        text = texts.get(edit.file) or source(edit.file)
        if text.count(edit.old) != 1:
            found = text.count(edit.old)
            raise ValueError(f"{bug.name}: {edit.file} has {found} matches for {edit.old!r}, not 1")
        texts[edit.file] = text.replace(edit.old, edit.new)
    return texts
