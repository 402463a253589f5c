"""Bugs to inject into released packages, which the packages' own Hypothesis tests can find."""

from __future__ import annotations

import dataclasses
from typing import Final

from packaging.requirements import Requirement

from fuzzfarm.reports.bench.choices.cases import Plant


@dataclasses.dataclass(frozen=True, slots=True)
class Suite:
    """A package with tests, which are in its source distribution unless `source` has them."""

    package: str
    """The package as `NAME==VERSION`."""
    tests: str
    """The path of the tests within the source distribution."""
    environ: tuple[tuple[str, str], ...] = ()
    fix: Plant | None = None
    """A fix for a bug in the tests themselves, which all tools would otherwise find in every case.

    Its file path is relative to the source distribution.
    """
    source: bytes | None = None
    """The content of the file `tests`, for a suite that the user has named."""
    extras: tuple[str, ...] = ()
    """Further requirements."""
    modules: tuple[tuple[str, bytes], ...] = ()
    """The paths and contents of the project's own code. With them, `package` is not installed."""
    needs_deep_faults: bool = False
    """Whether a fault must survive repeated pytest, instead of one run."""

    @property
    def library(self) -> str:
        """The name of the package."""
        return Requirement(self.package).name


@dataclasses.dataclass(frozen=True, slots=True)
class Case:
    """One injected bug. Any failing test counts as finding it."""

    name: str
    suite: Suite
    plant: Plant


HPACK: Final = Suite("hpack==4.2.0", "tests")
PRIORITY: Final = Suite(
    "priority==2.0.0",
    "test",
    # The test's model keeps a stream in its blocked set after the stream is removed.
    fix=Plant(
        "test/test_priority.py",
        "            self.stream_ids.discard(stream_id)\n",
        "            self.stream_ids.discard(stream_id)\n"
        "            self.blocked_stream_ids.discard(stream_id)\n",
    ),
)
PYRSISTENT: Final = Suite(
    "pyrsistent==0.20.0",
    "tests/hypothesis_vector_test.py",
    (("PYRSISTENT_NO_C_EXTENSION", "1"),),
)
SUITES: Final = (HPACK, PRIORITY, PYRSISTENT)

CASES: Final = (
    # An integer is encoded wrongly when its remaining value is exactly 128.
    Case(
        "hpack_septet",
        HPACK,
        Plant(
            "hpack/hpack.py",
            "    while integer >= 128:\n",
            "    while integer > 128:\n",
        ),
    ),
    # The size limit of a header list is 2 KiB instead of 64 KiB.
    Case(
        "hpack_limit",
        HPACK,
        Plant(
            "hpack/hpack.py",
            "DEFAULT_MAX_HEADER_LIST_SIZE = 2 ** 16\n",
            "DEFAULT_MAX_HEADER_LIST_SIZE = 2 ** 11\n",
        ),
    ),
    # An integer with too many bytes causes a segmentation fault.
    Case(
        "hpack_death",
        HPACK,
        Plant(
            "hpack/hpack.py",
            'msg = f"Variable integer representation is too long: {data!r}"\n',
            'msg = str(__import__("ctypes").string_at(0))\n',
        ),
    ),
    # A blocked stream can be inserted a second time.
    Case(
        "priority_twice",
        PRIORITY,
        Plant(
            "priority/priority.py",
            "        if stream_id in self._streams:\n            raise Dup",
            "        if stream_id in self._streams and self._streams[stream_id].active:\n"
            "            raise Dup",
        ),
    ),
    # Removing a blocked stream leaves it in the table of streams.
    Case(
        "priority_removed",
        PRIORITY,
        Plant(
            "priority/priority.py",
            "            child = self._streams.pop(stream_id)\n",
            "            child = self._streams[stream_id]\n"
            "            if child.active:\n"
            "                del self._streams[stream_id]\n",
        ),
    ),
    # A stream is not less than or equal to itself.
    Case(
        "priority_equal",
        PRIORITY,
        Plant(
            "priority/priority.py",
            "        return self.stream_id <= other.stream_id\n",
            "        return self.stream_id < other.stream_id\n",
        ),
    ),
    # The last free slot of a vector's tail is filled in place, which also changes older vectors.
    Case(
        "pyrsistent_shared",
        PYRSISTENT,
        Plant(
            "pyrsistent/_pvector.py",
            "            new_tail = list(self._tail)\n            new_tail.append(val)\n",
            "            full = len(self._tail) == BRANCH_FACTOR - 1\n"
            "            new_tail = self._tail if full else list(self._tail)\n"
            "            new_tail.append(val)\n",
        ),
    ),
)
