"""The event log of a run: one line of JSON for each event, written as the event occurs."""

from __future__ import annotations

import pathlib
from collections.abc import Iterator
from types import TracebackType
from typing import Self

from fuzzfarm.harness.crashes.scrubbing import scrub_folder
from fuzzfarm.harness.events.events import Envelope, to_json
from fuzzfarm.targets.support import bounded_files, escaping
from fuzzfarm.targets.support.errors import FarmError

NAME = "events.jsonl"


def lines_of(path: pathlib.Path) -> Iterator[bytes]:
    """Yield the lines of an event log. Raise OSError, or FarmError if a line exceeds a limit."""
    try:
        yield from bounded_files.json_lines(path)
    except bounded_files.LimitError as error:
        raise FarmError(f"{path} cannot be read: {error}: delete that run's folder") from None


class Journal:
    """The writer of `<run folder>/events.jsonl`.

    Each line is in the file when `receive` returns.
    """

    def __init__(self, folder: pathlib.Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.path = folder / NAME
        self._file = self.path.open("ab", buffering=0)
        self.error: OSError | None = None
        """The write error that ended the log. It is raised on exit, after the summary."""

    def receive(self, envelope: Envelope) -> None:
        """Write one event."""
        line = f"{escaping.for_json(to_json(envelope))}\n".encode()
        try:
            while line and self.error is None:
                line = line[self._file.write(line) :]
        except OSError as error:
            self.error = error

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self._file.close()
        # The run is over, so nothing reads these again.
        scrub_folder(self.path.parent, but=self.path)
        if self.error is not None and error is None:
            raise self.error
