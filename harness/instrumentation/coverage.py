"""Coverage of single executions, read from atheris' own counters.

A feature is what libFuzzer calls one: an edge together with the power-of-two bucket of its hits.
"""

from __future__ import annotations

import bisect
import ctypes
import functools
import mmap
import pathlib
import sys
from typing import Any

from fuzzfarm.harness.instrumentation import branch_counts, sys_monitoring
from fuzzfarm.targets.discovery.registry import BUILT_IN

_COUNTERS = "_ZN7atheris8countersE"
"""Name of the pointer to the first one."""
_BUCKET_STARTS = (1, 2, 3, 4, 8, 16, 32, 128)
_BUCKET_OF = bytes(
    0 if hits == 0 else 1 << (bisect.bisect_right(_BUCKET_STARTS, hits) - 1) for hits in range(256)
)
"""Hit count (saturating at 255) → one bit of eight, as libFuzzer's counter-to-feature does."""


def features_of(counters: bytes) -> int:
    """The features of one execution as bits of a number, given its 8-bit edge counters."""
    return int.from_bytes(counters.translate(_BUCKET_OF), "little")


class Incidence:
    """Which features were seen in exactly one, and which in several, of the sampled executions."""

    def __init__(self) -> None:
        self.sampled = 0
        self._once = 0
        self._again = 0

    def add(self, counters: bytes) -> None:
        """Count one execution, given its 8-bit edge counters."""
        features = features_of(counters)
        self._again |= self._once & features
        self._once |= features
        self.sampled += 1

    @property
    def seen(self) -> int:
        """Distinct features in the sample."""
        return self._once.bit_count()

    @property
    def singletons(self) -> int:
        """Features seen in exactly one sampled execution."""
        return (self._once & ~self._again).bit_count()


class Counters:
    """atheris' 8-bit edge counters, where its native core keeps them."""

    def __init__(self, address: int, used: ctypes.c_int) -> None:
        self._address = address
        self._used = used

    def copy(self) -> bytes:
        """What the current execution counted so far."""
        branch_counts.write()
        return ctypes.string_at(self._address, self._used.value)

    def forget(self) -> None:
        """Make the current execution one that reached nothing: libFuzzer will not keep its input.

        A callback's return value would say the same to libFuzzer, but atheris does not pass it on.
        """
        branch_counts.clear()
        ctypes.memset(self._address, 0, self._used.value)


def find_counters() -> Counters | None:
    """The counters; None before fuzzing began, or when this release of atheris hides them."""
    # Not imported here: loaded before `atheris.Setup`, it would not see a custom mutator.
    core = sys.modules.get("atheris.core_with_libfuzzer")
    if core is None or core.__file__ is None:
        return None
    library = ctypes.CDLL(core.__file__)
    try:
        start = ctypes.c_void_p.in_dll(library, _COUNTERS).value
        used = ctypes.c_int.in_dll(library, "_ZN7atheris13counter_indexE")
    except ValueError:
        return None
    if not start:
        return None
    branch_counts.begin(start)
    return Counters(start, used)


@functools.cache
def shows_counters() -> bool:
    """Whether this release of atheris says where its counters are, so that others can count for
    it."""
    from atheris import native

    core = pathlib.Path(native.__file__).parent.glob("core_with_libfuzzer.*")
    return any(map(_names_counters, core))


def _names_counters(library: pathlib.Path) -> bool:
    """Whether a library has the symbol; those that it exports are in its first few pages."""
    with library.open("rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as content:
        return content.find(_COUNTERS.encode()) >= 0


def hear_landmarks() -> None:
    """Let landmarks count as branches do, where a check has any."""
    module = sys.modules.get(f"{BUILT_IN}.landmarks")
    if module is None or not sys_monitoring.has_atheris():
        return
    import atheris

    native: Any = atheris
    numbers = [native._reserve_counter() for _ in range(module.PLACES)]
    # Looked up at each call: another engine puts a function of its own there.
    module.listen(lambda place: native._trace_branch(numbers[place]))
