"""The prefix of every key that the farm writes to a store that it did not start."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.servers.leftovers import is_abandoned, worker_tag

OWN: Final = b"fuzzfarm:"
"""The common start of the key prefixes of all workers."""


def key_prefix() -> bytes:
    """Return the prefix of this process. A process runs one check, so checks never share keys."""
    return b"%b%b:" % (OWN, worker_tag().encode())


def is_left_over(key: bytes) -> bool:
    """Return whether a key has the prefix of a process that has ended."""
    tag, colon, _ = key.removeprefix(OWN).partition(b":")
    return key.startswith(OWN) and bool(colon) and is_abandoned(tag.decode("latin-1"))
