"""Keeps a timer's handler from running inside itself.

Python calls a handler again while it runs. One that takes longer than its timer's period would
therefore nest ever deeper, and the interrupted code would never continue.
"""

from __future__ import annotations

from types import CodeType, FrameType


def is_nested(handler: CodeType, number: int, frame: FrameType | None) -> bool:
    """Return whether a signal has interrupted a call of its handler with the same `number`.

    This reads the stack, because another signal's exception could leave a flag set for ever.
    """
    while frame is not None:
        if frame.f_code is handler and frame.f_locals["number"] == number:
            return True
        frame = frame.f_back
    return False
