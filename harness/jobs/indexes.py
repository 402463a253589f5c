"""Reads the package indexes from the uv settings of the user's project.

No other project setting may affect the environments that fuzzfarm builds, or uv could install a
different version than the pinned one.
"""

from __future__ import annotations

import dataclasses
import os
import pathlib
import re
import urllib.parse
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from packaging.requirements import InvalidRequirement, Requirement
from packaging.utils import canonicalize_name

from fuzzfarm.targets.support import bounded_files

OF_PROJECT: Final = ("UV_CONSTRAINT", "UV_BUILD_CONSTRAINT", "UV_OVERRIDE", "UV_EXCLUDE_NEWER")
"""Environment variables that change which versions uv chooses."""
_NAMED: Final = re.compile(r"([\w.-]+)=(.+)", re.ASCII)


@dataclasses.dataclass(frozen=True, slots=True)
class PackageIndex:
    """A package index in uv's settings. An explicit index serves only the packages that name it."""

    url: str
    name: str = ""
    is_default: bool = False
    is_explicit: bool = False
    is_flat: bool = False

    def __str__(self) -> str:
        return f"{self.name}={self.url}" if self.name else self.url


def variables(start: pathlib.Path, wanted: Sequence[str] = ()) -> dict[str, str]:
    """Return the environment for running uv outside the project that contains `start`.

    The variables pass on the project's indexes. If the project assigns an index to one of the
    requirements in `wanted`, that index comes first.
    """
    found = {name: value for name, value in os.environ.items() if name not in OF_PROJECT}
    folder, settings = _settings(start)
    indexes = list(_indexes(folder, settings))
    own = _own(settings, indexes, wanted)
    first = [index for index in indexes if index.is_default and not index.is_flat]
    others = [
        index for index in indexes if not (index.is_default or index.is_explicit or index.is_flat)
    ]
    links = [_absolute(folder, link) for link in settings.get("find-links", ())]
    links += [index.url for index in indexes if index.is_flat and not index.is_explicit]
    if first and "UV_INDEX_URL" not in found:
        found.setdefault("UV_DEFAULT_INDEX", str(first[0]))
    more = [*map(str, own), *found.get("UV_INDEX", "").split()]
    more += [str(index) for index in others if index not in own]
    if more:
        found["UV_INDEX"] = " ".join(more)
    if links:
        found.setdefault("UV_FIND_LINKS", ",".join(links))
    return found


def only(start: pathlib.Path, package: str) -> PackageIndex | None:
    """Return the index that the project assigns to a package, or None if it assigns none."""
    folder, settings = _settings(start)
    return next(iter(_own(settings, list(_indexes(folder, settings)), [package])), None)


def with_login(url: str, environ: Mapping[str, str]) -> str:
    """Return an index URL with the credentials that `UV_INDEX_<NAME>_*` provides for it, if any."""
    for index in _named(environ):
        if _plain(index.url) == _plain(url):
            prefix = f"UV_INDEX_{re.sub('[^A-Z0-9]', '_', index.name.upper())}_"
            parts = urllib.parse.urlsplit(url)
            user = environ.get(f"{prefix}USERNAME") or urllib.parse.unquote(parts.username or "")
            password = environ.get(f"{prefix}PASSWORD")
            if password is None:
                password = urllib.parse.unquote(parts.password or "")
            if user or password:
                login = ":".join(urllib.parse.quote(word, safe="") for word in (user, password))
                host = parts.netloc.rpartition("@")[2]
                return parts._replace(netloc=f"{login.removesuffix(':')}@{host}").geturl()
    return url


def _named(environ: Mapping[str, str]) -> Iterator[PackageIndex]:
    """Yield the named indexes from environment variables, then from user and system settings."""
    listed = f"{environ.get('UV_INDEX', '')} {environ.get('UV_DEFAULT_INDEX', '')}"
    for text in listed.split():
        if found := _NAMED.fullmatch(text):
            yield PackageIndex(found[2], found[1])
    home = environ.get("XDG_CONFIG_HOME") or "~/.config"
    files = [pathlib.Path(home).expanduser() / "uv/uv.toml", pathlib.Path("/etc/uv/uv.toml")]
    if given := environ.get("UV_CONFIG_FILE"):
        files = [pathlib.Path(given)]
    for path in files:
        for index in _indexes(path.parent, _read(path) or {}):
            if index.name:
                yield index


def _indexes(folder: pathlib.Path, settings: Mapping[str, Any]) -> Iterator[PackageIndex]:
    """Yield the indexes of a settings file in uv's order: `index`, `extra-index-url`,
    `index-url`."""
    tables = settings.get("index", ())
    for table in tables if isinstance(tables, list) else ():
        if isinstance(table, dict) and isinstance(table.get("url"), str):
            yield PackageIndex(
                url=_absolute(folder, table["url"]),
                name=str(table.get("name", "")),
                is_default=table.get("default") is True,
                is_explicit=table.get("explicit") is True,
                is_flat=table.get("format") == "flat",
            )
    for url in settings.get("extra-index-url", ()):
        yield PackageIndex(_absolute(folder, url))
    if "index-url" in settings:
        yield PackageIndex(_absolute(folder, settings["index-url"]), is_default=True)


def _own(
    settings: Mapping[str, Any], indexes: Sequence[PackageIndex], wanted: Sequence[str]
) -> list[PackageIndex]:
    """Return the indexes that the project's `sources` assign to any of the wanted packages."""
    names = set()
    for text in wanted:
        try:
            names.add(canonicalize_name(Requirement(text).name))
        except InvalidRequirement:  # the path of a checkout comes from no index
            continue
    chosen = []
    sources = settings.get("sources", {})
    for package, source in sources.items() if isinstance(sources, dict) else ():
        if canonicalize_name(package) in names:
            chosen += [
                one.get("index") for one in (source if isinstance(source, list) else [source])
            ]
    return [index for index in indexes if index.name and index.name in chosen]


def _settings(start: pathlib.Path) -> tuple[pathlib.Path, Mapping[str, Any]]:
    """Return the nearest folder that has uv settings, and those settings.

    The settings are empty if uv is configured to ignore project files. Unreadable files are
    skipped, because uv reports them in the user's own commands.
    """
    if os.environ.get("UV_CONFIG_FILE") or _is_set(os.environ.get("UV_NO_CONFIG", "")):
        return start, {}
    for folder in (start, *start.parents):
        project = (_read(folder / "pyproject.toml") or {}).get("tool", {}).get("uv")
        settings = _read(folder / "uv.toml")
        # Uv.toml takes precedence, but only pyproject.toml can have `sources`.
        if settings is not None:
            own = project.get("sources", {}) if isinstance(project, dict) else {}
            return folder, {**settings, "sources": own}
        if isinstance(project, dict):
            return folder, project
    return start, {}


def _read(path: pathlib.Path) -> dict[str, Any] | None:
    try:
        return bounded_files.toml_file(path)
    except (OSError, ValueError):
        return None


def _is_set(text: str) -> bool:
    return text.lower() in ("1", "true", "yes", "on")


def _plain(url: str) -> str:
    """Return a URL without its credentials, for comparison."""
    parts = urllib.parse.urlsplit(url)
    return parts._replace(netloc=parts.netloc.rpartition("@")[2]).geturl().rstrip("/")


def _absolute(folder: pathlib.Path, link: object) -> str:
    """Return a URL unchanged, or a path resolved relative to `folder`."""
    text = str(link)
    return text if "://" in text else str(folder / text)
