"""Steers the search towards injection, with probes: inputs into which a canary has been put.

An input that reaches a sink is searched for the text that the sink received, and each canary is
tried in its place. That keeps whatever let the input pass the validation in front of the sink.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import itertools
import random
import re
import sys
from collections.abc import Callable, Hashable, Iterator, Mapping
from typing import Any, Final

from fuzzfarm.harness.workers.injection.evidence import SEVEN_BITS, as_bytes
from fuzzfarm.harness.workers.injection.sinks import DangerousCall
from fuzzfarm.targets.support.machine_folders import without_machine_folders

Values = tuple[Any, ...]
"""An input: its bytes alone, or the choices of a Hypothesis test case."""
_Span = tuple[int, int, int]
"""The index of a string in an input, and the start and end of a part of it."""

# Some dangerous calls are invisible until the input is nearly right.
RANDOM_EVERY: Final = 32
"""The number of mutations for each probe with a canary at a random position."""
_MAX_SITES: Final = 256
_MAX_SEARCHED: Final = 512
"""The number of leading bytes of an input in which the text of a sink is looked for."""
_MAX_TEXT: Final = 1 << 14
_ASCII: Final = b"1"
"""An odd byte, after which `FuzzedDataProvider` reads text as ASCII."""
_NUMBERS: Final = b" " * 4
"""Padding for the numbers that `FuzzedDataProvider` takes from the end of an input."""
_FRAGMENTS: Final = 2
"""The number of matching parts of an input that are replaced, longest first."""
_MIN_WITHIN_WORD: Final = 5
"""The length from which a match may begin or end within a word, such as a temporary file's name."""
_WORD_CHARACTER: Final = re.compile(rb"\w")


@dataclasses.dataclass(slots=True)
class _Site:
    """A chain of calls that ends in a sink, with the latest input that took it."""

    values: Values
    canaries: tuple[bytes, ...]
    hits: int = 0
    due: int = 1
    """The number of hits at which to look for the input in the sink again."""
    is_proven: bool = False


class ProbeSteering:
    """The probes of one check."""

    def __init__(self, max_size_bytes: int, unseen: Mapping[str, tuple[bytes, ...]]) -> None:
        """Create the probes.

        `unseen` has the canaries for sinks that raise no audit event for an ordinary input. They
        are tried at random while the module that is their key is imported.
        """
        self.waiting: collections.deque[tuple[_Site, Iterator[Values]]] = collections.deque()
        """The systematic probes that have not run yet."""
        self.is_probing = False
        """Whether a probe is running. Its sinks cause no further probes."""
        self._max_size_bytes = max_size_bytes
        self._unseen = unseen
        self._begun: set[str] = set()
        """The modules whose canaries have been tried as the whole input."""
        self._sites: dict[Hashable, _Site] = {}
        self._rng = random.Random()

    def reached(self, key: Hashable, sink: DangerousCall, values: Values) -> None:
        """Record that an input has reached a sink, and plan probes at ever longer intervals."""
        if self.is_probing or not sink.canaries:
            return
        if key not in self._sites and len(self._sites) < _MAX_SITES:
            self._sites[key] = _Site(values, sink.canaries)
        if site := self._sites.get(key):
            site.values = values
            site.hits += 1
            if site.hits >= site.due and not site.is_proven:
                self._plan(site, sink)

    def _plan(self, site: _Site, sink: DangerousCall) -> None:
        values = site.values
        spans = _received(values, sink)
        site.due = 2 * site.hits if spans else site.hits + 1 + site.hits // 8
        if spans:
            self.waiting.append((site, _substituted(values, spans, sink.canaries)))
        elif site.hits == 1:  # the sink may have received an empty part, which is usually the end
            ends = [(at, len(data), len(data)) for at, data in _strings(values)[-_FRAGMENTS:]]
            self.waiting.append((site, _substituted(values, ends, sink.canaries)))
            self.waiting.append((site, _alone(values, sink.canaries)))

    def proven(self, key: Hashable) -> None:
        """Stop probing a site, because its injection has been found."""
        self._sites.setdefault(key, _Site((), ())).is_proven = True

    def is_proven(self, key: Hashable) -> bool:
        """Return whether an injection has been found at a site."""
        return key in self._sites and self._sites[key].is_proven

    @property
    def has_sinks(self) -> bool:
        """Whether a canary at a random position could reach a sink that is not proven yet."""
        is_open = any(not site.is_proven for site in self._sites.values())
        return is_open or any(module in sys.modules for module in self._unseen)

    def probe(self, values: Callable[[], Values], seed: int) -> Values | None:
        """Return a planned probe, at times a random one, or None."""
        return self.next_probe(values, seed) if self.waiting or seed % RANDOM_EVERY == 0 else None

    def next_probe(self, values: Callable[[], Values], seed: int) -> Values | None:
        """Return the next probe, or None. `values` returns any input from the corpus."""
        while self.waiting:
            site, probes = self.waiting.popleft()
            made = None if site.is_proven else next(filter(self._fits, probes), None)
            if made is not None:
                self.waiting.append((site, probes))
                return made
        return self._random(values(), seed)

    @contextlib.contextmanager
    def probing(self) -> Iterator[None]:
        """Return the context in which to run a probe."""
        self.is_probing = True
        try:
            yield
        finally:
            self.is_probing = False

    def _random(self, values: Values, seed: int) -> Values | None:
        options = [(it.values, it.canaries) for it in self._sites.values() if not it.is_proven]
        for module in filter(sys.modules.__contains__, self._unseen):
            options.append((values, self._unseen[module]))
            if module not in self._begun:
                self._begun.add(module)
                self.waiting.append((_Site((), ()), _alone(values, self._unseen[module])))
        if not options:
            return None
        rng = self._rng
        rng.seed(seed)
        values, choices = rng.choice(options)
        if not (strings := _strings(values)):
            return None
        (index, data), canary = rng.choice(strings), rng.choice(choices)
        start = rng.choice((0, len(data), rng.randint(0, len(data)), rng.randint(0, len(data))))
        end = rng.choice((start, start + len(canary), len(data), rng.randint(start, len(data))))
        head = data[:start] or rng.choice((b"", b"", _ASCII))
        made = _with(values, index, head + canary + data[end:])
        return made if self._fits(made) else None

    def _fits(self, values: Values) -> bool:
        sizes = (len(value) for value in values if isinstance(value, str | bytes))
        return sum(sizes) <= self._max_size_bytes


def _alone(values: Values, canaries: tuple[bytes, ...]) -> Iterator[Values]:
    """Yield the input with each canary in place of each of its first strings."""
    for (index, _), canary in itertools.product(_strings(values)[:_FRAGMENTS], canaries):
        yield _with(values, index, canary)
        yield _with(values, index, _ASCII + canary + _NUMBERS)


def _received(values: Values, sink: DangerousCall) -> list[_Span]:
    """Return the longest parts of the input that the sink has received."""
    text = without_machine_folders(as_bytes(sink.text[:_MAX_TEXT])).translate(SEVEN_BITS).lower()
    found = [(at, *span) for at, data in _strings(values) for span in _fragments(data, text)]
    return sorted(found, key=lambda it: it[1] - it[2])[:_FRAGMENTS]


def _substituted(
    values: Values, spans: list[_Span], canaries: tuple[bytes, ...]
) -> Iterator[Values]:
    """Yield the input with each canary in place of, after, before and inside each span."""
    for index, start, end in spans:
        data, middle = as_bytes(values[index]), (start + end) // 2
        ranges = dict.fromkeys(((start, end), (end, end), (start, start), (middle, middle)))
        for (first, last), canary in itertools.product(ranges, canaries):
            yield _with(values, index, data[:first] + canary + data[last:])


def _strings(values: Values) -> list[tuple[int, bytes]]:
    """Return the index and the bytes of each string in an input."""
    return [(at, as_bytes(it)) for at, it in enumerate(values) if isinstance(it, str | bytes)]


def _fragments(data: bytes, text: bytes) -> Iterator[tuple[int, int]]:
    """Yield the start and end of each longest part of the data that occurs in the text."""
    data = data[:_MAX_SEARCHED].translate(SEVEN_BITS).lower()
    start = 0
    while start < len(data):
        end = start
        while end < len(data) and data[start : end + 1] in text:
            end += 1
        if _is_coincidence(data[start:end], text):
            start += 1
        else:
            yield start, end
            start = end


def _is_coincidence(part: bytes, text: bytes) -> bool:
    """Return whether a part is one character, or is short and only a piece of the text's words."""
    if len(part) < 2:
        return True
    if len(part) >= _MIN_WITHIN_WORD:
        return False
    before = rb"\b" if _WORD_CHARACTER.match(part[:1]) else b""
    after = rb"\b" if _WORD_CHARACTER.match(part[-1:]) else b""
    return re.search(before + re.escape(part) + after, text) is None


def _with(values: Values, index: int, data: bytes) -> Values:
    value = data.decode(errors="ignore") if isinstance(values[index], str) else data
    return (*values[:index], value, *values[index + 1 :])
