"""Repeats inputs in a clean process, to decide whether growth is a leak or a bounded cache.

Growth is a leak if it continues until the resource is nearly exhausted. If that would take too
long, steady growth counts only if a worker has really exhausted the resource at about that rate.
"""

from __future__ import annotations

import dataclasses
import gc
import itertools
import random
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.workers import limits, uncaught_errors
from fuzzfarm.harness.workers.leak_detection import leak_site, resource_usage
from fuzzfarm.harness.workers.leak_detection.leaks import FULL
from fuzzfarm.harness.workers.leak_detection.resource_usage import Usage
from fuzzfarm.harness.workers.loading import Loaded
from fuzzfarm.harness.workers.timing.watchdog import Watchdog
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import cpu_time, input_sequences, resource

STEP_S: Final = 0.4
"""The CPU seconds of one step between two measurements.

A step takes at most `WAITING` times as much wall-clock time.
"""
WAITING: Final = 4
STEPS: Final = 8
"""The number of steps of steady growth, at the rate seen in a replaced worker, that confirm a
leak."""
MAX_STEPS: Final = 30
"""The number of steps within which any other growth must exhaust its resource to count as a
leak."""
VARIATION_S: Final = 2.0
"""The CPU seconds for a changed input. No worker has executed it, so it may hang."""
THREADS_END_S: Final = 3.0
"""The wall-clock seconds to wait for threads to finish by themselves."""
NOISE: Final = Usage(threads=0, descriptors=0, memory=16 << 10)
_ALPHABETS: Final = (b"0123456789", b"abcdefghijklmnopqrstuvwxyz", b"ABCDEFGHIJKLMNOPQRSTUVWXYZ")
_SIMILAR: Final = {byte: alphabet for alphabet in _ALPHABETS for byte in alphabet}


class Leak(NamedTuple):
    """A confirmed leak.

    `smaller` is a smaller input that reproduces it, or empty if none was found.
    """

    failure: Failure
    smaller: bytes


@dataclasses.dataclass(frozen=True, slots=True)
class _Growth:
    name: str
    rate: float


class LeakProbe:
    """One attempt to confirm a leak. `record` is called with each input before it is executed."""

    def __init__(self, loaded: Loaded, record: Callable[[bytes], None]) -> None:
        self._loaded = loaded
        self._record = record
        self._executions = 0
        self._meter = resource_usage.Meter()
        self._base = self._meter.read()
        self._headroom = resource_usage.room(
            self._base, limits.allocatable(loaded.check.memory_mib)
        )
        self._threads = self._base.threads
        self._originals: set[bytes] = set()
        self._greedy: set[bytes] = set()
        """The inputs that hang or exhaust the memory at once, which is a crash of another kind."""

    def run(self, data: bytes) -> Leak | None:
        """Repeat the inputs in `data`, and return the leak that they cause, or None if they cause
        none.
        """
        inputs, expected = input_sequences.split(data), input_sequences.expected(data)
        assert expected is not None, "only repeated inputs are probed"
        self._originals = set(inputs)
        resource.every = resource.NEVER
        Watchdog(
            self._loaded.check.timeout_s, self._count, LeakProbe.execute.__code__, lambda: None
        ).start()
        # A table that remembers each input grows only while the inputs differ.
        for stream in (itertools.cycle(inputs), _variations(inputs)):
            before = self._executions
            self._rebase_memory()
            growth = self._follow(stream, expected)
            if growth is None:
                continue
            finder = leak_site.LeakTracer(self.execute, stream, self._loaded.own)
            site = finder.find(growth.name, self._executions - before, growth.rate)
            if site is not None:
                alone = len(inputs) > 1 and site.data in inputs and self._grows(site.data, growth)
                smaller = input_sequences.repeated([site.data], expected) if alone else b""
                return Leak(_failure(growth, site), smaller)
        return None

    def execute(self, data: bytes) -> None:
        """Execute one input and ignore its failure.

        The check gets a copy, so that retaining the input uses memory.
        """
        self._executions += 1
        if data in self._greedy:
            return
        self._record(data)
        try:
            if data in self._originals:
                self._run(data)
            elif cpu_time.timed(self._run, data, VARIATION_S) > VARIATION_S / 2:
                self._greedy.add(data)
        except FarmError:
            raise
        except MemoryError:
            self._greedy.add(data)
        except BaseException:  # a failing execution may be the one that leaks
            return
        finally:
            uncaught_errors.noted.clear()
        if data in self._greedy:  # the allocator may keep the address space, which is no leak
            self._rebase_memory()

    def _run(self, data: bytes) -> None:
        self._loaded.run(bytes(bytearray(data)), self._loaded.adapter)

    def _count(self) -> int:
        return self._executions

    def _rebase_memory(self) -> None:
        """Count the growth of memory from now on."""
        self._base = self._base._replace(memory=self._meter.read().memory)
        self._limit_memory()

    def _limit_memory(self) -> None:
        """Raise the memory limit enough for the leak to grow and for its source line to be
        traced."""
        limits.lift_memory_limit()
        limits.limit_memory(3 * self._loaded.check.memory_mib + 256)

    def _follow(
        self, stream: Iterator[bytes], expected: input_sequences.Expected
    ) -> _Growth | None:
        """Execute inputs until a resource is exhausted or nothing grows steadily.

        Return the leaking resource and its rate, or None.
        """
        first = self._executions
        points = [(first, self._precise())]
        for step in range(1, MAX_STEPS + 1):
            full = self._step(stream)
            points.append((self._executions, self._precise()))
            if full is not None:
                grown = getattr(self._meter.read().since(self._base), full)
                precise = getattr(points[-1][1].since(points[0][1]), full)
                return _Growth(
                    full, (precise if 2 * precise > grown else grown) / (self._executions - first)
                )
            if step == 1:
                continue
            rates = _growth_rates(points)
            if 4 * rates.get(expected.resource, 0.0) >= expected.rate > 0:
                if step >= STEPS:
                    return _Growth(expected.resource, rates[expected.resource])
            elif not self._fills_up(rates, (MAX_STEPS - step) * (points[-1][0] - first) / step):
                return None
        return None

    def _fills_up(self, rates: dict[str, float], executions: float) -> bool:
        """Return whether a resource would be exhausted after `executions` more executions."""
        now = self._meter.read()
        later = {name: getattr(now, name) + int(rate * executions) for name, rate in rates.items()}
        return self._full(now._replace(**later)) is not None

    def _step(self, stream: Iterator[bytes]) -> str | None:
        """Execute inputs for one step.

        Return the name of a resource as soon as it is exhausted, or None.
        """
        cpu_s, wall_s = time.process_time() + STEP_S, time.monotonic() + WAITING * STEP_S
        batch = 1
        while time.process_time() < cpu_s and time.monotonic() < wall_s:
            before = self._meter.read()
            for data in itertools.islice(stream, batch):
                self.execute(data)
            now = self._meter.read()
            if now.threads > self._threads:
                self._exclude_thread_stacks(now, before)
            if self._full(now) and (name := self._full_after_cleanup()):
                return name
            # Measuring costs as much as a quick execution, so it is rare while little changes.
            change = now.since(before)
            is_calm = change.threads <= 0 and change.descriptors <= 0
            batch = (
                min(2 * batch, 16) if is_calm and 64 * change.memory < self._headroom.memory else 1
            )
        return None

    def _exclude_thread_stacks(self, now: Usage, before: Usage) -> None:
        """Exclude the stacks of new threads from memory growth, so that a bounded pool is not a
        leak.
        """
        self._threads = now.threads
        self._base = self._base._replace(memory=self._base.memory + now.memory - before.memory)
        self._limit_memory()

    def _full(self, now: Usage, share: float = FULL) -> str | None:
        amounts = zip(Usage._fields, now.since(self._base), self._headroom, strict=True)
        return next((name for name, grown, headroom in amounts if grown >= share * headroom), None)

    def _full_after_cleanup(self) -> str | None:
        gc.collect()
        end_s = time.monotonic() + THREADS_END_S
        while self._full(self._meter.read(), 3 / 4) == "threads" and time.monotonic() < end_s:
            threading.Event().wait(0.05)
        return self._full(self._meter.read(), 3 / 4)

    def _precise(self) -> Usage:
        """Return the usage with memory as allocated bytes, because address space grows in large
        steps.
        """
        gc.collect()
        return self._meter.read()._replace(memory=leak_site.allocated_bytes())

    def _grows(self, data: bytes, growth: _Growth) -> bool:
        """Return whether one input leaks by itself."""
        times = 4 if growth.name != "memory" else min(max(int((1 << 20) / growth.rate), 2), 2000)
        before, end_s, done = self._precise(), time.monotonic() + WAITING * STEP_S, 0
        while done < times and time.monotonic() < end_s:
            self.execute(data)
            done += 1
        grown: int = getattr(self._precise().since(before), growth.name)
        return grown > 0 and 2 * grown >= done * growth.rate


def _growth_rates(points: Sequence[tuple[int, Usage]]) -> dict[str, float]:
    """Return the rate of each resource that grew in the last step about as quickly as before."""
    (first, a), (second, b), (third, c) = points[0], points[-2], points[-1]
    rates = {}
    for name, before, after, noise in zip(
        Usage._fields, b.since(a), c.since(b), NOISE, strict=True
    ):
        rate = after / max(third - second, 1)
        if after > noise and 4 * rate >= before / max(second - first, 1):
            rates[name] = rate
    return rates


def _variations(inputs: Sequence[bytes]) -> Iterator[bytes]:
    """Yield the inputs with a few bytes changed, letters to letters and digits to digits."""
    chance = random.Random(1)
    for data in itertools.cycle(inputs):
        changed = bytearray(data or b"a")
        for _ in range(chance.randint(1, 4)):
            at = chance.randrange(len(changed))
            changed[at] = chance.choice(_SIMILAR.get(changed[at], range(256)))
        yield bytes(changed) + (chance.randbytes(4) if len(data) < 8 else b"")


def _failure(growth: _Growth, site: leak_site.LeakSite) -> Failure:
    message = resource_usage.per_execution(growth.name, growth.rate)
    about = resource_usage.NAMES[growth.name]
    lines = ["Allocated at (most recent call last):"]
    for frame in site.frames:
        lines += [
            f'  File "{frame.file}", line {frame.line}, in {frame.function}',
            f"    {frame.source}",
        ]
    text = "\n".join([*lines, f"Leak of {about}: {message}", ""])
    return Failure("leak", "Leak", message, about, site.frames, text=text)
