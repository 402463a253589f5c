"""The suite `bench`, which compares client-side latencies with direct calls to wasmtime."""

from __future__ import annotations

import contextlib
import functools
import math
import os
import statistics
import time
from collections.abc import Callable
from typing import Any, Final

import wasmtime

from fuzzfarm.targets.functions import stress
from fuzzfarm.targets.functions.embedded import Embedded
from fuzzfarm.targets.functions.guests import guest
from fuzzfarm.targets.functions.reference.host import SIGNATURES, Host
from fuzzfarm.targets.functions.reference.model import SERVICE
from fuzzfarm.targets.functions.reference.sandbox import Sandbox
from fuzzfarm.targets.functions.runtime import Runtime
from fuzzfarm.targets.toolkit import machine_load

TOGETHER: Final = 110
MEETING_S: Final = 30
"""The seconds within which all concurrent calls of the scenario `together` must have started."""
LEAST_RATE: Final = 50
COLD_MS: Final = 100
CALL_MS: Final = 5


def check(data: bytes, subject: Runtime) -> str:
    """Run a benchmark scenario. Return its measurements or raise a violation."""
    return stress.run(SCENARIOS, data, subject)


class Direct:
    """The baseline: wasmtime with the reference runtime's settings and empty host functions."""

    def __init__(self) -> None:
        self._engine = Sandbox().engine
        self._linker = wasmtime.Linker(self._engine)
        for name, counts in SIGNATURES.items():
            kind = wasmtime.FuncType(*([wasmtime.ValType.i32() for _ in range(n)] for n in counts))
            self._linker.define_func("env", name, kind, lambda *_, it=counts[1] or None: it)
        self.compile = functools.partial(wasmtime.Module, self._engine, guest("hello"))

    def call(self, module: Any) -> None:
        """Instantiate a compiled module, and call its handler."""
        store = wasmtime.Store(self._engine)
        store.set_epoch_deadline(1)
        self._linker.instantiate(store, module).exports(store)["handler"](store)
        store.close()


def times_ms(
    baseline: machine_load.Baseline, rounds: int, *sides: Callable[[], object]
) -> list[list[float]]:
    """Call the functions alternately, and return each function's times in milliseconds."""
    times: list[list[float]] = [[] for _ in sides]
    for _ in range(max(rounds, 20)):
        baseline.sample()
        for own, side in zip(times, sides, strict=True):
            began_s = time.perf_counter()
            side()
            own.append(1000 * (time.perf_counter() - began_s))
    return times


def latency(
    baseline: machine_load.Baseline, ours: list[float], direct: list[float], most_ms: float
) -> tuple[bool, str]:
    """Return whether the p95 of our times is below a bound, with the measurements."""
    high, median, least = (
        statistics.quantiles(ours, n=20)[-1],
        *map(statistics.median, (ours, direct)),
    )
    text = f"p95 {high:.2f} ms; median {median:.2f} ms, {median / least:.1f} times the baseline"
    text = f"{text} of {least:.2f} ms for wasmtime alone"
    if high >= most_ms:
        baseline.excuse(high / 1000, most_ms / 1000, text, fastest_s=min(ours) / 1000)
    return high < most_ms, text


def unseen(module: bytes) -> bytes:
    """Return a module with a random custom section, so that no cache has it."""
    return module + b"\0\x09\0" + os.urandom(8)


def _cold(runtime: Runtime, scale: float) -> tuple[bool, str]:
    def start() -> None:
        runtime.deploy("b", unseen(guest("hello"))).expect(201, "functions: a valid deployment")
        stress.greet(runtime, 0, "b")

    direct, delete = Direct(), functools.partial(runtime.ask, "DELETE", runtime.named("b"))
    baseline = machine_load.Baseline()
    ours, bare, _ = times_ms(
        baseline, int(100 * scale), start, lambda: direct.call(direct.compile()), delete
    )
    return latency(baseline, ours, bare, COLD_MS)


def _overhead(runtime: Runtime, scale: float) -> tuple[bool, str]:
    direct, baseline = Direct(), machine_load.Baseline()
    with contextlib.closing(Embedded()) as inner:
        stress.deployed(inner, "a", "hello")
        function, database = inner.service.registry.get("a"), inner.service.database
        times = times_ms(
            baseline,
            int(1000 * scale),
            functools.partial(direct.call, direct.compile()),
            lambda: inner.sandbox.run(Host(function, {}, SERVICE, database)),
            lambda: stress.greet(inner, 0),
            lambda: stress.greet(runtime, 0),
        )
    is_kept, text = latency(baseline, times[-1], times[0], CALL_MS)
    _, hosted, recorded, _ = map(statistics.median, times)
    return is_kept, (
        f"{text}; the reference takes {hosted:.2f} ms with limits and host functions, "
        f"{recorded:.2f} ms with authentication and the call record, excluding HTTP"
    )


def _throughput(runtime: Runtime, scale: float) -> tuple[bool, str]:
    return rate(4, functools.partial(stress.greet, runtime), scale)


def rate(clients: int, call: Callable[[int], None], scale: float) -> tuple[bool, str]:
    """Return whether some clients together make enough calls a second, with the measurements."""

    def work(client: int) -> None:
        for _ in range(each):
            call(client)

    each, baseline = math.ceil(1000 / clients * scale), machine_load.Baseline()
    baseline.sample()
    took_s = stress.crowd(clients, work)
    found = clients * each / took_s
    text = f"{found:,.0f} calls a second"
    if clients > 1:
        text += f" from {clients} clients"
    if found <= LEAST_RATE:
        baseline.excuse(took_s, clients * each / LEAST_RATE, text)
    return found > LEAST_RATE, text


def _together(runtime: Runtime, _scale: float) -> tuple[bool, str]:
    """Run calls that each wait until all have started, so that a runtime that queues them times
    out.
    """
    runtime.rows("CREATE TABLE {t1} (v INT)")
    baseline = machine_load.Baseline()
    timeout_s = math.ceil(baseline.timeout_s(MEETING_S))
    runtime.silent_s = max(runtime.silent_s, timeout_s + 10)
    stress.deployed(runtime, "b", "waiter", timeout_s=timeout_s, memory_mb=16)
    until = f"SELECT v FROM {{t1}} LIMIT 1 OFFSET {TOGETHER - 1}"
    texts = {"first": "INSERT INTO {t1} VALUES (1)", "until": until}
    body, found = {key: {"sql": runtime.spelled(text)} for key, text in texts.items()}, []
    stress.crowd(TOGETHER, lambda _: found.append(runtime.invoke("b", body).status))
    met = found.count(200)
    description = f"{met} of {TOGETHER} calls ran at the same time"
    if 504 in found:
        baseline.excuse(timeout_s, MEETING_S, description)
    return met == TOGETHER, description


SCENARIOS: Final = {
    "cold": _cold,
    "overhead": _overhead,
    "throughput": _throughput,
    "together": _together,
}
