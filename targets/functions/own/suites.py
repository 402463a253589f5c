"""The suites `stress` and `bench` on the user's runtime, with the thresholds of a server."""

from __future__ import annotations

import functools
import itertools
import json
import math
import time
from collections.abc import Callable, Mapping
from typing import Any, Final

from fuzzfarm.targets.functions import bench, stress
from fuzzfarm.targets.functions.own.guests import Guest
from fuzzfarm.targets.functions.subjects.code import Failure, OwnRuntime
from fuzzfarm.targets.kit.program_code import ProgramCode
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.toolkit import machine_load, scenario
from fuzzfarm.targets.toolkit.oracles import Overrun, Violation
from fuzzfarm.targets.toolkit.program.wire import Status
from fuzzfarm.targets.wasm.subjects.runtime import AMPLE_MS

_THREADS: Final = 100
_WARM_UP: Final = 100
"""The calls after which caches and allocators have reached their usual size."""
_IDLE_S: Final = 1.0
_NO_LIMITS: Final = "skipped: the runtime has no deploy_with_limits"


class _Session:
    """A runtime with the working function `a`."""

    def __init__(self, subject: OwnRuntime, runtime: Any) -> None:
        self.subject = subject
        self.runtime = runtime
        self.call = functools.partial(subject.call, runtime)
        self.succeed("deploy", "a", subject.module(Guest.EMPTY))

    def succeed(self, operation: str, *arguments: object) -> None:
        result = self.call(operation, *arguments)
        if isinstance(result, Failure):
            raise Violation(f"functions: {operation} fails for a working module", result)

    def greet(self, _number: int = 0, name: str = "a") -> None:
        self.succeed("invoke", name, "{}")


Scenario = Callable[[_Session, float], tuple[bool, str]]


def check_stress(data: bytes, subject: OwnRuntime) -> str:
    """Run a stress scenario. Return its measurements or raise a violation."""
    scenarios = {"concurrent": _concurrent, "leak": _leak, "timeout": _timeout, "memory": _memory}
    return _run(scenarios, data, subject)


def check_bench(data: bytes, subject: OwnRuntime) -> str:
    """Run a benchmark scenario. Return its measurements or raise a violation."""
    return _run({"cold": _cold, "overhead": _overhead, "throughput": _throughput}, data, subject)


def _run(scenarios: Mapping[str, Scenario], data: bytes, subject: OwnRuntime) -> str:
    name, scale = scenario.read(data, scenarios, largest=3.0)
    with subject.opened() as runtime:
        return stress.judged(name, *scenarios[name](_Session(subject, runtime), scale))


def _concurrent(session: _Session, scale: float) -> tuple[bool, str]:
    subject = session.subject
    if not subject.code.has_threads:
        return True, "skipped: the adapter allows no threads; see functions:concurrent"
    echoes = subject.has("payloads")
    session.succeed("deploy", "b", subject.module(Guest.ECHO if echoes else Guest.EMPTY))
    count = math.ceil(1000 * scale)
    words = [f"caller{number}." for number in range(count)]
    began_s = time.monotonic()
    try:
        results = _at_once(session, [json.dumps({"text": word}) for word in words])
    except Overrun:
        return False, f"{count:,} calls are still running after {time.monotonic() - began_s:.0f} s"
    took_s = time.monotonic() - began_s
    failures = [result for result in results if isinstance(result, Failure)]
    if failures:
        return False, f"{len(failures):,} of {count:,} concurrent calls fail: {failures[0]}"
    text = f"{count:,} calls from {min(count, _THREADS)} threads took {took_s:.1f} s"
    wrong = sum(word not in str(result) for word, result in zip(words, results, strict=True))
    if echoes and wrong:
        return False, f"{text}, and {wrong:,} responses lack their payloads"
    if "records" not in subject.operations:
        return True, text
    records = session.call("records", "b")
    recorded = 0 if isinstance(records, Failure) else sum(map(bool, records or ()))
    return recorded == count, f"{text}, and left {recorded:,} records of a success"


def _at_once(session: _Session, payloads: list[str]) -> list[object]:
    """Call the function `b` from many threads, and return the result for each payload."""
    results: list[object] = [None] * len(payloads)
    shares = [range(first, len(payloads), _THREADS) for first in range(len(payloads))[:_THREADS]]
    code = session.subject.code
    if not isinstance(code, ProgramCode):

        def work(thread: int) -> None:
            for at in shares[thread]:
                results[at] = session.call("invoke", "b", payloads[at])

        stress.crowd(len(shares), work)
        return results
    with code.limited_to(len(payloads) / 10):
        lists = [[("invoke", "b", payloads[at]) for at in share] for share in shares]
        replies = session.runtime._together(lists)
    for at, timed in zip(itertools.chain(*shares), itertools.chain(*replies), strict=True):
        status, value = timed.reply
        results[at] = value if status is Status.OK and value is not False else Failure(value)
    return results


def _leak(session: _Session, scale: float) -> tuple[bool, str]:
    for _ in range(_WARM_UP):
        session.greet()
    memory = functools.partial(host.resident_bytes, session.subject.code.process_id)
    return stress.growth(memory, session.greet, scale)


def _timeout(session: _Session, _scale: float) -> tuple[bool, str]:
    subject = session.subject
    if not subject.has("limits"):
        return True, _NO_LIMITS
    session.succeed("deploy_with_limits", "b", subject.module(Guest.LOOP), 2000, 64)
    baseline = machine_load.Baseline()
    baseline.sample()
    began_s = time.monotonic()
    try:
        with subject.code.limited_to(2):
            result = session.call("invoke", "b", "{}")
    except Overrun:
        return False, f"it is still running after {time.monotonic() - began_s:.0f} s"
    took_s = time.monotonic() - began_s
    if not isinstance(result, Failure):
        return False, f"a success after {took_s:.2f} s"
    text = f"an error after {took_s:.2f} s"
    if _is_computing(subject.code.process_id):
        return False, f"{text}, but the loop goes on"
    session.greet()
    if took_s >= 3:
        baseline.excuse(took_s - 2, 1, text)  # load does not stretch the 2 s limit itself
    return 2 <= took_s < 3, text


def _is_computing(pid: int) -> bool:
    """Return whether a process uses a core while it has no call to answer."""
    before = host.status(pid)
    time.sleep(_IDLE_S)
    after = host.status(pid)
    return bool(before and after and after.cpu_s - before.cpu_s > _IDLE_S / 20)


def _memory(session: _Session, _scale: float) -> tuple[bool, str]:
    subject = session.subject
    if not subject.has("limits"):
        return True, _NO_LIMITS

    def runs(name: str, guest: Guest) -> bool:
        deployed = session.call("deploy_with_limits", name, subject.module(guest), AMPLE_MS, 64)
        outcomes = (deployed, session.call("invoke", name, "{}"))
        return not any(isinstance(outcome, Failure) for outcome in outcomes)

    found = {128: runs("b", Guest.LARGE_MEMORY), 32: runs("c", Guest.GROWING)}
    text = ", ".join(f"{mb} MB {'run' if has_run else 'fail'}" for mb, has_run in found.items())
    return found == {128: False, 32: True}, text


def _cold(session: _Session, scale: float) -> tuple[bool, str]:
    numbers = itertools.count()

    def start() -> None:
        name = f"cold{next(numbers)}"
        session.succeed("deploy", name, bench.unseen(session.subject.module(Guest.EMPTY)))
        session.greet(name=name)

    direct, baseline = bench.Direct(), machine_load.Baseline()
    sides = (start, lambda: direct.call(direct.compile()))
    ours, bare = bench.times_ms(baseline, int(100 * scale), *sides)
    return bench.latency(baseline, ours, bare, bench.COLD_MS)


def _overhead(session: _Session, scale: float) -> tuple[bool, str]:
    direct, baseline = bench.Direct(), machine_load.Baseline()
    sides = (session.greet, functools.partial(direct.call, direct.compile()))
    ours, bare = bench.times_ms(baseline, int(1000 * scale), *sides)
    return bench.latency(baseline, ours, bare, bench.CALL_MS)


def _throughput(session: _Session, scale: float) -> tuple[bool, str]:
    return bench.rate(1, session.greet, scale)
