"""Reads the coverage of single executions from atheris's counters.

As in libFuzzer, a feature is an edge together with the power-of-two bucket of its hit count.
"""

from __future__ import annotations

import bisect
import ctypes
import functools
import mmap
import pathlib
import sys
from collections.abc import Callable
from typing import Any

from fuzzfarm.harness.instrumentation import branch_counts, native_counters, sys_monitoring
from fuzzfarm.targets.discovery.registry import BUILT_IN

_COUNTERS = "_ZN7atheris8countersE"
"""The symbol of atheris's pointer to its first counter."""
_BUCKET_STARTS = (1, 2, 3, 4, 8, 16, 32, 128)
_BUCKET_OF = bytes(
    0 if hits == 0 else 1 << (bisect.bisect_right(_BUCKET_STARTS, hits) - 1) for hits in range(256)
)
"""A table from a hit count (saturating at 255) to one of eight bits, as in libFuzzer."""
_extra = 0
"""The number of branches that `extra_counters` has given out without atheris."""


def features_of(counters: bytes) -> int:
    """Return the features of one execution as a bit set, given its 8-bit edge counters."""
    return int.from_bytes(counters.translate(_BUCKET_OF), "little")


class Incidence:
    """A record of which features occurred in exactly one sampled execution, and which in
    several."""

    def __init__(self) -> None:
        self.sampled = 0
        self._once = 0
        self._again = 0

    def add(self, counters: bytes) -> None:
        """Add one sampled execution, given its 8-bit edge counters."""
        features = features_of(counters)
        self._again |= self._once & features
        self._once |= features
        self.sampled += 1

    @property
    def seen(self) -> int:
        """The number of distinct features in the sample."""
        return self._once.bit_count()

    @property
    def singletons(self) -> int:
        """The number of features seen in exactly one sampled execution."""
        return (self._once & ~self._again).bit_count()


class Counters:
    """A view of the 8-bit edge counters in atheris's native library and in C extensions."""

    is_complete = True
    """Whether every branch is being counted; see `TracedCounters`."""

    def __init__(self, address: int, used: ctypes.c_int) -> None:
        self._address = address
        self._used = used

    def count_all(self) -> bool:
        """Return True, because atheris always counts every branch."""
        return True

    def copy(self) -> bytes:
        """Return a copy of the counters of the current execution so far."""
        branch_counts.write()
        # Python's counters come last, because lazy imports add to them.
        return native_counters.copy() + ctypes.string_at(self._address, self._used.value)

    def forget(self) -> None:
        """Clear the coverage of the current execution, so that libFuzzer does not keep its input.

        In libFuzzer the callback's return value can reject an input, but atheris does not pass it
        on.
        """
        branch_counts.clear()
        native_counters.clear()
        ctypes.memset(self._address, 0, self._used.value)


def find_counters() -> Counters | None:
    """Return atheris's counters, or None if fuzzing has not started or this release hides them."""
    # Do not import it here. If it is loaded before `atheris.Setup`, it misses the custom mutator.
    core = sys.modules.get("atheris.core_with_libfuzzer")
    core = core or sys.modules.get("atheris.core_without_libfuzzer")  # libFuzzer is preloaded
    if core is None or core.__file__ is None:
        return None
    library = ctypes.CDLL(core.__file__)
    try:
        start = ctypes.c_void_p.in_dll(library, _COUNTERS).value
        used = ctypes.c_int.in_dll(library, "_ZN7atheris13counter_indexE")
    except ValueError:
        return None
    if not start:  # no Python code is instrumented
        return Counters(0, ctypes.c_int(0)) if native_counters.copy() else None
    branch_counts.begin(start)
    return Counters(start, used)


@functools.cache
def shows_counters() -> bool:
    """Return whether this release of atheris exports its counters, which inline counting
    requires."""
    from atheris import native

    core = pathlib.Path(native.__file__).parent.glob("core_with_libfuzzer.*")
    return any(map(_names_counters, core))


def _names_counters(library: pathlib.Path) -> bool:
    """Return whether a library contains the counters' symbol.

    Exported symbols are in its first few pages.
    """
    with library.open("rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as content:
        return content.find(_COUNTERS.encode()) >= 0


def collect_custom_coverage() -> None:
    """Make custom coverage features (landmarks) count like branches, if the check uses any."""
    module = sys.modules.get(f"{BUILT_IN}.toolkit.custom_coverage")
    if module is not None:
        module.listen(extra_counters(module.PLACES))


def extra_counters(size: int) -> Callable[[int], None]:
    """Return a function that counts a hit of one of `size` new branches, given its index."""
    if not sys_monitoring.has_atheris():
        global _extra
        first, _extra = _extra, _extra + size
        return lambda index: sys_monitoring.reach(first + index)
    import atheris

    native: Any = atheris
    numbers = [native._reserve_counter() for _ in range(size)]
    # Look the hook up on each call, because the choices engine replaces it.
    return lambda index: native._trace_branch(numbers[index])
