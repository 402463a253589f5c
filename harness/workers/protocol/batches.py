"""The binary commands on a minimizer child's stdin, which carry batches of candidate inputs."""

from __future__ import annotations

import dataclasses
import json
import mmap
import os
import pathlib
import struct
from collections.abc import Callable, Iterator

from fuzzfarm.harness.failures.demonstration import UNASSESSED
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.messages import Other, Tried

HEADER = struct.Struct("<BBxxIQQ")
"""The header of a command: its type, the verdict to stop at (0 or 1), the number of candidates, the
size of the payload in bytes, and the batch number.
"""
WANT, TRY, TRY_APART, LEAVE = range(4)
"""The command types.

- `WANT`: a JSON object specifies the failure to look for.
- `TRY`: run all candidates in one process.
- `TRY_APART`: run each candidate in a clean process.
- `LEAVE`: end the tester process, because the next command is for its parent.
"""
CANCELLED = "cancelled"
"""The name of an 8-byte file in the child's folder.

Batches with a number below the one in this file are cancelled.
"""
CAPACITY = 16 << 20
"""The maximum size of a batch in bytes."""


@dataclasses.dataclass(frozen=True, slots=True)
class WantedFailure:
    """The failure that the minimizer looks for, and the settings for running candidates."""

    fingerprint: str = ""
    """The name of the failure, as `name_of` returns it. It is empty if the input passed."""
    limit_s: float = 1.0
    """The seconds of CPU time, or of sleep, after which a candidate counts as a hang."""
    measure: bool = True
    """Whether to measure the resource use of each execution, as a replay does.

    Measuring nothing is many times faster.
    """
    splits: tuple[str, ...] = ()
    """The texts by which users have split parts of the crash off into separate crashes."""
    by_kind: bool = False
    """Whether all failures of one kind, such as `oracle` or `hang`, get the same name."""
    weakness: int = UNASSESSED
    """The highest `Failure.weakness` that a candidate may have."""

    def name_of(self, failure: Failure, own: tuple[str, ...]) -> str:
        """Return the name by which a failure is compared with the wanted one.

        The name is the fingerprint, followed by the first of `splits` that occurs in the failure's
        messages or function names. `own` lists the subject's packages.
        """
        if self.by_kind:
            return failure.kind
        identity = fingerprint(failure, own)
        if self.splits:
            links = (failure, *failure.chain)
            frames = [f"{frame.module}.{frame.function}" for link in links for frame in link.frames]
            text = "\n".join([*(link.message for link in links), *frames])
            for where in self.splits:
                if where in text:
                    return f"{identity}|split {where}"
        return identity


class Batch:
    """A batch of candidates in shared memory: first all their lengths, then all their bytes."""

    def __init__(self, memory: mmap.mmap, header: tuple[int, ...]) -> None:
        self.order, self.until, self.count, self.size_bytes, self.number = header
        self._memory = memory
        stop = 4 * self.count
        self._lengths = struct.unpack_from(f"<{self.count}I", memory) if stop else ()

    def candidates(self, start: int) -> Iterator[bytes]:
        """Yield the candidates from index `start` on."""
        at = 4 * self.count + sum(self._lengths[:start])
        for length in self._lengths[start:]:
            yield self._memory[at : at + length]
            at += length

    def one(self, index: int) -> bytes:
        """Return the candidate at `index`."""
        return next(self.candidates(index))


class Commands:
    """The child's end of the commands. Its forks share the memory that batches are read into."""

    def __init__(self, fd: int, folder: pathlib.Path) -> None:
        self._fd = fd
        self.memory = mmap.mmap(-1, CAPACITY)
        with (folder / CANCELLED).open("rb") as file:
            cancelled = mmap.mmap(file.fileno(), 8, access=mmap.ACCESS_READ)
        self._cancelled = memoryview(cancelled).cast("Q")
        self.want = WantedFailure()
        """The failure that the latest `WANT` command specified."""

    def receive(self) -> Batch | None:
        """Read the next command, or return None when the pipe is closed."""
        header = _read_into(memoryview(bytearray(HEADER.size)), self._fd)
        if header is None:
            return None
        order, _, _, size_bytes, _ = fields = HEADER.unpack(header)
        if _read_into(memoryview(self.memory)[:size_bytes], self._fd) is None:
            return None
        if order == WANT:
            record = json.loads(self.memory[:size_bytes])
            self.want = WantedFailure(**{**record, "splits": tuple(record["splits"])})
            return Batch(self.memory, (WANT, 0, 0, 0, 0))
        return Batch(self.memory, fields)

    def is_cancelled(self, batch: Batch) -> bool:
        """Return whether the parent no longer needs the result of a batch."""
        return bool(self._cancelled[0] > batch.number)

    def search(
        self, batch: Batch, is_wanted: Callable[[Batch, int, bytes], bool], start: int = 0
    ) -> Tried:
        """Run the candidates from `start` on, until one has the verdict that the batch asks for."""
        until = bool(batch.until)
        for index, data in enumerate(batch.candidates(start), start):
            if self.is_cancelled(batch):
                return Tried(batch.number, None, index)
            if is_wanted(batch, index, data) == until:
                return Tried(batch.number, index, index + 1)
        return Tried(batch.number, None, batch.count)


def serve(
    channel: Channel,
    folder: pathlib.Path,
    name_of: Callable[[bytes, WantedFailure, bool], str],
    *,
    reports_others: bool = True,
) -> None:
    """Execute the commands on stdin, in a child that runs candidates in other processes.

    `name_of` receives a candidate, the wanted failure and whether a clean process is required.
    It returns the name of the candidate's failure, or "" if the candidate passes.
    """
    commands = Commands(0, folder)

    def is_wanted(batch: Batch, index: int, data: bytes) -> bool:
        name = name_of(data, commands.want, batch.order == TRY_APART)
        if reports_others and name not in ("", commands.want.fingerprint):
            channel.send(Other(batch.number, index, name))
        return name == commands.want.fingerprint

    channel.send_ready()
    while (batch := commands.receive()) is not None:
        if batch.order in (TRY, TRY_APART):
            channel.send(commands.search(batch, is_wanted))


def _read_into(buffer: memoryview, orders: int) -> memoryview | None:
    """Fill a buffer from a file descriptor and return the buffer, or None at the end of the input.

    The read is unbuffered, because another process may read the bytes that follow.
    """
    at = 0
    while at < len(buffer):
        count = os.readv(orders, [buffer[at:]])
        if count == 0:
            return None
        at += count
    return buffer
