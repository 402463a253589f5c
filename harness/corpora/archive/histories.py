"""Carries the histories of jobs through a corpus remote.

`<sha256>.history` holds all of them as compressed JSON. A writer merges the objects that it finds
into a new one before it removes them, so concurrent writers lose no run. A run can do without a
history, so a damaged object is ignored.
"""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import json
import secrets
import time
import zlib
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from fuzzfarm.harness.corpora import history_files
from fuzzfarm.harness.corpora.archive import local_corpus
from fuzzfarm.harness.corpora.archive.errors import GoneError
from fuzzfarm.harness.corpora.archive.pack import Key, LaterError, is_folder, is_index_name
from fuzzfarm.harness.corpora.archive.remote import Remote
from fuzzfarm.harness.corpora.history import History, merged
from fuzzfarm.harness.corpora.history_files import MALFORMED, SUFFIX
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.support.secrets.publishing import published

FORMAT: Final = 1
MOST_BYTES: Final = 32 << 20
KEPT_S: Final = 180 * 86400
"""The time after its last run for which the history of a job stays in a remote."""
LISTINGS: Final = 5
"""The most times that a remote is listed while another writer replaces its histories."""

Stored = tuple[tuple[Key, str], History]
"""A history, with the corpus and the name of the corpus index that it belongs to."""


def pull(home: Home, place: Remote, objects: Mapping[str, int] | None = None) -> None:
    """Merge a remote's histories into a state directory. `objects` saves a listing."""
    for histories in _read(place, objects).values():
        _store(home, histories)


def push(home: Home, place: Remote, objects: Mapping[str, int] | None = None) -> None:
    """Merge the histories of a state directory into those of a remote."""
    own = publishable(home)
    if not own:
        return
    found = _read(place, objects)
    theirs = [stored for histories in found.values() for stored in histories]
    together: dict[tuple[Key, str], History] = {}
    for owner, history in (*theirs, *own):
        if not history.runs or history.time_s > time.time() - KEPT_S:
            together[owner] = merged(together.get(owner, History()), history)
    if len(found) != 1 or together != dict(theirs):
        # As in a pack, the random field keeps equal objects of different writers distinct.
        records = [*map(_record, together.items())]
        text = json.dumps({"format": FORMAT, "made": secrets.token_hex(8), "histories": records})
        data = zlib.compress(text.encode("ascii"))
        place.write(f"{hashlib.sha256(data).hexdigest()}{SUFFIX}", data)
        place.remove(found)


def merge(home: Home, other: Home) -> None:
    """Merge the histories of another state directory into this one."""
    _store(home, _local(other))


def publishable(home: Home) -> list[Stored]:
    """Return the histories of a state directory that may leave the machine."""
    return [stored for stored in _local(home) if _is_public(stored)]


def _local(home: Home) -> Iterator[Stored]:
    for path, history in history_files.stored_in(home):
        target, _, check, name = path.parts[-4:]
        yield (Key(target, check), name[1:].removesuffix(SUFFIX)), history


def _store(home: Home, histories: Iterable[Stored]) -> None:
    for (key, index), history in histories:
        history_files.update(history_files.path_of(local_corpus.claims(home, key) / index), history)


def _is_public(stored: Stored) -> bool:
    """Return whether the name of the job, which may hold an address, is free of secrets."""
    name = stored[1].job.encode(errors="replace")
    return published(name) == name


def _record(stored: Stored) -> dict[str, object]:
    (key, index), history = stored
    return {"target": key.target, "check": key.check, "index": index, **dataclasses.asdict(history)}


def _read(place: Remote, objects: Mapping[str, int] | None) -> dict[str, list[Stored]]:
    """Return the histories in each object, except in those of a later format."""
    found: dict[str, list[Stored]] = {}
    for _ in range(LISTINGS):
        try:
            for name, size in (place.sizes() if objects is None else objects).items():
                is_ours = name.endswith(SUFFIX) and len(name) == 64 + len(SUFFIX)
                if is_ours and size <= MOST_BYTES and name not in found:
                    with contextlib.suppress(LaterError):
                        found[name] = _parse(place.read(name))
            break
        except GoneError:
            objects = None
    return found


def _parse(data: bytes) -> list[Stored]:
    """Return the valid histories in an untrusted object. Raise LaterError for a later format."""
    found: list[Stored] = []
    with contextlib.suppress(zlib.error, *MALFORMED):
        whole = json.loads(zlib.decompressobj().decompress(data, MOST_BYTES))
        if whole["format"] > FORMAT:
            raise LaterError
        for record in whole["histories"]:
            with contextlib.suppress(*MALFORMED):
                key, index = Key(record["target"], record["check"]), record["index"]
                if is_folder(key.target) and is_folder(key.check) and is_index_name(index):
                    found.append(((key, index), history_files.from_record(record)))
    return found
