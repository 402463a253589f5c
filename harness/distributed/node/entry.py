"""The only function that dask runs on a node.

It runs in a thread of the dask worker, so it imports little and leaves the work to child processes.
"""

from __future__ import annotations

import traceback
from collections.abc import Callable

from fuzzfarm.harness.distributed.messages import NodeError, encode
from fuzzfarm.targets.support.errors import FarmError

SLICE = "slice"
"""The handler that answers an `Order` with a `NodeReport`."""


def call(
    handler: str,
    message: bytes,
    *,
    folder: str,
    cores: int,
    is_cancelled: Callable[[], bool] = lambda: False,
) -> bytes:
    """Pass a message to a handler, and return a message with its reply or with an error.

    `folder` is private to this dask worker, and `cores` is its number of threads.
    `is_cancelled` returns whether dask has cancelled the task, as it does when its client is gone.
    """
    try:
        return encode({}, [_handle(handler, message, folder, cores, is_cancelled)])
    except Exception as error:  # dask would pickle it, and the coordinator unpickles nothing
        return encode({"error": explain(error)})


def explain(error: Exception) -> str:
    """Return one line that describes an error, with its location if it is a bug."""
    if isinstance(error, NodeError | FarmError | OSError):
        return " ".join(str(error).split())
    places = [f" ({it.filename}:{it.lineno})" for it in traceback.extract_tb(error.__traceback__)]
    text = f"a bug in fuzzfarm: {type(error).__name__}: {error}{''.join(places[-1:])}"
    return " ".join(text.split())


def _handle(
    handler: str, message: bytes, folder: str, cores: int, is_cancelled: Callable[[], bool]
) -> bytes:
    if handler == SLICE:
        from fuzzfarm.harness.distributed.node import links

        return links.answer(message, folder, cores, is_cancelled)
    from fuzzfarm.harness.distributed.project.handlers import HANDLERS

    if handler not in HANDLERS:
        raise NodeError(f"it has no handler {handler!r}: install the same version of fuzzfarm")
    return HANDLERS[handler](message, folder)
