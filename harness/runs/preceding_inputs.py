"""What ran before an input that fails only behind others: found, and made as little as possible."""

from __future__ import annotations

import contextlib
import pathlib
from collections.abc import Generator, Sequence
from typing import Final

from fuzzfarm.targets.toolkit import input_sequences

MOST_STORED: Final = 200
"""Inputs of the corpus that are tried: what reached something new may have left something."""
MOST_BYTES: Final = 1 << 20
"""Bytes of them, all together."""
MOST_TRIES: Final = 100
"""Replays for making a row shorter."""
SURE: Final = 2
"""Replays of the shortest row that have to fail as well."""


def inputs(corpus: pathlib.Path, recent: pathlib.Path | None) -> Sequence[bytes]:
    """The newest inputs of a corpus, and behind them those that a worker wrote to `recent`."""
    found: list[bytes] = []
    size_bytes = 0
    with contextlib.suppress(OSError):  # other runs may tidy it just now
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


def shortest(earlier: Sequence[bytes], data: bytes) -> Generator[bytes, bool, bytes | None]:
    """The shortest row that makes `data` fail, by asking whether each of those that it yields does.

    None: it fails alone, or not each time.
    """
    kept, tries = list(earlier), 0
    if not kept or not (yield input_sequences.joined([*kept, data])):
        return None
    size = -(-len(kept) // 2)
    while size:
        at = 0
        while at < len(kept) and tries < MOST_TRIES:
            rest = kept[:at] + kept[at + size :]
            tries += 1
            if (yield input_sequences.joined([*rest, data])):
                kept = rest
            else:
                at += size
        size //= 2
    whole = input_sequences.joined([*kept, data])
    for _ in range(SURE):
        if not kept or not (yield whole):
            return None
    return whole
