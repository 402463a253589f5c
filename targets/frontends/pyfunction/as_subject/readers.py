"""Recognizes how the user's code reads a stream of messages, by letting it read a sample.

Every shape becomes a `Reader`, which takes the chunks of one stream.
"""

from __future__ import annotations

import contextlib
import dataclasses
import enum
import functools
import inspect
import io
import itertools
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.code import Code
from fuzzfarm.targets.frontends.pyfunction.as_subject.sampling import Sampler
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.results import Reading, RejectionError
from fuzzfarm.targets.toolkit.values import flattened, only_holds, parts

BYTE_COUNT: Final = "byte-count"
WAITING: Final = "waiting"
"""The traits of readers."""
_END: Final = object()
Read = Callable[[Sequence[bytes], list[object]], None]
"""A function that reads chunks, appends each value to the list, and may raise RejectionError."""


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
    shape: Read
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
    if not (sample.malformed and isinstance(function, _Function)):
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
    stream, name = sample.first + sample.second, code.name.qualname
    if hasattr(code.function, "feed"):
        call = f"{name}().feed({stream!r})"
        sampler.attempt(lambda: code.call(code().feed, stream), description=call)
        return
    outcome = sampler.attempt(functools.partial(code, stream))
    if isinstance(outcome, AttributeError) and outcome.obj is stream:  # it wants a stream
        call = f"calling {name} twice on a stream of {stream!r}"
        sampler.attempt(functools.partial(_read_twice, code, _Stream([stream])), description=call)
    else:
        sampler.sample(stream)


def _read_twice(code: Code, stream: _Stream) -> list[object]:
    take = _taking(code, _AsyncStream(stream) if code.is_asynchronous else stream)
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


def _fed(sampler: Sampler, _sample: Sample) -> Iterator[Reader]:
    """Yield readers for an object with `feed`, which returns the values or has a method for it."""
    code = sampler.code

    def make() -> Any:
        function: Any = code.bound()
        return function.__self__ if code.is_method else code.call(function, may_reject=False)

    instance = sampler.attempt(make)
    feed = code.name.qualname.rpartition(".")[2] if code.is_method else "feed"
    if not callable(getattr(instance, feed, None)):
        return

    def read(getter: str, is_single: bool, chunks: Sequence[bytes], values: list[object]) -> None:
        parser = make()
        take = functools.partial(code.call, getattr(parser, getter or feed))
        nothing, waiting = _nothing(take) if is_single else (None, None)
        for chunk in chunks:
            result = code.call(getattr(parser, feed), chunk)
            if not is_single:
                _extend(code, values, take() if getter else result, chunks)
                continue
            # A getter that never runs dry returns more values than there are bytes.
            for _ in range(sum(map(len, chunks)) + 1):
                value = _unless_waiting(waiting, take)
                if value is _END or value is nothing:
                    break
                values.append(value)

    yield Reader("feed(bytes) -> values", functools.partial(read, "", False), resumes=True)
    names = [name for name in dir(instance) if not name.startswith("_") and name != feed]
    for name in (*names, "__iter__"):
        if inspect.isroutine(inspect.getattr_static(instance, name, None)):
            with_getter = f"feed(bytes); {name}() ->"
            shape = functools.partial(read, name, False)
            yield Reader(f"{with_getter} values", shape, resumes=True)
            try:
                nothing, _ = _nothing(functools.partial(code.call, getattr(make(), name)))
            except Exception:  # then the method is no getter
                continue
            if nothing is True:  # every caller would take this for a value
                continue
            is_ambiguous = nothing is None or nothing is False
            shape = functools.partial(read, name, True)
            yield Reader(f"{with_getter} value", shape, resumes=True, hides_null=is_ambiguous)


def _nothing(take: Callable[[], object]) -> tuple[object, type[Exception] | None]:
    """Return the result or the exception with which a getter reports that it has no value."""
    try:
        return take(), None
    except RejectionError as rejection:
        return _END, type(rejection.error)


class _Progress(enum.Enum):
    """The ways in which a function reports how much of its buffer it has read."""

    COUNT = enum.auto()
    REST = enum.auto()
    IN_PLACE = enum.auto()


@dataclasses.dataclass(frozen=True, slots=True)
class _Function:
    """A function that returns the first message of a buffer, or all complete ones."""

    call: Callable[[bytes | bytearray], object]
    progress: _Progress
    index: int = 0
    """The position of the count or the rest in the result."""
    size: int = 0
    """The number of parts of a result."""
    returns_all: bool = False
    waiting: type[Exception] | None = None

    def __call__(self, chunks: Sequence[bytes], values: list[object]) -> None:
        buffer = b""
        for chunk in chunks:
            buffer += chunk
            while buffer:
                used, value = self._next(buffer)
                if not 0 <= used <= len(buffer):
                    raise Violation(
                        "the parser claims to have read bytes that it was not given",
                        f"{used} bytes of {buffer[:80]!r}",
                    )
                if not used:
                    break
                values += parts(value) if self.returns_all else [value]
                buffer = buffer[used:]

    def call_with(self, buffer: bytes) -> object:
        """Call the function once, with the type of buffer that it takes."""
        return self.call(bytearray(buffer) if self.progress is _Progress.IN_PLACE else buffer)

    def _next(self, buffer: bytes) -> tuple[int, object]:
        """Return the number of bytes that one call has used, and its value."""
        given = bytearray(buffer) if self.progress is _Progress.IN_PLACE else buffer
        result = _unless_waiting(self.waiting, functools.partial(self.call, given))
        if self.progress is _Progress.IN_PLACE:
            return (0, None) if result is _END else (len(buffer) - len(given), result)
        fields = parts(result)
        if len(fields) != self.size:
            return 0, None
        progress = fields.pop(self.index)
        value = fields[0] if len(fields) == 1 else tuple(fields)
        if self.progress is _Progress.REST and isinstance(progress, bytes | bytearray | memoryview):
            return len(buffer) - len(progress), value
        # Some parsers return a count of -1 or None for an incomplete message.
        return (progress, value) if isinstance(progress, int) and progress != -1 else (0, None)


def _with_progress(sampler: Sampler, sample: Sample) -> Iterator[Reader]:
    """Yield readers for a function that takes a buffer, and maybe the offset at which to start."""
    stream = sample.first + sample.second
    code = sampler.code
    ways: dict[str, Callable[[Any], object]] = {
        "parse(bytes)": code,
        "parse(bytes, offset)": lambda buffer: code(buffer, 0),
    }
    for way, call in ways.items():
        result = sampler.attempt(functools.partial(call, stream), shape=way)
        if isinstance(result, Exception):
            continue
        fields = parts(result)
        waiting = _waiting(call, sample)
        for (index, field), returns_all in itertools.product(enumerate(fields), (False, True)):
            used = len(stream) if returns_all else len(sample.first)
            if field in (used, stream[used:]):
                progress = _Progress.COUNT if field == used else _Progress.REST
                shape = _Function(call, progress, index, len(fields), returns_all, waiting)
                results = ["values" if returns_all else "value"]
                results.insert(index, progress.name.lower())
                yield Reader(f"{way} -> {', '.join(results)}", shape)
    waiting = _waiting(lambda data: code(bytearray(data)), sample)
    for returns_all in (False, True):
        name = f"parse(bytearray) -> {'values' if returns_all else 'value'}"
        yield Reader(name, _Function(code, _Progress.IN_PLACE, 0, 0, returns_all, waiting))


class _Stream(io.BytesIO):
    """A file and a socket in one. Like a socket, `recv` returns at most the rest of a chunk."""

    def __init__(self, chunks: Sequence[bytes]) -> None:
        super().__init__(b"".join(chunks))
        self._ends = list(itertools.accumulate(map(len, chunks), initial=0))
        self.has_ended = False
        """Whether a read has asked for more bytes than were left."""

    def __repr__(self) -> str:
        return f"io.BytesIO({self.getvalue()!r})"

    def read(self, size: int | None = -1, /) -> bytes:
        data = super().read(size)
        self.has_ended |= size is None or not 0 <= size <= len(data)
        return data

    def readline(self, size: int | None = -1, /) -> bytes:
        line = super().readline(size)
        self.has_ended |= not line.endswith(b"\n") and self.tell() == self._ends[-1]
        return line

    def recv(self, size: int, _flags: int = 0, /) -> bytes:
        end = next((end for end in self._ends if end > self.tell()), None)
        return self.read(size if end is None else min(size, end - self.tell()))


class _AsyncStream:
    """The reading methods of `asyncio.StreamReader`."""

    def __init__(self, stream: _Stream) -> None:
        self._stream = stream

    def __repr__(self) -> str:
        return f"<StreamReader of {self._stream.getvalue()!r}>"

    def getvalue(self) -> bytes:
        return self._stream.getvalue()

    async def read(self, n: int = -1) -> bytes:
        return self._stream.read() if n < 0 else self._stream.recv(n)

    async def readline(self) -> bytes:
        return self._stream.readline()

    async def readexactly(self, n: int) -> bytes:
        if n < 0:
            raise ValueError("readexactly size can not be less than zero")
        return self._complete(self._stream.read(n), n)

    async def readuntil(self, separator: bytes = b"\n") -> bytes:
        start = self._stream.tell()
        end = self._stream.getvalue().find(separator, start)
        return self._complete(self._stream.read(-1 if end < 0 else end + len(separator) - start))

    def at_eof(self) -> bool:
        return self._stream.tell() == len(self._stream.getbuffer())

    def _complete(self, data: bytes, expected: int | None = None) -> bytes:
        if self._stream.has_ended:
            import asyncio

            raise asyncio.IncompleteReadError(data, expected)
        return data


def _streamed(sampler: Sampler, _sample: Sample) -> Iterator[Reader]:
    """Yield readers for code that takes a file, a socket or an asyncio stream."""
    code = sampler.code

    def read(is_async: bool, at_end: object, chunks: Sequence[bytes], values: list[object]) -> None:
        stream = _Stream(chunks)
        given = _AsyncStream(stream) if is_async else stream
        try:
            take = _taking(code, given)
            for _ in range(len(stream.getvalue()) + 1):
                value = take()
                if isinstance(value, Iterator | AsyncIterator):
                    _extend(code, values, value, chunks)
                    return
                if stream.has_ended and flattened(value) in (at_end, flattened(None)):
                    return
                values.append(value)
        except (RejectionError, EOFError):
            if not stream.has_ended:
                raise

    # A compiled or decorated coroutine function looks like a plain one.
    for is_async in dict.fromkeys((code.is_asynchronous, True)):
        empty: list[object] = []
        with contextlib.suppress(Exception):  # the checks report a crash at the end of a stream
            read(is_async, None, (), empty)
        shape = functools.partial(read, is_async, flattened(empty[0]) if empty else None)
        yield Reader("async read(stream)" if is_async else "read(stream)", shape)


def _taking(code: Code, stream: object) -> Callable[[], object]:
    """Return a call that reads from a stream, which goes to the function or to its class."""
    if code.is_method:
        for arguments in ((stream,), (stream, None)):  # a connection also takes a writer
            with contextlib.suppress(TypeError):  # then the class takes no stream
                return functools.partial(code.call, code.bound(*arguments))
    return functools.partial(code.call, code.bound(), stream)


def _whole(sampler: Sampler, sample: Sample) -> Iterator[Reader]:
    """Yield readers for a function that does not report how many bytes it has used."""
    code = sampler.code
    waiting = _waiting(code, sample)

    def read_all(chunks: Sequence[bytes], values: list[object]) -> None:
        _unless_waiting(waiting, lambda: _extend(code, values, code(b"".join(chunks)), chunks))

    def read_each(chunks: Sequence[bytes], values: list[object]) -> None:
        for message in sample.split(b"".join(chunks)):
            value = _unless_waiting(waiting, functools.partial(code, message))
            if value is _END or value is None:
                return
            values.append(value)

    yield Reader("parse(bytes) -> values", read_all)
    result = sampler.attempt(functools.partial(code, sample.first))
    if not isinstance(result, Exception) and not only_holds(result, sample.first):
        yield Reader("parse(message) -> value", read_each, counts_bytes=False, hides_null=True)
