"""A request graph of boofuzz, walked: what its requests become when some of their values change.

Only the process that writes dialogs imports this (`__main__.py`): nothing else needs boofuzz.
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
"""Ways through the graph that are walked."""
PORTION: Final = 64
"""Mutations of an element that are taken at once, and that combinations choose from."""
SMALL: Final = 4096
"""Length of the longest value that is remembered for them."""
MOST_TOGETHER: Final = 4
"""Values that a combination changes, at most."""
GIVEN_UP: Final = 100
"""Dialogs that fail before the graph is given up, if none is good."""
Path = tuple[Any, ...]
"""Requests, in the order in which they are sent."""
Mutations = Sequence[Any]


class Graph(boofuzz.Session):  # type: ignore[misc]  # boofuzz has no types
    """A session that only knows what follows what: it opens no file, no socket and no web page."""

    def __init__(self) -> None:
        pgraph.Graph.__init__(self)  # not that of `Session`, which does all these
        self.root = pgraph.Node()
        self.root.name = self.root.label = "root"
        self.add_node(self.root)

    def paths(self) -> list[Path]:
        """Ways from the root to each request; none passes one twice."""
        return list(itertools.islice(self._behind(self.root, ()), MOST_PATHS))

    @property
    def callbacks(self) -> int:
        """Functions between two requests: they need a server's replies, and are not called."""
        return sum(edge.callback is not None for edge in self.edges.values())

    def _behind(self, node: Any, path: Path) -> Iterator[Path]:
        for edge in self.edges_from(node.id):
            following = self.nodes[edge.dst]
            if following not in path:
                yield (*path, following)
                yield from self._behind(following, (*path, following))


class Walk:
    """Endless row of dialogs, each as the messages that its client sends.

    Every other one changes a single value, as boofuzz would, until all were changed; the rest
    change several.
    """

    def __init__(self, build: Callable[[Any], object], seed: int, most_bytes: int) -> None:
        """`build(session)` connects requests. FarmError when they have no value to change."""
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
            what = "no value that may change" if self._paths else "no request at its root"
            raise FarmError(f"has {what}: session.connect(Request(…)) with a fuzzable primitive")

    def __iter__(self) -> Iterator[list[bytes]]:
        """The dialogs. FarmError when no request can be written down."""
        plain = self._plain()
        failed = 0
        for number in itertools.count():
            changed = next(plain, None) if number % 2 == 0 else None
            path, mutations = changed or self._combined()
            try:
                messages = self._rendered(path, mutations)
            except Exception as error:  # an element of the user's, or a value that is none for it
                failed += 1
                if failed == number + 1 == GIVEN_UP:
                    raised = f"{type(error).__name__}: {one_line(error)}"
                    raise FarmError(f"cannot be written down: {raised}") from error
                continue
            if sum(map(len, messages)) <= self._most_bytes:
                yield messages

    def _plain(self) -> Iterator[tuple[Path, Mutations]]:
        """Each mutation of each element alone, one of each element in turn."""
        rows = [
            (path, self._mutations(path[-1], element))
            for path in self._paths
            for element in self._elements[path[-1].name]
        ]
        self._rng.shuffle(rows)
        while rows:
            left = []
            for path, row in rows:
                try:
                    mutations = next(row, None)
                except Exception:  # an element of the user's: those beside it are as good as ever
                    continue
                if mutations is not None:
                    left.append((path, row))
                    yield path, mutations
            rows = left

    def _mutations(self, request: Any, element: Any) -> Iterator[Mutations]:
        """What the element can become. In portions out of order: a library of boofuzz's has much of
        one kind before it comes to another."""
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
        """A way through the graph, and changes to a few values on it."""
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
        """The bytes of each request, with these values in place of the usual ones."""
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
    """What has mutations of its own: primitives, and blocks that do more than to hold some."""
    if not item.fuzzable:
        return
    if type(item) in (boofuzz.Request, boofuzz.Block) and getattr(item, "group", None) is None:
        for inner in item.stack:
            yield from _elements(inner)
    else:
        yield item


def _length(mutation: Any) -> int:
    """Number of letters or bytes of its value; 0 for a number."""
    return len(mutation.value) if isinstance(mutation.value, str | bytes) else 0


def _decided(request: Any, mutation: Any) -> Any:
    """The mutation with its value; one that is a function of the usual value is called now: later
    it would see what boofuzz's loop has reached by then."""
    if not callable(mutation.value):
        return mutation
    usual = request.names[mutation.qualified_name].original_value()
    return Mutation(mutation.value(usual), mutation.qualified_name, mutation.index)
