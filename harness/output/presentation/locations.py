"""Decides which source line a finding points to."""

from __future__ import annotations

import functools
import pathlib
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.failures.failure import NATIVE, Failure, Frame
from fuzzfarm.harness.failures.fingerprint import blamed
from fuzzfarm.harness.failures.frames import compiled_call
from fuzzfarm.harness.output.presentation import checkout_paths
from fuzzfarm.targets.support.moved import current_name

_MACHINERY: Final = (
    "fuzzfarm.harness.",
    "fuzzfarm.targets.frontends.",
    "fuzzfarm.targets.kit.",
    "fuzzfarm.targets.support.",
    "fuzzfarm.targets.toolkit.",
)
"""The modules whose lines are the same for many findings, and explain none of them."""
_TEST_RUNNERS: Final = ("_pytest", "pluggy", "hypothesis")


def failing_frame(failure: Failure, own: tuple[str, ...]) -> Frame | None:
    """Return the frame of the code under test that has failed, if there is one."""
    if compiled_call(failure, own):  # it has no source line, and the title names it
        return None
    frame = blamed(failure, own)
    return frame if frame and not _is_machinery(frame) else None


def checking_frame(failure: Failure) -> Frame | None:
    """Return the innermost frame that is not shared by all checks, if there is one."""
    for frame in reversed(failure.frames):
        is_library = "/python3." in frame.file and not is_built_in(frame)
        is_generated = frame.file.startswith("<") or frame.module.startswith("hypothesis_temporary")
        if not (_is_machinery(frame) or is_library or is_generated):
            return frame
    return None


def without_callers(frames: Sequence[Frame]) -> Sequence[Frame]:
    """Remove the frames of fuzzfarm and of test runners, up to the innermost other frame."""
    others = [
        position
        for position, frame in enumerate(frames)
        if not _is_machinery(frame) and frame.module.partition(".")[0] not in _TEST_RUNNERS
    ]
    if not others:
        return frames
    return [*(frames[position] for position in others), *frames[others[-1] + 1 :]]


def is_built_in(frame: Frame) -> bool:
    """Return whether a frame is in fuzzfarm."""
    return current_name(frame.module).startswith("fuzzfarm.")


def _is_machinery(frame: Frame) -> bool:
    return current_name(frame.module).startswith(_MACHINERY)


@functools.lru_cache(maxsize=8192)  # many crashes share frames
def path_of(frame: Frame, root: pathlib.Path) -> str:
    """Return the frame's source path, relative to `root` or else to its installation folder.

    For an installed package, the path is the same on every machine: `redis/_parsers/resp2.py`.
    """
    path = pathlib.PurePosixPath(frame.file)
    parts = path.parts
    installed = [
        at
        for at, part in enumerate(parts)
        if part in ("site-packages", "dist-packages") or part.startswith("python3.")
    ]
    if installed and len(parts) > installed[-1] + 1:
        below = "/".join(parts[installed[-1] + 1 :])
        is_standard = parts[installed[-1]].startswith("python3.")
        return below if is_standard else checkout_paths.of_installed(below, root)
    if local := checkout_paths.relative(frame.file, root, frame.module):
        return local
    if path.suffix and not path.is_absolute() and not frame.file.startswith("<"):
        return str(path)
    is_imported = frame.module != "__main__" and frame.module.replace(".", "").isidentifier()
    if is_imported and (path.suffix in ("", ".py") or frame.file.startswith("<")):
        ending = "/__init__.py" if path.name == "__init__.py" else ".py"
        return frame.module.replace(".", "/") + ending
    return path.name or frame.module.removeprefix(NATIVE)
