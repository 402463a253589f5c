"""Writes the recorded calls of a reader as a session, and the function `values_of` for a test.

A fix may need other calls than the bug did. `values_of` therefore has the loop of `readers.py`
around the calls that have read the sample, and returns the list of values for some chunks.
"""

from __future__ import annotations

import abc
import dataclasses
from collections.abc import AsyncIterator, Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.kit.call_writer import Awaiting, CallWriter
from fuzzfarm.targets.kit.memory_streams import AsyncStream, Stream
from fuzzfarm.targets.kit.readers import Buffered, Fed, Progress, Reader, Sample, Streamed, Whole
from fuzzfarm.targets.kit.value_code import class_name, part_sources
from fuzzfarm.targets.toolkit import calls
from fuzzfarm.targets.toolkit.calls import Call, Ending
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.owed import Source
from fuzzfarm.targets.toolkit.same_failure import error_of
from fuzzfarm.targets.toolkit.scripts import block

MOST_CALLS: Final = 2000
_COLLECT: Final = """\
async def collect(values):
    return [value async for value in values]"""
_SOCKET: Final = """\
class Socket:
    def __init__(self, *chunks):
        self.chunks = [io.BytesIO(chunk) for chunk in chunks]

    def recv(self, size, flags=0):
        return next(filter(None, (chunk.read(size) for chunk in self.chunks)), b"")"""
# The chunks arrive one after the other, because a StreamReader joins those that it has.
_ASYNC_STREAM: Final = """\
stream, later = asyncio.StreamReader(), asyncio.get_running_loop().call_later
for index, chunk in enumerate(chunks):
    later(index / 100, stream.feed_data, chunk)
later(len(chunks) / 100, stream.feed_eof)"""


class Trace(NamedTuple):
    """The calls with which a reader has read some chunks, without those that only iterate."""

    creations: list[Call]
    made: list[Call]
    """The other calls, from the first one that has got bytes."""
    value_count: int
    has_failed: bool

    @classmethod
    def of(cls, reader: Reader, chunks: Sequence[bytes]) -> Trace:
        """Run the reader."""
        values: list[object] = []
        with calls.recording(MOST_CALLS) as recorded:
            error = error_of(reader.shape, chunks, values)
        code = reader.shape.code
        is_fed = isinstance(reader.shape, Fed)
        maker = code.function if is_fed and not code.is_method else code.owner
        creations = [call for call in recorded if call.function == maker]
        made = [call for call in recorded if call.function not in (maker, iter, next, anext)]
        if is_fed and made and not made[0].arguments:
            del made[0]  # it has only shown how the getter reports that it has no value
        if len(recorded) == MOST_CALLS:  # the first calls are lost
            made = []
        return cls(creations, made, len(values), error is not None)


class ReaderCode(CallWriter, abc.ABC):
    """The writer of the calls of one reader."""

    receiver = ""
    """The variable of the object that keeps the reader's state, if there is one."""

    def __init__(self, reader: Reader, usual: Trace, awaiting: Awaiting = Awaiting.RUN) -> None:
        """Take the trace of the sample, which shows the details of the reader's interface."""
        super().__init__(reader.shape.code, usual.made, awaiting)
        self.usual = usual
        self.imports: list[str] = []
        self._results = {
            call.operation: call.value for call in usual.made if call.ending is Ending.RESULT
        }

    def definitions(self, rejecting: str = "") -> list[str]:
        """Return the function `values_of`, and everything that it may need.

        With the context manager `rejecting`, it returns the values that precede a rejection.
        """
        *start, reading = self._statements()
        if rejecting:
            reading = block(f"with {rejecting}:", reading)
        return [_COLLECT, block("def values_of(*chunks):", *start, reading, "return values")]

    @abc.abstractmethod
    def _statements(self) -> list[str]:
        """Return the statements of `values_of`, of which only the last one reads."""

    def session(self, chunks: Sequence[bytes], made: Sequence[Call]) -> list[str]:  # noqa: ARG002 - a stream reader needs it
        """Return the statements for recorded calls that have read the chunks."""
        return [*self._creation(), *map(self.listed, made)]

    def values(self, chunks: Sequence[bytes], count: int) -> str:
        """Return an expression for the list of values. Of a stream, it takes `count` values."""
        return self.values_from(", ".join(map(literal, chunks)), count)

    def values_from(self, arguments: str, count: int | str) -> str:  # noqa: ARG002 - a stream reader needs it
        """Return that expression for chunks and a count that are source code."""
        return f"values_of({arguments})"

    def listed(self, call: Call, data: str = "") -> str:
        """Return a call that consumes its result. `data` replaces the bytes that it has got."""
        if data:
            call = dataclasses.replace(call, arguments=(Source(data), *call.arguments[1:]))
        source = self.expression(call, self.receiver)
        result = self._results.get(call.operation)
        if isinstance(result, AsyncIterator):
            return self._awaiting.format(f"collect({source})")
        return f"list({source})" if isinstance(result, Iterator) else source

    def _creation(self) -> list[str]:
        if not self.receiver:
            return []
        return [f"{self.receiver} = {self.expression(self.usual.creations[-1])}"]

    def _unless_waiting(self, waiting: type[Exception] | None, statement: str) -> str:
        if waiting is None:
            return statement
        return block(f"with contextlib.suppress({class_name(waiting, self.imports)}):", statement)


class FedCode(ReaderCode):
    """The code for an object that is fed with chunks."""

    receiver = "parser"

    def __init__(self, reader: Reader, usual: Trace, shape: Fed) -> None:
        super().__init__(reader, usual)
        self.shape = shape

    def _statements(self) -> list[str]:
        start = [*self._creation(), "values = []"]
        feed = self.listed(self.usual.made[0], "chunk")
        get = self.listed(self.usual.made[-1])
        if not self.shape.getter:
            steps = [f"values += {feed} or []"]
        elif not self.shape.is_single:
            steps = [feed, f"values += {get} or []"]
        else:
            nothing, waiting = self.shape.nothing()
            take = [f"values.append({get})"]
            if waiting is None:
                marker = repr(nothing)
                if nothing is not None and nothing is not False:
                    # A sentinel has no literal, so the test asks the new parser for it.
                    marker = "nothing"
                    start.append(f"nothing = {get}")
                is_dry = block(f"if (value := {get}) is {marker}:", "break")
                take = [is_dry, "values.append(value)"]
            # The bound ends the test of a getter that never runs dry.
            loop = block("for _ in range(sum(map(len, chunks))):", *take)
            steps = [feed, self._unless_waiting(waiting, loop)]
        return [*start, block("for chunk in chunks:", *steps)]


class FunctionCode(ReaderCode):
    """The code for a function that keeps no state, so that each call stands for itself."""

    def __init__(self, reader: Reader, usual: Trace, shape: Buffered | Whole) -> None:
        super().__init__(reader, usual)
        self.shape = shape
        self.result = usual.made[0].value
        """The result for the sample, whose class shows how to take results apart."""
        self._is_in_place = isinstance(shape, Buffered) and shape.progress is Progress.IN_PLACE

    def call(self, buffer: bytes) -> str:
        """Return one call."""
        return self.listed(self.usual.made[0], self._literal(buffer))

    def _literal(self, buffer: bytes) -> str:
        return literal(bytearray(buffer) if self._is_in_place else buffer)

    def _statements(self) -> list[str]:
        shape = self.shape
        usual = self.usual.made[0]
        start = "values = []"
        if isinstance(shape, Buffered):
            start = f"values, data = [], {self._literal(b'')}"
            taking = self._unless_waiting(shape.waiting, self._loop(shape))
            reading = block("for chunk in chunks:", "data += chunk", taking)
        elif shape.split is None:
            call = self.listed(usual, 'b"".join(chunks)')
            reading = self._unless_waiting(shape.waiting, f"values += {call} or []")
        else:
            is_dry = block(f"if (value := {self.listed(usual, 'chunk')}) is None:", "break")
            loop = block("for chunk in chunks:", is_dry, "values.append(value)")
            reading = self._unless_waiting(shape.waiting, loop)
        return [start, reading]

    def _loop(self, shape: Buffered) -> str:
        """Return the loop that takes all complete messages from `data`."""
        add = "values.extend" if shape.returns_all else "values.append"
        call = self.listed(self.usual.made[0], "data")
        if self._is_in_place:
            is_dry = block("if len(data) == size:", "break")
            return block("while size := len(data):", f"value = {call}", is_dry, f"{add}(value)")
        fields = part_sources(self.result, "result")
        progress = fields.pop(shape.index)
        value = fields[0] if len(fields) == 1 else f"({', '.join(fields)})"
        has_used = f"({progress} or 0) > 0"
        rest = f"data[{progress} :]"
        if shape.progress is Progress.REST:
            has_used = f"{progress} not in (None, data)"
            rest = f"bytes({progress})"
        header = f"while data and (result := {call}) and {has_used}:"
        return block(header, f"{add}({value})", f"data = {rest}")

    def values(self, chunks: Sequence[bytes], count: int) -> str:
        """Return an expression for the list of values."""
        if isinstance(self.shape, Whole) and self.shape.split is not None:
            chunks = self.shape.split(b"".join(chunks))
        return super().values(chunks, count)


class StreamCode(ReaderCode):
    """The code for a reader of a file, a socket or an asyncio stream."""

    def __init__(self, reader: Reader, usual: Trace, shape: Streamed) -> None:
        super().__init__(reader, usual, Awaiting.AWAIT if shape.is_async else Awaiting.RUN)
        self.shape = shape
        if shape.code.is_method:
            self.receiver = "reader"
        self.is_iterator = isinstance(usual.made[0].value, Iterator | AsyncIterator)
        """Whether one call gives all values."""
        given = (each for call in (*usual.creations, *usual.made) for each in call.arguments)
        self._is_socket = any(isinstance(each, Stream) and each.is_socket for each in given)

    def value(self, value: object) -> str:
        """Return the expression for an argument."""
        return "stream" if isinstance(value, Stream | AsyncStream) else super().value(value)

    def _stream(self, chunks: str, joined: str) -> str:
        if self._is_socket:
            return f"stream = Socket({chunks})"
        return f"stream = io.BytesIO({joined})"

    def definitions(self, rejecting: str = "") -> list[str]:  # noqa: ARG002 - it takes a count instead
        """Return the function `values_of`, and everything that it may need."""
        header = "def values_of(*chunks):" if self.is_iterator else "def values_of(*chunks, count):"
        if self.shape.is_async:
            header = f"async {header}"
        return [_COLLECT, _SOCKET, block(header, *self._statements())]

    def _statements(self) -> list[str]:
        values = self.listed(self.usual.made[0])
        if not self.is_iterator:
            values = f"[{values} for _ in range(count)]"
        start = _ASYNC_STREAM
        if not self.shape.is_async:
            start = self._stream("*chunks", 'b"".join(chunks)')
        return [start, *self._creation(), f"return {values}"]

    def values_from(self, arguments: str, count: int | str) -> str:
        """Return an expression for the first `count` results."""
        given = [arguments] if arguments else []
        if not self.is_iterator:
            given.append(f"count={count}")
        call = f"values_of({', '.join(given)})"
        return Awaiting.RUN.format(call) if self.shape.is_async else call

    def session(self, chunks: Sequence[bytes], made: Sequence[Call]) -> list[str]:
        """Return the statements for recorded calls. An asyncio stream needs the helper function."""
        if self.shape.is_async:
            return [self.values(chunks, len(made))]
        stream = self._stream(", ".join(map(literal, chunks)), literal(b"".join(chunks)))
        return [stream, *super().session(chunks, made)]


def code_of(reader: Reader, sample: Sample) -> ReaderCode:
    """Return the code for a reader that has fitted this sample. This runs the reader."""
    shape = reader.shape
    usual = Trace.of(reader, [sample.first + sample.second])
    if isinstance(shape, Fed):
        return FedCode(reader, usual, shape)
    if isinstance(shape, Streamed):
        return StreamCode(reader, usual, shape)
    return FunctionCode(reader, usual, shape)
