"""Dialogs of a request graph, as the process that has boofuzz writes them."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import weakref
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.world.process import python_variables

_READ_BYTES: Final = 1 << 16


class Source:
    """An endless row of dialogs, each as `dialogs.read` takes it, from a process that ends with
    this one."""

    def __init__(self, graph: str, seed: int, most_bytes: int, farm: Sequence[str] = ()) -> None:
        """`graph(session)` connects requests of boofuzz; no dialog sends more than `most_bytes`.

        `farm`: the interpreter that has boofuzz, and folders to import from, where that is not this
        process's own.
        """
        python, *path = farm or (sys.executable,)
        self._graph = graph
        self._process = subprocess.Popen(
            [python, "-P", "-m", __package__, graph, str(seed), str(most_bytes)],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            env={**os.environ, **python_variables(path)},
        )
        self.close = weakref.finalize(self, _end, self._process)

    @property
    def pid(self) -> int:
        """Id of the process."""
        return self._process.pid

    def __iter__(self) -> Iterator[bytes]:
        """The dialogs. FarmError when the graph cannot be used, or when the process ends."""
        assert self._process.stdout is not None  # a pipe was asked for
        pipe = self._process.stdout.fileno()
        head, _, rest = self._head(pipe)
        self._heed(head)
        while chunk := os.read(pipe, _READ_BYTES):
            *whole, rest = (rest + chunk).split(b"\n\n")
            for dialog in whole:
                yield dialog + b"\n"
        self._heed(rest)
        code = self._process.wait()
        raise FarmError(f"boofuzz, which walks {self._graph}, ended with exit code {code}")

    def _head(self, pipe: int) -> tuple[bytes, bytes, bytes]:
        said = b""
        while b"\n" not in said and (chunk := os.read(pipe, _READ_BYTES)):
            said += chunk
        return said.partition(b"\n")

    def _heed(self, line: bytes) -> None:
        """Take in what the process says of itself."""
        record = json.loads(line) if line.startswith(b'{"') and line.rstrip().endswith(b"}") else {}
        if "refused" in record:
            kind = MissingError if record["exit_code"] == MissingError.exit_code else FarmError
            raise kind(record["refused"])
        for _ in range(record.get("callbacks", 0)):
            remarks.remark("callbacks of the graph left out: no reply reaches them")


def _end(process: subprocess.Popen[bytes]) -> None:
    process.kill()
    process.wait()
    if process.stdout is not None:
        process.stdout.close()
