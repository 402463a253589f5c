"""Finds and minimizes the inputs that must run before a state-dependent failure reproduces."""

from __future__ import annotations

import contextlib
import itertools
import pathlib
from collections.abc import Generator, Sequence
from typing import Final

from fuzzfarm.harness.workers.failure_recorder import MAX_RECENT_BYTES
from fuzzfarm.targets.support.chunk_removal import starts_of, without_chunks
from fuzzfarm.targets.toolkit import input_sequences

MOST_STORED: Final = 200
"""The number of corpus inputs to try. An input with new coverage may have changed global state."""
MOST_BYTES: Final = 1 << 20
"""The maximum total size of those corpus inputs."""
MOST_TRIES: Final = 100
"""The maximum number of replays that are spent on shortening a sequence."""
LIKELY: Final = 2
"""The number of latest inputs that are first tried alone as the cause of a server's failure."""
SURE: Final = 2
"""The number of further replays in which the shortest sequence must also fail."""


def inputs(
    corpus: pathlib.Path, recent: pathlib.Path | None, keeps_data: bool = False
) -> Sequence[bytes]:
    """Return the newest corpus inputs, followed by the inputs that a worker wrote to `recent`.

    A subject that `keeps_data` gets only the latter if they are all that it has received, because
    further inputs could delete what the failure needs.
    """
    found: list[bytes] = []
    size_bytes = 0
    with contextlib.suppress(OSError):
        if keeps_data and recent and recent.stat().st_size < 0.9 * MAX_RECENT_BYTES:
            return input_sequences.split(recent.read_bytes())
    with contextlib.suppress(OSError):  # other runs may be removing inputs
        files = [(path.stat().st_mtime_ns, path) for path in corpus.iterdir() if path.is_file()]
        for _, path in sorted(files)[-MOST_STORED:][::-1]:
            data = path.read_bytes()
            size_bytes += len(data)
            if size_bytes > MOST_BYTES:
                break
            found.insert(0, data)
    with contextlib.suppress(OSError):
        found += input_sequences.split(recent.read_bytes()) if recent else ()
    return found


def culprit(earlier: Sequence[bytes], data: bytes) -> Generator[bytes, bool, bytes | None]:
    """Search like `shortest` for the cause of a server's failure, which need not involve `data`."""
    for one in reversed(earlier[-LIKELY:]):
        if (yield one):
            return one
    whole = yield from shortest(earlier, data)
    if whole is None:
        return None
    without = input_sequences.joined(input_sequences.split(whole)[:-1])
    return without if (yield without) else whole


def shortest(earlier: Sequence[bytes], data: bytes) -> Generator[bytes, bool, bytes | None]:
    """Search for the shortest sequence of `earlier` inputs after which `data` fails.

    The generator yields candidate sequences and is sent whether each one failed. It returns the
    shortest one, or None if `data` fails on its own or does not fail every time.
    """
    if not earlier or not (yield input_sequences.joined([*earlier, data])):
        return None
    kept = list(reversed(earlier))  # the oldest inputs are removed first
    size, tries = -(-len(kept) // 2), MOST_TRIES
    while size:
        for fewer in itertools.islice(without_chunks(kept, starts_of(kept, size)), tries):
            tries -= 1
            if (yield input_sequences.joined([*reversed(fewer), data])):
                kept[:] = fewer
        size //= 2
    whole = input_sequences.joined([*reversed(kept), data])
    for _ in range(SURE):
        if not kept or not (yield whole):
            return None
    return whole
