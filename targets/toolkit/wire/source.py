"""Starts the boofuzz generator process, and reads the message sequences that it writes."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import weakref
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.processes import python_children
from fuzzfarm.targets.support.processes.python_children import module_command, python_variables
from fuzzfarm.targets.toolkit import remarks

_READ_BYTES: Final = 1 << 16


class Source:
    """An endless iterable of message sequences in the format of `dialogs.read`.

    They come from a child process, which ends when this process does.
    """

    def __init__(self, graph: str, seed: int, most_bytes: int, farm: Sequence[str] = ()) -> None:
        """Start the generator for the function that the reference `graph` names.

        No sequence is built from more than `most_bytes` of requests. `farm` is the interpreter that
        has boofuzz, followed by its import folders. By default, this process's interpreter and path
        are used.
        """
        python, *path = farm or (sys.executable,)
        self._graph = graph
        self._process = python_children.start(
            module_command(__package__, graph, str(seed), str(most_bytes), python=python),
            stdout=subprocess.PIPE,
            env={**os.environ, **python_variables(path)},
        )
        self.close = weakref.finalize(self, _end, self._process)

    @property
    def pid(self) -> int:
        """The process ID of the generator."""
        return self._process.pid

    def __iter__(self) -> Iterator[bytes]:
        """Yield message sequences.

        Raise FarmError if the graph is unusable or the generator exits.
        """
        assert self._process.stdout is not None  # the process was started with a pipe
        pipe = self._process.stdout.fileno()
        head, _, rest = self._head(pipe)
        self._heed(head)
        while chunk := os.read(pipe, _READ_BYTES):
            *whole, rest = (rest + chunk).split(b"\n\n")
            for dialog in whole:
                yield dialog + b"\n"
        self._heed(rest)
        code = self._process.wait()
        raise FarmError(f"the boofuzz process for graph {self._graph} exited with code {code}")

    def _head(self, pipe: int) -> tuple[bytes, bytes, bytes]:
        received = b""
        while b"\n" not in received and (chunk := os.read(pipe, _READ_BYTES)):
            received += chunk
        return received.partition(b"\n")

    def _heed(self, line: bytes) -> None:
        """Handle a status line of the generator: raise its error, or count ignored callbacks."""
        record = json.loads(line) if line.startswith(b'{"') and line.rstrip().endswith(b"}") else {}
        if "refused" in record:
            kind = MissingError if record["exit_code"] == MissingError.exit_code else FarmError
            raise kind(record["refused"])
        for _ in range(record.get("callbacks", 0)):
            remarks.remark("graph callbacks ignored, because boofuzz never sees the replies")


def _end(process: python_children.Child) -> None:
    process.kill()
    process.wait()
    if process.stdout is not None:
        process.stdout.close()
