"""The per-subject corpus index: an append-only file with a verdict on each corpus input.

All runs share the file. A line is `<sha256> <verdict>`, and the last line about an input wins. A
hash without a verdict claims an input that still has to be measured. In older state directories,
all lines have that form.
"""

from __future__ import annotations

import os
import pathlib
import re
from collections.abc import Mapping
from typing import Final

CLAIMED: Final = ""
"""The verdict on an input that is not measured yet. No other subject may cause its removal."""
REACHED: Final = "reached.json"
"""The file in which a measuring worker stores the features of the needed inputs and of all
inputs."""
NEEDED: Final = "+"
"""The verdict on an input that reaches coverage that no smaller input reaches."""
IDLE: Final = "-"
"""The verdict on an input that reaches only coverage that other inputs reach too."""
SPENT: Final = "!"
"""The verdict on an input that is excluded and only occasionally retried.

Either the input fails after reaching new coverage, or its coverage is unknown because no code of
the subject is instrumented.
"""
PROTECTING: Final = (NEEDED, SPENT)
"""The verdicts that one measurement cannot turn into `IDLE`."""
SHARED: Final = ".shared"
"""The file next to the indexes of a corpus that receives inputs from other nodes for review."""

_LINE: Final = re.compile(r"^([0-9a-f]{64}) ?([-+!]?)$", re.MULTILINE)


class CorpusIndex:
    """A reader and writer of the corpus index at `path`. The file does not have to exist."""

    def __init__(self, path: pathlib.Path) -> None:
        self._path = path
        self._inode = self._read_bytes = 0
        self.lines = 0
        """The number of lines read so far from the current version of the file."""
        self.verdicts: dict[str, str] = {}
        """The verdict on each input, as of the last call of `news`."""

    def news(self) -> dict[str, str]:
        """Return the verdicts that any process has appended since the last call, by SHA-256."""
        try:
            file = self._path.open("rb")
        except FileNotFoundError:
            return {}
        with file:
            status = os.fstat(file.fileno())
            if status.st_ino != self._inode or status.st_size < self._read_bytes:
                self._inode, self._read_bytes, self.lines = status.st_ino, 0, 0
                self.verdicts.clear()
            if status.st_size == self._read_bytes:
                return {}
            file.seek(self._read_bytes)
            text = file.read()
        whole = text[: text.rfind(b"\n") + 1]  # another process is still writing the rest
        self._read_bytes += len(whole)
        found = _LINE.findall(whole.decode("ascii", "replace"))
        self.lines += len(found)
        appended = dict(found)
        self.verdicts.update(appended)
        return appended

    def write(self, verdicts: Mapping[str, str]) -> None:
        """Append verdicts, keyed by SHA-256.

        If a full disk truncates a line, only that line is lost.
        """
        if verdicts:
            with self._path.open("ab") as file:
                file.write(b"\n" + lines_of(verdicts))


def lines_of(verdicts: Mapping[str, str]) -> bytes:
    """Format verdicts, keyed by SHA-256, as lines of the corpus index."""
    return "".join(f"{name} {verdict}\n" for name, verdict in verdicts.items()).encode("ascii")
