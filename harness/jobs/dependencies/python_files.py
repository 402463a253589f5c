"""Finds the files that select a project's Python packages, and reads its manifests.

Lock files are only compared. Their content is left to the package managers.
"""

from __future__ import annotations

import contextlib
import json
import pathlib
import re
import tomllib
from collections.abc import Collection, Iterable, Iterator
from typing import Any, Final, NamedTuple

from packaging.requirements import InvalidRequirement, Requirement
from packaging.utils import canonicalize_name

from fuzzfarm.harness.jobs.dependencies.revision import content_of
from fuzzfarm.harness.support.python_layout import LOCK_FILES, ProjectLayout
from fuzzfarm.targets.support import checkouts

MANIFEST: Final = "pyproject.toml"
MAIN_LIST: Final = "requirements.txt"
_LISTS: Final = (
    MAIN_LIST,
    "*requirements*.txt",
    "requirements/*.txt",
    "constraints*.txt",
    "pylock.*.toml",
)
_INCLUDE: Final = re.compile(r"(?m)^\s*(?:-[rc]|--requirement|--constraint)[ =]*(\S+)")
_INDEX: Final = re.compile(r"(?m)^\s*(?:-[fi]|--find-links|--(?:extra-)?index-url|--no-index).*")
_COMMENT: Final = re.compile(r"(?:^|\s)#.*")
_PIPFILE_SETTINGS: Final = ("source", "requires", "scripts", "pipenv", "build-system")


class Group(NamedTuple):
    """An optional set of dependencies. `kind` is `extra` or `group`."""

    kind: str
    name: str


def text_of(file: pathlib.Path) -> str:
    """Return the text of a file, which is empty if it cannot be read."""
    return content_of(file).decode(errors="replace")


def locks_in(folder: pathlib.Path) -> list[pathlib.Path]:
    """Return the lock files of a project. Later ones may be exports of the first."""
    return [folder / name for name in LOCK_FILES if (folder / name).is_file()]


def lists_in(folder: pathlib.Path) -> list[pathlib.Path]:
    """Return the requirements files of a project, and the files that they include."""
    found = with_includes(file for pattern in _LISTS for file in sorted(folder.glob(pattern)))
    if (folder / "uv.lock").is_file():  # an export of it lacks the indexes of its packages
        found = [file for file in found if "uv export" not in text_of(file)]
    top = checkouts.top_of(folder)
    return [file for file in found if file.is_relative_to(top)]


def files_in(folder: pathlib.Path) -> list[pathlib.Path]:
    """Return all files that select the packages of a project, the most precise ones first."""
    return [*(locks_in(folder) or folder.glob(MANIFEST)), *lists_in(folder)]


def with_includes(lists: Iterable[pathlib.Path]) -> list[pathlib.Path]:
    """Return requirements files, followed by all that they include."""
    found = [*dict.fromkeys(file.resolve() for file in lists)]
    for file in found:
        for name in _INCLUDE.findall(text_of(file)):
            included = (file.parent / name).resolve()
            if included.is_file() and included not in found:
                found.append(included)
    return found


def index_lines(file: pathlib.Path) -> list[str]:
    """Return the options with which a requirements file names the sources of its packages."""
    return [line for each in with_includes([file]) for line in _INDEX.findall(text_of(each))]


def differ(file: pathlib.Path, one: bytes, other: bytes) -> bool:
    """Return whether two versions of a file may select different packages."""
    if file.name in LOCK_FILES:
        return one != other
    texts = [content.decode(errors="replace") for content in (one, other)]
    if file.name == MANIFEST:
        return _dependency_tables(texts[0]) != _dependency_tables(texts[1])
    return _COMMENT.sub("", texts[0]).split() != _COMMENT.sub("", texts[1]).split()


def selecting_lines(file: pathlib.Path) -> set[str]:
    """Return the lines of a file that may name its packages."""
    text = text_of(file)
    if file.name == MANIFEST:
        text = json.dumps(_dependency_tables(text), indent=0, default=str)
    return set(text.splitlines())


def names_in(text: str) -> set[str]:
    """Return the words of a text in the form of package names."""
    return set(map(canonicalize_name, re.findall(r"[\w.-]+", _COMMENT.sub("", text))))


def manifest_of(folder: pathlib.Path, name: str = MANIFEST) -> ProjectLayout:
    """Return a folder's manifest. A damaged one is empty, and its package manager reports it."""
    return ProjectLayout(folder, _toml(text_of(folder / name)))


def declared(file: pathlib.Path) -> Iterator[Requirement]:
    """Yield the requirements of a `pyproject.toml` for this Python, with its extras and groups."""
    table = manifest_of(file.parent).table
    sets = (
        *table("project", "optional-dependencies").values(),
        *table("dependency-groups").values(),
    )
    for lines in (table("project").get("dependencies", ()), *sets):
        yield from (it for it in requirements(lines) if it.marker is None or it.marker.evaluate())


def ranges(file: pathlib.Path) -> dict[str, Requirement]:
    """Return the requirements that a manifest or a requirements file states without a pin."""
    lines = _COMMENT.sub("", text_of(file)).splitlines()
    stated = declared(file) if file.name == MANIFEST else requirements(lines)
    found = (each for each in stated if "==" not in str(each.specifier))
    return {canonicalize_name(each.name): each for each in found}


def requirements(lines: Iterable[object]) -> Iterator[Requirement]:
    """Yield the lines that are requirements, and leave out options, paths and tables."""
    for line in lines:
        with contextlib.suppress(InvalidRequirement):
            yield Requirement(str(line))


def groups_of(file: pathlib.Path) -> dict[Group, set[str]]:
    """Return the extras and groups of a file's project, each with the packages that it names."""
    if file.name == "Pipfile.lock":
        tables = manifest_of(file.parent, "Pipfile").pyproject.items()
        groups = {name: table for name, table in tables if name not in _PIPFILE_SETTINGS}
        extras = {}
    else:
        table = manifest_of(file.parent).table
        extras = {**table("project", "optional-dependencies")}
        groups = {**table("dependency-groups")}
        if file.name == "poetry.lock":
            extras |= table("tool", "poetry", "extras")
            for name in table("tool", "poetry", "group"):
                own = table("tool", "poetry", "group", name, "dependencies")
                groups[name] = [*groups.get(name, ()), *own]
        elif file.name not in ("uv.lock", MANIFEST):
            groups |= table("tool", "pdm", "dev-dependencies")
    return {
        Group(kind, name): {canonicalize_name(each.name) for each in requirements(lines)}
        for kind, sets in (("extra", extras), ("group", groups))
        for name, lines in sets.items()
    }


def conflicts_of(file: pathlib.Path, groups: Collection[Group]) -> list[list[Group]]:
    """Return the sets of extras and groups of which only one can be installed at a time."""
    if file.name == "poetry.lock" and re.search(r"extra\s*!=", text_of(file.with_name(MANIFEST))):
        return [[group for group in groups if group.kind == "extra"]]
    if file.name != "uv.lock":
        return []
    return [
        [Group(kind, item[kind]) for item in items for kind in ("extra", "group") if kind in item]
        for items in manifest_of(file.parent).table("tool", "uv").get("conflicts", ())
    ]


def _dependency_tables(text: str) -> list[object]:
    table = ProjectLayout(pathlib.Path(), _toml(text)).table
    project, poetry, uv = table("project"), table("tool", "poetry"), table("tool", "uv")
    tables = [project.get("dependencies"), project.get("optional-dependencies")]
    tables += [table("dependency-groups"), poetry.get("dependencies"), poetry.get("group")]
    return [each or None for each in (*tables, uv.get("sources"), uv.get("index"))]


def _toml(text: str) -> dict[str, Any]:
    try:
        return tomllib.loads(text)
    except ValueError:
        return {}
