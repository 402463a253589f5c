"""Decides from the stack whether the code under test makes a call, and where."""

from __future__ import annotations

import functools
import os
import sys
from types import FrameType, TracebackType
from typing import Final

from fuzzfarm.harness.failures.ownership import is_standard
from fuzzfarm.targets.support.private_copies import usual_module

_IMPORTER: Final = ("importlib._bootstrap", "_frozen_importlib")
_MACHINERY: Final = (
    "fuzzfarm.harness.",
    "fuzzfarm.targets.support.",
    "fuzzfarm.targets.toolkit.",
    "hypothesis.",
    "atheris.",
    "coverage.",
    *_IMPORTER,
    "zipimport.",
    "linecache.",
    "traceback.",
    "collections.",
    "dataclasses.",
)
"""The modules whose calls are never examined. The last two generate code from validated names."""
_WATCH: Final = "fuzzfarm.harness.workers.injection.watch"
"""The module whose frame begins an execution."""
_WORKERS: Final = (
    "fuzzfarm.harness.engines.byte_mutation.own_mutators",
    "fuzzfarm.harness.workers.loading",
    "fuzzfarm.targets.support.platform.portable",
)
"""The modules that call a user's code or psutil outside of executions."""
_CALLEE: Final = "fuzzfarm.targets.frontends.pyfunction.callee"
"""The module that calls a function that the user has named."""
_ADAPTERS: Final = (
    "fuzzfarm.targets.frontends.pyfunction.",
    "fuzzfarm.targets.frontends.pyharness.",
    "fuzzfarm.targets.kit.",
)
_MAX_FRAMES: Final = 100


def module_of(frame: FrameType) -> str:
    """Return the name of a frame's module, even if that runs as `__main__`."""
    names = frame.f_globals
    name = str(getattr(names.get("__spec__"), "name", names.get("__name__")))
    if name == "__main__":
        return os.path.basename(frame.f_code.co_filename).removesuffix(".py")
    return usual_module(name)


@functools.lru_cache(maxsize=4096)
def _role(module: str, file: str) -> str:
    if f"{module}.".startswith(_MACHINERY) and not module.startswith("fuzzfarm.harness.tests."):
        return "machinery"
    is_generated = file.startswith("<") and not file.startswith("<frozen ")
    return "library" if is_generated or is_standard(module, file) else "tested"


def stack_of(caller: FrameType, own: tuple[str, ...]) -> tuple[list[FrameType], list[FrameType]]:
    """Return the frames of an execution and those of the tested code in it, innermost first.

    Both are empty if the call belongs to an import, to the farm or to its tools, or if it is made
    between two executions.
    """
    frames: list[FrameType] = []
    tested: list[FrameType] = []
    frame: FrameType | None = caller
    while frame is not None and len(frames) < _MAX_FRAMES:
        module = module_of(frame)
        if module == _WATCH:
            break
        role = _role(module, frame.f_code.co_filename)
        if not tested and (role == "machinery" or _is_helping(module, frames, own)):
            return [], []
        if module in _WORKERS:
            return [], []
        frames.append(frame)
        if role == "tested":
            tested.append(frame)
        frame = frame.f_back
    return frames, tested


def tested_frames() -> list[FrameType]:
    """Return the frames of the tested code since the farm called it, innermost first."""
    found: list[FrameType] = []
    frame: FrameType | None = sys._getframe()
    while frame is not None:
        module = module_of(frame)
        if module.startswith(("fuzzfarm.", "hypothesis.")):
            if found:
                break
        elif _role(module, frame.f_code.co_filename) == "tested":
            found.append(frame)
        frame = frame.f_back
    return found


def _is_helping(module: str, inner: list[FrameType], own: tuple[str, ...]) -> bool:
    """Return whether an adapter of the farm makes a call for itself, and not to the subject."""
    if module == _CALLEE and not inner:  # the subject is written in C
        return False
    return module.startswith(_ADAPTERS) and not any(is_own(frame, own) for frame in inner)


def is_importing(frames: list[FrameType]) -> bool:
    """Return whether these frames run the top level of a module that is being imported."""
    return any(module_of(frame).startswith(_IMPORTER) for frame in frames)


def is_own(frame: FrameType, own: tuple[str, ...]) -> bool:
    """Return whether a frame is in one of the modules or packages `own`."""
    return f"{module_of(frame)}.".startswith(tuple(f"{prefix}." for prefix in own))


def location(frames: list[FrameType], tested: list[FrameType], own: tuple[str, ...]) -> str:
    """Return `module.function` for the innermost caller that belongs to the user's code."""
    foreign = [it for it in tested if not module_of(it).startswith("fuzzfarm.")]
    preferred = [it for it in foreign if is_own(it, own)] or foreign
    frame = (preferred or [it for it in frames if is_own(it, own)] or tested)[0]
    names = [name for name in frame.f_code.co_qualname.split(".") if not name.startswith("<")]
    return ".".join([module_of(frame).rpartition(".")[2], *names])


def traceback_of(frames: list[FrameType]) -> TracebackType | None:
    """Return the traceback of an exception that would pass through these frames."""
    entry = None
    for frame in frames:
        entry = TracebackType(entry, frame, frame.f_lasti, frame.f_lineno or 0)
    return entry
