"""The suite `stress`: 1,000 concurrent calls, memory leaks, and time and memory limits."""

from __future__ import annotations

import collections
import functools
import math
import threading
import time
from collections.abc import Callable, Mapping
from typing import Final

from fuzzfarm.targets.functions.guests import guest
from fuzzfarm.targets.functions.runtime import Runtime
from fuzzfarm.targets.toolkit import machine_load, scenario
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.process import allow_many_files
from fuzzfarm.targets.toolkit.world.threads import at_once

Scenario = Callable[[Runtime, float], tuple[bool, str]]
"""A function that takes a runtime and a scale, and returns whether the threshold was met and the
measurements.

It raises MachineBusyError for a miss that the machine's load explains.
"""


def run(scenarios: Mapping[str, Scenario], data: bytes, subject: Runtime) -> str:
    """Run the scenario and scale that `data` names.

    Return its measurements or raise a violation.
    """
    name, scale = scenario.read(data, scenarios, largest=3.0)
    with subject.served() as runtime, runtime.case():
        runtime.silent_s = math.ceil(machine_load.Baseline().timeout_s(Runtime.silent_s))
        deployed(runtime, "a", "hello")
        is_kept, text = scenarios[name](runtime, scale)
    return judged(name, is_kept, text)


def judged(name: str, is_kept: bool, text: str) -> str:
    """Return the measurements of a scenario, or raise a violation if it missed its threshold."""
    if not is_kept:
        raise Violation(f"functions: {name} misses its threshold", text)
    return text


def check(data: bytes, subject: Runtime) -> str:
    """Run a stress scenario. Return its measurements or raise a violation."""
    return run(SCENARIOS, data, subject)


def deployed(runtime: Runtime, name: str, code: str, **config: int) -> None:
    """Deploy the sample guest `code` under `name`."""
    runtime.deploy(name, guest(code), config=config).expect(201, "functions: a valid deployment")


def greet(runtime: Runtime, number: int, name: str = "a") -> None:
    """Call the sample `hello`, and raise a violation unless the greeting is for this caller."""
    answer = runtime.invoke(name, {"name": str(number)}, "alice").expect(200, "functions: a call")
    if answer != {"message": f"Hello, {number}!"}:
        raise Violation(
            "functions: a caller gets the wrong response",
            key="functions: a caller gets another response",
            expected={"message": f"Hello, {number}!"},
            actual=answer,
        )


def crowd(count: int, work: Callable[[int], None]) -> float:
    """Run `work` in `count` threads that start together, and return the elapsed seconds."""
    allow_many_files()
    usual, began_s = threading.stack_size(1 << 19), time.monotonic()
    try:
        at_once(count, work)
    finally:
        threading.stack_size(usual)
    return time.monotonic() - began_s


def _concurrent(runtime: Runtime, scale: float) -> tuple[bool, str]:
    count = math.ceil(1000 * scale)
    took_s = crowd(count, lambda number: greet(runtime, number))
    recorded = collections.Counter(record["status"] for record in runtime.records("a"))
    text = f"{count:,} concurrent calls took {took_s:.1f} s and left {recorded.total():,} records"
    return recorded == {"success": count}, text


def _leak(runtime: Runtime, scale: float) -> tuple[bool, str]:
    return growth(runtime.memory_bytes, functools.partial(greet, runtime), scale)


def growth(
    memory_bytes: Callable[[], int | None], call: Callable[[int], None], scale: float
) -> tuple[bool, str]:
    """Make 1,000 calls at scale 1, and return whether the memory has grown by less than 10 MB."""
    before, count = memory_bytes(), math.ceil(1000 * scale)
    if before is None:
        return True, "skipped: the memory use of this runtime cannot be measured"
    for number in range(count):
        call(number)
    grown_mb = ((memory_bytes() or 0) - before) / (1 << 20)
    return grown_mb < 10, f"{before >> 20} MB grew by {grown_mb:.1f} MB after {count:,} calls"


def _timeout(runtime: Runtime, _scale: float) -> tuple[bool, str]:
    deployed(runtime, "b", "loop", timeout_s=2)
    baseline = machine_load.Baseline()
    baseline.sample()
    began_s = time.monotonic()
    status = runtime.invoke("b").status
    took_s = time.monotonic() - began_s
    greet(runtime, 0)
    recorded = [record["status"] for record in runtime.records("b")]
    is_ended = status == 504 and took_s >= 2 and recorded == ["timeout"]
    text = f"{status} after {took_s:.2f} s, recorded as {', '.join(recorded)}"
    if is_ended and took_s >= 3:
        baseline.excuse(took_s - 2, 1, text)  # load does not stretch the 2 s limit itself
    return is_ended and took_s < 3, text


def _memory(runtime: Runtime, _scale: float) -> tuple[bool, str]:
    deployed(runtime, "b", "allocator", memory_mb=64)
    found = {mb: runtime.invoke("b", {"mb": mb}).status for mb in (128, 65, 64)}
    text = ", ".join(f"{status} for {mb} MB" for mb, status in found.items())
    return [*found.values()] == [507, 507, 200], text


SCENARIOS: Final = {
    "concurrent": _concurrent,
    "leak": _leak,
    "timeout": _timeout,
    "memory": _memory,
}
