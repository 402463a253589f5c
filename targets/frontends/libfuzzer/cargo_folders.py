"""Reads cargo-fuzz folders, whose `Cargo.toml` has `cargo-fuzz = true` in `[package.metadata]`."""

from __future__ import annotations

import dataclasses
import os
import pathlib
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.targets.support import bounded_files, settings_tables
from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.support.foreign_folders import USUAL, Foreign, walk

MANIFEST: Final = "Cargo.toml"
SANITIZERS: Final = ("auto", "address", "leak", "thread", "none")
_NOT_SEARCHED: Final = frozenset(("target", "corpus", "artifacts"))
"""The folders that cargo-fuzz writes."""


@dataclasses.dataclass(frozen=True, slots=True)
class Settings:
    """The settings in `[package.metadata.fuzzfarm]` of a cargo-fuzz folder."""

    features: tuple[str, ...] = ()
    default_features: bool = True
    sanitizer: str = "auto"
    """One of `SANITIZERS`. `auto` is AddressSanitizer if the toolchain has it, and else none."""


@dataclasses.dataclass(frozen=True, slots=True)
class Binary:
    """One fuzz target, which is a `[[bin]]` table of the manifest."""

    name: str
    source: pathlib.Path
    required_features: tuple[str, ...]


@dataclasses.dataclass(frozen=True, slots=True)
class Folder:
    """A cargo-fuzz folder. Its paths are absolute."""

    path: pathlib.Path
    package: str
    binaries: tuple[Binary, ...]
    settings: Settings
    uses_libafl: bool = False
    """Whether the manifest replaces libfuzzer-sys with LibAFL, whatever the features."""

    def binary(self, name: str) -> Binary | None:
        """Return the fuzz target with this name, if there is one."""
        return next((it for it in self.binaries if it.name == name), None)


def read(path: pathlib.Path) -> Folder | None:
    """Return the cargo-fuzz folder at `path`, or None if it is none.

    Raise FarmError if its manifest is invalid.
    """
    path = _absolute(path)
    if not os.path.isfile(path / MANIFEST):  # noqa: PTH113 - pathlib raises for a long name
        return None
    try:
        data = bounded_files.content(path / MANIFEST)
        if b"cargo-fuzz" not in data:
            return None
        manifest = bounded_files.toml_data(data.decode("utf-8-sig"))
    except OSError:
        return None
    except ValueError as error:
        raise FarmError(
            f"{path / MANIFEST} cannot be read: {one_line(error)}: fix the file"
        ) from error
    metadata = table_in(manifest, "package", "metadata")
    if metadata.get("cargo-fuzz") is not True:
        return None
    tables = manifest.get("bin")
    named = [it for it in tables if table_in(it).get("name")] if isinstance(tables, list) else []
    return Folder(
        path,
        str(table_in(manifest, "package").get("name", path.name)),
        tuple(sorted((_binary(path, it) for it in named), key=lambda it: it.name)),
        _settings(metadata.get("fuzzfarm", {}), path),
        _uses_libafl(table_in(manifest, "dependencies")),
    )


def below(start: pathlib.Path) -> Iterator[Folder]:
    """Yield the cargo-fuzz folders at or below a folder, except for those of vendored crates."""
    for path, folders, files in walk(start, USUAL | Foreign.VENDORED):
        folders[:] = [name for name in folders if name not in _NOT_SEARCHED]
        if MANIFEST in files and (folder := read(path)):
            yield folder


def around(path: pathlib.Path) -> Folder | None:
    """Return the cargo-fuzz folder that contains a file or folder, if there is one."""
    return next(filter(None, map(read, _absolute(path).parents)), None)


def table_in(document: object, *keys: str) -> dict[str, Any]:
    """Return a nested table of a TOML document, or an empty one if it is absent."""
    for key in keys:
        document = document.get(key) if isinstance(document, dict) else None
    return document if isinstance(document, dict) else {}


def _binary(folder: pathlib.Path, table: dict[str, Any]) -> Binary:
    name, features = str(table["name"]), table.get("required-features")
    usual = (f"src/bin/{name}.rs", f"src/bin/{name}/main.rs", "src/main.rs")
    source = table.get("path") or next((it for it in usual if (folder / it).is_file()), usual[0])
    required = tuple(map(str, features)) if isinstance(features, list) else ()
    return Binary(name, _absolute(folder / str(source)), required)


def _uses_libafl(dependencies: dict[str, Any]) -> bool:
    tables = {name: table_in(dependencies, name) for name in dependencies}
    crates = {str(it.get("package", name)): it for name, it in tables.items()}
    return "libafl_libfuzzer" in crates and not crates["libafl_libfuzzer"].get("optional")


def _settings(table: object, folder: pathlib.Path) -> Settings:
    where = f"{folder / MANIFEST}: [package.metadata.fuzzfarm]"
    settings = settings_tables.read(Settings, table, where, dashes=True)
    if settings.sanitizer not in SANITIZERS:
        raise FarmError(
            f"{where}: sanitizer = {settings.sanitizer!r} is unknown: use {', '.join(SANITIZERS)}"
        )
    return settings


def _absolute(path: pathlib.Path) -> pathlib.Path:
    return pathlib.Path(os.path.abspath(path))  # noqa: PTH100 - it keeps symbolic links
