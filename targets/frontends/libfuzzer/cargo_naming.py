"""Recognizes cargo-fuzz folders and their targets on the command line, and describes a target."""

from __future__ import annotations

import os
import pathlib
import re
from typing import Final

from fuzzfarm.targets.discovery import harness_arguments, harness_formats
from fuzzfarm.targets.discovery.own_code import Options
from fuzzfarm.targets.frontends.libfuzzer import cargo_folders
from fuzzfarm.targets.frontends.libfuzzer.cargo_folders import MANIFEST, Binary, Folder
from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.binaries import companions
from fuzzfarm.targets.toolkit.kinds import Described, Inputs, Subject

_NAME: Final = re.compile(r"[\w-]+")
Found = list[tuple[Folder, Binary]]


def recognize(text: str, options: Options) -> list[str]:
    """Return the selections for a folder, a manifest, or one target's source file or name."""
    flags = {name: options[name] for name in companions.FLAGS if options.get(name)}
    found = _at(pathlib.Path(text)) if os.path.lexists(text) else _named(text)
    arguments = (
        user_code.with_options(
            user_code.portable(folder.path),
            {
                **flags,
                **harness_arguments.options_for(binary.source, options),
                **harness_formats.options_for(
                    binary.source, options, harness_formats.Location(folder.path, binary.name)
                ),
                "bin": [binary.name],
            },
        )
        for folder, binary in found
    )
    return [f"libfuzzer:fuzz@cargo://{argument}" for argument in arguments]


def sources_in(start: pathlib.Path) -> list[pathlib.Path]:
    """Return the source files of the cargo-fuzz targets below a folder."""
    return list(dict.fromkeys(binary.source for _, binary in _below(start)))


def describe(argument: str) -> Subject:
    """Return the subject for `FOLDER?bin=NAME`. Raise FarmError if there is no such target."""
    name, options = user_code.split_options(argument)
    folder, binary = _required(name, options.get("bin", [""])[-1])
    given = companions.given_flags(options)
    if "dict" in given:
        given["dict"] = str(user_code.located(given["dict"]))
    found = companions.of(folder.path / binary.name, given, source=binary.source)
    next_to_source = binary.source.with_suffix(".dict")
    dictionary = found.dictionary or (next_to_source if next_to_source.is_file() else None)
    return Subject(
        adapter="fuzzfarm.targets.frontends.libfuzzer.elf:read",
        summary=f"the cargo-fuzz target {binary.name} in {name}",
        argument="FOLDER?bin=NAME",
        inputs=Inputs(
            user_code.corpus_name(binary.name, f"{name}/{binary.name}"),
            dictionary=str(dictionary) if dictionary else None,
            collect="fuzzfarm.targets.toolkit.binaries.companions:collect",
        ),
        described=Described(
            project=re.sub(r"[-_]fuzz$", "", folder.package),
            settings={
                "build": "fuzzfarm.targets.frontends.libfuzzer.cargo_build:prepare",
                "cargo_folder": str(folder.path),
                "bin": binary.name,
                "arguments": options.get(harness_arguments.OPTION, []),
                "format": harness_formats.chosen_in(options),
                **found.settings(),
            },
            limits=found.limits(),
            files=(str(binary.source),),
            identity=f"{name}/{binary.name}",
            source=str(binary.source),
        ),
    )


def _required(name: str, target: str) -> tuple[Folder, Binary]:
    folder = cargo_folders.read(user_code.located(name))
    if folder is None:
        raise FarmError(
            f"{name} is not a cargo-fuzz folder in {user_code.project_root()}: run this in its "
            "project"
        )
    binary = folder.binary(target)
    if binary is None:
        names = ", ".join(it.name for it in folder.binaries) or "none"
        raise FarmError(f"{name} has no fuzz target {target!r}: its targets are {names}")
    return folder, binary


def _at(path: pathlib.Path) -> Found:
    if path.name == MANIFEST:
        path = path.parent
    if path.is_dir():
        found = _below(path)
        if not found and cargo_folders.read(path):
            raise FarmError(
                f"{path / MANIFEST} has no [[bin]] table: add a target with `cargo fuzz add NAME`"
            )
        return found
    if path.suffix != ".rs":
        return []
    folder = cargo_folders.around(path)
    candidates = _of(folder) if folder else _below(user_code.project_root())
    found = [it for it in candidates if it[1].source.resolve() == path.resolve()]
    if not found:
        raise FarmError(
            f"{path} is not a cargo-fuzz target: name a file from a [[bin]] table of a Cargo.toml "
            "with `cargo-fuzz = true`, or the folder of that Cargo.toml"
        )
    return found


def _below(start: pathlib.Path) -> Found:
    """Return the targets of the folders below `start`, or else those with a source below it."""
    found = [it for folder in cargo_folders.below(start) for it in _of(folder)]
    if found or not (folder := cargo_folders.around(start)):
        return found
    return [it for it in _of(folder) if it[1].source.resolve().is_relative_to(start.resolve())]


def _named(text: str) -> Found:
    """Return the target `./FOLDER:NAME`, or those of the project whose name is the text."""
    path, colon, name = text.rpartition(":")
    if colon:
        folder = cargo_folders.read(pathlib.Path(path)) if "/" in path or path == "." else None
        return [_required(user_code.portable(folder.path), name)] if folder else []
    root = user_code.project_root()
    markers = (MANIFEST, *user_code.ROOT_MARKERS)
    if not _NAME.fullmatch(text) or not any((root / name).exists() for name in markers):
        return []
    for start in (pathlib.Path.cwd(), root):
        if found := [it for it in _below(start) if it[1].name == text]:
            return found
    return []


def _of(folder: Folder) -> Found:
    return [(folder, binary) for binary in folder.binaries]
