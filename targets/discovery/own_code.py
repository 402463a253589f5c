"""Turns the names that users give to their own code, such as a path, into selections.

A path is recognized by its content. Text that is already a selection keeps its meaning.
"""

from __future__ import annotations

import contextlib
import os
import pathlib
import re
import shlex
from collections.abc import Callable, Mapping, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.discovery import harness_arguments
from fuzzfarm.targets.discovery.hypothesis_files import has_tests
from fuzzfarm.targets.discovery.patterns import is_path
from fuzzfarm.targets.discovery.registry import FRONTENDS, discover
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.user_code import located, split_options, with_options
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.permissions import ISOLATE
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
_CHECK: Final = r"(?::[\w*-]+)?"
_NAMED: Final = rf"(?:pyharness|pyfunction|libfuzzer){_CHECK}@(?:file|name)://"
_FOLDER: Final = rf"(?:gofuzz{_CHECK}@package|libfuzzer{_CHECK}@cargo)://"
_OWN: Final = re.compile(rf"{_NAMED}(.+?)(==[\w.!+-]+)?(#\d+)?")
_IN_FOLDER: Final = re.compile(rf"{_FOLDER}(.+?)()(#\d+)?")
"""A Go function or a cargo-fuzz target, which users write as `./FOLDER:NAME`."""
_SUITE: Final = re.compile(rf"pytest{_CHECK}@suite://")
_APPLICATION: Final = re.compile(rf"api{_CHECK}@app://")
_ADAPTER: Final = re.compile(r"([\w:-]+)@code://([\w.:]+\?in=[^&#=]+)(#\d+)?")
"""The user's subject of a built-in target, in a folder from which it has to be imported."""
_CONFIGURED: Final = re.compile(r"@(?:server|cluster|code)://")
_INTERNAL: Final = f"(?:{_NAMED}|{_FOLDER}|{_SUITE.pattern}|{_APPLICATION.pattern})"
_IN_TEXT: Final = re.compile(
    rf"'({_INTERNAL}[^']+)'|\b({_INTERNAL}(?:[^\s`]*(?:\(\)|[^\s`,;:.()]))?)"
)
_COMMAND: Final = re.compile(r"(\bfuzz (?:run|replay|gate|coverage) (?:(?![:;] )[^`\n])*)")
PARAMETRIZED_TEST: Final = re.compile(r"[^\s@']+\.py::[\w:]+\[.*\]")
"""The ID of a test with parameters, which may contain spaces and quotes."""


class _Spelling(NamedTuple):
    """The argument and the options with which users select a job."""

    name: str
    options: dict[str, list[str]]


def selections_of(text: str, options: Options | None = None) -> tuple[str, ...]:
    """Return the selections that a command-line argument stands for."""
    if "://" in text or names_target(text):
        return (text,)
    found = recognized(text, options)
    found = found or with_isolation(load(_PACKAGES)(text, options or {}), options)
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
    return with_isolation(found, options)


def with_isolation(selections: Sequence[str], options: Options | None) -> tuple[str, ...]:
    """Return the selections with the option `isolated` if it is given, and if they take it.

    >>> with_isolation(["pyfunction:call@name://lib:f?format=sql", "resp"], {"isolated": ["yes"]})
    ('pyfunction:call@name://lib:f?format=sql&isolated=yes', 'resp')
    """

    def isolated(selection: str) -> str:
        found = _OWN.fullmatch(selection) or _IN_FOLDER.fullmatch(selection)
        if found is None or not (options and options.get(ISOLATE)):
            return selection
        name, own = split_options(found[1])
        argument = with_options(name, own | {ISOLATE: ["yes"]})
        return selection[: found.start(1)] + argument + selection[found.end(1) :]

    return tuple(map(isolated, selections))


def has_isolation(selection: str) -> bool:
    """Return whether a selection or a job's name has the option `isolated`."""
    return ISOLATE in named_in(selection)[1]


def suite_of(text: str) -> str:
    """Return the selection for the Hypothesis tests that pytest collects from these arguments."""
    return f"pytest:tests@suite://{text}"


def selection_of(
    text: str,
    like: str = "",
    arguments: Sequence[str] = (),
    *,
    options: Options | None = None,
    data: bytes | None = None,
) -> str:
    """Return the one selection that an argument stands for. Raise FarmError if there are several.

    A harness or function gets the options of the selection `like`, such as its oracles, unless
    `options` replace them. `arguments` replace those of a harness. If one name has several jobs, as
    a class may, `like` or the input `data` decides.
    """
    if PARAMETRIZED_TEST.fullmatch(text):
        return suite_of(shlex.quote(text))
    merged = {**named_in(like)[1], **(options or {})}
    merged.pop("package", None)  # it belongs to the version, which `text` gives anew
    if arguments:
        merged[harness_arguments.OPTION] = list(arguments)
    found = selections_of(text, merged)
    first, *others = _fitting(found, like, data) or found
    harness_arguments.require_use(arguments, [first])
    if others:
        shown = [first, *others[:7]]
        if len(set(map(short_form, shown))) == len(shown):
            shown = [short_form(selection) for selection in shown]
        more = " and more" if others[7:] else ""
        raise FarmError(f"{text} matches {', '.join(shown)}{more}: name one of them")
    return first


def _fitting(selections: Sequence[str], like: str, data: bytes | None) -> list[str]:
    """Return the selections that have the check of `like`, or else take inputs such as `data`."""
    if like or data is None or len(selections) == 1:
        return [text for text in selections if text.partition("@")[0] == like.partition("@")[0]]
    recognizing, of_bytes = [], []
    for text in selections:
        front_end = front_ends.of(text)
        check = text.partition(":")[2].partition("@")[0]
        if front_end.collects_tests:
            if ".py::" in (front_end.owning_test(data) or ""):
                recognizing.append(text)
        elif check not in (front_end.methods_check, front_end.package_check):
            of_bytes.append(text)
        elif front_end.input_source(data):
            recognizing.append(text)
    return recognizing or of_bytes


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
    name, options = _spelling(selection)
    found = _OWN.fullmatch(selection) or _IN_FOLDER.fullmatch(selection)
    if found is None:
        return shlex.quote(name) if name.endswith("()") else name
    words = [shlex.quote(name), *_option_words(options)]
    if found[2] and not name.endswith(found[2]):
        words.append(f"(version {found[2][2:]})")
    return " ".join(filter(None, (*words, found[3])))


def with_short_names(message: str) -> str:
    """Return a message with the short form of each internal name in it.

    A command stays as it is, because `command_form` gives it a full name only if it needs one.

    >>> with_short_names("pyfunction:package@name://shop: see wire:messages@server://mine")
    'shop: see wire:messages@mine'
    """
    names = {found[1] or found[2] for found in _IN_TEXT.finditer(message)}
    if len(set(map(short_form, names))) < len(names):
        return message  # only the full names distinguish these jobs
    parts = _COMMAND.split(message)
    for index in range(0, len(parts), 2):
        shortened = _IN_TEXT.sub(lambda found: short_form(found[1] or found[2]), parts[index])
        parts[index] = _CONFIGURED.sub("@", shortened)
    return "".join(parts)


def replay_form(selection: str, data: bytes) -> str:
    """Return the shell words with which `fuzz replay FILE` runs this input on exactly this job."""
    return command_form(
        [selection], lambda text, options: [selection_of(text, options=options, data=data)]
    )


def command_form(selections: Sequence[str], resolve: Recognizer) -> str:
    """Return the shell words with which a command selects exactly these jobs from here.

    `resolve` is the way in which the command reads an argument. The full names are the last resort,
    for example for two functions with different options. Further options may follow the words.
    """
    spellings = [_spelling(text) for text in selections]
    names = list(dict.fromkeys(spelling.name for spelling in spellings))
    merged = {key: values for spelling in spellings for key, values in spelling.options.items()}
    for options in ({}, merged):  # the project's settings may supply the options
        with contextlib.suppress(FarmError):
            resolved = {_comparable(text) for name in names for text in resolve(name, options)}
            if resolved == set(map(_comparable, selections)):
                return " ".join([shlex.join(names), *_option_words(options, is_last=False)])
    suites = [text for text in selections if _SUITE.match(text)]
    if not suites:
        return shlex.join(selections)
    words = [command_form([text for text in selections if text not in suites], resolve)]
    words += [shlex.join(["--pytest", _spelling(text).name]) for text in suites]
    return " ".join(words).strip()


def _comparable(selection: str) -> str:
    """Return a selection without the differences that `select` ignores."""
    return _CONFIGURED.sub("@", _APPLICATION.sub("api@app://", selection))


def _spelling(selection: str) -> _Spelling:
    if prefix := _SUITE.match(selection) or _APPLICATION.match(selection):
        return _Spelling(selection[prefix.end() :], {})
    found = _OWN.fullmatch(selection) or _IN_FOLDER.fullmatch(selection)
    if adapter := _ADAPTER.fullmatch(selection):
        code, options = split_options(adapter[2])
        if (by_path := _with_folder(code, options["in"])) != code:
            return _Spelling(f"{adapter[1]}@{by_path}{adapter[3] or ''}", {})
    if found is None:
        return _Spelling(_CONFIGURED.sub("@", selection), {})
    name, options = split_options(found[1])
    if front_ends.is_one_binary(selection) and "/" not in name:
        name = f"./{name}"
    if found.re is _IN_FOLDER:
        folder = name if name.startswith((".", "/")) else f"./{name}"
        name = ":".join((folder, *options.pop("func", ()), *options.pop("bin", ())))
    name = _with_folder(name, options.pop("in", []))
    options.pop("methods", None)  # naming a class selects its methods
    if (package := options.pop("package", None)) and found[2]:
        name += f"@{package[0]}{found[2]}"
    return _Spelling(name, options)


def _with_folder(name: str, folders: Sequence[str]) -> str:
    """Return a function or a package by its path, if it can only be imported from these folders."""
    module, colon, function = name.partition(":")
    for folder in folders:
        path = pathlib.PurePath(folder, *module.split("."))
        if folder in (".", "src") or path.is_absolute():  # reports must not show local paths
            continue
        for file in (f"{path}.py", f"{path}/__init__.py"):
            if os.path.lexists(located(file)):
                return f"{file}:{function}" if colon else file.removesuffix("/__init__.py")
    return name


def _option_words(options: Options, *, is_last: bool = True) -> list[str]:
    """Return options as shell words. Only the last words of a command can follow `--`."""
    if not options:
        return []
    from fuzzfarm.targets.toolkit.binaries.companions import FLAGS

    words, arguments = [], []
    for key, values in options.items():
        for value in map(shlex.quote, values):
            if key == harness_arguments.OPTION and is_last:
                arguments.append(value)
            elif key == ISOLATE:
                words.append(f"--{key}")
            else:
                words.append(f"-{key}={value}" if key in FLAGS else f"--{key} {value}")
    return [*words, "--", *arguments] if arguments else words


def names_target(text: str) -> bool:
    """Return whether the text begins with the name of a target, even of a broken one."""
    name = text.partition("@")[0].partition(":")[0].casefold()
    if "/" in name or "." in name:
        return False
    if not name or any(wildcard in name for wildcard in "*?["):
        return True
    registry = discover(names={name})
    return name in registry.found or any(name == broken.name for broken in registry.broken)
