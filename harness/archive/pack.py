"""A pack: many inputs in one immutable object, with an index of them before. Pure.

It begins with `HEAD`: a mark, the version of the format and the size of the index. The index is
packed JSON, the inputs behind it are one packed stream, in the order of the index. Whoever reads
one trusts nothing: names must be hashes that fit, sizes are bounded, none of it becomes a path
before `_read_part` has checked it.
"""

from __future__ import annotations

import dataclasses
import hashlib
import json
import re
import secrets
import struct
import zlib
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

VERSION: Final = 1
"""Version of the format. Fields may be added to the index within one; older ones are read."""
MARK: Final = b"FUZZPACK"
HEAD: Final = struct.Struct(">8sII")
"""`MARK`, the version, and the size of the packed index in bytes."""
INPUT_BYTES: Final = 16 << 20
"""Size of the largest input."""
PACK_BYTES: Final = 16 << 20
"""A pack is closed once its inputs have so many bytes, unpacked."""
PACK_INPUTS: Final = 50_000
"""Number of inputs after which it is closed as well."""
INDEX_BYTES: Final = 64 << 20
"""Size of the largest index, unpacked."""
MOST_BYTES: Final = 2 * (PACK_BYTES + INPUT_BYTES)
"""Size of the largest object that is read at all."""
PIECE_BYTES: Final = 1 << 16
"""Bytes of a pack that are unpacked at a time."""
ELSEWHERE: Final = -1
"""Size of an input that is in another pack: only what subjects make of it is new."""
UNKNOWN: Final = "."
"""Letter for an input that a ledger says nothing of."""
CLAIMED_LETTER: Final = "?"
"""Letter for the verdict `corpus_index.CLAIMED`, which is empty."""
WEIGHT: Final = {letter: weight for weight, letter in enumerate(".?-!+")}
"""Order of verdicts on an input, the one that stays last: one machine may need what adds nothing on
another, and one that was tried again and passed is not set aside any more."""

_SHA256 = re.compile(r"[0-9a-f]{64}")
_FOLDER = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.+-]{0,99}")
_LEDGER = re.compile(r"[A-Za-z0-9_+=-][A-Za-z0-9_.+=-]{0,99}")
_LETTERS = re.compile(r"[-+!?.]*")


class DamagedError(Exception):
    """Why a pack, or a part of it, cannot be read: one line."""


class LaterError(DamagedError):
    """The error for a pack of a later format: it is sound, but not for this version."""


@dataclasses.dataclass(frozen=True, slots=True, order=True)
class Key:
    """Name of a corpus of a home: `corpus/<target>/<check>`."""

    target: str
    check: str

    def __str__(self) -> str:
        return f"{self.target}:{self.check}"


@dataclasses.dataclass(frozen=True, slots=True)
class Part:
    """Part of a pack that is of one corpus; all but `verdicts` have an item for each input."""

    names: tuple[str, ...]
    sizes: tuple[int, ...]
    """Bytes; `ELSEWHERE` where the pack has only verdicts."""
    times: tuple[int, ...]
    """When the input was written first, Unix seconds."""
    verdicts: Mapping[str, str]
    """Name of a ledger → a letter for each input."""


Index = Mapping[Key, Part]


@dataclasses.dataclass(frozen=True, slots=True)
class Item:
    """An input on its way into a pack. `data` is None where the pack needs only its verdicts, by
    ledger, as letters."""

    key: Key
    name: str
    data: bytes | None
    time_s: int
    verdicts: Mapping[str, str]


def is_folder(name: str) -> bool:
    """Whether a target or a check may be called so in a pack."""
    return _FOLDER.fullmatch(name) is not None


def is_ledger(name: str) -> bool:
    """Whether a file beside a corpus is the ledger of a subject, by its name."""
    return _LEDGER.fullmatch(name) is not None


def packed(items: Iterable[Item]) -> Iterator[tuple[bytes, Index]]:
    """Packs of these inputs, each with its index; one at a time is in memory."""
    waiting: list[Item] = []
    size = 0
    for item in items:
        waiting.append(item)
        size += len(item.data or b"")
        if size >= PACK_BYTES or len(waiting) >= PACK_INPUTS:
            yield _pack(waiting)
            waiting, size = [], 0
    if waiting:
        yield _pack(waiting)


def _pack(items: list[Item]) -> tuple[bytes, Index]:
    items.sort(key=lambda item: (item.key, item.name))
    corpora: dict[Key, list[Item]] = {}
    for item in items:
        corpora.setdefault(item.key, []).append(item)
    index = {key: _part(found) for key, found in corpora.items()}
    records = [
        {
            "target": key.target,
            "check": key.check,
            "names": part.names,
            "sizes": part.sizes,
            "times": part.times,
            "verdicts": part.verdicts,
        }
        for key, part in index.items()
    ]
    # No two packs are the same object: one that somebody removes, because what it had is in a new
    # one, can never be the one that somebody else has just written.
    text = json.dumps({"made": secrets.token_hex(8), "corpora": records}, separators=(",", ":"))
    head = zlib.compress(text.encode("ascii"))
    body = zlib.compressobj()
    pieces = [body.compress(item.data) for item in items if item.data is not None]
    return b"".join((HEAD.pack(MARK, VERSION, len(head)), head, *pieces, body.flush())), index


def _part(items: list[Item]) -> Part:
    ledgers = sorted({ledger for item in items for ledger in item.verdicts})
    return Part(
        tuple(item.name for item in items),
        tuple(ELSEWHERE if item.data is None else len(item.data) for item in items),
        tuple(item.time_s for item in items),
        {
            ledger: "".join(item.verdicts.get(ledger, UNKNOWN) for item in items)
            for ledger in ledgers
        },
    )


def index_end(beginning: bytes) -> int:
    """End of the index of a pack, in bytes from its beginning, given at least its head.

    DamagedError when it is no pack, or one of a later format.
    """
    if len(beginning) < HEAD.size:
        raise DamagedError("it is cut off")
    mark, version, size = HEAD.unpack_from(beginning)
    if mark != MARK:
        raise DamagedError("it is no pack of a corpus")
    if version > VERSION:
        raise LaterError(f"a later fuzzfarm wrote it (format {version}): update this one")
    if HEAD.size + size > MOST_BYTES:
        raise DamagedError("its index is too large")
    return HEAD.size + int(size)


def read_index(beginning: bytes) -> Index:
    """The index of a pack, given that much of it at least; DamagedError when it is not sound."""
    end = index_end(beginning)
    try:
        unpacker = zlib.decompressobj()
        text = unpacker.decompress(beginning[HEAD.size : end], INDEX_BYTES)
        if not unpacker.eof:
            raise DamagedError("its index is cut off, or too large")
        records = json.loads(text)["corpora"]
        index = dict(_read_part(record) for record in records)
    except (zlib.error, ValueError, TypeError, KeyError, RecursionError) as error:
        raise DamagedError("its index is damaged") from error
    return index


def _read_part(record: Any) -> tuple[Key, Part]:
    """A corpus of the index; ValueError for anything that no farm would write."""
    key = Key(record["target"], record["check"])
    names, sizes, times = (tuple(record[name]) for name in ("names", "sizes", "times"))
    verdicts = dict(record["verdicts"])
    sound = (
        all(map(is_folder, (key.target, key.check)))
        and all(_SHA256.fullmatch(name) for name in names)
        and all(type(size) is int and ELSEWHERE <= size <= INPUT_BYTES for size in sizes)
        and all(type(time_s) is int and 0 <= time_s < 1 << 40 for time_s in times)
        and all(map(is_ledger, verdicts))
        and all(_LETTERS.fullmatch(letters) for letters in verdicts.values())
        and {len(sizes), len(times), *map(len, verdicts.values())} == {len(names)}
        and sum(sizes) < PACK_BYTES + INPUT_BYTES
    )
    if not sound:
        raise ValueError("no index that a farm wrote")
    return key, Part(names, sizes, times, verdicts)


def items_of(pack: bytes, index: Index) -> Iterator[Item]:
    """The inputs of a pack, each checked against its name; DamagedError at the end, or where it
    cannot go on, if there is one that does not fit."""
    stream = _Stream(pack, index_end(pack))
    damaged = 0
    for key, part in index.items():
        for at, (name, size) in enumerate(zip(part.names, part.sizes, strict=True)):
            data = None
            if size != ELSEWHERE:
                try:
                    data = stream.read(size)
                except zlib.error as error:
                    raise DamagedError("its inputs are damaged") from error
                if len(data) < size:
                    raise DamagedError("it is cut off")
                if hashlib.sha256(data).hexdigest() != name:
                    damaged += 1
                    continue
            said = {ledger: letters[at] for ledger, letters in part.verdicts.items()}
            yield Item(key, name, data, part.times[at], said)
    if damaged:
        raise DamagedError(f"{damaged} of its inputs are not what their names say")


class _Stream:
    """Unpacks what is behind the index, in pieces: it never holds more than was asked for."""

    def __init__(self, pack: bytes, start: int) -> None:
        self._pack, self._at = pack, start
        self._unpacker = zlib.decompressobj()
        self._rest = b""

    def read(self, size: int) -> bytes:
        """The next `size` bytes; fewer at the end."""
        pieces: list[bytes] = []
        while size and not self._unpacker.eof:
            if not self._rest:
                self._rest = self._pack[self._at : self._at + PIECE_BYTES]
                self._at += PIECE_BYTES
            piece = self._unpacker.decompress(self._rest, size)
            ends = not piece and not self._rest
            self._rest = self._unpacker.unconsumed_tail
            if ends:
                break
            pieces.append(piece)
            size -= len(piece)
        return b"".join(pieces)
