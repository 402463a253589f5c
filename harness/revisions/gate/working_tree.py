"""Recognizes the code of the working tree in stack frames, and follows it back to the base."""

from __future__ import annotations

import dataclasses
import difflib
import os
import pathlib
import re
from collections.abc import Iterator
from typing import NamedTuple

from fuzzfarm.harness.engines.source_digest import installed_from
from fuzzfarm.harness.failures import fingerprint
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.failures.origin import links
from fuzzfarm.harness.failures.ownership import INSTALLED_FILE
from fuzzfarm.targets.discovery.registry import FARM
from fuzzfarm.targets.support.user_code import distribution_of

_WITHOUT_STATEMENT = re.compile(r"(?i)hang|memory|recursion|stack.overflow")
"""The kinds and types of failures that end at an arbitrary statement."""
_NAME = re.compile(r"(?<![\w.])[^\W\d]\w*")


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

    def is_moved(
        self, now: Failure, before: Failure, own: tuple[str, ...], copy: pathlib.Path
    ) -> bool:
        """Return whether a failure is the base's failure `before`, in renamed or moved code.

        `copy` is the folder with the base. The same error at a statement that the change has left
        where it was is another crash.
        """
        new, old = (fingerprint.where(it, own) or _last(it) for it in (now, before))
        if self._is_moved_at((new, old), (now, before), own, copy):
            return True
        # The package may only pass the call on to another one of the project, which fails.
        innermost = _last(now), _last(before)
        is_deeper = now.kind == "exception" and innermost != (new, old)
        return is_deeper and self._is_moved_at(innermost, (now, before), own, copy)

    def _is_moved_at(
        self,
        frames: tuple[Frame | None, Frame | None],
        failures: tuple[Failure, Failure],
        own: tuple[str, ...],
        copy: pathlib.Path,
    ) -> bool:
        (new, old), (now, before) = frames, failures
        parts = [fingerprint.parts(failure, own) for failure in failures]
        is_same_error = (parts[0].kind, parts[0].type) == (parts[1].kind, parts[1].type)
        is_same_error &= now.kind != "oracle" or now.about == before.about
        if not (is_same_error and new and old and (new_file := self.file_of(new))):
            return False
        old_file = pathlib.Path(
            os.path.normpath(copy / self.project.relative_to(self.top) / old.file)
        )
        if not old_file.is_relative_to(copy):
            return False
        new_name, old_name = new_file.relative_to(self.top), old_file.relative_to(copy)
        added = _Site(new, _lines(new_file), _lines(copy / new_name))
        removed = _Site(old, _lines(old_file), _lines(self.top / old_name))
        if _WITHOUT_STATEMENT.search(f"{parts[0].kind} {parts[0].type}"):
            return added.has_only_function and removed.has_only_function
        if new_name == old_name and removed.counterpart == new.line:
            return now.about == before.about and _form(new.statement) == _form(old.statement)
        if added.counterpart or removed.counterpart or not added.text:
            return False
        has_same_detail = parts[0].detail == parts[1].detail
        return added.text == removed.text or (
            has_same_detail and _form(added.text) == _form(removed.text)
        )


class _Site(NamedTuple):
    """A frame, with the lines of its file and of the same file on the other side of the change."""

    frame: Frame
    lines: list[str]
    other: list[str]

    @property
    def text(self) -> str:
        """The frame's line, or "" if that is unknown."""
        return "".join(self.lines[max(self.frame.line - 1, 0) : self.frame.line])

    @property
    def counterpart(self) -> int:
        """The number of the frame's line on the other side, or 0 if it does not exist there."""
        matcher = difflib.SequenceMatcher(None, self.lines, self.other, autojunk=False)
        line, blocks = self.frame.line, matcher.get_matching_blocks()
        return next((line - at + to for at, to, size in blocks if at < line <= at + size), 0)

    @property
    def has_only_function(self) -> bool:
        """Whether the other side lacks the frame's function."""
        names = re.findall(r"\w+", self.frame.function.partition("(")[0])[-1:]
        return bool(names) and names[0] not in re.findall(r"\w+", " ".join(self.other))


def frames_of(failure: Failure) -> Iterator[Frame]:
    """Return the frames of a failure, of its causes and of its members."""
    return (frame for link in links(failure) for frame in link.frames)


def distribution_in(file: str) -> str | None:
    """Return the distribution that has installed a file, unless that is fuzzfarm."""
    *folders, below = INSTALLED_FILE.split(file)
    top = re.split(r"[/.]", below)[0]
    return distribution_of(top) if folders and top and top != FARM else None


def _last(failure: Failure) -> Frame | None:
    return failure.frames[-1] if failure.frames else None


def _lines(file: pathlib.Path) -> list[str]:
    try:
        return [" ".join(it.split()) for it in file.read_text("utf-8", "replace").split("\n")]
    except OSError:
        return []


def _form(code: str) -> str:
    """Return code without the names of its variables and functions."""
    return _NAME.sub("_", code)
