"""Applies a project's own selection of tests to a recording.

The rest of `addopts` stays off, because it may stop early, write reports or need other plugins.
"""

from __future__ import annotations

import configparser
import pathlib
import shlex
import tomllib
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.targets.discovery import pytest_settings
from fuzzfarm.targets.frontends.pyfunction.seeds.files import text_in

_WITH_PATH: Final = ("--ignore", "--ignore-glob")
_KEPT: Final = ("-m", "-k", "--deselect", "--import-mode", *_WITH_PATH)


def options(root: pathlib.Path) -> Iterator[str]:
    """Yield the options in `addopts` that decide which tests run, and how they are imported."""
    words = iter(_addopts(root))
    for word in words:
        name, value = word[:2], word[2:].removeprefix("=")
        if name == "--":
            name, _, value = word.partition("=")
        if name in _KEPT:
            value = value or next(words, "")
            yield f"{name}={root / value if name in _WITH_PATH else value}"


def _addopts(root: pathlib.Path) -> list[str]:
    file = pytest_settings.file_in(root)
    if file is None:
        return []
    try:
        if file.suffix == ".toml":
            document = tomllib.loads(text_in(file))
            table = document.get("tool", document)["pytest"]
            value = table.get("ini_options", table)["addopts"]
        else:
            parser = configparser.ConfigParser(interpolation=None, strict=False)
            parser.read_string(text_in(file))
            value = parser["tool:pytest" if file.suffix == ".cfg" else "pytest"]["addopts"]
        return shlex.split(value) if isinstance(value, str) else [*map(str, value)]
    except (KeyError, TypeError, ValueError, configparser.Error):  # pytest reports a mistake
        return []


def remove_ignored(session: Any) -> None:
    """Remove the files that pytest collects only because they are on its command line."""
    config = session.config

    def is_ignored(file: pathlib.Path) -> bool:
        return any(
            session.gethookproxy(path.parent).pytest_ignore_collect(
                collection_path=path, config=config
            )
            for path in (file, *file.parents)
            if config.rootpath in path.parents
        )

    # If all are ignored, the project names its tests on the command line, too.
    if wanted := [name for name in config.args if not is_ignored(pathlib.Path(name))]:
        config.args[:] = wanted
