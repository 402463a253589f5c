"""Recognizes the code of the working tree in stack frames."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import re
from collections.abc import Iterator

from fuzzfarm.harness.engines.source_digest import installed_from
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.failures.origin import links
from fuzzfarm.harness.failures.ownership import INSTALLED_FILE
from fuzzfarm.targets.discovery.registry import FARM
from fuzzfarm.targets.support.user_code import distribution_of


@dataclasses.dataclass(frozen=True, slots=True)
class WorkingTree:
    """The repository with the change."""

    top: pathlib.Path
    project: pathlib.Path
    files: frozenset[pathlib.Path]
    """The files that Git does not ignore."""

    def file_of(self, frame: Frame) -> pathlib.Path | None:
        """Return the file of the working tree that a frame runs, or None for any other code."""
        path = pathlib.Path(os.path.normpath(self.project / frame.file))
        if path in self.files:
            return path
        distribution = distribution_in(frame.file)
        source = installed_from(distribution) if distribution else None
        if source is None or not source.is_relative_to(self.top):
            return None
        below = INSTALLED_FILE.split(frame.file)[-1]
        copies = (it for it in self.files if str(it).endswith(f"/{below}"))
        return min(copies, key=lambda it: (len(it.parts), it), default=None)

    def runs_in(self, failure: Failure) -> pathlib.Path | None:
        """Return a file of the working tree that a failure of the base has run, if there is one."""
        absolute = (frame for frame in frames_of(failure) if frame.file.startswith("/"))
        return next(filter(None, map(self.file_of, absolute)), None)

    def failing_file(self, failure: Failure) -> pathlib.Path | None:
        """Return the innermost file of the working tree in which a failure was raised."""
        frames = (*failure.frames, *filter(None, [failure.culprit]))
        return next(filter(None, map(self.file_of, reversed(frames))), None)


def frames_of(failure: Failure) -> Iterator[Frame]:
    """Return the frames of a failure, of its causes and of its members."""
    return (frame for link in links(failure) for frame in link.frames)


def distribution_in(file: str) -> str | None:
    """Return the distribution that has installed a file, unless that is fuzzfarm."""
    *folders, below = INSTALLED_FILE.split(file)
    top = re.split(r"[/.]", below)[0]
    return distribution_of(top) if folders and top and top != FARM else None
