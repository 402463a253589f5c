"""Divides the positional arguments of `fuzz replay` into inputs and a selection."""

from __future__ import annotations

import enum
import os
import pathlib
import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.jobs import input_files
from fuzzfarm.targets.discovery.hypothesis_files import has_tests, is_test
from fuzzfarm.targets.discovery.own_code import (
    Options,
    names_target,
    recognized,
    selection_of,
    selections_of,
)
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError

_CRASH: Final = re.compile(r"crash-.*|[0-9a-f]+")


class ReplayArguments(NamedTuple):
    """A crash ID or the paths of inputs, and the selection to run them on, if one was given."""

    inputs: tuple[str, ...]
    selection: str | None


class _Likeness(enum.IntEnum):
    """The strength of the evidence that an argument is a selection and not an input."""

    NONE = 0
    UNUSABLE_CODE = 1
    TESTS = 2
    CERTAIN = 3


def divided(words: Sequence[str]) -> ReplayArguments:
    """Return the inputs and the selection, which comes last unless the first word is clearly one.

    Raise FarmError if there are several paths but no selection.
    """
    first, last = words[0], words[-1]
    if len(words) == 1:
        return ReplayArguments((first,), None)
    if len(words) == 2 and not is_input(first) and may_be_crash(first):
        return ReplayArguments((first,), last)
    of_last = _likeness(last)
    if of_last < _Likeness.CERTAIN and _likeness(first) > of_last:  # libFuzzer's order
        return ReplayArguments(tuple(words[1:]), first)
    is_path = os.path.lexists(last) and not last.endswith(".py") and not names_target(last)
    if of_last is _Likeness.NONE and is_path and not _has_python_tests(pathlib.Path(last)):
        raise FarmError(
            f"{last} is no harness, function or test, so the inputs need a selection to run on, "
            f"e.g. fuzz replay {first} fuzz/fuzz_parse.py"
        )
    return ReplayArguments(tuple(words[:-1]), last)


def assigned(
    files: Sequence[pathlib.Path], text: str, options: Options, registry: Registry
) -> dict[str, list[pathlib.Path]]:
    """Return the files for each selection that the text stands for.

    There may be several only if each file lies in the folder of one of them, such as
    `testdata/fuzz/NAME` of a Go function. Otherwise raise FarmError.
    """
    texts = selections_of(text)
    owners: dict[pathlib.Path, str] = {}
    for one in texts if texts[1:] and not options else ():
        described = select([one], registry)[0].subject.described
        if described is not None and described.regressions:
            owners[pathlib.Path(described.regressions).resolve()] = one
    found: dict[str, list[pathlib.Path]] = {}
    for file in files:
        owner = owners.get(file.parent.resolve())
        if owner is None:
            data = input_files.read(files[0]).data
            return {selection_of(text, options=options, data=data): list(files)}
        found.setdefault(owner, []).append(file)
    return found


def may_be_crash(word: str) -> bool:
    """Return whether a word has the form of a crash ID, or of the start of one."""
    return _CRASH.fullmatch(word.strip().lower()) is not None


def is_input(word: str) -> bool:
    """Return whether a word is the path of an input or a folder of inputs."""
    return os.path.lexists(word) and not os.path.lexists(f"{word}/crash.json")


def _likeness(word: str) -> _Likeness:
    exists = os.path.lexists(word)
    if not exists and (":" in word or "@" in word or names_target(word)):
        return _Likeness.CERTAIN
    try:
        if recognized(word):
            return _Likeness.CERTAIN
    except FarmError:  # such as an executable without libFuzzer, which may also be an input
        return _Likeness.UNUSABLE_CODE
    path = pathlib.Path(word)
    is_suite = exists and (has_tests(path) if path.is_dir() else is_test(path))
    return _Likeness.TESTS if is_suite else _Likeness.NONE


def _has_python_tests(path: pathlib.Path) -> bool:
    """Return whether a folder has Python files, which may get Hypothesis through a helper."""
    return path.is_dir() and any(path.rglob("*.py"))
