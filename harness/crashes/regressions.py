"""Regression inputs, which once failed and are kept in a target's
`regressions/<check>/<crash-id>`.

Each harness and each function has its own folder there, which is named like its corpus.
"""

from __future__ import annotations

import pathlib
import re
from collections.abc import Iterator

from fuzzfarm.harness.crashes import rulings
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.home import write_atomic
from fuzzfarm.targets.discovery.own_code import named_in
from fuzzfarm.targets.discovery.patterns import parse
from fuzzfarm.targets.discovery.registry import Found, Registry
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.support.user_code import corpus_name

FOLDER = "regressions"
_ID = re.compile(r"crash-[0-9a-f]{12}")


def of(selected: Selected) -> Iterator[tuple[str, bytes]]:
    """Yield the crash ID and data of each regression input of the check, from the target and the
    project.
    """
    found = selected.found
    seen: set[str] = set()
    roots = dict.fromkeys((found.corpus, rulings.place(found)))
    names = dict.fromkeys((_folder_of(selected), _folder_of(selected) + _oracles_of(selected)))
    for folder in (root / FOLDER / name for root in roots for name in names):
        for path in sorted(folder.glob("crash-*")):
            if _ID.fullmatch(path.name) and path.is_file() and path.name not in seen:
                seen.add(path.name)
                yield path.name, path.read_bytes()


def folder_for(crash: Crash, registry: Registry) -> str:
    """Return the name of the folder for a crash's input, to pass to `keep` and `remove`.

    Raise FarmError if the crash's harness or function no longer exists.
    """
    selection = crash.example.selection
    if registry.found[crash.target].runs_named_code:
        (selected,) = select([selection.partition("==")[0]], registry)
        return _folder_of(selected) + (_oracles_of(selected) if crash.kind == "oracle" else "")
    return parse(selection).check or crash.checks[0]


def _folder_of(selected: Selected) -> str:
    """Return a name below `FOLDER`, or an absolute path, which replaces the whole location."""
    described = selected.subject.described
    return selected.check_name if described is None else described.regressions or selected.corpus


def _oracles_of(selected: Selected) -> str:
    """Return a suffix for a function's oracles. Without them, their findings would seem fixed."""
    options = named_in(selected.name)[1]
    partners = " ".join(
        f"{key} {it}" for key in ("inverse", "same-as") for it in options.get(key, ())
    )
    return f"-{corpus_name(partners, partners)}" if partners else ""


def keep(found: Found, check: str, crash: str, data: bytes) -> pathlib.Path:
    """Store a regression input, which later runs replay first, and return its path."""
    path = rulings.place(found) / FOLDER / check / crash
    path.parent.mkdir(parents=True, exist_ok=True)
    write_atomic(path, data)
    return path


def remove(found: Found, check: str, crash: str) -> None:
    """Remove a regression input from the repository, if it is there."""
    (rulings.place(found) / FOLDER / check / crash).unlink(missing_ok=True)
