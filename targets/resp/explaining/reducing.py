"""Reduces the chunks on which a parser fails, as long as they fail alike and in no worse class."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.targets.resp.checks import validity
from fuzzfarm.targets.resp.checks.chunks import split
from fuzzfarm.targets.resp.explaining import classes, edits, judging
from fuzzfarm.targets.resp.explaining.edits import Stream
from fuzzfarm.targets.resp.explaining.judging import Failure
from fuzzfarm.targets.resp.inputs.samples import ONE_ELEMENT
from fuzzfarm.targets.resp.interface import Implementation
from fuzzfarm.targets.toolkit.explanations import InputClass

BUDGET: Final = 60_000
"""The effort of one pass. An attempt costs `ATTEMPT_COST`, and `LINE_COST` per line and chunk."""
ATTEMPT_COST: Final = 40
LINE_COST: Final = 8
BYTES_PER_COST: Final = 64
SHORT_BYTES: Final = 64
"""The size up to which a stream is also fed byte by byte."""
DEEP: Final = ONE_ELEMENT * 5000 + b":1\r\n"
"""A frame that exceeds Python's default recursion limit, however deep the caller's stack is."""


class Reducer:
    """The smallest known chunks that show one failure of a parser."""

    def __init__(self, subject: Implementation, chunks: Sequence[bytes], failure: Failure) -> None:
        """Take the chunks that have caused a failure."""
        self.subject = subject
        self.failure = failure
        self.chunks = [chunk for chunk in chunks if chunk]
        self.input_class = classes.class_of(subject, self.data)
        self._keeps_symptom = True
        self._left = BUDGET

    @property
    def data(self) -> bytes:
        """The joined chunks."""
        return b"".join(self.chunks)

    def stream(self, data: bytes | None = None) -> Stream:
        """Return the frames of the chunks, or of other data."""
        return Stream(validity.frames_for(self.subject, self.data if data is None else data))

    def reduce(self) -> None:
        """Find a small stream of complete frames, which is split only where that is needed."""
        if isinstance(self.failure.error, RecursionError) and self.take([DEEP], any_class=True):
            return
        self.take([self.data])
        self._shrink()
        # Other symptoms of the same mistake often need less. Corruption is the best one to show.
        self._keeps_symptom = self.failure.symptom == judging.CHANGES_DATA
        self._left = BUDGET
        self._complete()
        self._shrink()
        self._left = BUDGET
        self._take_first(self._splittings(self.stream().numbered()))
        self._join()

    def take(self, chunks: Sequence[bytes], *, any_class: bool = False) -> bool:
        """Make other chunks the current ones if they fail alike, and return whether they do."""
        data = b"".join(chunks)
        lines = data.count(b"\n") + len(chunks)
        self._left -= ATTEMPT_COST + LINE_COST * lines + len(data) // BYTES_PER_COST
        if not data or (failure := self._failure_of(chunks)) is None:
            return False
        input_class = classes.class_of(self.subject, data)
        if not any_class and classes.rank(input_class) > classes.rank(self.input_class):
            return False
        # A lenient parser overlooks many flaws, and each is a finding of its own.
        is_lenient = judging.is_about_malformed_input(self.failure.kind)
        if is_lenient and self._flaws(data) != self._flaws(self.data):
            return False
        self.chunks = [*chunks]
        self.failure = failure
        self.input_class = input_class
        return True

    def still_fails(self, data: bytes) -> bool:
        """Return whether another stream fails alike, without making it the current one."""
        is_valid = classes.class_of(self.subject, data) is not InputClass.MALFORMED
        return is_valid and any(map(self._failure_of, self._splittings(data)))

    def _flaws(self, data: bytes) -> list[str]:
        frames = validity.frames_for(self.subject, data)
        invalid = (frame for frame in frames if not classes.is_valid_for(self.subject, frame))
        return [classes.flaw_of(self.subject, frame) for frame in itertools.islice(invalid, 1)]

    def _failure_of(self, chunks: Sequence[bytes]) -> Failure | None:
        failure = judging.failure_of(self.subject, chunks)
        if failure is None or failure.kind != self.failure.kind:
            return None
        if self._keeps_symptom and failure.symptom != self.failure.symptom:
            return None
        return failure

    def _splittings(self, data: bytes) -> Iterator[list[bytes]]:
        """Yield the ways to send a stream that resemble the current chunks."""
        yield [data]
        if len(self.chunks) == 1:
            return
        cuts = [*itertools.accumulate(map(len, self.chunks[:-1]))]
        shift = len(data) - len(self.data)
        for moved in (cuts, [cut + shift for cut in cuts]):
            yield split(data, [cut for cut in moved if 0 < cut < len(data)])
        if len(data) <= SHORT_BYTES:
            yield split(data, [*range(1, len(data))])

    def _take_first(self, candidates: Iterable[Sequence[bytes]]) -> bool:
        return any(map(self.take, itertools.takewhile(lambda _: self._left > 0, candidates)))

    def _shrink(self) -> None:
        seen = {self.data}

        def candidates() -> Iterator[list[bytes]]:
            stream = self.stream()
            is_complete = stream.frames[-1].is_complete
            for data in stream.simpler(commands=self.subject.commands):
                if not data or data in seen:
                    continue
                seen.add(data)
                if not is_complete or self.stream(data).frames[-1].is_complete:
                    yield from self._splittings(data)

        while self._take_first(candidates()):
            pass

    def _complete(self) -> None:
        """Add the rest of an incomplete frame, so that it is a split like any other."""
        stream = self.stream()
        if stream.frames[-1].is_complete or self.input_class is not InputClass.VALID:
            return
        for _ in range(edits.MOST_PADDING):
            longer = (self.stream(data) for data in stream.completions())
            found = next((other for other in longer if validity.is_valid(other.frames[-1])), None)
            if found is None:
                return
            stream = found
            if stream.frames[-1].is_complete:
                self._take_first([[stream.data], [*self.chunks, stream.data[len(self.data) :]]])
                return

    def _join(self) -> None:
        """Keep only the earliest cut that is enough, or else as few as possible."""
        data = self.data
        if len(self.chunks) == 1 or self.take([data]):
            return
        cuts = [*itertools.accumulate(map(len, self.chunks[:-1]))]
        single = range(1, len(data)) if len(data) <= SHORT_BYTES else cuts
        if self._take_first(split(data, [cut]) for cut in single):
            return
        while self._take_first(
            [*self.chunks[:start], b"".join(self.chunks[start : end + 1]), *self.chunks[end + 1 :]]
            for start, end in edits.without_parts(len(self.chunks) - 1)
        ):
            pass
