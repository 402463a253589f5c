"""Wraps stdout and stderr to mask secrets and escape control sequences in all output."""

from __future__ import annotations

import contextlib
import io
import sys
from collections.abc import Iterator
from typing import Any, Final, TextIO, cast

from fuzzfarm.targets.support import escaping, status_line
from fuzzfarm.targets.support.secrets.masking import mask

_CONTEXT: Final = 80
"""The number of characters of an unfinished line that are remembered, because the next write may
complete a workflow command.
"""


def printable(text: str, *, masked: bool = False) -> str:
    """Return the text masked and escaped for printing. `masked` means it is already masked.

    A JSON document stays valid: only its strings change, and they use JSON escapes.
    """
    hidden = text if masked else mask(text)
    shown = escaping.for_terminal(hidden)
    if shown != text and escaping.is_json(text):
        return escaping.for_json(text, None if hidden == text else mask)
    return shown


class Guard:
    """A text stream that masks and escapes text before it writes it to another stream.

    It holds back an unfinished line until the next flush, so that a secret is also found when it is
    written in pieces.
    """

    encoding = "utf-8"
    """The encoding that click sees. It would bypass a stream that claims to be ASCII."""

    def __init__(self, stream: TextIO) -> None:
        self.stream = stream
        self.buffer = _Documents(self)
        self.last_line = ""
        """The latest line with any text that has been written."""
        self._waiting = ""
        self._line = ""

    def write(self, text: str) -> int:
        """Write the complete lines of the text."""
        lines, newline, self._waiting = (self._waiting + text).rpartition("\n")
        if newline:
            self.stream.write(self.continued(printable(lines + newline)))
        return len(text)

    def writelines(self, lines: list[str]) -> None:
        """Write each of the texts."""
        self.write("".join(lines))

    def flush(self) -> None:
        """Write the unfinished line, too, and flush the stream."""
        self.release()
        self.stream.flush()

    def release(self) -> None:
        """Write the unfinished line."""
        waiting, self._waiting = self._waiting, ""
        if waiting:
            self.stream.write(self.continued(printable(waiting)))

    def continued(self, text: str) -> str:
        """Prepare to write `text`, and escape a workflow command that it would complete."""
        if text:
            status_line.give_way(text)
            self.last_line = text.rstrip().rpartition("\n")[2] or self.last_line
        line = self._line
        if line:
            line = escaping.without_commands(line)
            text = escaping.without_commands(line + text)[len(line) :]
        self._line = (line + text).rpartition("\n")[2][-_CONTEXT:]
        return text

    def __getattr__(self, name: str) -> Any:
        return getattr(self.stream, name)


class _Documents(io.RawIOBase):
    """The binary `buffer` of a guard, which accepts whole documents in UTF-8.

    The documents are not masked here, because that could break their syntax. They are built from
    crashes and events, which are masked when they are read.
    """

    def __init__(self, guard: Guard) -> None:
        self._guard = guard

    def writable(self) -> bool:
        return True

    def write(self, data: Any) -> int:
        data, guard = bytes(data), self._guard
        guard.flush()
        text = printable(data.decode("utf-8", "backslashreplace"), masked=True)
        guard.stream.buffer.write(guard.continued(text).encode("utf-8"))
        guard.stream.buffer.flush()
        return len(data)


def install() -> tuple[Guard, Guard]:
    """Guard stdout and stderr from now on, and return the guards."""
    guards = Guard(unguarded(sys.stdout)), Guard(unguarded(sys.stderr))
    sys.stdout, sys.stderr = cast("tuple[TextIO, TextIO]", guards)
    return guards


@contextlib.contextmanager
def guarded() -> Iterator[tuple[Guard, Guard]]:
    """Guard stdout and stderr inside the block, and yield the guards."""
    before, guards = (sys.stdout, sys.stderr), install()
    try:
        yield guards
    finally:
        sys.stdout, sys.stderr = before
        for guard in guards:
            # The reader has closed the pipe, and the exit code is already decided.
            with contextlib.suppress(OSError):
                guard.release()


def unguarded(stream: object) -> TextIO:
    """Return the stream that a guard wraps, for writing intended escape sequences or commands.

    The caller must pass all untrusted text through `printable`.
    """
    return stream.stream if isinstance(stream, Guard) else cast(TextIO, stream)
