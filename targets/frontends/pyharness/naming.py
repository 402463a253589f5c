"""Recognizes atheris harnesses, and folders of them, on the command line."""

from __future__ import annotations

import os
import pathlib
import re
from typing import Final

from fuzzfarm.targets.discovery import harness_arguments, harness_formats
from fuzzfarm.targets.discovery.hypothesis_files import is_test
from fuzzfarm.targets.discovery.own_code import Options
from fuzzfarm.targets.frontends.pyharness.source import is_harness
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.foreign_folders import own_files
from fuzzfarm.targets.support.user_code import portable, with_options
from fuzzfarm.targets.toolkit.binaries import companions

_PINNED: Final = re.compile(r"(.+)@([\w.-]+)==([\w.!+-]+)")
_OPTIONS: Final = (*companions.FLAGS, "root", "no-detect")


def recognize(text: str, options: Options) -> list[str]:
    """Return the selections for a harness or for the harnesses in a folder.

    The path may be followed by `@PACKAGE==VERSION`.
    """
    own = {name: options[name] for name in _OPTIONS if options.get(name)}
    path, version = pathlib.Path(text), ""
    if not os.path.lexists(text) and (pinned := _PINNED.fullmatch(text)):
        path, version, own["package"] = pathlib.Path(pinned[1]), f"=={pinned[3]}", [pinned[2]]
    is_folder = os.path.isdir(path)  # noqa: PTH112 - pathlib raises an error for a very long text
    files = harnesses_in(path) if is_folder else filter(_is_harness, [path])
    named = (
        with_options(
            portable(it),
            own
            | harness_arguments.options_for(it, options)
            | harness_formats.options_for(it, options),
        )
        for it in files
    )
    return [f"pyharness:atheris@file://{argument}{version}" for argument in named]


def harnesses_in(folder: pathlib.Path) -> list[pathlib.Path]:
    """Return the atheris harnesses below a folder, except for those of installed packages."""
    return sorted(filter(_is_harness_or_broken, own_files(folder, ".py")))


def _is_harness(path: pathlib.Path) -> bool:
    """Return whether a file is a harness. A file of Hypothesis tests runs as a suite instead."""
    return is_harness(path) and not is_test(path)


def _is_harness_or_broken(path: pathlib.Path) -> bool:
    try:
        return _is_harness(path)
    except FarmError:  # its job reports the error, and the others still run
        return True
