"""Reads where a project's packaging settings say that its code is."""

from __future__ import annotations

import configparser
import pathlib
import re
from collections.abc import Iterator
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.support import bounded_files

METADATA: Final = ("pyproject.toml", "setup.py", "setup.cfg")
_NAMES: Final = (
    "project.name",
    "project.import-names",
    "tool.poetry.name",
    "tool.poetry.packages.include",
    "tool.flit.module.name",
    "tool.setuptools.packages",
    "tool.setuptools.py-modules",
    "tool.setuptools.packages.find.include",
    "tool.uv.build-backend.module-name",
)
_FOLDERS: Final = (
    "tool.setuptools.package-dir.",
    "tool.setuptools.packages.find.where",
    "tool.poetry.packages.from",
    "tool.pdm.build.package-dir",
    "tool.maturin.python-source",
    "tool.uv.build-backend.module-root",
)
_PATHS: Final = ("tool.hatch.build.targets.wheel.packages", "tool.hatch.build.packages")
_IN_SETUP_NAMES: Final = re.compile(r"\b(?:name|py_modules|packages)\s*=\s*(\[[^]]*]|[\"'][^,]*)")
_IN_SETUP_FOLDER: Final = re.compile(r"""package_dir\s*=\s*\{\s*["']{2}\s*:\s*["']([^"']+)""")


class Declarations(NamedTuple):
    """The statements of one project's metadata. Damaged files state nothing."""

    names: set[str]
    """The top-level modules that it names, and its own name as a module, in lower case."""
    folders: list[str]
    """The folders that hold its packages."""
    members: list[pathlib.Path]
    excluded: list[pathlib.Path]
    """The projects that are part of its workspace, and those that are not."""
    targets: set[str]
    """The top-level packages that hold its fuzz targets and nothing else."""


def has_metadata(folder: pathlib.Path) -> bool:
    """Return whether a folder is the root of a Python project."""
    return any((folder / name).is_file() for name in METADATA)


def read(root: pathlib.Path) -> Declarations:
    """Return what the metadata in a folder declares."""
    try:
        settings = bounded_files.toml_data(_text(root / "pyproject.toml"))
    except ValueError:  # the reader of fuzzfarm's own settings reports it
        settings = {}

    def values(*keys: str) -> list[str]:
        return [text for key in keys for text in _strings(settings, key.split("."))]

    paths = [pathlib.PurePath(text) for text in values(*_PATHS)]
    names, folders = _of_setuptools(root)
    names += (*values(*_NAMES), *(path.name for path in paths))
    folders += (*values(*_FOLDERS), *(str(path.parent) for path in paths))
    return Declarations(
        names={re.split(r"[.*/]", name)[0].lower().replace("-", "_") for name in names},
        folders=folders,
        members=_matching(root, values("tool.uv.workspace.members", "tool.rye.workspace.members")),
        excluded=_matching(root, values("tool.uv.workspace.exclude")),
        targets=set(values("tool.fuzzfarm.targets")),
    )


def _of_setuptools(root: pathlib.Path) -> tuple[list[str], list[str]]:
    """Return the literal names and folders in `setup.py` and `setup.cfg`."""
    script = _text(root / "setup.py")
    names = re.findall(r"[\w.-]+", " ".join(_IN_SETUP_NAMES.findall(script)))
    folders = _IN_SETUP_FOLDER.findall(script)
    parser = configparser.ConfigParser(interpolation=None)
    try:
        parser.read_string(_text(root / "setup.cfg"))
    except configparser.Error:
        return names, folders
    for section, key in (("metadata", "name"), ("options", "py_modules"), ("options", "packages")):
        names += re.findall(r"[\w.:-]+", parser.get(section, key, fallback=""))
    folders += re.findall(r"(?m)^=\s*(\S+)", parser.get("options", "package_dir", fallback=""))
    return names, folders


def _strings(value: Any, keys: list[str]) -> Iterator[str]:
    """Yield the strings below a path of keys, which may lead through lists."""
    if isinstance(value, list):
        for item in value:
            yield from _strings(item, keys)
    elif isinstance(value, dict) and keys:
        yield from _strings(value.get(keys[0]), keys[1:])
    elif isinstance(value, str) and not keys:
        yield value


def _matching(root: pathlib.Path, patterns: list[str]) -> list[pathlib.Path]:
    inside = (text for text in patterns if text.strip("./") and not text.startswith(("/", "..")))
    return sorted({path for text in inside for path in root.glob(text) if has_metadata(path)})


def _text(file: pathlib.Path) -> str:
    try:
        return bounded_files.text(file)
    except (OSError, ValueError):
        return ""
