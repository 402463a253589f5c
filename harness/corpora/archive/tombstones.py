"""Decides which inputs leave a remote, and keeps other machines from uploading them again.

A tombstone is an entry of a pack that has verdicts but no content, for an input that no pack holds
and no subject needs. Its time is that of the removal.
"""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from fuzzfarm.harness.corpora.archive.pack import ELSEWHERE, Index, Key, PackedInput
from fuzzfarm.harness.workers.protocol.corpus_index import IDLE, PROTECTING

KEPT_S: Final = 30 * 86400
MOST: Final = 10_000
"""The age and the number of the tombstones that a rewritten pack keeps."""


def is_redundant(letters: Mapping[str, str]) -> bool:
    """Return whether a subject has measured an input with these verdicts, and none needs it."""
    found = set(letters.values())
    return IDLE in found and found.isdisjoint(PROTECTING)


def times(indexes: Iterable[Index]) -> dict[tuple[Key, str], int]:
    """Return the latest time of each entry without content."""
    found: dict[tuple[Key, str], int] = {}
    for index in indexes:
        for key, part in index.items():
            for name, size, time_s in zip(part.names, part.sizes, part.times, strict=True):
                if size == ELSEWHERE:
                    found[key, name] = max(time_s, found.get((key, name), 0))
    return found


def covers(tombstone: Mapping[str, str], local: Mapping[str, str]) -> bool:
    """Return whether each subject that needs a local copy has dropped the input in the remote."""
    needing = (index for index, letter in local.items() if letter in PROTECTING)
    return is_redundant(tombstone) and all(tombstone.get(index) == IDLE for index in needing)


def recent(tombstones: Iterable[PackedInput]) -> Iterator[PackedInput]:
    """Yield the tombstones that are worth their space."""
    latest = sorted(tombstones, key=lambda item: -item.time_s)[:MOST]
    return (item for item in latest if item.time_s > time.time() - KEPT_S)
