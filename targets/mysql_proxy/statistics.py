"""The suite `statistics`: the proxy counts statements exactly and quickly."""

from __future__ import annotations

import collections
import math
import sys
import time
from collections.abc import Sequence
from typing import Final

from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.parser import text_string_to_metric_families

from fuzzfarm.targets.mysql_proxy import own_statistics
from fuzzfarm.targets.mysql_proxy.reference.statistics import Statistics
from fuzzfarm.targets.mysql_proxy.rig import Rig
from fuzzfarm.targets.sql.reference.proxy_normalizer import digest
from fuzzfarm.targets.toolkit import machine_load, scenario
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.threads import at_once

RATE: Final = 100_000
"""The minimum number of digests per CPU second."""
_SHORT: Final = (
    "SELECT * FROM users WHERE id = {0}",
    "SELECT name FROM t WHERE id IN ({0}, 7, 9)",
    "INSERT INTO log VALUES ({0}, 'seen')",
    "UPDATE users SET name = 'n{0}' WHERE id = {0}",
    "DELETE FROM carts WHERE age > {0}",
)
_WORDING: Final = {
    "counts of threads": "counts after concurrent recording",
    "number of refusals": "number of statements without an entry",
}
"""The wording for each name in a crash key that is not clear by itself."""
_REPEATED: Final = ("a IN (1, 2) OR ", "IN (1, ", "'x', ", "/* ", "$a$ $b", "VALUES (1), (", "- ")


def check(data: bytes, rig: Rig | None) -> str:
    """Run the scenario that `data` names and return its measurements.

    Raise Violation if it fails.
    """
    name, scale = scenario.read(data, SCENARIOS)
    if rig is not None and rig.server is not None:
        return own_statistics.run(name, scale, rig, rig.server)
    return SCENARIOS[name](scale)


def _require(what: str, found: object, expected: object) -> None:
    if found != expected:
        summary = f"statistics: wrong {_WORDING.get(what, what)}"
        raise Violation(summary, key=f"statistics: wrong {what}", expected=expected, actual=found)


def _scraped(statistics: Statistics) -> dict[str, float]:
    """Parse the Prometheus output, and return the total of each metric."""
    registry = CollectorRegistry()
    registry.register(statistics)
    sums = collections.defaultdict[str, float](float)
    for family in text_string_to_metric_families(generate_latest(registry).decode()):
        for sample in family.samples:
            sums[sample.name] += sample.value
    return sums


def _record(statistics: Statistics, threads: int, each: int, patterns: int) -> int:
    """Record statements from concurrent threads, and return the highest entry count that any thread
    saw.
    """
    most = [0] * threads

    def work(thread: int) -> None:
        for turn in range(each):
            statistics.record(f"SELECT c{turn % patterns} FROM t WHERE id = {thread}", 0.5, rows=2)
            most[thread] = max(most[thread], len(statistics.entries))

    usual_s = sys.getswitchinterval()
    sys.setswitchinterval(1e-4)  # otherwise each thread finishes before the next starts
    try:
        at_once(threads, work)
    finally:
        sys.setswitchinterval(usual_s)
    return max(most)


def _threads(scale: float) -> str:
    statistics, rounds = Statistics(), math.ceil(20 * scale)
    _record(statistics, 100, 50 * rounds, 50)
    counts = [entry.count for entry in statistics.entries.values()]
    _require("counts of threads", counts, [100 * rounds] * 50)
    return f"{sum(counts):,} statements from 100 threads: {len(counts)} digests, {counts[0]:,} each"


def _cpu_s(texts: Sequence[str]) -> float:
    """Return the CPU seconds needed to digest all texts.

    The best of five runs is used, because other load only adds time.
    """
    times = []
    for _ in range(5):
        began_s = time.thread_time()
        collections.deque(map(digest, texts), maxlen=0)
        times.append(time.thread_time() - began_s)
    return max(min(times), 1e-6)


def _speed(scale: float) -> str:
    texts = [_SHORT[n % len(_SHORT)].format(n) for n in range(math.ceil(100_000 * scale))]
    rate = len(texts) / _cpu_s(texts)
    text = f"{rate:,.0f} digests per CPU second, over {len(texts):,} distinct statements"
    if rate < RATE:
        machine_load.Baseline().excuse_cpu(RATE / rate, text)
        raise Violation("statistics: digests are too slow", text)
    return text


def _linear(scale: float) -> str:
    times = max(int(2000 * scale), 500)
    ratio, part = max(
        (_cpu_s([it * times * 16]) / _cpu_s([it * times] * 16), it) for it in _REPEATED
    )
    text = f"a byte takes at most {ratio:.1f} times as long in a text 16 times as long ({part!r})"
    if ratio > 4:
        machine_load.Baseline().excuse_cpu(ratio / 4, text)
        raise Violation(
            "statistics: digest time grows faster than the length of the statement",
            text,
            key="statistics: time grows faster than the text",
        )
    return text


def _metrics(scale: float) -> str:
    statistics, each = Statistics(), 100 * math.ceil(10 * scale)
    _record(statistics, 10, each, 100)
    sums = _scraped(statistics)
    counted = sum(entry.count for entry in statistics.entries.values())
    _require("gauge", (sums["query_active_digests"], len(statistics.entries)), (100, 100))
    _require("counter", (sums["query_total"], counted), (10 * each, 10 * each))
    return f"gauge {sums['query_active_digests']:.0f}, counter {counted:,}, as in the entries"


def _cap(_scale: float) -> str:
    statistics = Statistics(max_digests=100)
    most = _record(statistics, 20, 200, 200)
    _require("number of entries", most, 100)
    _require("number of refusals", _scraped(statistics)["query_refused_total"], 2000)
    return f"at most {most} entries for 200 digests; {statistics.refused:,} of 4,000 got no entry"


SCENARIOS: Final = {
    "threads": _threads,
    "speed": _speed,
    "linear": _linear,
    "metrics": _metrics,
    "cap": _cap,
}
