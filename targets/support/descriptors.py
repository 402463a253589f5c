"""Opens and redirects the standard streams."""

from __future__ import annotations

import os
import sys


def open_closed_streams() -> None:
    """Open `/dev/null` for each closed standard stream, so that no other file gets its number."""
    for name, mode in (("stdin", "r"), ("stdout", "w"), ("stderr", "w")):
        if getattr(sys, name) is None:
            descriptor = os.open(os.devnull, os.O_RDWR)
            os.set_inheritable(descriptor, True)
            setattr(sys, name, os.fdopen(descriptor, mode, encoding="utf-8", errors="replace"))


def discard(descriptor: int) -> None:
    """Redirect a descriptor to `/dev/null`."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), descriptor)
