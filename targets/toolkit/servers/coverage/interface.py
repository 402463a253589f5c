"""The interface between the launcher, a server's instrumentation and the engines."""

from __future__ import annotations

import pathlib
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Protocol

from fuzzfarm.targets.toolkit.servers.coverage.features import EdgeMask
from fuzzfarm.targets.toolkit.servers.coverage.reader import ServerCoverage


class Coverage(Protocol):
    """The coverage of one server. It lasts across the server's restarts."""

    @property
    def kind(self) -> str:
        """The name of the instrumentation, such as `AFL++`. It is empty if there is none."""

    def variables(self) -> Mapping[str, str]:
        """Return the environment variables with which the server must start."""

    def attach(self, pid: int) -> None:
        """Connect to a server that has just become ready."""

    def begin(self, ignored: EdgeMask | None = None, *, compares: bool = True) -> None:
        """Clear the counters before an execution.

        With `ignored`, they serve only for `reached`, which leaves those edges out and is much
        faster. Without `compares`, the server logs no operands.
        """

    def new_features(self) -> Sequence[int]:
        """Return the features since `begin` that are neither accepted nor known to be unstable.

        A feature is `8 * edge + bucket`, where the bucket is the class of the edge's hit count.
        """

    def accept(self, stable: Sequence[int], unstable: Sequence[int] = ()) -> None:
        """Record features as known. `unstable` ones did not repeat when their input ran again."""

    def features(self) -> Sequence[int]:
        """Return all features since `begin`."""

    def reached(self) -> Sequence[int]:
        """Return the edges since `begin`, without their hit counts."""

    def hits_of(self, edges: Iterable[int]) -> list[int]:
        """Return the counts of some edges that `reached` has just returned."""

    @property
    def edges(self) -> int:
        """The number of edges with an accepted feature."""

    def by_file(self, edges: Collection[int]) -> dict[str, list[int]]:
        """Return the indices of some edges among the counters of each compiled file, by its path.

        GCC numbers no edges. Its program gets the flags of all blocks that have ever run instead.
        """

    def comparisons(self) -> Sequence[tuple[bytes, bytes]]:
        """Return the operands of the comparisons since `begin`. Integers are little-endian."""

    def words(self) -> Sequence[bytes]:
        """Return the short strings of the instrumented program and libraries."""

    def close(self) -> None:
        """Release the shared memory."""


def coverage_for(command: Sequence[str], folder: pathlib.Path) -> Coverage | None:
    """Return the coverage for a server, or None if this system offers no shared memory.

    A command may be a script that starts the real program, so only `attach` finds out whether
    there is any instrumentation. Without it, `kind` stays empty and there are no features.
    """
    del command, folder
    try:
        return ServerCoverage()
    except OSError:
        return None
