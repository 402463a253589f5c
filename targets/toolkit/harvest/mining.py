"""Chooses the seeds of a subject from the files of its project.

The limits count bytes and files, not seconds, so that every machine gets the same seeds.
"""

from __future__ import annotations

import collections
import contextlib
import hashlib
import importlib.metadata
import itertools
import os
import pathlib
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.targets.support.secrets.secret_detector import is_secret_file, kind_in
from fuzzfarm.targets.support.source import trees
from fuzzfarm.targets.toolkit.harvest import Clues, folders, other_literals, python_literals
from fuzzfarm.targets.toolkit.harvest.files import Files, text_in
from fuzzfarm.targets.toolkit.harvest.python_literals import MOST_BYTES, Found, Rank

MOST_SEEDS: Final = 400
QUOTAS: Final = {Rank.ARGUMENT: 250, Rank.NEARBY: 80, Rank.FILE: 80, Rank.OTHER: 120}
"""The number of seeds of each rank that come before the rest of any rank."""
MOST_SAMPLES, SAMPLE_BYTES, ALL_SAMPLES_BYTES = 48, 1 << 17, 1 << 20
"""The number of larger data files that become seeds, the size of one, and that of all."""
MOST_READ: Final = 600
"""The number of files of each kind that are searched for the function's name."""
MOST_PARSED_BYTES: Final = 500_000
"""The amount of text of each kind that is parsed. It takes up to half a second."""
MOST_LEXED_BYTES: Final = 300_000
"""The amount of text that is read from tests in other languages. One file gets at most a third."""
_WORDS: Final = re.compile(rb"[A-Za-z_ ]+")
_HARNESS: Final = re.compile(r"LLVMFuzzerTestOneInput|fuzz_target!|atheris\.Setup")
_RUST_TESTS: Final = re.compile(r"#\[cfg\(.*\btest\b.*\]\s*(?:pub )?mod \w+ *\{|#\[[\w:]*test\b")


class Miner:
    """Reads the files of a project for one subject, and records which ones it has read."""

    def __init__(self, files: Files, clues: Clues, scale: int) -> None:
        self.files, self.clues, self.scale = files, clues, scale
        names = [name for name in clues.qualname.split(".") if not name.startswith("__")]
        self.qualname = ".".join(names[-2:]) or clues.qualname
        self.function = self.qualname.rpartition(".")[2]
        self.read: list[pathlib.Path] = []
        near = pathlib.Path(clues.near)
        self._around = [f"{folder}/" for folder in (near, *near.parents)]
        used = tuple(f"{folder}/" for folder in clues.used)
        data = [file for file in files.data if not str(file).startswith(used)]
        if clues.harness:
            sources = (
                *files.scripts,
                *files.code,
                *files.tests,
                *files.other_tests,
                *files.other_code,
            )
            data = folders.without_those_of_others(data, clues.harness, sources)
        self.data = self._readable(data, SAMPLE_BYTES)

    def seeds(self) -> list[bytes]:
        """Return the seeds, best first."""
        ranked: dict[Rank, dict[bytes, None]] = collections.defaultdict(dict)
        for rank, value in self._values():
            if 0 < len(data := python_literals.as_bytes(value)) <= MOST_BYTES:
                ranked[rank][data] = None
        first, rest = list[bytes](), list[bytes]()
        for rank, quota in QUOTAS.items():
            order = [*ranked[rank]]
            if rank is not Rank.FILE:
                # The hash spreads the choice over all tests. Plain words are mostly names.
                order.sort(key=lambda it: (bool(_WORDS.fullmatch(it)), _hash(it)))
            first += order[: quota * self.scale]
            rest += order[quota * self.scale :]
        harmless = (data for data in dict.fromkeys(first + rest) if not kind_in(data, wary=True))
        return list(itertools.islice(harmless, MOST_SEEDS * self.scale))

    def samples(self) -> list[bytes]:
        """Return data files that are too large for `seeds`: the smallest few of each suffix."""
        kinds: dict[str, list[pathlib.Path]] = collections.defaultdict(list)
        for file in sorted(self.data, key=_size):
            kinds[file.suffix.lower()] += [file] * (_size(file) > MOST_BYTES)
        rounds = itertools.zip_longest(*(kinds[it] for it in sorted(kinds)))
        found, left = [], ALL_SAMPLES_BYTES
        for file in itertools.islice(filter(None, itertools.chain(*rounds)), MOST_SAMPLES):
            with contextlib.suppress(OSError):
                if len(data := file.read_bytes()) <= left and not kind_in(data, wary=True):
                    found.append(data)
                    left -= len(data)
        return found

    def _values(self) -> Found:
        for text in self._texts(self.files.tests, self.clues.modules or ("",)):
            if not _HARNESS.search(text) and (tree := trees.parsed(text)):
                yield from python_literals.in_code(tree, self.qualname)
        if self.clues.modules:
            for text in self._texts(self.files.code, (">>>",)):
                if tree := trees.parsed(text):
                    yield from python_literals.in_docstrings(tree, self.qualname)
            documents = self._texts(self.files.documents, self.clues.modules)
            for text in (readme_of(self.clues.package), *documents):
                yield from python_literals.in_prose(text[:MOST_PARSED_BYTES], self.qualname)
        yield from self._in_other_languages()
        yield from ((Rank.FILE, data) for data in self._small_files())

    def _texts(self, files: list[pathlib.Path], marks: Sequence[str]) -> Iterator[str]:
        """Yield the texts that name the function, and then those that contain a mark."""
        texts = [text_in(file) for file in self._readable(files, MOST_PARSED_BYTES)]
        call = re.compile(rf"{re.escape(self.function)}\b")
        texts = [it for it in texts if any(mark in it for mark in marks) or call.search(it)]
        left = MOST_PARSED_BYTES
        for text in sorted(texts, key=lambda text: -text.count(f"{self.function}(")):
            if len(text) <= left:
                left -= len(text)
                yield text

    def _in_other_languages(self) -> Found:
        left = MOST_LEXED_BYTES
        rust = {file for file in self.files.other_code if file.suffix == ".rs"}
        for file in self._readable([*self.files.other_tests, *sorted(rust)], 4 * MOST_PARSED_BYTES):
            text = text_in(file)
            if file in rust:
                start = _RUST_TESTS.search(text)
                text = text[start.start() :] if start else ""
            if text and not _HARNESS.search(text):
                text = text[: min(left, MOST_LEXED_BYTES // 3)]
                left -= len(text)
                rank = Rank.NEARBY if self._closeness(file)[0] else Rank.OTHER
                yield from ((rank, data) for data in other_literals.in_source(text, file.suffix))
            if not left:
                return

    def _small_files(self) -> Iterator[bytes]:
        """Yield small data files, preferring those whose suffix is a word of the subject."""
        files = [file for file in self.data if _size(file) <= MOST_BYTES]
        seen = collections.Counter[str]()

        def rank(file: pathlib.Path) -> tuple[bool, bool]:
            seen[file.suffix] += 1  # a few files of each kind come before the rest of any kind
            return file.suffix[1:] not in self.clues.words, seen[file.suffix] > 3

        for file in sorted(files, key=rank)[: MOST_SEEDS * self.scale]:
            with contextlib.suppress(OSError):
                yield file.read_bytes()

    def _closeness(self, file: pathlib.Path) -> tuple[int, int]:
        """Return the subject's words in the end of a path, and the folders that both share."""
        tail = "/".join(file.parts[-2:]).lower()
        shared = sum(str(file).startswith(folder) for folder in self._around)
        return sum(word in tail for word in self.clues.words), shared

    def _readable(self, files: Iterable[pathlib.Path], most_bytes: int) -> list[pathlib.Path]:
        def order(file: pathlib.Path) -> tuple[int, bytes]:
            return -sum(self._closeness(file)), _hash(os.fsencode("/".join(file.parts[-2:])))

        allowed = (it for it in sorted(files, key=order) if not is_secret_file(str(it), wary=True))
        chosen = list(itertools.islice(allowed, MOST_READ * self.scale))
        self.read += chosen
        return [file for file in chosen if 0 < _size(file) <= most_bytes]


def readme_of(package: str | None) -> str:
    """Return the description in the metadata of an installed distribution, or ""."""
    try:
        text = importlib.metadata.distribution(package).read_text("METADATA") if package else ""
    except (importlib.metadata.PackageNotFoundError, OSError, ValueError):
        return ""
    return (text or "").partition("\n\n")[2]


def _hash(data: bytes) -> bytes:
    return hashlib.sha256(data).digest()


def _size(file: pathlib.Path) -> int:
    try:
        return file.stat().st_size
    except OSError:
        return 0
