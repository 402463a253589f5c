"""Reads the released packages that a Python project's lock and requirement files ask for."""

from __future__ import annotations

import contextlib
import pathlib
import re
import tomllib
import urllib.parse
from collections.abc import Iterator, Mapping
from typing import Any, Final

from packaging.markers import Marker
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name, parse_wheel_filename

_LOCKS: Final = ("uv.lock", "poetry.lock", "pdm.lock", "pylock.toml")
_LISTS: Final = ("requirements.txt", "*requirements*.txt", "requirements/*.txt", "constraints*.txt")
_ENGINES: Final = ("atheris", "fuzzfarm", "hypothesis")
"""The packages that replay an input, and must read it in the same way in every revision."""
_INDEX_OPTION: Final = re.compile(
    r"(?m)^(-[fi]|--find-links|--(?:extra-)?index-url)[ =]+(\S+)|^(--no-index)\b"
)


def files_in(folder: pathlib.Path) -> list[pathlib.Path]:
    """Return the files that select the packages of a project, the most precise ones first."""
    locks = [folder / name for name in _LOCKS if (folder / name).is_file()]
    lists = dict.fromkeys(file for pattern in _LISTS for file in sorted(folder.glob(pattern)))
    return [*locks, *lists, *([] if locks else folder.glob("pyproject.toml"))]


def requirements(file: pathlib.Path, content: bytes) -> dict[str, Requirement]:
    """Return the requirement for each package that applies to this Python.

    Local folders are left out, because they are the revision's own code.
    """
    text = content.decode(errors="replace")
    found: dict[str, Requirement] = {}
    with contextlib.suppress(ValueError, LookupError, TypeError):  # no installer could read it
        for line in _lines(file, text):
            with contextlib.suppress(ValueError):  # an option, a comment or a folder
                wanted = Requirement(_named(line, file.parent))
                if wanted.marker is None or wanted.marker.evaluate():
                    wanted.marker = None
                    found.setdefault(canonicalize_name(wanted.name), wanted)
    return {name: wanted for name, wanted in found.items() if name not in _ENGINES}


def is_for_other_environment(
    file: pathlib.Path, installed: str, *wanted: Requirement | None
) -> bool:
    """Return whether a file like `requirements/oldest.txt` never allowed the installed version."""
    if file.suffix != ".txt" or file.name == _LISTS[0]:
        return False
    return not any(
        each is None or each.specifier.contains(installed, prereleases=True) for each in wanted
    )


def index_options(file: pathlib.Path) -> Iterator[str]:
    """Yield the options of a requirements file that say where its packages come from."""
    for option, location, flag in _INDEX_OPTION.findall(file.read_text("utf-8", "replace")):
        if flag:
            yield flag
        else:
            yield from (option, location if "://" in location else str(file.parent / location))


def _lines(file: pathlib.Path, text: str) -> Iterator[str]:
    if file.suffix == ".txt":
        yield from (re.split(r"\s+(?:#|--|\\)", line.strip())[0] for line in text.splitlines())
        return
    document = tomllib.loads(text)
    if file.name in _LOCKS:
        yield from map(_locked, document.get("package") or document.get("packages", ()))
        return
    project = document.get("project", {})
    groups = {**document.get("dependency-groups", {}), **project.get("optional-dependencies", {})}
    for group in (project.get("dependencies", ()), *groups.values()):
        yield from (line for line in group if isinstance(line, str))


def _locked(entry: Mapping[str, Any]) -> str:
    """Return the requirement for an entry of a lock file, or "" if it does not apply."""
    markers = entry.get("resolution-markers") or [entry.get("markers") or entry.get("marker")]
    if not any(not isinstance(text, str) or Marker(text).evaluate() for text in markers):
        return ""
    name = entry["name"]
    source = entry.get("source", {})
    kind = source.get("type") or next(iter(source), "")  # Poetry has a type, and uv a key
    if kind in ("editable", "virtual", "directory") or "version" not in entry:
        return ""
    if kind == "git":
        url = urllib.parse.urlsplit(source.get("git") or source["url"])
        commit = source.get("resolved_reference") or url.fragment
        return f"{name} @ git+{url._replace(query='', fragment='').geturl()}@{commit}"
    if kind in ("url", "path", "file"):
        return f"{name} @ {source.get('path') or source['url']}"
    return f"{name}=={entry['version']}"


def _named(line: str, folder: pathlib.Path) -> str:
    """Return a requirement with a name and an absolute URL for a line that names an archive."""
    name, _, location = line.rpartition(" @ ")
    if location.endswith(".whl") and not name:
        name = parse_wheel_filename(location.rpartition("/")[2])[0]
    if not name:
        return line
    if "://" not in location:
        location = (folder / location).as_uri()
    is_folder = location.startswith("file:") and not location.endswith((".whl", ".gz", ".zip"))
    return "" if is_folder else f"{name} @ {location}"
