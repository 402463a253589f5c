"""A pipe from which the supervisor reads a child's messages line by line, without blocking."""

from __future__ import annotations

import contextlib
import os

READ_BYTES = 1 << 16
READS = 64
"""The maximum reads per call, so that a child that writes endlessly cannot stall the supervisor."""
MAX_LINE_BYTES = 16 << 20
"""The maximum length of a line. A longer one indicates a broken child and is dropped."""


class Pipe:
    """The reading end of a child's pipe. It returns whole lines and never blocks."""

    def __init__(self) -> None:
        self.fd, self.child_fd = os.pipe()
        os.set_blocking(self.fd, False)
        self._rest: list[bytes] = []
        """The pieces of an incomplete line, which are joined only once the line is complete."""
        self._rest_bytes = 0
        self._dropping = False

    def lines(self) -> list[bytes]:
        """Return the complete lines that have arrived since the last call."""
        chunks = []
        with contextlib.suppress(BlockingIOError):
            for _ in range(READS):
                chunk = os.read(self.fd, READ_BYTES)
                if not chunk:
                    break
                chunks.append(chunk)
        end, *others = b"".join(chunks).split(b"\n")
        if not others:
            self._keep(end)
            return []
        lines = [b"".join([*self._rest, end]), *others[:-1]]
        if self._dropping:
            del lines[0]  # the end of a line whose beginning was dropped
        self._rest, self._rest_bytes, self._dropping = [], 0, False
        self._keep(others[-1])
        return lines

    def _keep(self, piece: bytes) -> None:
        """Append to the incomplete line, or drop that line once it is too long."""
        if piece:
            self._rest.append(piece)
            self._rest_bytes += len(piece)
        if self._dropping or self._rest_bytes > MAX_LINE_BYTES:
            self._rest, self._dropping = [], True

    def close_child(self) -> None:
        """Close this process's copy of the writing end, after the child has started."""
        os.close(self.child_fd)

    def close(self) -> None:
        """Close the reading end."""
        os.close(self.fd)
