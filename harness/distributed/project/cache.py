"""The content cache of a node. All dask workers of one user on one machine share it."""

from __future__ import annotations

import contextlib
import hashlib
import os
import pathlib
import re
import time
from collections.abc import Iterable
from typing import Final

from fuzzfarm.harness.distributed.messages import NodeError
from fuzzfarm.harness.support.home import write_atomic
from fuzzfarm.targets.support import user_cache

LIMIT_BYTES: Final = 4 << 30
IN_USE_S: Final = 900.0
"""The time after its last use during which a piece stays, because a delivery may rely on it."""
_DIGEST: Final = re.compile(r"[0-9a-f]{64}")


def shared_folder(name: str) -> pathlib.Path:
    """Return a folder that outlives runs and workers. Raise NodeError if there is none."""
    root = user_cache.folder()
    if root is None:
        raise NodeError("it has no writable cache folder: set XDG_CACHE_HOME for its dask worker")
    (root / "cluster").mkdir(0o700, parents=True, exist_ok=True)
    (root / "cluster" / name).mkdir(exist_ok=True)
    return root / "cluster" / name


class Cache:
    """Pieces of files, each named by its SHA-256."""

    def __init__(self) -> None:
        self._folder = shared_folder("content")

    def lacking(self, digests: Iterable[str]) -> list[str]:
        """Return the digests of the pieces that are absent or damaged, and mark the others used."""
        return [digest for digest in digests if self.read(digest) is None]

    def store(self, piece: bytes) -> None:
        """Add a piece."""
        write_atomic(self._folder / hashlib.sha256(piece).hexdigest(), piece, durable=False)

    def read(self, digest: str) -> bytes | None:
        """Return a piece, or None if it is absent or damaged."""
        if not _DIGEST.fullmatch(digest):
            return None
        try:
            data = (self._folder / digest).read_bytes()
            os.utime(self._folder / digest)
        except OSError:
            return None
        return data if hashlib.sha256(data).hexdigest() == digest else None

    def joined(self, digests: Iterable[str]) -> bytes:
        """Return the content of a file. Raise NodeError if a piece is gone."""
        pieces = [self.read(digest) for digest in digests]
        if None in pieces:
            raise NodeError(f"its cache {self._folder} lost a file that was sent: run again")
        return b"".join(filter(None, pieces))

    def trim(self, limit_bytes: int = LIMIT_BYTES) -> None:
        """Remove the least recently used pieces until the rest fit into the limit."""
        found = []
        for path in self._folder.iterdir():
            with contextlib.suppress(FileNotFoundError):  # another worker trims too
                status = path.stat()
                found.append((status.st_mtime, status.st_blocks * 512, path))
        excess = sum(size for _, size, _ in found) - limit_bytes
        for used, size, path in sorted(found):
            if excess <= 0 or used > time.time() - IN_USE_S:
                return
            path.unlink(missing_ok=True)
            excess -= size
