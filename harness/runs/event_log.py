"""A run's events on disk, one JSON line each, written as they are said."""

from __future__ import annotations

import pathlib
from types import TracebackType
from typing import Self

from fuzzfarm.harness.crashes.scrubbing import scrub_folder
from fuzzfarm.harness.runs.events import Said, to_json

NAME = "events.jsonl"


class Journal:
    """Appends events to `<run folder>/events.jsonl`; every line is on disk when `hear` returns."""

    def __init__(self, folder: pathlib.Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.path = folder / NAME
        self._file = self.path.open("ab", buffering=0)
        self.error: OSError | None = None
        """Why it ends early. It is raised at the end, so that people still get their summary."""

    def hear(self, said: Said) -> None:
        """Write one event."""
        line = f"{to_json(said)}\n".encode()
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
        scrub_folder(self.path.parent, but=self.path)  # the run is over: nothing reads these again
        if self.error is not None and error is None:
            raise self.error
