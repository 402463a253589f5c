"""Walks a boofuzz request graph, and renders its requests with mutated values.

Only the generator process (`__main__.py`) imports this module, so no other process needs boofuzz.
"""

from __future__ import annotations

import itertools
import random
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

import boofuzz
from boofuzz import pgraph
from boofuzz.mutation import Mutation
from boofuzz.mutation_context import MutationContext

from fuzzfarm.targets.support.errors import FarmError, one_line

MOST_PATHS: Final = 10_000
"""The maximum number of paths through the graph that are used."""
PORTION: Final = 64
"""The number of an element's mutations that are shuffled together, and kept for combinations."""
SMALL: Final = 4096
"""The length of the longest value that is kept for combinations."""
MOST_TOGETHER: Final = 4
"""The maximum number of values that one combination mutates."""
GIVEN_UP: Final = 100
"""The number of sequences that may fail to render, without any success, before the graph is
rejected.
"""
Path = tuple[Any, ...]
"""A list of requests in the order in which they are sent."""
Mutations = Sequence[Any]


class Graph(boofuzz.Session):  # type: ignore[misc]  # boofuzz has no types
    """A boofuzz session that only records the graph. It opens no file, socket or web interface."""

    def __init__(self) -> None:
        pgraph.Graph.__init__(self)  # skip `Session.__init__`, which would open all of them
        self.root = pgraph.Node()
        self.root.name = self.root.label = "root"
        self.add_node(self.root)

    def paths(self) -> list[Path]:
        """Return the paths from the root to each request. No path visits a request twice."""
        return list(itertools.islice(self._behind(self.root, ()), MOST_PATHS))

    @property
    def callbacks(self) -> int:
        """The number of edge callbacks. They are never called, because they need server replies."""
        return sum(edge.callback is not None for edge in self.edges.values())

    def _behind(self, node: Any, path: Path) -> Iterator[Path]:
        for edge in self.edges_from(node.id):
            following = self.nodes[edge.dst]
            if following not in path:
                yield (*path, following)
                yield from self._behind(following, (*path, following))


class Walk:
    """An endless iterable of message sequences, each a list of the messages that a client sends.

    Every second sequence mutates a single value, as boofuzz would, until all such mutations are
    used up. The other sequences mutate several values at once.
    """

    def __init__(self, build: Callable[[Any], object], seed: int, most_bytes: int) -> None:
        """Call `build(session)` to create the graph.

        Raise FarmError if nothing in it is fuzzable.
        """
        graph = Graph()
        try:
            build(graph)
        except Exception as error:  # the user's own code
            raise FarmError(f"raises {type(error).__name__}: {one_line(error)}") from error
        self._paths = graph.paths()
        self.callbacks = graph.callbacks
        self._rng = random.Random(seed)
        self._most_bytes = most_bytes
        self._remembered: dict[str, list[Mutations]] = {}
        self._usual: dict[str, bytes] = {}
        self._elements = {
            request.name: list(_elements(request)) for path in self._paths for request in path
        }
        if not any(self._elements.values()):
            what = "no fuzzable value" if self._paths else "no request at its root"
            raise FarmError(
                f"has {what}: call session.connect with a request that has a fuzzable primitive"
            )

    def __iter__(self) -> Iterator[list[bytes]]:
        """Yield message sequences.

        Raise FarmError if none of the first `GIVEN_UP` can be rendered.
        """
        plain = self._plain()
        failed = 0
        for number in itertools.count():
            changed = next(plain, None) if number % 2 == 0 else None
            path, mutations = changed or self._combined()
            try:
                messages = self._rendered(path, mutations)
            except Exception as error:  # a user's element failed, or does not accept this value
                failed += 1
                if failed == number + 1 == GIVEN_UP:
                    raised = f"{type(error).__name__}: {one_line(error)}"
                    raise FarmError(
                        f"has requests that cannot be turned into bytes: {raised}"
                    ) from error
                continue
            if sum(map(len, messages)) <= self._most_bytes:
                yield messages

    def _plain(self) -> Iterator[tuple[Path, Mutations]]:
        """Yield every single mutation with its path, taking the elements in round-robin order."""
        sources = [
            (path, self._mutations(path[-1], element))
            for path in self._paths
            for element in self._elements[path[-1].name]
        ]
        self._rng.shuffle(sources)
        while sources:
            left = []
            for path, source in sources:
                try:
                    mutations = next(source, None)
                except Exception:  # a user's element failed; continue with the other elements
                    continue
                if mutations is not None:
                    left.append((path, source))
                    yield path, mutations
            sources = left

    def _mutations(self, request: Any, element: Any) -> Iterator[Mutations]:
        """Yield the mutations of an element, shuffled in batches of `PORTION`.

        Shuffling helps because boofuzz lists many similar values before it moves on to another
        kind.
        """
        given = (
            [_decided(request, one) for one in mutations] for mutations in element.get_mutations()
        )
        remembered = self._remembered.setdefault(element.qualified_name, [])
        while portion := list(itertools.islice(given, PORTION)):
            self._rng.shuffle(portion)
            sizes = [sum(map(_length, mutations)) for mutations in portion]
            small = [one for one, size in zip(portion, sizes, strict=True) if size <= SMALL]
            remembered[:] = self._rng.sample(
                [*remembered, *small], min(PORTION, len(remembered) + len(small))
            )
            yield from (
                one for one, size in zip(portion, sizes, strict=True) if size <= self._most_bytes
            )

    def _combined(self) -> tuple[Path, Mutations]:
        """Return a random path through the graph, and mutations for a few of its values."""
        path = self._rng.choice(self._paths)
        known = [
            remembered
            for request in path
            for element in self._elements[request.name]
            if (remembered := self._remembered.get(element.qualified_name))
        ]
        chosen = self._rng.sample(known, min(len(known), self._rng.randint(0, MOST_TOGETHER)))
        return path, [one for remembered in chosen for one in self._rng.choice(remembered)]

    def _rendered(self, path: Path, mutations: Mutations) -> list[bytes]:
        """Return the bytes of each request on the path, with the mutations applied."""
        by_name = {one.qualified_name: one for one in mutations}
        messages = []
        for request in path:
            own = {name: one for name, one in by_name.items() if name in request.names}
            data = None if own else self._usual.get(request.name)
            if data is None:
                data = request.render(MutationContext(mutations=own))
                if not own:
                    self._usual[request.name] = data
            messages.append(data)
        return messages


def _elements(item: Any) -> Iterator[Any]:
    """Yield the elements that have their own mutations: primitives, and all but plain blocks."""
    if not item.fuzzable:
        return
    if type(item) in (boofuzz.Request, boofuzz.Block) and getattr(item, "group", None) is None:
        for inner in item.stack:
            yield from _elements(inner)
    else:
        yield item


def _length(mutation: Any) -> int:
    """Return the length of a mutation's string or bytes value, or 0 for any other value."""
    return len(mutation.value) if isinstance(mutation.value, str | bytes) else 0


def _decided(request: Any, mutation: Any) -> Any:
    """Return the mutation with a concrete value.

    A value that is a function of the default value is evaluated immediately. Later, the function
    would see the variables of a later iteration of boofuzz's loop.
    """
    if not callable(mutation.value):
        return mutation
    usual = request.names[mutation.qualified_name].original_value()
    return Mutation(mutation.value(usual), mutation.qualified_name, mutation.index)
