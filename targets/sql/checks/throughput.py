"""The suite `throughput`: the user's normalizer is fast on usual statements, and on long ones.

It measures CPU time, to which other processes add little. For a program, that is the program's own
time, which includes its end of the pipe.
"""

from __future__ import annotations

import functools
import math
import os
import statistics
import time
from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.kit.program_code import ProgramCode
from fuzzfarm.targets.sql.interface import Implementation
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.toolkit import attempts, cpu_time, machine_load, scenario
from fuzzfarm.targets.toolkit.growth import Growth, Scales
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.rules import DECLARED, Rule, Severity

MIN_RATE: Final = Rule(
    "min-rate", "Usual statements reach the rate in `min-rate`.", DECLARED, Severity.RESOURCES
)
LONG_STATEMENTS: Final = Rule(
    "long-statements",
    "The time for a usual statement grows linearly with its length.",
    "the suite `throughput`",
    Severity.RESOURCES,
)
STATEMENTS: Final = 100_000
BATCH: Final = 500
MOST_S: Final = 60.0
"""The wall-clock seconds after which a slow normalizer gets no further batch."""
MOST_PIPE_S: Final = 100e-6
"""The most time of a call that a program's end of the pipe can excuse."""
MOST_NATIVE_PIPE_S: Final = 30e-6
"""The pipe's allowance in Rust and C, whose optimized glue takes less than 10 µs."""
FACTOR: Final = 16
MOST_RATIO: Final = 5.0
"""The limit for the time of a byte in a text that is `FACTOR` times as long. Quadratic is 16."""
SIZES_BYTES: Final = (4 << 10, 16 << 10, 64 << 10, 256 << 10)
LEAST_S: Final = 0.005
"""The time below which a call is too short to be accused."""
ENOUGH_S: Final = 0.05
"""The time of a call after which no longer text is tried, because that one might take minutes."""
_USUAL: Final = (
    "SELECT * FROM users WHERE id = {0}",
    "SELECT id, title FROM posts WHERE status = 'publish' AND author = {0} ORDER BY id LIMIT 10",
    "SELECT value FROM options WHERE name = 'option_{0}'",
    "SELECT name FROM products WHERE id IN ({0}, 7, 19, 204, 3310)",
    "SELECT o.id, SUM(i.price) FROM orders o JOIN items i ON i.order_id = o.id "
    "WHERE o.customer = {0} AND o.total > 9.5 GROUP BY o.id",
    "INSERT INTO log (user_id, event) VALUES ({0}, 'login')",
    "INSERT INTO items (order_id, sku, price) VALUES ({0}, 'A-17', 4.25), ({0}, 'B-2', 11.5)",
    "UPDATE users SET name = 'user {0}', visits = visits + 1 WHERE id = {0}",
    "UPDATE sessions SET expires = 1700000000 WHERE token = 'c0ffee{0}'",
    "DELETE FROM carts WHERE age > {0}",
)
_LONG: Final = {
    "a long list": Growth(b"SELECT a FROM t WHERE b IN (", b"12, ", tail=b"3)"),
    "many rows": Growth(b"INSERT INTO t VALUES ", b"(1, 'x'), ", tail=b"(2, 'y')"),
    "a long string": Growth(b"SELECT a FROM t WHERE b = '", b"some text ", tail=b"'"),
    "many conditions": Growth(b"SELECT a FROM t WHERE ", b"b = 'x' OR ", tail=b"c = 1"),
    "many columns": Growth(b"SELECT ", b"name, ", tail=b"a FROM t"),
    "a long comment": Growth(b"SELECT a /* ", b"some text ", tail=b"*/ FROM t"),
}


class _Timing(NamedTuple):
    """The time for a long statement, and its ratio to the time that linear growth would give."""

    text: str
    seconds: float
    ratio: float


def check(data: bytes, subject: Implementation) -> str:
    """Run the scenario that `data` names, and return its measurements or raise Violation."""
    name, scale = scenario.read(data, ("rate", "growth"))
    with cpu_time.bare():
        return _rate(subject, scale) if name == "rate" else _growth(subject)


def _is_program(subject: Implementation) -> bool:
    return isinstance(subject.code, ProgramCode)


def _most_pipe_s(subject: Implementation) -> float:
    code = subject.code
    is_native = isinstance(code, ProgramCode) and code.program.greeting.language in ("rust", "c")
    return MOST_NATIVE_PIPE_S if is_native else MOST_PIPE_S


def _accepts(subject: Implementation, text: str) -> bool:
    return subject.digest(text) is not None


def _children_s() -> float:
    return sum(map(host.running_s, host.descendants(os.getpid())))


def _seconds(subject: Implementation, texts: Sequence[str]) -> float:
    """Return the average time of a call. Helper threads must not make it exceed the real time."""
    is_plain = not (_is_program(subject) or subject.code.is_asynchronous)
    call: Callable[[str], object] = functools.partial(_accepts, subject)
    if is_plain:  # recording and judging a call can take longer than the call
        call = subject.code.bound()
    cpu_s = _children_s if _is_program(subject) else time.process_time
    began_cpu_s, began_s = cpu_s(), time.monotonic()
    for text in texts:
        try:
            call(text)
        except Exception:  # the usual call distinguishes a rejection from a crash
            if not is_plain or _accepts(subject, text):
                raise
    real_s = time.monotonic() - began_s
    used_s = cpu_s() - began_cpu_s
    # Without CPU time, the program was restarted or the work happens elsewhere.
    return min(used_s, real_s) / len(texts) if used_s > 0 else real_s / len(texts)


def _rate(subject: Implementation, scale: float) -> str:
    forms = [form for form in _USUAL if _accepts(subject, form.format(0))]
    if not forms:
        raise FarmError(f"{subject.code.name} rejects all usual statements, so it has no rate")
    times_s, pipe_times_s = [], []
    end_s = time.monotonic() + MOST_S
    for start in range(1, math.ceil(STATEMENTS * scale) + 1, BATCH):
        texts = [forms[at % len(forms)].format(at) for at in range(start, start + BATCH)]
        times_s.append(_seconds(subject, texts))
        if _is_program(subject):
            trivial = ["SELECT " + "a" * (len(text) - 7) for text in texts[: BATCH // 5]]
            pipe_times_s.append(_seconds(subject, trivial))
        if time.monotonic() > end_s:
            break
    call_s = statistics.median(times_s)
    text = f"{1 / call_s:,.0f} statements per CPU second, over {len(times_s) * BATCH:,}"
    pipe_s = min(statistics.median(pipe_times_s or [0.0]), _most_pipe_s(subject), call_s)
    if pipe_times_s:
        text += (
            f"; the pipe may take {pipe_s * 1e6:.0f} of the {call_s * 1e6:.0f} µs of a call, "
            "which min-rate does not count"
        )
    if not subject.min_rate:
        return f"{text}; set min-rate to fail below a rate"
    factor = (call_s - pipe_s) * subject.min_rate
    with MIN_RATE:
        if factor > 1:
            machine_load.Baseline().excuse_cpu(factor, text)
            attempts.record(None)  # no single call is to blame
            hint = "; build the program with optimizations" if _is_program(subject) else ""
            detail = f"{text}; min-rate is {subject.min_rate:,}{hint}"
            raise Violation("usual statements are too slow", detail, check="throughput")
    return text


def _growth(subject: Implementation) -> str:
    ratios = []
    for name, growth in _LONG.items():
        with scenario.separately(), LONG_STATEMENTS:
            if timing := _timing_of_longest(subject, growth):
                ratios.append(timing.ratio)
                if timing.ratio > MOST_RATIO and timing.seconds >= LEAST_S:
                    raise _too_steep(subject, name, growth, timing)
    if not ratios:
        return "left out: the normalizer rejects long statements"
    return f"a byte takes at most {max(ratios):.1f} times as long in {FACTOR} times the text"


def _timing_of_longest(subject: Implementation, growth: Growth) -> _Timing | None:
    """Time ever longer statements, and return the last timing, or None if all are rejected."""
    timing = None
    for size in SIZES_BYTES:
        short, long = (growth.at(length).decode() for length in (size // FACTOR, size))
        if not _accepts(subject, long):
            break
        # Other load only adds time, so the best attempt counts. The padding defeats a cache.
        linear_s = long_s = math.inf
        for attempt in range(1, 6):
            shorts = [short + " " * (attempt * FACTOR + copy) for copy in range(FACTOR)]
            linear_s = min(linear_s, _seconds(subject, shorts) * len(long) / len(short))
            long_s = min(long_s, _seconds(subject, [long + " " * attempt]))
            if long_s <= 2 * linear_s:
                break
        timing = _Timing(long, long_s, long_s / linear_s)
        if long_s >= ENOUGH_S:
            break
    return timing


def _too_steep(subject: Implementation, name: str, growth: Growth, timing: _Timing) -> Violation:
    detail = (
        f"{len(timing.text):,} bytes take {timing.seconds * 1000:.0f} ms, which is "
        f"{timing.ratio:.0f} times as long for each byte as with 1/{FACTOR} of them; "
        f"{growth.describe()}"
    )
    owed = None if _is_program(subject) else Scales(growth)  # a test cannot time a program
    attempts.record(timing.text if owed else None)
    summary = f"time grows faster than a statement with {name}"
    return Violation(summary, detail, check="throughput", owed=owed)
