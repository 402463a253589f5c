"""Applies the flags and corpus folders that users of libFuzzer give after a fuzz target."""

from __future__ import annotations

import hashlib
import os
import pathlib
import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.support.home import Home, write_atomic
from fuzzfarm.targets.discovery.own_code import selections_of, suite_of
from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.inventory.roles import is_collected
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.front_ends import CommonSettings

RUNS: Final = "runs"


class RunArguments(NamedTuple):
    """The positional arguments of a run, divided into selections and paths of inputs."""

    selections: tuple[str, ...]
    paths: tuple[pathlib.Path, ...]
    """The corpus folders and the input files."""


def divided(arguments: Sequence[str], *, is_replay: bool = False) -> RunArguments:
    """Separate the corpus folders and input files, which follow a fuzz target and are no code.

    With `is_replay`, they may follow any selection, such as a function.
    """
    first, *rest = arguments or [""]
    if not any(map(os.path.lexists, rest)) or not (is_replay or _is_one_target(first)):
        return RunArguments(tuple(arguments), ())
    selections, paths = [first], []
    for text in rest:
        path = pathlib.Path(text)
        if not os.path.lexists(text) or not _is_other(text) or _has_tests(path):
            selections.append(text)
        else:
            paths.append(path)
    return RunArguments(tuple(selections), tuple(paths))


def _is_one_target(text: str) -> bool:
    """Return whether a text is a fuzz target's file, or names a binary that is yet to be built."""
    if os.path.lexists(text):
        return os.path.isfile(text) and not _is_other(text)  # noqa: PTH113 - never raises
    if "://" in text:
        return False
    selection = selections_of(text)[0]
    front_end = front_ends.of(selection)
    return "@" in selection and front_end.is_compiled and front_end.takes_arguments


def _is_other(text: str) -> bool:
    """Return whether a path is neither a fuzz target nor a folder of fuzz targets."""
    first = selections_of(text)[0]
    return first in (text, suite_of(text)) or front_ends.is_of_package(first)


def _has_tests(path: pathlib.Path) -> bool:
    if not path.is_dir():
        return path.suffix == ".py"
    return any(map(is_collected, path.rglob("*.py")))


def runs_of(flags: Sequence[str]) -> int | None:
    """Return the last value of `-runs`, or None if there is no limit.

    Raise FarmError if it is invalid.
    """
    runs = None
    for name, value in map(_parts, flags):
        if name == RUNS and not re.fullmatch(r"-1|[0-9]{1,18}", value):
            raise FarmError(
                f"-runs={value} is invalid: give a number of executions, 0 to run only the corpus, "
                "or -1 for no limit"
            )
        if name == RUNS:
            runs = None if value == "-1" else int(value)
    return runs


def _parts(flag: str) -> tuple[str, str]:
    name, _, value = flag.lstrip("-").partition("=")
    return name, value


def _of_harnesses(flags: Sequence[str]) -> list[str]:
    """Return the flags that belong to a harness, and not to the run."""
    return [flag for flag in flags if _parts(flag)[0] != RUNS]


def options_of(flags: Sequence[str]) -> dict[str, list[str]]:
    """Return the values of `--libfuzzer` by flag. Raise FarmError if one is invalid."""
    if not (flags := _of_harnesses(flags)):
        return {}
    from fuzzfarm.targets.toolkit.binaries import companions

    options = {}
    for text in flags:
        name, value = _parts(text)
        if name not in companions.FLAGS:
            raise FarmError(
                f"--libfuzzer {text}: give NAME=VALUE for one of {RUNS}, "
                f"{', '.join(companions.FLAGS)}"
            )
        if name != "dict":
            companions.number(name, value, "command line")
        elif pathlib.Path(value).is_file():
            value = user_code.portable(pathlib.Path(value))
        else:
            raise FarmError(f"-dict={value}: there is no such file: name a libFuzzer dictionary")
        options[name] = [value]
    return options


def require_use(flags: Sequence[str], jobs: Sequence[Job]) -> None:
    """Raise FarmError if there are flags, but no job to which they apply."""
    flags = _of_harnesses(flags)
    subjects = (job.selected.subject.described for job in jobs)
    if flags and not any(
        it is not None and CommonSettings.of(it.settings).flags is not None for it in subjects
    ):
        raise FarmError(
            f"-{flags[0].lstrip('-')} applies only to a harness that is named by its path: "
            "leave it out, or name one, as in fuzz run fuzz/fuzz_parse.py"
        )


def write_back(home: Home, job: Job, folder: pathlib.Path) -> None:
    """Add a job's corpus to the user's folder, with libFuzzer's file names. Nothing is removed."""
    try:
        present = {_name(path.read_bytes()) for path in folder.rglob("*") if path.is_file()}
        for path in home.corpus(job.selected.found.name, job.corpus).glob("?" * 64):
            data = path.read_bytes()
            if _name(data) not in present:
                write_atomic(folder / _name(data), data)
    except OSError as error:
        raise FarmError(
            f"new inputs cannot be added to {folder}: {error.strerror}; they are in {home.root}. "
            "Use --seeds DIR for a folder that must only be read"
        ) from error


def _name(data: bytes) -> str:
    return hashlib.sha1(data, usedforsecurity=False).hexdigest()
