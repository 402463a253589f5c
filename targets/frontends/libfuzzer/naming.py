"""Recognizes libFuzzer binaries, and folders of them, by their content."""

from __future__ import annotations

import os
import pathlib

from fuzzfarm.targets.discovery import harness_arguments, harness_formats
from fuzzfarm.targets.discovery.own_code import Options
from fuzzfarm.targets.frontends.libfuzzer import build_settings
from fuzzfarm.targets.frontends.libfuzzer.content import (
    HOW_TO_BUILD,
    USES_LIBAFL,
    is_binary,
    is_libafl,
)
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.foreign_folders import USUAL, Foreign, is_cargo_output, walk
from fuzzfarm.targets.support.user_code import portable, with_options
from fuzzfarm.targets.toolkit.binaries import companions, elf


def recognize(text: str, options: Options) -> list[str]:
    """Return the selections for a libFuzzer binary, or for those in a folder.

    Raise FarmError if the text names a compiled file without libFuzzer.
    """
    path = pathlib.Path(text)
    to_build = build_settings.binaries_in(path)
    if os.path.isdir(path):  # noqa: PTH112 - pathlib raises an error for a very long text
        files = [*{it.resolve(): it for it in (*binaries_in(path), *to_build)}.values()]
    elif to_build:
        files = to_build
    elif not elf.is_elf(path):
        return []
    elif is_binary(path):
        files = [path]
    elif os.access(path, os.X_OK):
        if is_libafl(path):
            raise FarmError(f"{text} {USES_LIBAFL}: link it with libFuzzer or libfuzzer-sys")
        raise FarmError(f"{text} is not a libFuzzer binary: {HOW_TO_BUILD}")
    else:  # it may be an input for a parser of executables
        return []
    own = {name: options[name] for name in companions.FLAGS if options.get(name)}
    named = (
        with_options(
            portable(it),
            own
            | harness_arguments.options_for(it, options)
            | harness_formats.options_for(it, options),
        )
        for it in files
    )
    return [f"libfuzzer:fuzz@file://{argument}" for argument in named]


def binaries_in(folder: pathlib.Path) -> list[pathlib.Path]:
    """Return the libFuzzer binaries below a folder.

    Cargo's output is left out, because those targets are built from their sources.
    """
    found: list[pathlib.Path] = []
    for parent, folders, names in walk(folder, USUAL & ~Foreign.BUILT):
        folders[:] = [name for name in folders if not _is_skipped(parent / name)]
        files = (parent / name for name in names if not name.endswith(".py"))
        found += (it for it in files if os.access(it, os.X_OK) and is_binary(it))
    return sorted(found)


def _is_skipped(folder: pathlib.Path) -> bool:
    return folder.name in ("CMakeFiles", "dist") or is_cargo_output(folder)
