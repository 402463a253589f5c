"""What one subject makes of each input of its corpus: an append-only file that all runs share.

A line is `<sha256> <verdict>`, and the last one about an input counts. The name alone claims an
input that is still to be measured; in older homes, all lines are such.
"""

from __future__ import annotations

import os
import pathlib
import re
from collections.abc import Mapping
from typing import Final

CLAIMED: Final = ""
"""Not measured yet; no other subject may have it removed."""
REACHED: Final = "reached.json"
"""The result of a measuring worker: the features of the needed inputs, and those of all."""
NEEDED: Final = "+"
"""Reaches something that no smaller input reaches."""
IDLE: Final = "-"
"""Reaches nothing that others do not reach as well."""
SPENT: Final = "!"
"""Set aside, and tried again only now and then: it fails after it reached something, or what it
reaches cannot be told, because nothing of the subject is instrumented."""

_LINE: Final = re.compile(r"^([0-9a-f]{64}) ?([-+!]?)$", re.MULTILINE)


class Ledger:
    """The file at `path`, which need not exist."""

    def __init__(self, path: pathlib.Path) -> None:
        self._path = path
        self._inode = self._read_bytes = 0
        self.lines = 0
        """Lines read so far, of the file as it is now."""
        self.verdicts: dict[str, str] = {}
        """The verdict on each input, as of the last `news`."""

    def news(self) -> dict[str, str]:
        """What was written since the last call, by whatever process."""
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
        whole = text[: text.rfind(b"\n") + 1]  # the rest is being written just now
        self._read_bytes += len(whole)
        found = _LINE.findall(whole.decode("ascii", "replace"))
        self.lines += len(found)
        told = dict(found)
        self.verdicts.update(told)
        return told

    def write(self, verdicts: Mapping[str, str]) -> None:
        """Append verdicts, by sha256. What a full disk cuts off costs its own line only."""
        if verdicts:
            with self._path.open("ab") as file:
                file.write(b"\n" + lines_of(verdicts))


def lines_of(verdicts: Mapping[str, str]) -> bytes:
    """Verdicts by sha256 as the lines of a ledger."""
    return "".join(f"{name} {verdict}\n" for name, verdict in verdicts.items()).encode("ascii")
