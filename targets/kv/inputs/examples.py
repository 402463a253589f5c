"""The fixed histories for the user's store: each write with each kind of time to live."""

from __future__ import annotations

import itertools
from collections.abc import Iterator

from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kv.checks.machine.in_process_data import UNUSUAL_SECONDS
from fuzzfarm.targets.kv.inputs.histories import FORMAT
from fuzzfarm.targets.kv.interface import REOPENINGS


def examples(check: str) -> Iterator[bytes]:
    """Yield the examples for a check."""
    if check != "history":
        return
    reads = [Operation("get", (key,)) for key in ("a", "b")]
    lasting = [Operation("set", (key, "x", None)) for key in ("a", "b")]
    for ttl, clock in itertools.product((5, *UNUSUAL_SECONDS), ("wait", "clock_back")):
        first = [Operation("set", (key, "x", 60)) for key in ("a", "b")]
        for write in (
            Operation("set", ("a", "y", ttl)),
            Operation("add", ("ab", "y", ttl)),
            Operation("set_many", ((("a", "y"),), ttl)),
            Operation("expire", ("a", ttl)),
        ):
            later = (Operation(clock, (30,)), write, *reads, Operation("wait", (40,)), *reads)
            yield FORMAT.encode((*first, *later))
    for limit, count in itertools.product((1, 2, 3), (1, 5)):
        full = (Operation("limit", (limit,)), Operation("fill", (count,)), *lasting, *reads)
        yield FORMAT.encode((*full, Operation("set", ("b", "y", None)), *reads))
    for name, deletions in itertools.product(REOPENINGS, ((), [Operation("delete", ("b",))])):
        yield FORMAT.encode((*lasting, *deletions, Operation(name), *reads))
