"""Exchanges inputs with the cache folder of Go's fuzzer."""

from __future__ import annotations

import contextlib
import hashlib
import os
import pathlib
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.workers.protocol.corpus_index import IDLE, NEEDED, SPENT, CorpusIndex
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.frontends.gofuzz import edited_files

_PREFIX: Final = "initial-"


def stage(spec: Spec, cache: pathlib.Path, *, everything: bool) -> dict[str, tuple[str, bool]]:
    """Put the initial inputs into Go's cache folder, named in the order in which they should run.

    Unlike in `testdata`, Go ignores files there that do not fit the function's arguments. Return
    the SHA-256 of each stored input, and whether it counts as needed, by its file's name.
    """
    cache.mkdir(parents=True)
    stored: dict[str, tuple[str, bool]] = {}
    seen = set(spec.deadly)
    for data, is_needed in _initial(spec, everything=everything):
        sha256 = hashlib.sha256(data).hexdigest()
        if sha256 not in seen:
            seen.add(sha256)
            name = f"{_PREFIX}{len(seen):08d}"
            (cache / name).write_bytes(data)
            if is_needed is not None:
                stored[name] = (sha256, is_needed)
    return stored


def found_in(cache: pathlib.Path) -> set[str]:
    """Return the names of the inputs that Go has added to its cache folder."""
    return {entry.name for entry in os.scandir(cache) if not entry.name.startswith(_PREFIX)}


def _initial(spec: Spec, *, everything: bool) -> Iterator[tuple[bytes, bool | None]]:
    """Yield each input, and whether it is needed, or None for a seed. Small inputs come first."""
    seeds = [path for folder in spec.seeds for path in sorted(pathlib.Path(folder).glob("*"))]
    for path in (*seeds, *map(pathlib.Path, spec.inputs)):
        with contextlib.suppress(OSError):  # the supervisor has reported an unreadable seed
            yield from ((data, None) for data in edited_files.readings(path.read_bytes()))
    if not spec.store:
        return
    verdicts = CorpusIndex(pathlib.Path(spec.index)).news()
    stored: list[tuple[bytes, bool]] = []
    for path in pathlib.Path(spec.store).glob("[0-9a-f]" * 64):
        if everything or verdicts.get(path.name) not in (IDLE, SPENT):
            with contextlib.suppress(OSError):  # another run has pruned it
                stored.append((path.read_bytes(), verdicts.get(path.name) == NEEDED))
    yield from sorted(stored, key=lambda it: (not it[1], len(it[0]), it[0]))
