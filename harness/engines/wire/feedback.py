"""The feedback of the search: a server's coverage, or else the shapes of its replies."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Final, Protocol

from fuzzfarm.harness.engines.wire import reply_shapes
from fuzzfarm.targets.toolkit.servers.coverage.interface import Coverage
from fuzzfarm.targets.toolkit.wire.player import Exchange

SMALL_BUCKETS: Final = 4
"""The number of classes of hit counts below 8. Higher counts mostly follow an input's length."""


class WireFeedback(Protocol):
    """A measure of what the latest exchange has reached."""

    @property
    def edges(self) -> int:
        """The number of edges, or of their stand-ins, with an accepted feature."""

    def new_features(self, exchange: Exchange) -> Collection[int]:
        """Return the features of the latest exchange that have not been accepted."""

    def novel(self, features: Collection[int], *, counts: bool) -> set[int]:
        """Return the new features that are new edges or, with `counts`, small hit counts."""

    def accept(self, stable: Sequence[int], unstable: Sequence[int]) -> None:
        """Record features as known."""

    def comparisons(self) -> Sequence[tuple[bytes, bytes]]:
        """Return the operands of the comparisons in the latest exchange."""


class Edges:
    """The feedback from an instrumented server."""

    def __init__(self, coverage: Coverage) -> None:
        self._coverage = coverage
        self._edges: set[int] = set()

    @property
    def edges(self) -> int:
        """The number of edges with an accepted feature."""
        return self._coverage.edges

    def new_features(self, exchange: Exchange) -> Collection[int]:
        """Return the new features in the server's counters."""
        del exchange
        return self._coverage.new_features()

    def novel(self, features: Collection[int], *, counts: bool) -> set[int]:
        """Return the new features that are new edges or, with `counts`, small hit counts."""
        buckets, known = SMALL_BUCKETS if counts else 0, self._edges
        return {one for one in features if one >> 3 not in known or one & 7 < buckets}

    def accept(self, stable: Sequence[int], unstable: Sequence[int]) -> None:
        """Record features as known."""
        self._edges.update(feature >> 3 for feature in stable)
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

    def novel(self, features: Collection[int], *, counts: bool) -> set[int]:
        """Return all the features, because shapes have no hit counts."""
        del counts
        return set(features)

    def accept(self, stable: Sequence[int], unstable: Sequence[int]) -> None:
        """Record features as known."""
        self._known.update(stable, unstable)
        self.edges += sum(feature < reply_shapes.SHAPES for feature in stable)

    def comparisons(self) -> Sequence[tuple[bytes, bytes]]:
        """Return no operands, because replies show none."""
        return ()
