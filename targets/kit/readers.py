"""Recognizes how the user's code reads a stream of messages, by letting it read a sample.

Every shape becomes a `Reader`, which takes the chunks of one stream.
"""

from __future__ import annotations

import contextlib
import dataclasses
import enum
import functools
import inspect
import itertools
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.memory_streams import AsyncStream, Stream
from fuzzfarm.targets.kit.sampling import Sampler
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Between
from fuzzfarm.targets.toolkit.results import Reading, RejectionError
from fuzzfarm.targets.toolkit.values import flattened, only_holds, parts

BYTE_COUNT: Final = "byte-count"
WAITING: Final = "waiting"
"""The traits of readers."""
_END: Final = object()


@dataclasses.dataclass(frozen=True, slots=True)
class Sample:
    """Two messages that every reader of a format accepts, and how to recognize their values."""

    first: bytes
    second: bytes
    fits: Callable[[Sequence[object]], bool]
    """Returns whether these are the values of both messages."""
    split: Callable[[bytes], list[bytes]]
    """Splits a stream into its messages and its rest, for code that takes one whole message."""
    malformed: bytes = b""
    """A complete message that no reader accepts, if the format has one."""


@dataclasses.dataclass(frozen=True, slots=True)
class Reader:
    """The user's code as a reader of streams."""

    name: str
    """The name of the shape, which contracts store."""
    shape: Fed | Buffered | Streamed | Whole
    """A function that reads chunks, appends each value to a list, and may raise RejectionError."""
    counts_bytes: bool = True
    """Whether the code itself finds the end of each message."""
    resumes: bool = False
    """Whether the code itself keeps an incomplete message until the next chunk arrives."""
    hides_null: bool = False
    """Whether the values None and False cannot be distinguished from the lack of a value."""

    def __call__(self, chunks: Iterable[bytes]) -> Reading:
        """Read one stream. An exception that is no rejection passes."""
        values, rejection = self.until_rejection(chunks)
        return Reading(values, None if rejection is None else str(rejection))

    def until_rejection(
        self, chunks: Iterable[bytes]
    ) -> tuple[tuple[object, ...], RejectionError | None]:
        """Read one stream, and return its values with the rejection itself instead of its text."""
        values: list[object] = []
        try:
            self.shape([chunk for chunk in chunks if chunk], values)
        except RejectionError as rejection:
            return tuple(values), rejection
        return tuple(values), None


def fitting(sampler: Sampler, sample: Sample) -> Iterator[tuple[str, Reader]]:
    """Yield the name and the reader of each shape in which the code reads the sample."""
    stream = sample.first + sample.second
    # On first contact, the first shape that fits is chosen. `_whole` can be checked least.
    for shape in (_fed, _with_progress, _streamed, _whole):
        for reader in shape(sampler, sample):
            values: list[object] = []
            read = functools.partial(reader.shape, [stream], values)
            error = sampler.attempt(read, shape=reader.name)
            if (error is None or isinstance(error, RejectionError)) and sample.fits(values):
                yield reader.name, reader
    _attempt_closest_shape(sampler, sample)


def under_contract(sampler: Sampler, reader: Reader, sample: Sample) -> Reader:
    """Return the chosen reader without the allowances that the code has not needed before."""
    sampler.require(BYTE_COUNT, is_observed=reader.counts_bytes)
    function = reader.shape
    if not (sample.malformed and isinstance(function, Buffered)):
        return reader
    # With one error for both, a caller cannot know whether to wait for more bytes or to give up.
    error = sampler.attempt(functools.partial(function.call_with, sample.malformed))
    is_ambiguous = isinstance(error, RejectionError) and type(error.error) is function.waiting
    if sampler.owes(WAITING, is_observed=not is_ambiguous) and is_ambiguous:
        return dataclasses.replace(reader, shape=dataclasses.replace(function, waiting=None))
    return reader


def _attempt_closest_shape(sampler: Sampler, sample: Sample) -> None:
    """Make the call that the message about a wrong shape shows."""
    code = sampler.code
    stream = sample.first + sample.second
    name = code.name.qualname
    if hasattr(code.function, "feed"):
        call = f"{name}().feed({stream!r})"
        sampler.attempt(lambda: code.call(code().feed, stream), description=call)
        return
    outcome = sampler.attempt(functools.partial(code, stream))
    if isinstance(outcome, AttributeError) and outcome.obj is stream:  # it wants a stream
        call = f"calling {name} twice on a stream of {stream!r}"
        sampler.attempt(functools.partial(_read_twice, code, Stream([stream])), description=call)
    else:
        sampler.sample(stream)


def _read_twice(code: Code, stream: Stream) -> list[object]:
    take = _taking(code, AsyncStream(stream) if code.is_asynchronous else stream)
    return [take(), take()]


def _waiting(call: Callable[[bytes], object], sample: Sample) -> type[Exception] | None:
    """Return the exception with which the code rejects most beginnings of a message, if any."""
    kinds: list[type[Exception] | None] = []
    for length in range(1, len(sample.first)):
        kinds.append(None)
        try:
            call(sample.first[:length])
        except RejectionError as rejection:
            kinds[-1] = type(rejection.error)
        except Exception:  # this is a crash, which the checks will find
            continue
    return max(kinds, key=kinds.count)


def _unless_waiting(waiting: type[Exception] | None, call: Callable[[], object]) -> Any:
    """Return the result of a call, or `_END` if the code raises that it needs more bytes."""
    try:
        return call()
    except RejectionError as rejection:
        if type(rejection.error) is not waiting:
            raise
    return _END


def _extend(code: Code, values: list[object], result: Any, chunks: Sequence[bytes]) -> None:
    """Append the values in a list or an iterator one by one, so that an error loses none."""
    advance: Callable[..., object] = anext
    if not isinstance(result, AsyncIterator):
        if not isinstance(result, Iterable):
            return
        advance = next
        result = code.call(iter, result)
    most = 0
    while (value := code.call(advance, result, _END)) is not _END:
        values.append(value)
        most = most or sum(map(len, chunks))
        if len(values) > most:  # an endless iterator gives more values than there are bytes
            return


@dataclasses.dataclass(frozen=True, slots=True)
class Fed:
    """An object that is fed with chunks, and returns the values or has a method for that."""

    code: Code
    feed: str
    getter: str = ""
    is_single: bool = False
    """Whether the getter returns one value at a time."""

    def __call__(self, chunks: Sequence[bytes], values: list[object]) -> None:
        """Read the chunks with a new object."""
        self.code.expect_stream(chunks)
        parser = _instance(self.code)
        try:
            self._read(parser, chunks, values)
        finally:
            self.code.release(parser)

    def _read(self, parser: object, chunks: Sequence[bytes], values: list[object]) -> None:
        code = self.code
        take = functools.partial(code.call, getattr(parser, self.getter or self.feed))
        nothing, waiting = _nothing(take) if self.is_single else (None, None)
        for chunk in chunks:
            result = code.call(getattr(parser, self.feed), chunk)
            if not self.is_single:
                _extend(code, values, take() if self.getter else result, chunks)
                continue
            # A getter that never runs dry returns more values than there are bytes.
            for _ in range(sum(map(len, chunks)) + 1):
                value = _unless_waiting(waiting, take)
                if value is _END or value is nothing:
                    break
                values.append(value)

    def nothing(self) -> tuple[object, type[Exception] | None]:
        """Return the result or the exception of a new object's getter."""
        getter = getattr(_instance(self.code), self.getter)
        return _nothing(functools.partial(self.code.call, getter))


def _instance(code: Code) -> Any:
    function: Any = code.bound()
    if code.is_method:
        return function.__self__
    return code.call(function, may_reject=False)


def _fed(sampler: Sampler, _sample: Sample) -> Iterator[Reader]:
    """Yield readers for an object with `feed`, which returns the values or has a method for it."""
    code = sampler.code
    instance = sampler.attempt(functools.partial(_instance, code))
    feed = "feed"
    if code.is_method:
        _, _, feed = code.name.qualname.rpartition(".")
    if not callable(getattr(instance, feed, None)):
        return
    yield Reader("feed(bytes) -> values", Fed(code, feed), resumes=True)
    names = [name for name in dir(instance) if not name.startswith("_") and name != feed]
    for name in (*names, "__iter__"):
        if inspect.isroutine(inspect.getattr_static(instance, name, None)):
            with_getter = f"feed(bytes); {name}() ->"
            yield Reader(f"{with_getter} values", Fed(code, feed, name), resumes=True)
            shape = Fed(code, feed, name, is_single=True)
            try:
                nothing, _ = shape.nothing()
            except Exception:  # then the method is no getter
                continue
            if nothing is True:  # every caller would take this for a value
                continue
            is_ambiguous = nothing is None or nothing is False
            yield Reader(f"{with_getter} value", shape, resumes=True, hides_null=is_ambiguous)


def _nothing(take: Callable[[], object]) -> tuple[object, type[Exception] | None]:
    """Return the result or the exception with which a getter reports that it has no value."""
    try:
        return take(), None
    except RejectionError as rejection:
        return _END, type(rejection.error)


class Progress(enum.Enum):
    """The ways in which a function reports how much of its buffer it has read."""

    COUNT = enum.auto()
    REST = enum.auto()
    IN_PLACE = enum.auto()


@dataclasses.dataclass(frozen=True, slots=True)
class Buffered:
    """A function that returns the first message of a buffer, or all complete ones."""

    code: Code
    progress: Progress
    index: int = 0
    """The position of the count or the rest in the result."""
    size: int = 0
    """The number of parts of a result."""
    returns_all: bool = False
    waiting: type[Exception] | None = None
    offset: tuple[int, ...] = ()
    """The argument after the buffer, if the function takes the offset at which to start."""

    def __call__(self, chunks: Sequence[bytes], values: list[object]) -> None:
        """Call the function whenever the buffer has grown or a message has been removed."""
        buffer = b""
        for chunk in chunks:
            buffer += chunk
            while buffer:
                used, value = self._next(buffer)
                if not 0 <= used <= len(buffer):
                    raise Violation(
                        "the parser claims to have read bytes that it was not given",
                        f"{used} bytes of {buffer[:80]!r}",
                        owed=Between(0, len(buffer), may_reject=True),
                    )
                if not used:
                    break
                values += parts(value) if self.returns_all else [value]
                buffer = buffer[used:]

    def call_with(self, buffer: bytes) -> object:
        """Call the function once, with the type of buffer that it takes."""
        if self.progress is Progress.IN_PLACE:
            return self.code(bytearray(buffer), *self.offset)
        return self.code(buffer, *self.offset)

    def _next(self, buffer: bytes) -> tuple[int, object]:
        """Return the number of bytes that one call has used, and its value."""
        is_in_place = self.progress is Progress.IN_PLACE
        given = bytearray(buffer) if is_in_place else buffer
        result = _unless_waiting(self.waiting, functools.partial(self.code, given, *self.offset))
        if result is _END and is_in_place:
            return 0, None
        if is_in_place:
            return len(buffer) - len(given), result
        fields = parts(result)
        if len(fields) != self.size:
            return 0, None
        progress = fields.pop(self.index)
        value = fields[0] if len(fields) == 1 else tuple(fields)
        if self.progress is Progress.REST and isinstance(progress, bytes | bytearray | memoryview):
            return len(buffer) - len(progress), value
        if not isinstance(progress, int) or progress == -1:
            return 0, None  # some parsers return a count of None or -1 for an incomplete message
        return progress, value


def _with_progress(sampler: Sampler, sample: Sample) -> Iterator[Reader]:
    """Yield readers for a function that takes a buffer, and maybe the offset at which to start."""
    stream = sample.first + sample.second
    code = sampler.code
    for way, offset in (("parse(bytes)", ()), ("parse(bytes, offset)", (0,))):
        call = functools.partial(_with_offset, code, offset)
        result = sampler.attempt(functools.partial(call, stream), shape=way)
        if isinstance(result, Exception):
            continue
        fields = parts(result)
        waiting = _waiting(call, sample)
        for (index, field), returns_all in itertools.product(enumerate(fields), (False, True)):
            used = len(stream) if returns_all else len(sample.first)
            if field in (used, stream[used:]):
                progress = Progress.COUNT if field == used else Progress.REST
                shape = Buffered(code, progress, index, len(fields), returns_all, waiting, offset)
                results = ["values" if returns_all else "value"]
                results.insert(index, progress.name.lower())
                yield Reader(f"{way} -> {', '.join(results)}", shape)
    waiting = _waiting(lambda data: code(bytearray(data)), sample)
    for returns_all in (False, True):
        name = f"parse(bytearray) -> {'values' if returns_all else 'value'}"
        shape = Buffered(code, Progress.IN_PLACE, returns_all=returns_all, waiting=waiting)
        yield Reader(name, shape)


def _with_offset(code: Code, offset: tuple[int, ...], buffer: bytes) -> object:
    return code(buffer, *offset)


@dataclasses.dataclass(frozen=True, slots=True)
class Streamed:
    """Code that takes a file, a socket or an asyncio stream."""

    code: Code
    is_async: bool
    at_end: list[object] | None = None
    """The flattened result for an empty stream, if that is no None."""

    def __call__(self, chunks: Sequence[bytes], values: list[object]) -> None:
        """Read the chunks from a stream that ends after them."""
        stream = Stream(chunks)
        given = AsyncStream(stream) if self.is_async else stream
        try:
            take = _taking(self.code, given)
            # The bound stops a reader that returns values without reading.
            for _ in range(len(stream.getvalue()) + 1):
                value = take()
                if isinstance(value, Iterator | AsyncIterator):
                    _extend(self.code, values, value, chunks)
                    return
                if stream.has_ended and flattened(value) in (self.at_end, flattened(None)):
                    return
                values.append(value)
        except (RejectionError, EOFError):
            if not stream.has_ended:  # at the end, an error only reports an incomplete message
                raise


def _streamed(sampler: Sampler, _sample: Sample) -> Iterator[Reader]:
    """Yield readers for code that takes a file, a socket or an asyncio stream."""
    code = sampler.code
    # A compiled or decorated coroutine function looks like a plain one.
    for is_async in dict.fromkeys((code.is_asynchronous, True)):
        empty: list[object] = []
        with contextlib.suppress(Exception):  # the checks report a crash at the end of a stream
            Streamed(code, is_async)((), empty)
        shape = Streamed(code, is_async, flattened(empty[0]) if empty else None)
        yield Reader("async read(stream)" if is_async else "read(stream)", shape)


def _taking(code: Code, stream: object) -> Callable[[], object]:
    """Return a call that reads from a stream, which goes to the function or to its class."""
    if code.is_method:
        for arguments in ((stream,), (stream, None)):  # a connection also takes a writer
            with contextlib.suppress(TypeError):  # then the class takes no stream
                return functools.partial(code.call, code.bound(*arguments))
    return functools.partial(code.call, code.bound(), stream)


@dataclasses.dataclass(frozen=True, slots=True)
class Whole:
    """A function that does not report how many bytes it has used."""

    code: Code
    waiting: type[Exception] | None
    split: Callable[[bytes], list[bytes]] | None = None
    """The function that finds the messages, if the code takes one at a time."""

    def __call__(self, chunks: Sequence[bytes], values: list[object]) -> None:
        """Read the joined chunks."""
        code = self.code
        stream = b"".join(chunks)
        if self.split is None:
            _unless_waiting(self.waiting, lambda: _extend(code, values, code(stream), chunks))
            return
        for message in self.split(stream):
            value = _unless_waiting(self.waiting, functools.partial(code, message))
            if value is _END or value is None:
                return
            values.append(value)


def _whole(sampler: Sampler, sample: Sample) -> Iterator[Reader]:
    """Yield readers for a function that does not report how many bytes it has used."""
    code = sampler.code
    waiting = _waiting(code, sample)
    yield Reader("parse(bytes) -> values", Whole(code, waiting))
    result = sampler.attempt(functools.partial(code, sample.first))
    if not isinstance(result, Exception) and not only_holds(result, sample.first):
        shape = Whole(code, waiting, sample.split)
        yield Reader("parse(message) -> value", shape, counts_bytes=False, hides_null=True)
