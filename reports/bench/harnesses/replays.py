"""The referee's checks of reported inputs. Each runs in a fork, under plain Python."""

from __future__ import annotations

import collections
import contextlib
import gc
import itertools
import json
import os
import pathlib
import random
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.workers import limits
from fuzzfarm.targets.support.platform import procfs

HANG_S: Final = 5
"""The CPU seconds after which an input counts as a hang. This is the farm's default limit."""
SLEEP_S: Final = 6 * HANG_S
"""The wall seconds after which an input that uses no CPU time counts as a hang."""
SIZES: Final = tuple(1 << bits for bits in range(4, 21))
"""The sizes in bytes at which a pattern is timed, until a call takes `ENOUGH_S`."""
ENOUGH_S: Final = 1.0
SLOW_S: Final = 0.25
"""The CPU seconds that the largest input must take for superlinear time to count."""
STEEP: Final = 15
"""The smallest time ratio for 8 times the size. Linear time gives 8, and quadratic time 64."""
ROUNDS_S: Final = (1.0, 1.0, 2.0)
"""The CPU seconds of the rounds in which a leak must grow. The first one only fills caches."""
LEAKS: Final = {"memory": (256 << 10, 512 << 20), "descriptors": (8, 500), "threads": (8, 200)}
"""For each resource, the least growth in the last round, and a total that needs no more rounds."""
_TIMED_OUT: Final = (-signal.SIGPROF, -signal.SIGALRM)

Callback = Callable[[bytes], object]


class HarnessOutcome(NamedTuple):
    """The result of a check. Its `kind` is `crash`, `hang`, `slow`, `leak` or `passed`."""

    kind: str
    text: str
    fingerprint: str = ""


def replay(callback: Callback, inputs: Sequence[bytes]) -> HarnessOutcome:
    """Run inputs in order, and return the way in which the last one fails."""

    def run() -> HarnessOutcome:
        for data in inputs[:-1]:
            _call(callback, data)
        limit_time(HANG_S, SLEEP_S)
        try:
            callback(inputs[-1])
        except BaseException as error:  # any exception is a crash for atheris
            limit_time(0, 0)
            limits.lift_memory_limit()
            return _crash(error)
        return HarnessOutcome("passed", "it passes")

    code, result = _in_fork(run)
    if code in _TIMED_OUT:
        return HarnessOutcome("hang", f"it takes more than {HANG_S} seconds")
    if result is None:
        cause = signal.strsignal(-code) if code < 0 else f"exit code {code}"
        return HarnessOutcome("crash", str(cause), f"death|{code}")
    return HarnessOutcome(*result)


def _crash(error: BaseException) -> HarnessOutcome:
    """Identify an exception by its type and its innermost file and line."""
    frames = [(it.f_code.co_filename, line) for it, line in traceback.walk_tb(error.__traceback__)]
    file, line = frames[-1]
    if isinstance(error, RecursionError):
        # The innermost line depends on the depth at which the cycle was entered.
        counts = collections.Counter(frames)
        most = max(counts.values())
        file, line = min(frame for frame, count in counts.items() if 2 * count > most)
    roots = [f"{root}/" for root in sys.path if file.startswith(f"{root}/")]
    location = f"{file.removeprefix(max(roots, key=len, default=''))}:{line}"
    kind = type(error)
    name = f"{kind.__module__}.{kind.__qualname__}".removeprefix("builtins.")
    return HarnessOutcome("crash", f"{name} at {location}", f"{name}|{location}")


def time_growth(callback: Callback, grown: Callable[[int], bytes]) -> HarnessOutcome:
    """Return whether the time grows superlinearly for the inputs that `grown` makes for a size."""

    def timed(size: int) -> float:
        def run() -> float:
            _call(callback, b"")  # a first call may import modules
            data, began_s = grown(size), time.process_time()
            _call(callback, data)
            return time.process_time() - began_s

        code, result = _in_fork(run)
        return float(HANG_S if code in _TIMED_OUT else result or 0)

    times: dict[int, float] = {}
    for size in SIZES:
        times[size] = timed(size)
        if times[size] >= ENOUGH_S:
            break
    if times[size] >= HANG_S:
        return HarnessOutcome("slow", f"{size:,} bytes take more than {HANG_S} seconds")
    # Noise only adds time, so the shorter of two measurements is the better one.
    small_s, large_s = (min(times.get(it, HANG_S), timed(it)) for it in (size // 8, size))
    is_steep = large_s >= max(SLOW_S, STEEP * small_s)
    text = f"{size // 8:,} bytes take {small_s:.3f} s, and {size:,} bytes take {large_s:.3f} s"
    return HarnessOutcome("slow" if is_steep else "passed", text)


def watch_leak(callback: Callback, inputs: Sequence[bytes], resource: str) -> HarnessOutcome:
    """Return whether a resource keeps growing while the inputs, or variations of them, repeat."""

    def run(stream: Iterator[bytes]) -> bool:
        return _in_fork(lambda: _keeps_growing(callback, stream, resource))[1] is True

    # A table that remembers each input grows only while the inputs differ.
    if run(itertools.cycle(inputs)) or run(_variations(inputs)):
        return HarnessOutcome("leak", f"the use of {resource} keeps growing")
    return HarnessOutcome("passed", f"the use of {resource} does not keep growing")


def _keeps_growing(callback: Callback, stream: Iterator[bytes], resource: str) -> bool:
    least, plenty = LEAKS[resource]
    first = before = _settled_usage(resource)
    rounds = []
    for seconds in ROUNDS_S:
        count, cpu_s, wall_s = 0, time.process_time() + seconds, time.monotonic() + 6 * seconds
        while time.process_time() < cpu_s and time.monotonic() < wall_s:
            _call(callback, bytes(bytearray(next(stream))))  # a retained copy uses new memory
            count += 1
            # A resource that has run out would stop growing, and look like a full cache.
            if _usage(resource) - first >= plenty and _settled_usage(resource) - first >= plenty:
                return True
        now = _settled_usage(resource)
        rounds.append((now - before, max(count, 1)))
        before = now
    (earlier, earlier_count), (last, last_count) = rounds[-2:]
    if earlier < least / 4:  # a single step, as when one of the interpreter's tables is resized
        return False
    return last >= least and 2 * last / last_count >= earlier / earlier_count


def _usage(resource: str) -> int:
    if resource == "memory":
        return procfs.resident_bytes(os.getpid())
    folder = pathlib.Path("/proc/self", "task" if resource == "threads" else "fd")
    return len(list(folder.iterdir()))


def _settled_usage(resource: str) -> int:
    """Return the usage without garbage, and without threads that soon end by themselves."""
    limit_time(0, 0)
    gc.collect()
    if resource == "threads":
        time.sleep(1)
    return _usage(resource)


def _variations(inputs: Sequence[bytes]) -> Iterator[bytes]:
    chance = random.Random(0)
    for data in itertools.cycle(inputs):
        at = chance.randint(0, len(data))
        word = bytes(chance.choices(b"abcdefghijklmnopqrstuvwxyz0123456789", k=4))
        yield data[:at] + word + data[at:]


def _call(callback: Callback, data: bytes) -> None:
    limit_time(HANG_S, SLEEP_S)
    with contextlib.suppress(BaseException):
        callback(data)


def _in_fork(function: Callable[[], object]) -> tuple[int, Any]:
    """Return the exit code of a fork, and the function's result as JSON values, or None."""
    with tempfile.TemporaryFile() as file:
        if (pid := os.fork()) == 0:
            try:
                # The timers end the process, because a harness may catch any exception.
                for number in (signal.SIGPROF, signal.SIGALRM):
                    signal.signal(number, signal.SIG_DFL)
                os.write(file.fileno(), json.dumps(function()).encode())
            finally:
                os._exit(0)
        code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        file.seek(0)
        return code, json.loads(file.read() or b"null")


def limit_time(cpu_s: float, wall_s: float) -> None:
    """Send SIGPROF after this much CPU time, and SIGALRM after this much wall time. 0 cancels."""
    signal.setitimer(signal.ITIMER_PROF, cpu_s, cpu_s)
    signal.setitimer(signal.ITIMER_REAL, wall_s, wall_s)
