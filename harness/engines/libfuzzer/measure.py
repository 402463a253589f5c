"""Measures which inputs add coverage, with the inner step of libFuzzer's `-merge`."""

from __future__ import annotations

import json
import pathlib
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.engines.libfuzzer import driver
from fuzzfarm.harness.engines.libfuzzer.binary import Binary
from fuzzfarm.harness.engines.libfuzzer.merging import Merge
from fuzzfarm.harness.workers.corpus.corpus_backlog import FEW
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.corpus_index import IDLE, NEEDED, REACHED, SPENT, CorpusIndex
from fuzzfarm.harness.workers.protocol.messages import INITIAL, Coverage, Measured
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.support.errors import FarmError

KNOWN_HANG_S: Final = 0.1
"""The time after which an input is left to the search, once another has hung."""
_VERDICTS_PER_MESSAGE: Final = 500


def by_size(paths: Iterable[pathlib.Path]) -> list[pathlib.Path]:
    """Return the regular files among the paths, smallest first."""
    return sorted(filter(pathlib.Path.is_file, paths), key=lambda it: (it.stat().st_size, it.name))


def new_features(
    binary: Binary,
    files: Sequence[pathlib.Path],
    folder: pathlib.Path,
    on_poll: Callable[[], None],
    seen: set[bytes] | None = None,
) -> list[int | None]:
    """Return how many features each file adds to those before it, or None if it fails.

    `seen` holds the features of earlier files, and receives the new ones.
    """
    merge = Merge(binary, folder, on_poll)
    merge.later_limit_s = KNOWN_HANG_S
    return added_features(merge.run(files), len(files), set() if seen is None else seen)


def added_features(lines: list[list[bytes]], files: int, seen: set[bytes]) -> list[int | None]:
    """Return the result of `new_features` for the lines that `Merge` has recorded."""
    counts: list[int | None] = [None] * files
    for _, index, *features in (words for words in lines if words[:1] == [b"FT"]):
        before = len(seen)
        seen.update(features)
        counts[int(index)] = len(seen) - before
    return counts


def review(spec: Spec, binary: Binary, on_poll: Callable[[], None]) -> Iterator[dict[str, str]]:
    """Yield new verdicts on the stored inputs, smallest first, within `Spec.load_s`."""
    known = CorpusIndex(pathlib.Path(spec.index)).news()
    skipped = set(spec.deadly)
    stored = (it for it in pathlib.Path(spec.store).glob("?" * 64) if it.name not in skipped)
    files = by_size(path for path in stored if known.get(path.name) not in (IDLE, SPENT))
    if len(files) <= FEW:
        return
    seen = set[bytes]()
    size = FEW
    until_s = time.monotonic() + spec.load_s
    while files and time.monotonic() < until_s:
        batch = files[:size]
        files = files[size:]
        size = min(2 * size, _VERDICTS_PER_MESSAGE)
        counts = new_features(binary, batch, pathlib.Path(spec.folder), on_poll, seen)
        if not seen:  # the search reports a binary without coverage
            return
        # A failing input gets no verdict, so that the search runs and reports it.
        yield {
            path.name: NEEDED if count else IDLE
            for path, count in zip(batch, counts, strict=True)
            if count == 0 or (count and known.get(path.name) != NEEDED)
        }


def _measure(spec: Spec, channel: Channel, binary: Binary) -> int:
    known = CorpusIndex(pathlib.Path(spec.index)).news()
    skipped = set(spec.deadly)
    stored = by_size(it for it in pathlib.Path(spec.store).glob("?" * 64) if it.name not in skipped)
    files = sorted(stored, key=lambda path: known.get(path.name) != NEEDED)
    folder = pathlib.Path(spec.folder)
    channel.send_ready()
    lines = Merge(binary, folder, driver.Heartbeat(channel)).run(files)
    counts = added_features(lines, len(files), set())
    edges = {edge for words in lines if words[:1] == [b"COV"] for edge in words[2:]}
    channel.send(Coverage(len(edges), sum(filter(None, counts)), INITIAL))
    if 0 in counts and not any(counts):
        raise FarmError("the binary records no coverage: compile it with -fsanitize=fuzzer")
    added = {path.name: count for path, count in zip(files, counts, strict=True)}
    verdicts = [(name, SPENT if n is None else NEEDED if n else IDLE) for name, n in added.items()]
    for start in range(0, len(verdicts), _VERDICTS_PER_MESSAGE):
        channel.send(Measured(dict(verdicts[start : start + _VERDICTS_PER_MESSAGE]), ()))
    needed = sum(count or 0 for name, count in added.items() if known.get(name) == NEEDED)
    (folder / REACHED).write_text(json.dumps([needed, sum(filter(None, counts))]), "ascii")
    return 0


def main(arguments: list[str]) -> int:
    """Measure the corpus of the job whose specification file is the only argument."""
    return driver.main(arguments, _measure)
