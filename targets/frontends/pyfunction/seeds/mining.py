"""Chooses the seeds of a function from the files of its package.

The limits count bytes and files, not seconds, so that every machine gets the same seeds.
"""

from __future__ import annotations

import collections
import contextlib
import hashlib
import importlib.metadata
import itertools
import pathlib
import re
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.seeds import literals
from fuzzfarm.targets.frontends.pyfunction.seeds.files import Files, text_in
from fuzzfarm.targets.frontends.pyfunction.seeds.literals import MOST_BYTES, Found, Rank
from fuzzfarm.targets.support.secrets.secret_detector import is_secret_file, kind_in
from fuzzfarm.targets.support.source import trees

MOST_SEEDS: Final = 400
QUOTAS: Final = {Rank.ARGUMENT: 250, Rank.NEARBY: 80, Rank.FILE: 80, Rank.OTHER: 120}
"""The maximum number of seeds of each rank."""
MOST_SAMPLES, SAMPLE_BYTES, ALL_SAMPLES_BYTES = 48, 1 << 17, 1 << 20
"""The number of larger data files that become seeds, the size of one, and that of all."""
MOST_READ: Final = 600
"""The number of files of each kind that are searched for the function's name."""
MOST_PARSED_BYTES: Final = 500_000
"""The amount of text of each kind that is parsed. It takes up to half a second."""


class Miner:
    """Reads the files of a package for one function, and records which ones it has read."""

    def __init__(self, files: Files, module: str, qualname: str) -> None:
        self.files, self.module = files, module
        names = [name for name in qualname.split(".") if not name.startswith("__")]
        self.qualname = ".".join(names[-2:]) or qualname
        self.function = self.qualname.rpartition(".")[2]
        self.words = set(re.findall(r"[a-z0-9]{3,}", f"{module}.{qualname}".lower()))
        self.read: list[pathlib.Path] = []

    def seeds(self, package: str | None) -> list[bytes]:
        """Return the seeds, best first. `package` is the name of the distribution."""
        ranked: dict[Rank, set[bytes]] = collections.defaultdict(set)
        for rank, value in self._values(package):
            if 0 < len(data := literals.as_bytes(value)) <= MOST_BYTES:
                ranked[rank].add(data)
        chosen: dict[bytes, None] = {}
        for rank, quota in QUOTAS.items():
            # The hash spreads the choice over all tests. Plain words are mostly names of options.
            order = sorted(ranked[rank] - chosen.keys(), key=lambda it: (it.isalpha(), _hash(it)))
            harmless = (data for data in order if not kind_in(data, wary=True))
            chosen |= {data: None for _, data in zip(range(quota), harmless, strict=False)}
        return list(chosen)[:MOST_SEEDS]

    def samples(self) -> list[bytes]:
        """Return data files that are too large for `seeds`: the smallest few of each suffix."""
        kinds: dict[str, list[pathlib.Path]] = collections.defaultdict(list)
        for file in sorted(self._readable(self.files.data, SAMPLE_BYTES), key=_size):
            kinds[file.suffix.lower()] += [file] * (_size(file) > MOST_BYTES)
        rounds = itertools.zip_longest(*(kinds[it] for it in sorted(kinds)))
        found, left = [], ALL_SAMPLES_BYTES
        for file in itertools.islice(filter(None, itertools.chain(*rounds)), MOST_SAMPLES):
            with contextlib.suppress(OSError):
                if len(data := file.read_bytes()) <= left and not kind_in(data, wary=True):
                    found.append(data)
                    left -= len(data)
        return found

    def _values(self, package: str | None) -> Found:
        top = self.module.partition(".")[0]
        for text in self._texts(self.files.tests, top):
            if tree := trees.parsed(text):
                yield from literals.in_code(tree, self.qualname)
        for text in self._texts(self.files.code, ">>>"):
            if tree := trees.parsed(text):
                yield from literals.in_docstrings(tree, self.qualname)
        for text in (readme_of(package), *self._texts(self.files.documents, top)):
            yield from literals.in_prose(text[:MOST_PARSED_BYTES], self.qualname)
        yield from ((Rank.FILE, data) for data in self._data())

    def _texts(self, files: list[pathlib.Path], mark: str) -> Iterator[str]:
        """Yield the texts that name the function, and then those that contain `mark`."""
        texts = [text_in(file) for file in self._readable(files, MOST_PARSED_BYTES)]
        call = re.compile(rf"{re.escape(self.function)}\b")
        texts = [text for text in texts if mark in text or call.search(text)]
        left = MOST_PARSED_BYTES
        for text in sorted(texts, key=lambda text: -text.count(f"{self.function}(")):
            if len(text) <= left:
                left -= len(text)
                yield text

    def _data(self) -> Iterator[bytes]:
        """Yield small data files, preferring those whose path resembles the function's name."""
        files = self._readable(self.files.data, MOST_BYTES)
        common = collections.Counter(file.suffix for file in files)
        seen = collections.Counter[str]()

        def rank(file: pathlib.Path) -> tuple[bool, bool, int]:
            seen[file.suffix] += 1  # a few files of each kind come before the rest of any kind
            return file.suffix[1:] not in self.words, seen[file.suffix] > 3, -common[file.suffix]

        files.sort(key=rank)
        for file in files[: QUOTAS[Rank.FILE]]:
            try:
                yield file.read_bytes()
            except OSError:
                continue

    def _readable(self, files: Iterable[pathlib.Path], most_bytes: int) -> list[pathlib.Path]:
        def order(file: pathlib.Path) -> tuple[int, bytes]:
            tail = "/".join(file.parts[-2:]).lower()
            return -sum(word in tail for word in self.words), _hash(literals.as_bytes(tail))

        allowed = sorted((it for it in files if not is_secret_file(str(it), wary=True)), key=order)
        self.read += allowed[:MOST_READ]
        return [file for file in allowed[:MOST_READ] if 0 < _size(file) <= most_bytes]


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
