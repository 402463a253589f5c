"""Finds the source file that a report names, also if the program was built somewhere else."""

from __future__ import annotations

import collections
import functools
import itertools
import operator
import os
import pathlib
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.failures.sources.statements import language_of
from fuzzfarm.targets.support.foreign_folders import NO_CODE, Foreign, is_cache, walk
from fuzzfarm.targets.support.project_folders import up_to_root

MAX_FOLDERS: Final = 5000
"""The number of folders of the project that are searched."""
MAX_BYTES: Final = 16 << 20
"""The size of the largest source file that is read."""
MAX_PHRASE_BYTES: Final = 8 << 20
"""The amount of source code that is searched for the wording of messages."""
_SKIPPED: Final = NO_CODE | Foreign.VENDORED | Foreign.SAMPLES
_STRING: Final = re.compile(r'"((?:[^"\\\n]|\\.)*)"')
_WORD: Final = re.compile(r"%[-+# 0-9.*\[\]]*[a-zA-Z]|\\.|[A-Za-z][A-Za-z'_-]*|\S*\d\S*")


def namesakes(file: str) -> list[str]:
    """Return the project's files with the same name, those with the most similar path first."""
    wanted = file.split("/")[::-1]

    def distance(path: str) -> tuple[int, int]:
        are_equal = map(operator.eq, wanted, reversed(path.split("/")))
        return -sum(itertools.takewhile(bool, are_equal)), len(path)

    return sorted(_index(_root()).get(wanted[0], ()), key=distance)


def text_of(path: str) -> str:
    """Return the text of a source file, or "" if it cannot be read.

    A report can name any file, so only regular files with the suffix of a language are read.
    """
    file = pathlib.Path(path)
    try:
        if not language_of(path) or not file.is_file() or file.stat().st_size > MAX_BYTES:
            return ""
        return _text(file, file.stat().st_mtime_ns)
    except (OSError, ValueError):
        return ""


@functools.lru_cache(maxsize=16)
def _text(file: pathlib.Path, _modified_ns: int) -> str:
    return file.read_text("utf-8", "replace")


def written_words(message: str, suffix: str) -> list[str]:
    """Return the words of a message that come from the project's string literals.

    The other words may be input. A word counts if a literal has it next to the same neighbour.
    """
    words = _WORD.findall(re.sub(rf"{_STRING.pattern}|'[^' ]*'|`[^`]*`", " 0 ", message))
    pairs = _word_pairs(_root(), suffix)
    return [
        word
        for before, word, after in zip(["", *words], words, [*words[1:], ""], strict=False)
        if word[0].isalpha() and ((before, word) in pairs or (word, after) in pairs)
    ]


@functools.lru_cache(maxsize=2)
def _word_pairs(root: str, suffix: str) -> frozenset[tuple[str, str]]:
    """Return the neighbouring words in string literals. Tests are left out: they quote inputs."""
    pairs, size = set[tuple[str, str]](), 0
    for name, paths in sorted(_index(root).items()):
        for path in paths if name.endswith(suffix) and not name.endswith(f"_test{suffix}") else ():
            size += len(text := text_of(path))
            for literal in _STRING.findall(text) if size < MAX_PHRASE_BYTES else ():
                pairs.update(itertools.pairwise(_WORD.findall(literal)))
    return frozenset(pairs)


def _root() -> str:
    try:
        return up_to_root(str(pathlib.Path.cwd()))[-1]
    except OSError:  # the code under test has removed the working directory
        return os.devnull


@functools.lru_cache(maxsize=2)
def _index(root: str) -> Mapping[str, Sequence[str]]:
    """Return the real paths of the project's source files by their names."""
    found = collections.defaultdict[str, dict[str, None]](dict)
    for folder, names in itertools.islice(_folders(root), MAX_FOLDERS):
        for name in filter(language_of, names):
            found[name][os.path.realpath(f"{folder}/{name}")] = None
    return {name: list(paths) for name, paths in found.items()}


def _folders(root: str) -> Iterator[tuple[str, list[str]]]:
    """Yield each folder with its files, the shallow ones first."""
    waiting = collections.deque([root])
    while waiting:
        folder = waiting.popleft()
        path, below, names = next(walk(pathlib.Path(folder), _SKIPPED), (None, [], []))
        if path is None or is_cache(path):
            continue
        yield folder, names
        for name in below:
            # A worker's folder consists of links to the entries of the project.
            if folder == root or not (path / name).is_symlink():
                waiting.append(str(path / name))
