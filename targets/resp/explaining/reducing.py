"""Offers simpler chunks for a failure of a parser, which must be in no worse class."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit.reduction import Reduction
from fuzzfarm.targets.resp.checks import validity
from fuzzfarm.targets.resp.checks.chunks import split
from fuzzfarm.targets.resp.explaining import classes, edits, judging
from fuzzfarm.targets.resp.explaining.edits import Stream
from fuzzfarm.targets.resp.inputs.samples import ONE_ELEMENT
from fuzzfarm.targets.resp.interface import Implementation
from fuzzfarm.targets.toolkit.explanations import InputClass
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.same_failure import is_same

BUDGET: Final = 60_000
"""The effort of one pass. An attempt costs `ATTEMPT_COST`, and `LINE_COST` per line and chunk."""
ATTEMPT_COST: Final = 40
LINE_COST: Final = 8
BYTES_PER_COST: Final = 64
SHORT_BYTES: Final = 64
"""The size up to which a stream is also fed byte by byte."""
DEEP: Final = ONE_ELEMENT * 5000 + b":1\r\n"
"""A frame that exceeds Python's default recursion limit, however deep the caller's stack is."""
Chunks = tuple[bytes, ...]


class Reducer:
    """The smallest known chunks that show one failure of a parser."""

    def __init__(self, subject: Implementation, chunks: Sequence[bytes], error: Exception) -> None:
        """Take the chunks that have caused an error."""
        self.subject = subject
        self.error = error
        self.search = Reduction(tuple(filter(None, chunks)), self._replay, BUDGET, _cost)
        self._seen = {self.data}

    @property
    def chunks(self) -> Chunks:
        """The simplest chunks so far."""
        return self.search.case

    @property
    def data(self) -> bytes:
        """The joined chunks."""
        return b"".join(self.chunks)

    def stream(self, data: bytes | None = None) -> Stream:
        """Return the frames of the chunks, or of other data."""
        return Stream(validity.frames_for(self.subject, self.data if data is None else data))

    def reduce(self) -> None:
        """Find a small stream of complete frames, which is split only where that is needed."""
        search = self.search
        if isinstance(self.error, RecursionError) and search.accepts((DEEP,)):
            return
        search.accepts((self.data,))
        search.run(self._simpler)
        search.budget = BUDGET
        search.accepts_any(self._completed())
        search.run(self._simpler)
        search.budget = BUDGET
        search.accepts_any(self._splittings(self.stream().numbered()))
        search.run(_with_fewer_cuts)

    def still_fails(self, data: bytes) -> bool:
        """Return whether the mistake shows in another stream too, by any of its symptoms."""
        if classes.class_of(self.subject, data) is InputClass.MALFORMED:
            return False
        errors = (judging.failure_of(self.subject, chunks) for chunks in self._splittings(data))
        return any(judging.is_in_family(error, self.error) for error in errors)

    def _replay(self, chunks: Chunks) -> Chunks | None:
        data = b"".join(chunks)
        error = judging.failure_of(self.subject, chunks) if data else None
        if error is None or not is_same(error, self.error):
            return None
        if data != DEEP and self._rank(data) > self._rank(self.data):
            return None
        # A lenient parser overlooks many flaws, and each is a finding of its own.
        is_lenient = isinstance(error, Violation) and judging.is_about_malformed_input(error.broken)
        if is_lenient and self._flaws(data) != self._flaws(self.data):
            return None
        self.error = error
        return chunks

    def _rank(self, data: bytes) -> int:
        return classes.rank(classes.class_of(self.subject, data))

    def _flaws(self, data: bytes) -> list[str]:
        frames = validity.frames_for(self.subject, data)
        invalid = (frame for frame in frames if not classes.is_valid_for(self.subject, frame))
        return [classes.flaw_of(self.subject, frame) for frame in itertools.islice(invalid, 1)]

    def _splittings(self, data: bytes) -> Iterator[Chunks]:
        """Yield the ways to send a stream that resemble the current chunks."""
        yield (data,)
        if len(self.chunks) == 1:
            return
        cuts = [*itertools.accumulate(map(len, self.chunks[:-1]))]
        shift = len(data) - len(self.data)
        for moved in (cuts, [cut + shift for cut in cuts]):
            yield tuple(split(data, [cut for cut in moved if 0 < cut < len(data)]))
        if len(data) <= SHORT_BYTES:
            yield tuple(split(data, [*range(1, len(data))]))

    def _simpler(self, chunks: Chunks) -> Iterator[Chunks]:
        stream = self.stream(b"".join(chunks))
        is_complete = stream.frames[-1].is_complete
        for data in stream.simpler(commands=self.subject.commands):
            if not data or data in self._seen:
                continue
            self._seen.add(data)
            if not is_complete or self.stream(data).frames[-1].is_complete:
                yield from self._splittings(data)

    def _completed(self) -> list[Chunks]:
        """Return the chunks with the rest of an incomplete frame, as a split like any other."""
        stream = self.stream()
        input_class = classes.of_frames(self.subject, stream.frames)
        if stream.frames[-1].is_complete or input_class is not InputClass.VALID:
            return []
        for _ in range(edits.MOST_PADDING):
            longer = (self.stream(data) for data in stream.completions())
            found = next((other for other in longer if validity.is_valid(other.frames[-1])), None)
            if found is None:
                break
            stream = found
            if stream.frames[-1].is_complete:
                return [(stream.data,), (*self.chunks, stream.data[len(self.data) :])]
        return []


def _cost(chunks: Chunks) -> int:
    data = b"".join(chunks)
    lines = data.count(b"\n") + len(chunks)
    return ATTEMPT_COST + LINE_COST * lines + len(data) // BYTES_PER_COST


def _with_fewer_cuts(chunks: Chunks) -> Iterator[Chunks]:
    """Yield the stream with no cut, with only an early one, and then with some chunks joined."""
    if len(chunks) == 1:
        return
    data = b"".join(chunks)
    yield (data,)
    cuts = [*itertools.accumulate(map(len, chunks[:-1]))]
    if len(data) <= SHORT_BYTES:
        cuts = [*range(1, len(data) if len(chunks) > 2 else cuts[0])]
    yield from ((data[:cut], data[cut:]) for cut in cuts)
    for start, end in edits.without_parts(len(chunks) - 1):
        yield (*chunks[:start], b"".join(chunks[start : end + 1]), *chunks[end + 1 :])
