"""Compresses stored values. The entry, not the value, records whether a value is compressed."""

from __future__ import annotations

import importlib
import zlib
from collections.abc import Callable
from typing import Any

from fuzzfarm.targets.kv.reference.settings import Compression
from fuzzfarm.targets.toolkit import faults

Change = Callable[[bytes], bytes]


class Packing:
    """One compression algorithm, which is applied to values of at least `from_bytes` bytes."""

    def __init__(self, compression: Compression, from_bytes: int) -> None:
        self._pack, self._unpack = _functions(compression)
        self._from_bytes = from_bytes if compression != "none" else 1 << 62
        self._cuts = faults.on("packed-is-cut")

    def pack(self, value: bytes) -> tuple[bytes, bool]:
        """Return the bytes to store and whether they are compressed, which must save space."""
        if len(value) < self._from_bytes:
            return value, False
        packed = self._pack(value[:65536] if self._cuts else value)
        return (packed, True) if len(packed) < len(value) else (value, False)

    def unpack(self, stored: bytes) -> bytes:
        """Decompress a stored value."""
        return self._unpack(stored)


def _functions(compression: Compression) -> tuple[Change, Change]:
    match compression:
        case "none":
            return bytes, bytes
        case "gzip":
            return zlib.compress, zlib.decompress
        case "brotli":
            brotli: Any = importlib.import_module("brotli")
            return lambda value: brotli.compress(value, quality=4), brotli.decompress
    zstandard: Any = importlib.import_module("zstandard")
    return zstandard.ZstdCompressor().compress, zstandard.ZstdDecompressor().decompress
