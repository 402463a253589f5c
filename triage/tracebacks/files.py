"""Reads the last traceback or native stack from a log file of any size."""

from __future__ import annotations

import bz2
import gzip
import io
import lzma
import os
import pathlib
import zlib
from collections.abc import Callable

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.tracebacks.text import read
from fuzzfarm.targets.support.text_encoding import HEAD_BYTES, encoding_of, text_of

MAX_BYTES = 8 * 1024 * 1024
"""The number of bytes that are read from the end of a file, where the last failure is."""
MAX_UNPACKED_BYTES = 1 << 30
"""The most bytes that are decompressed to reach the end of a compressed log."""
_PACKED: dict[bytes, Callable[[io.BufferedReader], io.BufferedIOBase]] = {
    b"\x1f\x8b\x08": lambda stream: gzip.GzipFile(fileobj=stream),
    b"BZh": bz2.BZ2File,
    b"\xfd7z": lzma.LZMAFile,
}
"""The decompressor for each compression format, by the first three bytes of a file."""
_UNIT_BYTES = 4
"""The widest code unit of any encoding, in bytes. Text is cut at a multiple of it."""


def failure_in(file: pathlib.Path) -> Failure | None:
    """Return the last complete failure in a file, or None. Raise OSError if it cannot be read."""
    return read(end(file))


def end(file: pathlib.Path) -> str:
    """Return the last `MAX_BYTES` of a file as text, decompressed and decoded as necessary.

    For a pipe, return the first `MAX_BYTES`. Raise OSError if the file cannot be read.
    """
    with file.open("rb") as stream:
        head = stream.peek(HEAD_BYTES)
        if head[:3] in _PACKED:
            with _PACKED[head[:3]](stream) as unpacking:
                head, data = _unpacked(unpacking)
        else:
            if stream.seekable():
                stream.seek(_surplus(stream.seek(0, os.SEEK_END)))
            data = stream.read(MAX_BYTES + _UNIT_BYTES)
    return text_of(data, "replace", encoding_of(head))


def _surplus(size_bytes: int) -> int:
    """Return the number of leading bytes to skip so that about `MAX_BYTES` remain."""
    return max(size_bytes - MAX_BYTES, 0) // _UNIT_BYTES * _UNIT_BYTES


def _unpacked(stream: io.BufferedIOBase) -> tuple[bytes, bytes]:
    """Return the beginning and the end of the decompressed content.

    Raise OSError if it is damaged, truncated or too long, because the last failure may be missing.
    """
    try:
        head = stream.read(HEAD_BYTES)
        data = bytearray(head)
        while more := stream.read(1 << 20):
            data += more
            del data[: _surplus(len(data))]
            if stream.tell() > MAX_UNPACKED_BYTES:
                raise OSError(f"it has more than {MAX_UNPACKED_BYTES >> 20} MiB")
    except (OSError, EOFError, zlib.error, lzma.LZMAError) as error:
        raise OSError(None, f"it cannot be unpacked: {error}; give its end as text") from error
    return head, bytes(data)
