"""Computes statistics for the corpus of each check."""

from __future__ import annotations

import collections
import dataclasses
from collections.abc import Mapping

from fuzzfarm.harness.corpora.archive import local_corpus
from fuzzfarm.harness.corpora.archive.pack import Key
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.corpus_index import CLAIMED, NEEDED, SPENT


@dataclasses.dataclass(frozen=True, slots=True)
class Stats:
    """The statistics of one corpus. The mappings are keyed by the name of a subject's index."""

    target: str
    check: str
    inputs: int
    size_bytes: int
    first_s: float | None
    """The Unix time at which the oldest input was written, or None if there are no inputs."""
    last_s: float | None
    needed: Mapping[str, int]
    """The number of inputs that add coverage for each subject."""
    unmeasured: Mapping[str, int]
    spent: Mapping[str, int]
    """The number of inputs that each subject excludes because they failed."""
    damaged: int
    """The number of invalid files that were set aside for manual inspection."""


def of(home: Home, key: Key) -> Stats:
    """Return the statistics of one corpus in a state directory."""
    files = local_corpus.files(home, key)
    indexes = local_corpus.read_indexes(home, key)
    counts = {
        subject: collections.Counter(verdicts.get(name, CLAIMED) for name in files)
        for subject, verdicts in sorted(indexes.items())
    }
    times = [file.time_s for file in files.values()]
    aside = home.set_aside / "corpus" / key.target / key.check
    return Stats(
        target=key.target,
        check=key.check,
        inputs=len(files),
        size_bytes=sum(file.size_bytes for file in files.values()),
        first_s=min(times, default=None),
        last_s=max(times, default=None),
        needed={subject: count[NEEDED] for subject, count in counts.items()},
        unmeasured={subject: count[CLAIMED] for subject, count in counts.items()},
        spent={subject: count[SPENT] for subject, count in counts.items()},
        damaged=len(list(aside.iterdir())) if aside.is_dir() else 0,
    )
