"""Reads the arguments that a running harness passes to `atheris.Setup`, computed ones included."""

from __future__ import annotations

import pathlib
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from fuzzfarm.targets.frontends.pyharness.settings import HarnessSettings
from fuzzfarm.targets.toolkit import dictionaries, formats
from fuzzfarm.targets.toolkit.binaries import companions


class SetupFlags(NamedTuple):
    """The values for the fields of `Callback` with these names."""

    flags: Mapping[str, int]
    words: tuple[bytes, ...] | None
    unused: tuple[str, ...]


def read(arguments: Sequence[object], settings: HarnessSettings) -> SetupFlags:
    """Return the flags in effect. Raise FarmError if a value or the dictionary is invalid.

    The command line takes precedence over `arguments`, and they over the options file.
    """
    flags, words, unused = dict(settings.flags), None, []
    path, given = pathlib.Path(settings.path), settings.given
    for argument in map(str, arguments[1:]):
        name, has_value, value = argument[1:].partition("=")
        if argument in settings.arguments or argument.startswith("--"):
            continue
        if not argument.startswith("-"):
            seeds = {pathlib.Path(it).resolve() for it in settings.seeds}
            is_corpus = pathlib.Path(argument).is_dir()
            unused += [argument] * (is_corpus and pathlib.Path(argument).resolve() not in seeds)
        elif not has_value or name in given or name in companions.NEEDLESS_FLAGS:
            continue
        elif name == "dict":
            files = filter(pathlib.Path.is_file, (pathlib.Path(value), path.parent / value))
            if file := next(files, None):
                words = (*dictionaries.read(file), *formats.words_of(settings.format))
            else:
                unused.append(f"{argument}, which does not exist")
        elif name not in companions.FLAGS:
            unused.append(argument)
        elif name == "malloc_limit_mb":  # the sanitizer has read it before the harness runs
            unused += [argument] * (str(flags.get(name)) != value)
        else:
            flags[name] = companions.number(name, value, "atheris.Setup")
    return SetupFlags(flags, words, tuple(unused))
