"""The pack format: many inputs and their index in one immutable object. This module does no I/O.

A pack starts with `HEAD`: a magic number, the format version and the size of the index. The index
follows as compressed JSON, and then the inputs as one compressed stream in index order. Packs are
untrusted: names must be hashes of the content, sizes are bounded, and no value is used as a path
before `_read_part` has validated it.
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
"""The format version.

New index fields do not require a new version, and older ones stay readable.
"""
MARK: Final = b"FUZZPACK"
HEAD: Final = struct.Struct(">8sII")
"""The header: `MARK`, the version, and the size of the compressed index in bytes."""
INPUT_BYTES: Final = 16 << 20
"""The maximum size of an input."""
PACK_BYTES: Final = 16 << 20
"""The uncompressed size of inputs at which a pack is full."""
PACK_INPUTS: Final = 50_000
"""The number of inputs at which a pack is full."""
INDEX_BYTES: Final = 64 << 20
"""The maximum uncompressed size of an index."""
MOST_BYTES: Final = 2 * (PACK_BYTES + INPUT_BYTES)
"""The maximum size of an object that is read from a remote."""
PIECE_BYTES: Final = 1 << 16
"""The number of bytes of a pack that are decompressed at a time."""
ELSEWHERE: Final = -1
"""The size that marks an input whose content is in another pack, so that only verdicts are new."""
UNKNOWN: Final = "."
"""The character for an input on which a corpus index has no verdict."""
CLAIMED_LETTER: Final = "?"
"""The character for the verdict `corpus_index.CLAIMED`, which is an empty string."""
WEIGHT: Final = {letter: weight for weight, letter in enumerate(".?-!+")}
"""The precedence of conflicting verdicts on an input; the highest wins.

One machine may need an input that adds nothing on another, and an excluded input that later passed
is included again.
"""

_SHA256 = re.compile(r"[0-9a-f]{64}")
_FOLDER = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.+-]{0,99}")
_INDEX_NAME = re.compile(r"[A-Za-z0-9_+=-][A-Za-z0-9_.+=-]{0,99}")
_LETTERS = re.compile(r"[-+!?.]*")


class DamagedError(Exception):
    """A pack, or a part of it, cannot be read. The message gives the reason in one line."""


class LaterError(DamagedError):
    """A pack has a newer format than this version of fuzzfarm can read."""


@dataclasses.dataclass(frozen=True, slots=True, order=True)
class Key:
    """The key of the corpus in `corpus/<target>/<check>` of a state directory."""

    target: str
    check: str

    def __str__(self) -> str:
        return f"{self.target}:{self.check}"


@dataclasses.dataclass(frozen=True, slots=True)
class PackedCorpus:
    """The index entries of one corpus in a pack. Each sequence has one item for each input."""

    names: tuple[str, ...]
    sizes: tuple[int, ...]
    """The size of each input in bytes, or `ELSEWHERE` if the pack has only its verdicts."""
    times: tuple[int, ...]
    """The Unix time at which each input was first written."""
    verdicts: Mapping[str, str]
    """For each corpus index, a string with one verdict character for each input."""


Index = Mapping[Key, PackedCorpus]


@dataclasses.dataclass(frozen=True, slots=True)
class PackedInput:
    """An input in a pack, with a verdict character for each corpus index.

    `data` is None if the pack carries only the verdicts.
    """

    key: Key
    name: str
    data: bytes | None
    time_s: int
    verdicts: Mapping[str, str]


def is_folder(name: str) -> bool:
    """Return whether `name` is allowed as the name of a target or a check in a pack."""
    return _FOLDER.fullmatch(name) is not None


def is_index_name(name: str) -> bool:
    """Return whether `name` is a valid file name for a subject's corpus index."""
    return _INDEX_NAME.fullmatch(name) is not None


def packed(items: Iterable[PackedInput]) -> Iterator[tuple[bytes, Index]]:
    """Yield packs of these inputs, each with its index. Only one pack is in memory at a time."""
    waiting: list[PackedInput] = []
    size = 0
    for item in items:
        waiting.append(item)
        size += len(item.data or b"")
        if size >= PACK_BYTES or len(waiting) >= PACK_INPUTS:
            yield _pack(waiting)
            waiting, size = [], 0
    if waiting:
        yield _pack(waiting)


def single(items: list[PackedInput]) -> bytes:
    """Return one pack of these inputs, or no bytes if there are none. The caller bounds them."""
    return _pack(items)[0] if items else b""


def _pack(items: list[PackedInput]) -> tuple[bytes, Index]:
    items.sort(key=lambda item: (item.key, item.name))
    corpora: dict[Key, list[PackedInput]] = {}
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
    # The random field makes every pack unique. Otherwise a writer that removes a merged pack could
    # delete an identical pack that another writer has just uploaded.
    text = json.dumps({"made": secrets.token_hex(8), "corpora": records}, separators=(",", ":"))
    head = zlib.compress(text.encode("ascii"))
    body = zlib.compressobj()
    pieces = [body.compress(item.data) for item in items if item.data is not None]
    return b"".join((HEAD.pack(MARK, VERSION, len(head)), head, *pieces, body.flush())), index


def _part(items: list[PackedInput]) -> PackedCorpus:
    indexes = sorted({index for item in items for index in item.verdicts})
    return PackedCorpus(
        tuple(item.name for item in items),
        tuple(ELSEWHERE if item.data is None else len(item.data) for item in items),
        tuple(item.time_s for item in items),
        {index: "".join(item.verdicts.get(index, UNKNOWN) for item in items) for index in indexes},
    )


def index_end(beginning: bytes) -> int:
    """Return the offset at which the index of a pack ends, given at least the pack's header.

    Raise DamagedError if the data is not a pack or has a newer format.
    """
    if len(beginning) < HEAD.size:
        raise DamagedError("it is truncated")
    mark, version, size = HEAD.unpack_from(beginning)
    if mark != MARK:
        raise DamagedError("it is not a corpus pack")
    if version > VERSION:
        raise LaterError(f"it was written by a newer fuzzfarm (format {version}): upgrade fuzzfarm")
    if HEAD.size + size > MOST_BYTES:
        raise DamagedError("its index is too large")
    return HEAD.size + int(size)


def read_index(beginning: bytes) -> Index:
    """Parse the index from the beginning of a pack. Raise DamagedError if it is invalid."""
    end = index_end(beginning)
    try:
        unpacker = zlib.decompressobj()
        text = unpacker.decompress(beginning[HEAD.size : end], INDEX_BYTES)
        if not unpacker.eof:
            raise DamagedError("its index is truncated or too large")
        records = json.loads(text)["corpora"]
        index = dict(_read_part(record) for record in records)
    except (zlib.error, ValueError, TypeError, KeyError, RecursionError) as error:
        raise DamagedError("its index is damaged") from error
    return index


def _read_part(record: Any) -> tuple[Key, PackedCorpus]:
    """Validate and return the index entry of one corpus. Raise ValueError if it is invalid."""
    key = Key(record["target"], record["check"])
    names, sizes, times = (tuple(record[name]) for name in ("names", "sizes", "times"))
    verdicts = dict(record["verdicts"])
    sound = (
        all(map(is_folder, (key.target, key.check)))
        and all(_SHA256.fullmatch(name) for name in names)
        and all(type(size) is int and ELSEWHERE <= size <= INPUT_BYTES for size in sizes)
        and all(type(time_s) is int and 0 <= time_s < 1 << 40 for time_s in times)
        and all(map(is_index_name, verdicts))
        and all(_LETTERS.fullmatch(letters) for letters in verdicts.values())
        and {len(sizes), len(times), *map(len, verdicts.values())} == {len(names)}
        and sum(sizes) < PACK_BYTES + INPUT_BYTES
    )
    if not sound:
        raise ValueError("invalid index entry")
    return key, PackedCorpus(names, sizes, times, verdicts)


def items_of(pack: bytes, index: Index) -> Iterator[PackedInput]:
    """Yield the inputs of a pack whose content matches their hash.

    If any input does not match, raise DamagedError after the last one. If the stream cannot be
    decompressed, raise DamagedError at that point.
    """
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
                    raise DamagedError("it is truncated")
                if hashlib.sha256(data).hexdigest() != name:
                    damaged += 1
                    continue
            verdicts = {
                corpus_index: letters[at] for corpus_index, letters in part.verdicts.items()
            }
            yield PackedInput(key, name, data, part.times[at], verdicts)
    if damaged:
        raise DamagedError(f"{damaged} of its inputs do not match their hashes")


class _Stream:
    """A reader that decompresses the inputs after the index, never more than was requested."""

    def __init__(self, pack: bytes, start: int) -> None:
        self._pack, self._at = pack, start
        self._unpacker = zlib.decompressobj()
        self._rest = b""

    def read(self, size: int) -> bytes:
        """Return the next `size` bytes, or fewer at the end of the stream."""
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
