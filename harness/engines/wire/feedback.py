"""The feedback of the search: a server's coverage, or else the shapes of its replies."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Protocol

from fuzzfarm.harness.engines.wire import reply_shapes
from fuzzfarm.targets.toolkit.servers.coverage.interface import Coverage
from fuzzfarm.targets.toolkit.wire.player import Exchange


class Feedback(Protocol):
    """A measure of what the latest exchange has reached."""

    @property
    def edges(self) -> int:
        """The number of edges, or of their stand-ins, with an accepted feature."""

    def new_features(self, exchange: Exchange) -> Collection[int]:
        """Return the features of the latest exchange that have not been accepted."""

    def accept(self, stable: Sequence[int], unstable: Sequence[int]) -> None:
        """Record features as known."""

    def comparisons(self) -> Sequence[tuple[bytes, bytes]]:
        """Return the operands of the comparisons in the latest exchange."""


class Edges:
    """The feedback from an instrumented server."""

    def __init__(self, coverage: Coverage) -> None:
        self._coverage = coverage

    @property
    def edges(self) -> int:
        """The number of edges with an accepted feature."""
        return self._coverage.edges

    def new_features(self, exchange: Exchange) -> Collection[int]:
        """Return the new features in the server's counters."""
        del exchange
        return self._coverage.new_features()

    def accept(self, stable: Sequence[int], unstable: Sequence[int]) -> None:
        """Record features as known."""
        self._coverage.accept(stable, unstable)

    def comparisons(self) -> Sequence[tuple[bytes, bytes]]:
        """Return the operands that the server has recorded."""
        return self._coverage.comparisons()


class Replies:
    """The feedback from a server without instrumentation."""

    def __init__(self) -> None:
        self._known: set[int] = set()
        self.edges = 0
        """The number of accepted shapes."""

    def new_features(self, exchange: Exchange) -> Collection[int]:
        """Return the new shapes of replies, and the new pairs of shapes."""
        return reply_shapes.features_of(exchange) - self._known

    def accept(self, stable: Sequence[int], unstable: Sequence[int]) -> None:
        """Record features as known."""
        self._known.update(stable, unstable)
        self.edges += sum(feature < reply_shapes.SHAPES for feature in stable)

    def comparisons(self) -> Sequence[tuple[bytes, bytes]]:
        """Return no operands, because replies show none."""
        return ()
