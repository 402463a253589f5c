"""Watches a worker for resources that grow with its executions, and ends it before they run out.

The worker only reports a suspected leak. A clean process confirms it (see `leak_probe`).

A replaced worker without a confirmed leak is only mentioned. Python 3.12.0 to 3.12.4 cause that in
checks that measure their peak memory.
"""

from __future__ import annotations

import collections
import gc
import mmap
import os
import pathlib
from collections.abc import Callable, Sequence
from typing import Final

from fuzzfarm.harness.workers import limits
from fuzzfarm.harness.workers.leak_detection import resource_usage
from fuzzfarm.harness.workers.leak_detection.resource_usage import Usage
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.messages import Growing
from fuzzfarm.targets.support.unpatched import unpatched
from fuzzfarm.targets.toolkit import input_sequences, large_growth

FULL, NEARLY_FULL = 7 / 8, 1 / 2
"""The fractions of a resource's headroom at which a worker is replaced.

`FULL` always applies, and `NEARLY_FULL` applies after a failing execution.
"""
SUSPICIOUS: Final = Usage(threads=16, descriptors=32, memory=4 << 20)
"""The minimum growth, while the number of executions doubles, that may be reported as a leak."""
LOOK_EVERY: Final = 64
"""The number of executions between two measurements, in the engines that call
`before_execution`."""
MAX_FAILURES: Final = 20
"""The number of failures after which a nearly full worker is replaced even if it has stopped
growing.
"""
RECENT: Final = 200
MAX_RECENT_BYTES: Final = 1 << 18
SHORTAGES: Final = (MemoryError, OSError, RuntimeError)
"""The errors with which Python reports that it cannot get memory, a descriptor or a thread."""


class LeakWatch:
    """A monitor that compares resource usage with samples taken each time the executions double."""

    def __init__(self, channel: Channel, folder: pathlib.Path) -> None:
        self.own_bytes = 0
        """The memory that the engine holds on purpose, whose growth is no sign of a leak."""
        self.noise_bytes = SUSPICIOUS.memory
        """The growth of memory that is never suspicious."""
        self._own_bytes_before = 0
        self._channel = channel
        self._folder = folder
        self._meter = resource_usage.Meter()
        self._spare = os.open(os.devnull, os.O_RDONLY)
        """A reserved descriptor, which is closed when the report needs a free one."""
        self._samples: list[tuple[int, Usage]] = []
        self._headroom = Usage(0, 0, 0)
        self._executions = self._failures = 0
        self._has_suspected = False
        self._latest = collections.deque[bytes](maxlen=RECENT)
        self._memory: mmap.mmap | None = None
        self._recent: Sequence[bytes] = self._latest
        self._count: Callable[[], int] = lambda: self._executions
        self._before_leaving: Callable[[], None] = lambda: None

    def begin(self) -> None:
        """Start to read the last input, which the engine must already record in the folder."""
        self._memory = last_input.attach(self._folder)

    def follow(
        self, recent: Sequence[bytes], count: Callable[[], int], before_leaving: Callable[[], None]
    ) -> None:
        """Use an engine's own recent inputs and execution count.

        The engine must then call `look` itself.
        """
        self._recent, self._count, self._before_leaving = recent, count, before_leaving
        self.look()

    def before_execution(self) -> None:
        """Count an execution and remember the previous input, for engines that do neither."""
        self._remember_last_input()
        self._executions += 1
        if self._executions % LOOK_EVERY == 0 or self._executions.bit_count() == 1:
            self.look()

    def _remember_last_input(self) -> None:
        if self._memory is not None and (data := last_input.of(self._memory)) is not None:
            self._latest.append(data)

    def look(self) -> None:
        """Measure usage between two executions, and exit this process if a resource is about to run
        out.
        """
        now, executions = self._meter.read(), self._count()
        if not self._samples:
            self._headroom = resource_usage.room(now, limits.memory_left(now.memory))
        elif self._used_up(now, FULL):
            self._leave_if_growing(FULL, failed=False)
        if not self._samples or executions >= 2 * self._samples[-1][0]:
            self._samples.append((max(executions, 1), now))
            self._suspect_steady_growth()
            self._own_bytes_before = self.own_bytes

    def after_failure(self) -> None:
        """Exit this process if the failure was probably caused by a leak that has exhausted a
        resource.
        """
        if self._samples and self._used_up(self._meter.read(), NEARLY_FULL):
            self._leave_if_growing(NEARLY_FULL, failed=True)

    def _used_up(self, now: Usage, share: float) -> str | None:
        """Return the name of a resource that has used this fraction of its headroom, or None."""
        grown = now.since(self._samples[0][1])
        names = (
            name
            for name, a, b in zip(Usage._fields, grown, self._headroom, strict=True)
            if a >= share * b
        )
        name = next(names, None)
        # The stacks and heaps of a few dozen threads fill the address space.
        return "threads" if name == "memory" and grown.threads >= SUSPICIOUS.threads else name

    @unpatched
    def _leave_if_growing(self, share: float, *, failed: bool) -> None:
        name = self._growing(share)
        if name is not None:
            gc.collect()  # uncollected garbage is not a leak
            name = self._growing(share)
        if name is None and failed:
            self._failures += 1
            name = (
                self._used_up(self._meter.read(), share) if self._failures > MAX_FAILURES else None
            )
        if name is None:
            return
        limits.lift_memory_limit()
        os.close(self._spare)
        executions, base = self._samples[0]
        grown = getattr(self._meter.read().since(base), name)
        self._before_leaving()
        self._remember_last_input()
        last_input.forget(self._folder)
        self._report(name, grown / max(self._count() - executions, 1), replaced=True)
        os._exit(last_input.REPLACED)

    def _growing(self, share: float) -> str | None:
        """Return the name of an exhausted resource that also grew in the later half of the
        executions.

        This excludes a subject that only loads something large on its first call.
        """
        now, half = self._meter.read(), self._count() // 2
        name = self._used_up(now, share)
        earlier = [sample for executions, sample in self._samples[1:] if executions <= half]
        if name is None or not earlier:
            return None
        later, total = (getattr(now.since(it), name) for it in (earlier[-1], self._samples[0][1]))
        return name if 4 * later >= total else None

    def _suspect_steady_growth(self) -> None:
        """Report a suspected leak, once, if the growth per execution held up over the last two
        doublings.
        """
        if self._has_suspected or len(self._samples) < 4:
            return
        (first, a), (second, b), (third, c) = self._samples[-3:]
        own_growth = max(self.own_bytes - self._own_bytes_before, 0)
        suspicious = SUSPICIOUS._replace(memory=self.noise_bytes + own_growth)
        for name, before, after, least in zip(
            Usage._fields, b.since(a), c.since(b), suspicious, strict=True
        ):
            rates = before / (second - first), after / (third - second)
            if after >= least and 0.6 * rates[0] <= rates[1] <= 3 * rates[0]:
                self._has_suspected = True
                self._report(name, rates[1], replaced=False)
                return

    @unpatched
    def _report(self, name: str, rate: float, *, replaced: bool) -> None:
        inputs, size_bytes = [], 0
        for data in dict.fromkeys(reversed(self._recent)):
            if large_growth.REPEAT in data:  # a measurement makes many calls, which skews the rate
                continue
            inputs.append(data)
            size_bytes += len(data)
            if size_bytes > MAX_RECENT_BYTES:
                break
        expected = input_sequences.Expected(name, rate if replaced else 0.0)
        path = self._folder / f"growing-{os.getpid()}-{int(replaced)}"
        path.write_bytes(input_sequences.repeated(inputs[::-1] or [b""], expected))
        self._channel.send(Growing(name, rate, str(path), replaced))
