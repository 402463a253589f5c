"""Collects the warnings that a program emits, whatever the filters and the earlier programs."""

from __future__ import annotations

import contextlib
import sys
import traceback
import warnings
from collections.abc import Callable, Iterator

Emitted = dict[str, tuple[int, str]]
"""For the name of each category, the index of the step and the message of its first warning."""


@contextlib.contextmanager
def collected(emitted: Emitted, current_step: Callable[[], int]) -> Iterator[None]:
    """Add the warnings of a block to `emitted`, instead of printing or raising them."""

    def note(message: Warning | str, category: type[Warning], *_: object, **__: object) -> None:
        if category.__name__ in emitted:
            return
        text = str(message).strip().partition("\n")[0]
        if not _is_noise(category, text):
            emitted[category.__name__] = current_step(), text

    with warnings.catch_warnings(action="always"):
        warnings.showwarning = note
        yield


def _is_noise(category: type[Warning], text: str) -> bool:
    """Return whether an import or the garbage collector decides when a warning appears."""
    if issubclass(category, ResourceWarning) or text.endswith("was never awaited"):
        return True
    for frame, _ in traceback.walk_stack(sys._getframe()):
        if frame.f_code.co_name in ("__del__", "_find_and_load"):
            return True
    return False
