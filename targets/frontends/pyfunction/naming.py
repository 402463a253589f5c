"""Recognizes MODULE:FUNCTION on the command line, and turns it into a selection."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.discovery.own_code import Options
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.frontends.pyfunction import METHODS, example_calls, names
from fuzzfarm.targets.frontends.pyfunction.definitions import Sources
from fuzzfarm.targets.frontends.pyfunction.names import Name
from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.source import locating
from fuzzfarm.targets.support.spelling import did_you_mean
from fuzzfarm.targets.toolkit import formats, injection
from fuzzfarm.targets.toolkit.references import is_dotted

FOLDER: Final = "in"
"""The option of a selection that names a further folder to import from."""
PACKAGE: Final = "package"
"""The option of a selection that names the distribution whose release is pinned."""


def recognize(text: str, options: Options) -> list[str]:
    """Return the selections for the text, or none if it is something else.

    Raise FarmError if it names a function that does not exist, or if an option is invalid.
    """
    name = names.parse(text)
    if name is None:
        _reject_malformed_pin(text)
        return []
    if _is_misspelled_target(name):
        return []
    folders: list[str] = []
    name = located(name, folders)
    kept = {key: list(options.get(key, ())) for key in ("root", "no-detect")}
    injection.limits_of(kept)  # here, the caller still knows where a wrong value comes from
    kept |= {key: exception_names(key, options.get(key, ())) for key in ("allow", "only-allow")}
    kept["format"] = [formats.named(it) for it in options.get("format", ())]
    for key in ("inverse", "same-as"):
        kept[key] = [str(_partner(key, it, name, folders)) for it in options.get(key, ())]
    kept |= {FOLDER: folders, PACKAGE: [name.package] if name.package else []}
    search = locating.search_folders(folders)
    module = locating.find(name.module, search)
    is_typed = module is not None and Sources(search).takes_values(module, name.qualname)
    is_typed = is_typed or (
        module is not None
        and not kept["format"]
        and example_calls.pass_values(module, name.qualname, search)
    )
    if is_typed and kept["format"]:
        raise FarmError(
            f"--format generates text or bytes, but the type hints of {name} ask for other "
            "values: leave out --format"
        )
    argument = user_code.with_options(name.unpinned, kept)
    pin = f"=={name.version}" if name.version else ""
    alone = f"pyfunction:{'typed' if is_typed else 'call'}@name://{argument}{pin}"
    is_about_input = any(kept[key] for key in ("format", "inverse", "same-as"))
    if module is None or is_about_input or not Sources(search).has_methods(module, name.qualname):
        return [alone]
    argument = user_code.with_options(name.unpinned, kept | {METHODS: ["all"]})
    mixed = f"pyfunction:{METHODS}@name://{argument}{pin}"
    return [alone, mixed] if Sources(search).takes_input(module, name.qualname) else [mixed]


def _reject_malformed_pin(text: str) -> None:
    function, at, _ = text.partition("@")
    name = names.parse(function) if at else None
    if name is not None and _exists(name.module):
        raise FarmError(f"{text!r}: write a release as {function}@PACKAGE==VERSION")


def _exists(module: str) -> bool:
    return locating.find(module, (*_working_folders(), *locating.search_folders())) is not None


def _working_folders() -> tuple[str, ...]:
    return str(pathlib.Path.cwd()), str(pathlib.Path.cwd() / "src")


def _is_misspelled_target(name: Name) -> bool:
    """Return whether the name is more likely `TARGET:CHECK`, for which selecting has a message."""
    if "." in name.unpinned or _exists(name.module):
        return False
    if names.canonical(name.module) in name.package:
        return False
    found = discover().found
    similar = [it for it in found if did_you_mean(name.module.casefold(), [it], 0.7)]
    return any(did_you_mean(name.qualname, found[it].target.checks) for it in similar)


def located(name: Name, folders: list[str], *, may_be_target: bool = True) -> Name:
    """Return the name with a module in place of a file, and add the folder that it needs, if any.

    Raise FarmError if there is no such module, or if it certainly lacks the function.
    """
    candidates = _working_folders()
    path = pathlib.Path(name.module)
    if name.module.endswith(".py") and (path.is_file() or not _exists(name.module)):
        if not path.is_file():
            hint = did_you_mean(str(path), map(str, path.parent.glob("*.py")))
            raise FarmError(f"{name}: there is no file {path}: {hint or 'correct the path'}")
        module_name, folder = locating.module_of_file(path)
        name, candidates = dataclasses.replace(name, module=module_name), (str(folder),)
    if name.module == "os.path":  # an alias, which has no file
        name = dataclasses.replace(name, module=os.path.__name__)
    usual = locating.search_folders(folders)
    module = locating.find(name.module, (*candidates, *usual))
    if name.pin and not (module and locating.is_loose(module)):
        return name  # only the worker sees the code of that version
    if module is None:
        raise _unknown_module(name, (*candidates, *usual), may_be_target)
    if module != locating.find(name.module, usual):
        folders.insert(0, user_code.portable(pathlib.Path(module.folder)))
    known = Sources((*candidates, *usual)).names(module)
    first = name.qualname.partition(".")[0]
    is_submodule = locating.find(f"{name.module}.{first}", (*candidates, *usual)) is not None
    if known is not None and first not in known and not (is_submodule or name.pin):
        raise names.unknown_function(name, name.module, first, known)
    return name


def _unknown_module(name: Name, folders: Sequence[str], may_be_target: bool) -> FarmError:
    parts = name.module.split(".")
    prefixes = (".".join(parts[: length + 1]) for length in range(len(parts)))
    missing = next(it for it in prefixes if locating.find(it, folders) is None)
    known = locating.names_near(missing, folders)
    if "." in missing:
        hint = did_you_mean(missing, known, 0.8) or "correct the name"
        return FarmError(f"unknown module {missing!r}: {hint}")
    install = f"install its package, or name a release as {name}@PACKAGE==VERSION"
    if not may_be_target:
        install = "install its package, or name its file, as in src/parser.py:parse"
    if len(parts) > 1 or not may_be_target:
        hint = did_you_mean(missing, known, 0.75) or install
        return FarmError(f"unknown module {missing!r}: {hint}")
    hint = did_you_mean(missing, (*known, *discover().found), 0.75)
    return FarmError(
        f"unknown target {missing!r}, and no module has that name: "
        + (hint or f"'fuzz list' shows the targets; for a module, {install}")
    )


def _partner(option: str, text: str, function: Name, folders: list[str]) -> Name:
    """Return the function that `--inverse` or `--same-as` names. The module may be left out."""
    whole = f"{function.module}:{text}" if is_dotted(text.partition("@")[0]) else text
    name = names.counterpart(whole, f"--{option} ")
    if option == "inverse" and name.pin:
        raise FarmError(f"--inverse {text}: it runs in the function's environment: remove the pin")
    if function.version and not name.module.endswith(".py"):
        return name  # it may exist only in the pinned environment
    try:
        return located(name, folders)
    except FarmError as error:
        raise FarmError(f"--{option} {text}: {error}") from None


def exception_names(option: str, texts: Sequence[str]) -> list[str]:
    """Return the class names in the values of `--allow` or `--only-allow`."""
    found = {re.sub("::?", ".", name.strip()) for text in texts for name in text.split(",")}
    for name in found:
        if not is_dotted(name):
            raise FarmError(
                f"--{option} {name!r}: name an exception class, such as ValueError or mylib.Error"
            )
    return sorted(found)
