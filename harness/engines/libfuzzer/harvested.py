"""Chooses among the test files and literals of the user's project, before libFuzzer starts."""

from __future__ import annotations

import contextlib
import hashlib
import pathlib
import time
from collections.abc import Callable
from typing import Final

from fuzzfarm.harness.engines.libfuzzer import measure
from fuzzfarm.harness.engines.libfuzzer.binary import Binary
from fuzzfarm.harness.engines.libfuzzer.inputs import PrivateCorpus
from fuzzfarm.harness.engines.libfuzzer.merging import Merge
from fuzzfarm.harness.engines.libfuzzer.runner import DoesNotStart
from fuzzfarm.harness.workers.protocol.spec import Spec

MOST_FAILURES: Final = 8
"""The number of failing inputs at which the rest are left out, as each takes a new process."""


class _Enough(Exception):
    """The time or the number of failures is used up."""


def take(spec: Spec, binary: Binary, inputs: PrivateCorpus, on_poll: Callable[[], None]) -> int:
    """Publish those that add coverage to the seeds and the corpus, and return how many have run.

    The search also gets those that fail or do not end in time, so that it reports them.
    """
    if not spec.harvest or binary.has_own_mutator:
        return 0
    until_s = time.monotonic() + spec.harvest_s
    failures = 0

    def poll() -> None:
        on_poll()
        if time.monotonic() > until_s:
            raise _Enough

    def count_failure() -> None:
        nonlocal failures
        failures += 1
        if failures >= MOST_FAILURES:
            raise _Enough

    known = measure.by_size(inputs.kept.iterdir())
    files = [*known, *map(pathlib.Path, spec.harvest)]
    merge = Merge(binary, pathlib.Path(spec.folder), poll)
    with contextlib.suppress(_Enough, DoesNotStart):  # the search reports the latter
        merge.run(files, count_failure)
    lines = merge.recorded(len(files))
    started = sum(words[:1] == [b"STARTED"] for words in lines)
    counts = measure.added_features(lines, len(files), set())
    for path, count in [*zip(files, counts, strict=True)][len(known) : started]:
        if count != 0:
            data = path.read_bytes()
            inputs.add(data, inputs.kept)
        if count:
            copy = inputs.unmeasured / hashlib.sha1(data, usedforsecurity=False).hexdigest()
            copy.write_bytes(data)
            inputs.publish(copy)
            inputs.keep([copy])
    return max(started - len(known), 0)
