"""Failures in files: tracebacks and native stacks at the end of logs of any size."""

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
from fuzzfarm.targets.support.text_encoding import HEAD_BYTES, encoding_of, text_of
from fuzzfarm.triage.tracebacks.text import read

MAX_BYTES = 8 * 1024 * 1024
"""Bytes read of one file: its end, where the last failure is."""
MAX_UNPACKED_BYTES = 1 << 30
"""Bytes of a compressed log that are gone through to get there."""
_PACKED: dict[bytes, Callable[[io.BufferedReader], io.BufferedIOBase]] = {
    b"\x1f\x8b\x08": lambda stream: gzip.GzipFile(fileobj=stream),
    b"BZh": bz2.BZ2File,
    b"\xfd7z": lzma.LZMAFile,
}
"""First three bytes of a compressed file → what unpacks it."""
_UNIT_BYTES = 4
"""Bytes of the widest unit of an encoding: a text is cut between two of them."""


def failure_in(file: pathlib.Path) -> Failure | None:
    """The last complete failure in a file, whatever else is in it; None without one. OSError."""
    return read(end(file))


def end(file: pathlib.Path) -> str:
    """The last `MAX_BYTES` of a file as text, however it was saved or compressed; of a pipe, the
    first. OSError."""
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
    """Number of bytes before the end that is read."""
    return max(size_bytes - MAX_BYTES, 0) // _UNIT_BYTES * _UNIT_BYTES


def _unpacked(stream: io.BufferedIOBase) -> tuple[bytes, bytes]:
    """Beginning and end of the content. OSError when it is damaged, cut off or too long: its last
    failure may be in what is missing."""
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
