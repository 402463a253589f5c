"""Recognizes Go packages, test files and Fuzz functions on the command line."""

from __future__ import annotations

import os
import pathlib
import re
from typing import Final

from fuzzfarm.targets.discovery import harness_formats
from fuzzfarm.targets.discovery.harness_formats import Location
from fuzzfarm.targets.discovery.own_code import Options
from fuzzfarm.targets.frontends.gofuzz import edited_files, source
from fuzzfarm.targets.frontends.gofuzz.source import TAGS_ADVICE, functions_in, is_test_file
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.foreign_folders import NO_CODE, Foreign, is_foreign, walk
from fuzzfarm.targets.support.user_code import portable, with_options

FLAGS: Final = ("timeout", "rss_limit_mb", "dict")
"""The libFuzzer flags that apply to Go as well."""
_FUNCTION: Final = re.compile(r"(.+?)::?(Fuzz\w*)")
_EXAMPLE: Final = "add `func FuzzNAME(f *testing.F)` to a _test.go file"


def recognize(text: str, options: Options) -> list[str]:
    """Return the selections for `FOLDER`, `FOLDER/...`, `FILE_test.go` or `PATH:FuzzNAME`."""
    wanted = ""
    if not os.path.lexists(text) and (named := _FUNCTION.fullmatch(text)):
        text, wanted = named.groups()
    is_pattern = text == "..." or text.endswith("/...")
    path = pathlib.Path(text.removesuffix("...") if is_pattern else text)
    if os.path.isdir(path):  # noqa: PTH112 - pathlib raises an error for a very long text
        is_go = is_pattern or any(path.glob("*.go")) or (path / "go.mod").exists()
        sources = [path] if wanted and is_go and not is_pattern else packages_in(path)
    elif text.endswith(".go") and os.path.isfile(path):  # noqa: PTH113 - as above
        is_go, sources = True, [path]
    elif is_pattern:
        raise FarmError(f"the folder {path} does not exist: correct the path")
    else:
        return []
    functions = [(it, name) for it in sources for name in functions_in(it)]
    chosen = [(it, name) for it, name in functions if wanted in ("", name)]
    if not chosen and wanted in functions_in(path, all_builds=True):
        raise FarmError(f"{wanted} in {text} is not in this build: {TAGS_ADVICE}")
    if not chosen and functions:
        names = ", ".join(name for _, name in functions[:8])
        raise FarmError(f"{text} has no function {wanted}: name one of {names}")
    if not chosen and is_go and (wanted or is_pattern or not _has_other_code(path)):
        fix = TAGS_ADVICE if functions_in(path, all_builds=True) else _EXAMPLE
        raise FarmError(f"{text} has no Fuzz function in this build: {fix}")
    own = {name: options[name] for name in FLAGS if options.get(name)}
    located = [Location(it if it.is_dir() else it.parent, name) for it, name in chosen]
    if options.get(harness_formats.OPTION) and located and not any(map(_takes_format, located)):
        raise _unfit(located[0], "leave out --format, or name such a function")
    return [
        "gofuzz:fuzz@package://"
        + with_options(portable(it.path), {**own, **_format_of(it, options), "func": [it.name]})
        for it in located
    ]


def _format_of(function: Location, options: Options) -> Options:
    """Return the option with a function's format. A package's format skips unfit functions."""
    file = next(iter(source.files_with(*function)), function.path)
    found = harness_formats.options_for(file, options, function)
    if not found or _takes_format(function):
        return found
    if Location(function.path.resolve(), function.name) in harness_formats.in_settings():
        raise _unfit(function, f"remove it from [{harness_formats.TABLE}]")
    return {}


def _types(function: Location) -> list[str]:
    return edited_files.types_in(source.parameters_of(str(function.path.resolve()), function.name))


def _takes_format(function: Location) -> bool:
    return edited_files.takes_raw(_types(function))


def _unfit(function: Location, fix: str) -> FarmError:
    return FarmError(
        f"{function.name} takes ({', '.join(_types(function))}), but a format needs one []byte or "
        f"string: {fix}"
    )


def packages_in(folder: pathlib.Path) -> list[pathlib.Path]:
    """Return the packages with Fuzz functions below a folder, except where Go would not look."""
    found: list[pathlib.Path] = []
    for parent, folders, names in walk(folder, NO_CODE | Foreign.VENDORED):
        folders[:] = [name for name in folders if not _is_skipped(parent / name)]
        files = (parent / name for name in names if name.endswith("_test.go"))
        if any(is_test_file(file) and functions_in(file) for file in files):
            found.append(parent)
    return sorted(found)


def _is_skipped(folder: pathlib.Path) -> bool:
    if folder.name == "testdata" or folder.name.startswith("_"):
        return True
    # `build` and `dist` are ordinary names for a Go package.
    return is_foreign(folder, Foreign.BUILT) and not any(folder.glob("*.go"))


def _has_other_code(path: pathlib.Path) -> bool:
    """Return whether a folder may hold fuzz targets in another language."""
    return any(any(path.rglob(pattern)) for pattern in ("*.py", "Cargo.toml", "*.c", "*.cc"))
