"""The IDs of crashes that are known but not stored, because their details are private."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.support.home import Home, write_atomic

FILE: Final = ".withheld"
"""The file in the folder of crashes that has one ID on each line."""


def write(home: Home, ids: Iterable[str]) -> None:
    """Make runs report these crashes as known instead of new."""
    write_atomic(home.crashes / FILE, "".join(f"{name}\n" for name in ids).encode())


def read(home: Home) -> list[str]:
    """Return the listed IDs."""
    try:
        return (home.crashes / FILE).read_text(encoding="utf-8", errors="replace").split()
    except OSError:  # most state directories do not have this file
        return []


def has(home: Home, crash: Crash) -> bool:
    """Return whether the crash is listed under its ID or one of its aliases."""
    return not {crash.id, *crash.aliases}.isdisjoint(read(home))
