"""The log of a worker, with secrets masked and control characters escaped."""

from __future__ import annotations

import contextlib
import fcntl
import os
import pathlib
import tempfile
import time
from typing import IO, Final

from fuzzfarm.targets.support.secrets import masking

NAME: Final = "log.txt"
COPY_EVERY_S: Final = 1.0
MOST_COPIED_BYTES: Final = 1 << 18
"""Bytes of output that are copied at a time. Older output is dropped, which bounds the work."""
MOST_WAITING_BYTES: Final = 16 << 20
"""Size at which the file that a worker writes to is emptied."""


class WorkerLog:
    """The stdout and stderr of one worker, which end up in `log.txt`.

    The worker writes to a file without a name, and its output is masked and escaped on the way from
    there. Even a run that is killed then leaves no secret and no command in a log.
    """

    def __init__(self, folder: pathlib.Path) -> None:
        self._path = folder / NAME
        self._raw: IO[bytes] | None = None
        self._copied_bytes = 0
        self._copied_s = time.monotonic()

    def open(self) -> IO[bytes]:
        """Return the file for the worker. The caller closes it."""
        self._path.touch()
        self._raw = tempfile.TemporaryFile(dir=self._path.parent)  # noqa: SIM115 - see `close`
        fcntl.fcntl(self._raw, fcntl.F_SETFL, os.O_APPEND)
        return os.fdopen(os.dup(self._raw.fileno()), "ab")

    def copy(self, *, ended: bool) -> None:
        """Copy the new complete lines if that is due, or all new output once the worker ended."""
        if self._raw is None or (not ended and time.monotonic() < self._copied_s + COPY_EVERY_S):
            return
        self._copied_s, fd = time.monotonic(), self._raw.fileno()
        size_bytes = os.fstat(fd).st_size
        begin = max(min(self._copied_bytes, size_bytes), size_bytes - MOST_COPIED_BYTES)
        data = os.pread(fd, size_bytes - begin, begin)
        data = data if ended else data[: data.rfind(b"\n") + 1]
        if data:
            dropped = begin - self._copied_bytes
            note = f"[{dropped:,} bytes of output are left out]\n...".encode() * (dropped > 0)
            self._copied_bytes = begin + len(data)
            # A log that cannot be written must not end the run; the event log reports a full disk.
            with contextlib.suppress(OSError), self._path.open("ab") as file:
                file.write(masking.for_log(note + data, cut=ended))
        if size_bytes > MOST_WAITING_BYTES:
            os.ftruncate(fd, 0)
            self._copied_bytes = 0

    def close(self) -> None:
        """Copy the rest, after the worker has ended."""
        if self._raw is not None:
            self.copy(ended=True)
            self._raw.close()
            self._raw = None
