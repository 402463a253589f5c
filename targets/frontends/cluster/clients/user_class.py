"""Loads the user's client class, and distinguishes its bugs from failures of the cluster."""

from __future__ import annotations

import inspect
import pathlib
import sys
import traceback
from collections.abc import Iterable
from typing import Any

from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.toolkit import references


def load(settings: ClusterSettings) -> Any:
    """Import the class from the project. Raise FarmError or MissingError if that fails."""
    if settings.project:
        for folder in (pathlib.Path(settings.project, "src"), pathlib.Path(settings.project)):
            if folder.is_dir() and str(folder) not in sys.path:
                sys.path.insert(0, str(folder))
    found = references.load(settings.client, f"the client of cluster {settings.name}")
    if not inspect.isclass(found):
        raise FarmError(f"client {settings.client} is not a class: name one that takes an address")
    return found


def bug_in(reference: str, method: str, error: BaseException) -> FarmError | None:
    """Return the error to report if an exception shows a programming mistake in the client."""
    frames = traceback.extract_tb(error.__traceback__)[1:]  # the first frame is the caller's
    is_bug = isinstance(error, NameError | ImportError | NotImplementedError | SyntaxError)
    if isinstance(error, TypeError | AttributeError):
        # Libraries raise these too when a connection breaks, so only the client's file counts.
        is_bug = not frames or frames[-1].filename == frames[0].filename
    if not is_bug and isinstance(error, Exception):
        return None
    location = f" at {frames[-1].filename}:{frames[-1].lineno}" if frames else ""
    cause = f"{type(error).__name__}: {one_line(error)}"
    return FarmError(f"client {reference}: {method} raises {cause}{location}: fix the client")


def checked_result(reference: str, method: str, result: Any) -> Any:
    """Return a method's result in its usual type. Raise FarmError if it cannot be meant."""
    if inspect.iscoroutine(result):
        result.close()
        raise FarmError(f"client {reference}: {method} is async: make it an ordinary method")
    expected = ""
    if method in ("read", "read_local"):
        result = _decoded(result)
        expected = "" if isinstance(result, str | None) else "return a str, or None"
    elif method == "write" and result is False:
        expected = "raise an exception if the write is not acknowledged"
    elif method == "is_leader" and not isinstance(result, int):
        expected = "return True or False"
    elif method == "members":
        if isinstance(result, Iterable) and not isinstance(result, str | bytes):
            return [str(_decoded(member)) for member in result]
        expected = "return a list of names or addresses"
    if expected:
        raise FarmError(f"client {reference}: {method} returns {result!r:.60}: {expected}")
    return result


def _decoded(value: Any) -> Any:
    return value.decode(errors="backslashreplace") if isinstance(value, bytes) else value
