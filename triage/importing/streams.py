"""Streams for reading untrusted archives with bounded memory and without endless loops."""

from __future__ import annotations

import bz2
import gzip
import importlib
import io
import lzma
from collections.abc import Callable
from typing import IO, Any, Protocol

from fuzzfarm.triage.importing.entry import Budget, RefusedError

CHUNK_BYTES = 64 << 10
HEADER_BYTES = 1 << 20
"""The size limit of one tar header, including long names and extended attributes."""
DIRECTORY_BYTES = 20 << 20
"""The size limit of a zip's central directory, which is read into memory at once."""
LZMA_BYTES = 128 << 20
"""The memory limit for decompression. A file from `xz -9` needs half of it."""


class Decompressor(Protocol):
    """The common interface of the decompressors of `bz2`, `lzma` and zstandard (Python 3.14)."""

    @property
    def eof(self) -> bool:
        """Whether the compressed stream is complete."""

    @property
    def needs_input(self) -> bool:
        """Whether more input is needed before there can be more output."""

    @property
    def unused_data(self) -> bytes:
        """The bytes after the end of the compressed stream."""

    def decompress(self, data: bytes, max_length: int = -1) -> bytes:
        """Return the next decompressed bytes."""


class Unpacked:
    """A reader that decompresses one or more concatenated streams in small chunks."""

    def __init__(self, file: IO[bytes], make: Callable[[], Decompressor]) -> None:
        self._file = file
        self._make = make
        self._decompressor = make()

    def read(self, size: int) -> bytes:
        """Return at most `size` bytes. Only an empty result means the end of the data."""
        while True:
            unpacker, data = self._decompressor, b""
            if unpacker.eof:
                data = unpacker.unused_data or self._file.read(CHUNK_BYTES)
                if not data.strip(b"\0"):  # padding
                    return b""
                self._decompressor = unpacker = self._make()
            elif unpacker.needs_input and not (data := self._file.read(CHUNK_BYTES)):
                raise RefusedError("the compressed data is truncated")
            if piece := unpacker.decompress(data, size):
                return piece


def unpacked(file: IO[bytes]) -> Callable[[int], bytes]:
    """Return a read function for the file that decompresses it if its magic bytes call for it."""
    magic = file.read(6)
    file.seek(0)
    if magic.startswith(b"\x1f\x8b"):
        return gzip.GzipFile(fileobj=file, mode="rb").read
    if magic.startswith(b"BZh"):
        return Unpacked(file, bz2.BZ2Decompressor).read
    if magic == b"\xfd7zXZ\0":
        return Unpacked(file, lambda: lzma.LZMADecompressor(memlimit=LZMA_BYTES)).read
    if magic.startswith(b"\x28\xb5\x2f\xfd"):
        return Unpacked(file, _zstd()).read
    return file.read


def _zstd() -> Callable[[], Decompressor]:
    try:
        zstd: Any = importlib.import_module("compression.zstd")
    except ImportError:
        raise RefusedError(
            "it is compressed with zstandard, which needs Python 3.14 or later: "
            "unpack it first with `zstd -d FILE`"
        ) from None
    window = {zstd.DecompressionParameter.window_log_max: LZMA_BYTES.bit_length() - 1}
    return lambda: zstd.ZstdDecompressor(options=window)


class Forward:
    """A forward-only stream for `tarfile` that rejects large reads.

    All bytes count against the budget, including skipped ones.
    """

    def __init__(self, read: Callable[[int], bytes], budget: Budget) -> None:
        self._read = read
        self._budget = budget
        self._at = 0
        self.last = b""
        """The bytes of the last read. At the end of a complete tar, this is a block of zeros."""

    def read(self, size: int = -1) -> bytes:
        """Return the next `size` bytes, or fewer at the end."""
        if not 0 <= size <= HEADER_BYTES:
            raise RefusedError("a tar header is too long")
        pieces: list[bytes] = []
        while size > 0 and (piece := self._read(min(size, CHUNK_BYTES))):
            self._budget.spend(len(piece))
            self._at += len(piece)
            size -= len(piece)
            pieces.append(piece)
        self.last = b"".join(pieces)
        return self.last

    def seek(self, position: int, _whence: int = 0) -> int:
        """Skip forward to the absolute offset `position`."""
        if position < self._at:
            raise RefusedError("its headers contradict each other")
        while self._at < position and self.read(min(position - self._at, CHUNK_BYTES)):
            pass
        return self._at

    def tell(self) -> int:
        """Return the current offset."""
        return self._at


class Directory(io.FileIO):
    """A file for `zipfile` that rejects large reads, because `zipfile` reads the central directory
    at once.
    """

    def read(self, size: int | None = -1) -> bytes:
        """Return at most `size` bytes, or no bytes at the end."""
        if size is None or size < 0:
            at = self.tell()
            size = max(self.seek(0, io.SEEK_END) - at, 0)
            self.seek(at)
        if size > DIRECTORY_BYTES:
            raise RefusedError("the zip's central directory is too long")
        return super().read(size) or b""
