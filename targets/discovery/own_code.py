"""Turns the names that users give to their own code, such as a path, into selections.

A path is recognized by its content. Text that is already a selection keeps its meaning.
"""

from __future__ import annotations

import os
import pathlib
import re
import shlex
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.discovery import harness_arguments
from fuzzfarm.targets.discovery.hypothesis_files import has_tests
from fuzzfarm.targets.discovery.patterns import is_path
from fuzzfarm.targets.discovery.registry import FRONTENDS, discover
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.user_code import split_options
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.references import load

Options = Mapping[str, Sequence[str]]
"""The options of a run that apply to the user's own code, by their names without dashes."""
Recognizer = Callable[[str, Options], Sequence[str]]
"""A function that returns the selections for a text, or none if the text is not of its kind."""

RECOGNIZERS: Final = (
    f"{FRONTENDS}.gofuzz.naming:recognize",
    f"{FRONTENDS}.libfuzzer.cargo_naming:recognize",
    f"{FRONTENDS}.api.naming:recognize",
    f"{FRONTENDS}.pyfunction.naming:recognize",
    f"{FRONTENDS}.pyharness.naming:recognize",
    f"{FRONTENDS}.libfuzzer.naming:recognize",
)
_PACKAGES: Final = f"{FRONTENDS}.pyfunction.package_names:recognize"
"""The recognizer for all that is nothing else, as a package may contain harnesses."""
_OWN: Final = re.compile(
    r"(?:pyharness|pyfunction|libfuzzer):[\w*]+@(?:file|name)://(.+?)(==[\w.!+-]+)?(#\d+)?"
)
_IN_FOLDER: Final = re.compile(r"(?:gofuzz:[\w*]+@package|libfuzzer:[\w*]+@cargo)://(.+?)()(#\d+)?")
"""A Go function or a cargo-fuzz target, which users write as `./FOLDER:NAME`."""


def selections_of(text: str, options: Options | None = None) -> tuple[str, ...]:
    """Return the selections that a command-line argument stands for."""
    if "://" in text or names_target(text):
        return (text,)
    found = recognized(text, options)
    found = found or tuple(load(_PACKAGES)(text, options or {}))
    if not found and (is_path(text) or pathlib.Path(text).is_dir()):
        return (suite_of(text),)
    if not found and "/" in text and not any(sign in text for sign in ":@"):
        raise FarmError(f"{text} does not exist: name a harness, a binary, a test or their folder")
    if found and pathlib.Path(text).is_dir() and has_tests(pathlib.Path(text)):
        return (*found, suite_of(text))
    return found or (text,)


def recognized(text: str, options: Options | None = None) -> tuple[str, ...]:
    """Return the selections for a harness, a folder of harnesses or a function, or else none."""
    found: list[str] = []
    for reference in RECOGNIZERS:
        recognize: Recognizer = load(reference)
        found += recognize(text, options or {})
        if found and ":" in text and not os.path.lexists(text):
            break  # the folder in `parser:FuzzParse` could also be read as a Python package
    return tuple(found)


def suite_of(text: str) -> str:
    """Return the selection for the Hypothesis tests that pytest collects from these arguments."""
    return f"pytest:tests@suite://{text}"


def selection_of(text: str, like: str = "", arguments: Sequence[str] = ()) -> str:
    """Return the one selection that an argument stands for. Raise FarmError if there are several.

    A harness or function gets the options of the selection `like`, such as its oracles.
    `arguments` replace those of a harness.
    """
    options = named_in(like)[1]
    options.pop("package", None)  # it belongs to the version, which `text` gives anew
    if arguments:
        options[harness_arguments.OPTION] = list(arguments)
    first, *others = selections_of(text, options)
    harness_arguments.require_use(arguments, [first])
    if others:
        names = ", ".join(map(short_form, (first, *others[:7])))
        raise FarmError(f"{text} matches {names}{' and more' * bool(others[7:])}: name one of them")
    return first


def named_in(selection: str) -> tuple[str, dict[str, list[str]]]:
    """Return the harness or function of a selection and its options, or "" and none."""
    found = _OWN.fullmatch(selection) or _IN_FOLDER.fullmatch(selection)
    return split_options(found[1]) if found else ("", {})


def short_form(selection: str) -> str:
    """Return a selection or a job's name as users write it, for display.

    >>> short_form("pyharness:atheris@file://fuzz/fuzz_x.py?max_len=64#2")
    'fuzz/fuzz_x.py -max_len=64 #2'
    >>> short_form("pyfunction:call@name://lib:loads?format=toml&package=lib==1.0")
    'lib:loads@lib==1.0 --format toml'
    >>> short_form("gofuzz:fuzz@package://parser?func=FuzzParse")
    './parser:FuzzParse'
    >>> short_form("resp:parse@redis-py")
    'resp:parse@redis-py'
    """
    found = _OWN.fullmatch(selection) or _IN_FOLDER.fullmatch(selection)
    if found is None:
        return re.sub(r"^(?:api(?::\w+)?@app|pytest:tests@suite)://", "", selection).replace(
            "@server://", "@"
        )
    from fuzzfarm.targets.toolkit.binaries.companions import FLAGS

    name, options = split_options(found[1])
    if front_ends.is_one_binary(selection) and "/" not in name:
        name = f"./{name}"
    if found.re is _IN_FOLDER:
        folder = name if name.startswith((".", "/")) else f"./{name}"
        name = ":".join((folder, *options.pop("func", ()), *options.pop("bin", ())))
    package = "".join(f"@{it}" for it in options.pop("package", ()))
    options.pop("in", None)  # the folder of a function follows from the path that was typed
    options.pop("methods", None)  # naming a class selects its methods
    arguments = options.pop(harness_arguments.OPTION, [])
    words = [shlex.quote(name + (package + found[2] if package and found[2] else ""))]
    for key, values in options.items():
        for value in map(shlex.quote, values):
            words.append(f"-{key}={value}" if key in FLAGS else f"--{key} {value}")
    words += ["--", shlex.join(arguments)] if arguments else []
    version = f"(version {found[2][2:]})" if found[2] and not package else ""
    return " ".join(filter(None, (*words, version, found[3])))


def names_target(text: str) -> bool:
    """Return whether the text begins with the name of a target, even of a broken one."""
    name = text.partition("@")[0].partition(":")[0].casefold()
    if "/" in name or "." in name:
        return False
    if not name or any(wildcard in name for wildcard in "*?["):
        return True
    registry = discover(names={name})
    return name in registry.found or any(name == broken.name for broken in registry.broken)
