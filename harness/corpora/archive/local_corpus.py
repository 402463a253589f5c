"""Reads the corpora and corpus indexes of a state directory, and imports inputs into them."""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import os
import pathlib
import re
import stat
from collections.abc import Iterable, Iterator, Mapping

from fuzzfarm.harness.corpora.archive.pack import (
    CLAIMED_LETTER,
    INPUT_BYTES,
    UNKNOWN,
    WEIGHT,
    Key,
    PackedInput,
    is_folder,
    is_index_name,
)
from fuzzfarm.harness.corpora.archive.tombstones import is_redundant
from fuzzfarm.harness.corpora.corpus_claims import OLD_COUNT, Claims
from fuzzfarm.harness.corpora.seeds import too_big
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.corpus.corpus_backlog import read_plain
from fuzzfarm.harness.workers.protocol.corpus_index import CLAIMED, IDLE, PROTECTING, CorpusIndex
from fuzzfarm.targets.support.secrets import masking

_SHA256 = re.compile(r"[0-9a-f]{64}")


@dataclasses.dataclass(frozen=True, slots=True)
class InputFile:
    """The size and modification time of a corpus input."""

    size_bytes: int
    time_s: float
    """The Unix time at which the input was written."""


def keys(home: Home) -> list[Key]:
    """Return the sorted keys of the corpora that have a folder in the state directory."""
    targets = _folders(home.root / "corpus")
    found = (Key(target.name, check.name) for target in targets for check in _folders(target))
    return sorted(key for key in found if is_folder(key.target) and is_folder(key.check))


def _folders(path: pathlib.Path) -> list[pathlib.Path]:
    with contextlib.suppress(FileNotFoundError, NotADirectoryError):
        return [inner for inner in path.iterdir() if inner.is_dir() and inner.name[0] != "."]
    return []


def files(home: Home, key: Key) -> dict[str, InputFile]:
    """Return the inputs of a corpus by name, ignoring files not yet named by their SHA-256."""
    found: dict[str, InputFile] = {}
    with contextlib.suppress(FileNotFoundError), os.scandir(folder(home, key)) as entries:
        for entry in entries:
            if _SHA256.fullmatch(entry.name):
                with contextlib.suppress(FileNotFoundError):  # a run has just removed it
                    status = entry.stat(follow_symlinks=False)
                    if stat.S_ISREG(status.st_mode):
                        found[entry.name] = InputFile(status.st_size, status.st_mtime)
    return found


def folder(home: Home, key: Key) -> pathlib.Path:
    """Return the folder that contains the inputs of a corpus."""
    return home.corpus(key.target, key.check)


def claims(home: Home, key: Key) -> pathlib.Path:
    """Return the folder that contains the indexes of a corpus, one for each subject."""
    return folder(home, key).parent / ".claims" / key.check


def read_indexes(home: Home, key: Key) -> dict[str, Mapping[str, str]]:
    """Return the verdicts on the inputs of a corpus, by corpus index and then by input name."""
    with contextlib.suppress(FileNotFoundError):
        return {
            path.name: _verdicts(path)
            for path in claims(home, key).iterdir()
            if is_index_name(path.name) and not path.name.endswith(OLD_COUNT)
        }
    return {}


def _verdicts(path: pathlib.Path) -> Mapping[str, str]:
    index = CorpusIndex(path)
    index.news()
    return index.verdicts


def letters(indexes: Mapping[str, Mapping[str, str]], name: str) -> dict[str, str]:
    """Return each corpus index's verdict on one input, as the character that a pack stores."""
    return {
        index: verdicts[name] or CLAIMED_LETTER
        for index, verdicts in indexes.items()
        if name in verdicts
    }


def content(home: Home, key: Key, name: str) -> bytes | None:
    """Return an input's content, or None if it is missing, damaged or too large for a pack."""
    try:
        data = read_plain(os.fspath(folder(home, key) / name), INPUT_BYTES)
    except OSError:
        return None
    return data if data is not None and hashlib.sha256(data).hexdigest() == name else None


def objection(data: bytes, max_size_bytes: int | None = None) -> str:
    """Return why an input from or for another machine must not be shared, or "" if it may be."""
    if max_size_bytes is not None and len(data) > max_size_bytes:
        return too_big(len(data), max_size_bytes)
    found = masking.current().in_shared_input(data)
    return f"it contains the value of {found[0].variable}" if found else ""


def keep(path: pathlib.Path, data: bytes, time_s: float | None = None) -> bool:
    """Store an input at `path`, which is named by its SHA-256, and return whether it was new.

    If given, `time_s` is the Unix time at which the input was first written.
    """
    if path.exists():
        return False
    # This is `write_atomic` at half the cost, which matters for thousands of small files.
    parent, name = os.path.split(path)
    temporary = f"{parent}/.{name[:40]}.{os.urandom(6).hex()}.tmp"
    flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC
    try:
        descriptor = os.open(temporary, flags, 0o666)
    except FileNotFoundError:
        path.parent.mkdir(parents=True, exist_ok=True)
        descriptor = os.open(temporary, flags, 0o666)
    try:
        with os.fdopen(descriptor, "wb") as file:
            file.write(data)
        os.rename(temporary, path)  # noqa: PTH104 - pathlib is slower
    except BaseException:
        pathlib.Path(temporary).unlink(missing_ok=True)
        raise
    if time_s is not None:
        os.utime(path, (time_s, time_s))
    return True


class CorpusImporter:
    """An importer of inputs and their verdicts into a state directory. Call `close` at the end.

    Local measurements take precedence over imported ones, unless they call an input redundant that
    the other machine needs. That machine may have tested other code.
    """

    def __init__(self, home: Home) -> None:
        self._home = home
        self._indexes: dict[Key, dict[str, Mapping[str, str]]] = {}
        self._names: dict[Key, set[str]] = {}
        self._new_verdicts: dict[Key, dict[str, dict[str, str]]] = {}
        """The new verdicts as characters, by corpus, corpus index and input."""
        self.new = self.new_bytes = 0
        """The number and total size of the inputs that were new."""

    def has(self, key: Key, name: str) -> bool:
        """Return whether the input is already stored, or is known to add no coverage."""
        if key not in self._names:
            self._names[key] = set(files(self._home, key))
            self._indexes[key] = read_indexes(self._home, key)
        if name in self._names[key]:
            return True
        return is_redundant(letters(self._indexes[key], name))

    def take(self, item: PackedInput) -> None:
        """Store an input unless it is known, and merge its verdicts. Its hash must be verified."""
        known = self.has(item.key, item.name)
        is_needed = not set(item.verdicts.values()).isdisjoint(PROTECTING)
        if item.data is not None and (is_needed or not known):
            path = folder(self._home, item.key) / item.name
            if keep(path, item.data, item.time_s):
                self.new += 1
                self.new_bytes += len(item.data)
            self._names[item.key].add(item.name)
        for index, letter in item.verdicts.items():
            pending = self._new_verdicts.setdefault(item.key, {}).setdefault(index, {})
            own = self._indexes[item.key].get(index, {}).get(item.name)
            least = pending.get(item.name, UNKNOWN if own is None else CLAIMED_LETTER)
            is_open = not own or (own == IDLE and letter in PROTECTING)
            if is_open and WEIGHT[letter] > WEIGHT[least]:
                pending[item.name] = letter

    def close(self) -> None:
        """Write the new verdicts to the corpus indexes."""
        for key, by_index in self._new_verdicts.items():
            indexes = Claims(claims(self._home, key))
            indexes.prepare()
            with indexes.locked_if_free():
                for index, chars in by_index.items():
                    verdicts = {
                        name: CLAIMED if letter == CLAIMED_LETTER else letter
                        for name, letter in chars.items()
                    }
                    CorpusIndex(claims(self._home, key) / index).write(verdicts)
        self._new_verdicts.clear()


def items(home: Home, key: Key, names: Iterable[str]) -> Iterator[PackedInput]:
    """Yield the named inputs with their verdicts, skipping missing, damaged and oversized ones."""
    stored, indexes = files(home, key), read_indexes(home, key)
    for name in names:
        data = content(home, key, name) if name in stored else None
        if data is not None:
            yield PackedInput(key, name, data, int(stored[name].time_s), letters(indexes, name))
