"""Regression inputs, which once failed and are kept in a target's
`regressions/<check>/<crash-id>`."""

from __future__ import annotations

import pathlib
import re
from collections.abc import Iterator

from fuzzfarm.harness.crashes import rulings
from fuzzfarm.harness.home import write_atomic
from fuzzfarm.targets.discovery.registry import Found
from fuzzfarm.targets.discovery.selection import Selected

FOLDER = "regressions"
_ID = re.compile(r"crash-[0-9a-f]{12}")


def of(selected: Selected) -> Iterator[tuple[str, bytes]]:
    """Yield the crash ID and data of each regression input of the check, from the target and the
    project.
    """
    found = selected.found
    seen: set[str] = set()
    for root in dict.fromkeys((found.corpus, rulings.place(found))):
        folder = root / FOLDER / selected.check_name
        for path in sorted(folder.glob("crash-*")):
            if _ID.fullmatch(path.name) and path.is_file() and path.name not in seen:
                seen.add(path.name)
                yield path.name, path.read_bytes()


def keep(found: Found, check: str, crash: str, data: bytes) -> pathlib.Path:
    """Store a regression input, which later runs replay first, and return its path."""
    path = rulings.place(found) / FOLDER / check / crash
    path.parent.mkdir(parents=True, exist_ok=True)
    write_atomic(path, data)
    return path


def remove(found: Found, check: str, crash: str) -> None:
    """Remove a regression input from the repository, if it is there."""
    (rulings.place(found) / FOLDER / check / crash).unlink(missing_ok=True)
