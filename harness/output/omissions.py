"""Collects the tests that a run skipped and the code that it did not instrument, by reason."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.events.events import LeftOut

SHOWN: Final = 8
"""The number of names shown in one line. The event log has all of them."""
SHOWN_IF_LONG: Final = 3
MAX_CHARACTERS: Final = 400


class Omissions:
    """The names that were reported so far, by kind and reason."""

    def __init__(self) -> None:
        self._names: dict[tuple[str, str], dict[str, None]] = {}

    def add(self, kind: str, names: Iterable[str], reason: str) -> LeftOut | None:
        """Record names, and return an event with the new ones, or None if none is new."""
        known = self._names.setdefault((kind, reason), {})
        new = tuple(name for name in dict.fromkeys(names) if name not in known)
        known.update(dict.fromkeys(new))
        return LeftOut(kind, new, reason) if new else None

    @property
    def reasons(self) -> set[str]:
        """The reasons that `lines` gives."""
        return {reason for _, reason in self._names}

    def lines(self) -> Iterator[str]:
        """Yield one line for each kind and reason."""
        for (kind, reason), known in self._names.items():
            yield line_of(kind, list(known), reason)


def line_of(kind: str, names: Sequence[str], reason: str) -> str:
    """Return the line about what was left out for one reason."""
    if kind == "guidance":
        return f"tests ran without coverage guidance on {', '.join(names)}, because {reason}"
    if kind == "direct":
        return f"tests ran slowly, without direct calls, on {', '.join(names)}, because {reason}"
    if kind == "server":
        return f"the search was unguided for server {', '.join(names)}, because {reason}"
    if kind == "provider":
        return f"FuzzedDataProvider never has a byte for {', '.join(names)}, because {reason}"
    shown = SHOWN if sum(map(len, names[:SHOWN])) <= MAX_CHARACTERS else SHOWN_IF_LONG
    more = f" and {len(names) - shown:,} more" if len(names) > shown else ""
    subject = f"1 {kind} was" if len(names) == 1 else f"{len(names):,} {kind}s were"
    state = "not instrumented" if kind in ("package", "module", "function") else "left out"
    return f"{subject} {state} ({', '.join(names[:shown])}{more}): {reason}"
