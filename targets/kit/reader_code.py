"""Writes the Python code that drives each shape of reader, as `readers.py` drives it.

For a session, that is one statement for each call. For a test, it is the function `values_of`,
which returns the list of values for some chunks.
"""

from __future__ import annotations

import abc
import contextlib
import dataclasses
from collections.abc import AsyncIterator, Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit.memory_streams import AsyncStream, Stream
from fuzzfarm.targets.kit.readers import (
    Buffered,
    Fed,
    Progress,
    Reader,
    Sample,
    Streamed,
    Whole,
)
from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.kit.value_code import class_name, part_sources
from fuzzfarm.targets.toolkit import calls
from fuzzfarm.targets.toolkit.calls import Call, Ending
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.scripts import indented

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


@dataclasses.dataclass(frozen=True, slots=True)
class Trace:
    """The calls with which a reader has read some chunks."""

    made: list[Call]
    count: int
    """The number of values."""
    has_failed: bool

    @classmethod
    def of(cls, reader: Reader, chunks: Sequence[bytes]) -> Trace:
        """Run the reader."""
        values: list[object] = []
        has_failed = True
        with calls.recording(MOST_CALLS) as made, contextlib.suppress(Exception):
            reader.shape(chunks, values)
            has_failed = False
        return cls([*made], len(values), has_failed)

    @property
    def with_bytes(self) -> list[Call]:
        """The calls that have got bytes."""
        return [call for call in self.made if _has_bytes(call)]

    def is_satisfied(self, wanted: int) -> bool:
        """Return whether a last call that gives no value would add nothing to a session."""
        return not self.has_failed and self.count >= max(wanted, 1)


def _has_bytes(call: Call) -> bool:
    return bool(call.arguments) and isinstance(call.arguments[0], bytes | bytearray)


def _listed(source: str, result: object) -> str:
    """Return an expression that consumes a result if that is an iterator."""
    if isinstance(result, AsyncIterator):
        return f"asyncio.run(collect({source}))"
    return f"list({source})" if isinstance(result, Iterator) else source


def _block(header: str, *body: str) -> str:
    return "\n".join([header, *indented(body)])


def _arguments(chunks: Sequence[bytes]) -> str:
    return ", ".join(map(literal, chunks))


class ReaderCode(abc.ABC):
    """The code for one reader."""

    def __init__(self, reader: Reader, sample: Sample) -> None:
        """Let the reader read the sample, which shows the details of its interface."""
        self.usual = Trace.of(reader, [sample.first + sample.second])
        self.spelling = Spelling.of(reader.shape.code, self.usual.made)
        self.imports = [*self.spelling.imports, "import contextlib", "import io"]

    @property
    def definitions(self) -> list[str]:
        """The function `values_of`, and everything that it may need."""
        return [_COLLECT, _SOCKET, self.values_of()]

    @abc.abstractmethod
    def values_of(self) -> str:
        """Return the definition of `values_of`."""

    @abc.abstractmethod
    def session(self, chunks: Sequence[bytes], trace: Trace, wanted: int) -> list[str]:
        """Return the calls of a trace. A correct reader would have given `wanted` values."""

    def values(self, chunks: Sequence[bytes], count: int) -> str:
        """Return an expression for the list of values. Of a stream, it takes `count` values."""
        return self.values_from(_arguments(chunks), count)

    def values_from(self, arguments: str, count: int | str) -> str:  # noqa: ARG002 - for streams
        """Return that expression for chunks and a count that are source code."""
        return f"values_of({arguments})"

    def named(self, kind: type) -> str:
        """Return the name of a class, and import it."""
        return class_name(kind, self.imports)

    def _unless_waiting(self, waiting: type[Exception] | None, statement: str) -> str:
        if waiting is None:
            return statement
        return _block(f"with contextlib.suppress({self.named(waiting)}):", statement)


class FedCode(ReaderCode):
    """The code for an object that is fed with chunks."""

    def __init__(self, reader: Reader, sample: Sample, shape: Fed) -> None:
        """Learn which of the methods are awaited."""
        super().__init__(reader, sample)
        self._shape = shape
        name = self.spelling.qualname
        self._parser = "instance" if name == "parser" else "parser"
        owner = name.rpartition(".")[0] if self.spelling.is_method else name
        self._creation = f"{self._parser} = {owner}()"
        self._feeding = self.usual.with_bytes[0]
        self._getting = next((call for call in self.usual.made[::-1] if not call.arguments), None)

    def _feed(self, chunk: str) -> str:
        call = f"{self._parser}.{self._shape.feed}({chunk})"
        if self._feeding.is_awaited:
            call = f"asyncio.run({call})"
        if self._shape.getter:
            return call
        return _listed(call, self._feeding.value)

    def _get(self) -> str:
        assert self._getting is not None, "the sample has needed the getter"
        if self._shape.getter == "__iter__":
            return f"list({self._parser})"
        call = f"{self._parser}.{self._shape.getter}()"
        if self._getting.is_awaited:
            call = f"asyncio.run({call})"
        if self._shape.is_single:
            return call
        return _listed(call, self._getting.value)

    def values_of(self) -> str:
        """Return the definition of `values_of`."""
        start = [self._creation, "values = []"]
        if not self._shape.getter:
            steps = [f"values += {self._feed('chunk')} or []"]
        elif not self._shape.is_single:
            steps = [self._feed("chunk"), f"values += {self._get()} or []"]
        else:
            nothing, waiting = self._shape.nothing()
            # The bound ends the test of a getter that never runs dry.
            take = [f"values.append({self._get()})"]
            if waiting is None:
                if nothing is None or nothing is False:
                    marker = repr(nothing)
                else:  # a sentinel has no literal, so the test asks the new parser for it
                    marker = "nothing"
                    start.append(f"nothing = {self._get()}")
                is_dry = _block(f"if (value := {self._get()}) is {marker}:", "break")
                take = [is_dry, "values.append(value)"]
            loop = _block("for _ in range(sum(map(len, chunks))):", *take)
            steps = [self._feed("chunk"), self._unless_waiting(waiting, loop)]
        feeding = _block("for chunk in chunks:", *steps)
        return _block("def values_of(*chunks):", *start, feeding, "return values")

    def session(self, chunks: Sequence[bytes], trace: Trace, wanted: int) -> list[str]:  # noqa: ARG002 - other readers need them
        """Return the calls of a trace."""
        steps: list[str] = []
        for call in trace.made:
            if _has_bytes(call):
                steps.append(self._feed(literal(call.arguments[0])))
            elif steps and not call.arguments:
                steps.append(self._get())
        if self._shape.is_single and trace.is_satisfied(wanted):
            steps.pop()
        return [self._creation, *steps]


class FunctionCode(ReaderCode):
    """The code for a function that keeps no state, so that each call stands for itself."""

    def __init__(self, reader: Reader, sample: Sample, shape: Buffered | Whole) -> None:
        """Keep the result for the sample, whose class shows how to take results apart."""
        super().__init__(reader, sample)
        self.shape = shape
        self.result = self.usual.with_bytes[0].value

    @property
    def is_in_place(self) -> bool:
        """Whether the function removes the message from its argument."""
        return isinstance(self.shape, Buffered) and self.shape.progress is Progress.IN_PLACE

    def call(self, buffer: bytes) -> str:
        """Return one call."""
        return self._call(self._literal(buffer))

    def _literal(self, buffer: bytes) -> str:
        return literal(bytearray(buffer) if self.is_in_place else buffer)

    def _call(self, buffer: str) -> str:
        offset = self.shape.offset if isinstance(self.shape, Buffered) else ()
        return _listed(self.spelling.call(buffer, *map(str, offset)), self.result)

    def values_of(self) -> str:
        """Return the definition of `values_of`."""
        shape = self.shape
        start = "values = []"
        if isinstance(shape, Buffered):
            start = f"values, data = [], {self._literal(b'')}"
            taking = self._unless_waiting(shape.waiting, self._loop(shape))
            reading = _block("for chunk in chunks:", "data += chunk", taking)
        elif shape.split is None:
            call = self._call('b"".join(chunks)')
            reading = self._unless_waiting(shape.waiting, f"values += {call} or []")
        else:
            is_dry = _block(f"if (value := {self._call('chunk')}) is None:", "break")
            loop = _block("for chunk in chunks:", is_dry, "values.append(value)")
            reading = self._unless_waiting(shape.waiting, loop)
        return _block("def values_of(*chunks):", start, reading, "return values")

    def _loop(self, shape: Buffered) -> str:
        """Return the loop that takes all complete messages from `data`."""
        add = "values.extend" if shape.returns_all else "values.append"
        call = self._call("data")
        if self.is_in_place:
            is_dry = _block("if len(data) == size:", "break")
            return _block("while size := len(data):", f"value = {call}", is_dry, f"{add}(value)")
        fields = part_sources(self.result, "result")
        progress = fields.pop(shape.index)
        value = fields[0] if len(fields) == 1 else f"({', '.join(fields)})"
        has_used = f"({progress} or 0) > 0"
        rest = f"data[{progress} :]"
        if shape.progress is Progress.REST:
            has_used = f"{progress} not in (None, data)"
            rest = f"bytes({progress})"
        header = f"while data and (result := {call}) and {has_used}:"
        return _block(header, f"{add}({value})", f"data = {rest}")

    def values(self, chunks: Sequence[bytes], count: int) -> str:
        """Return an expression for the list of values."""
        if isinstance(self.shape, Whole) and self.shape.split is not None:
            chunks = self.shape.split(b"".join(chunks))
        return super().values(chunks, count)

    def session(self, chunks: Sequence[bytes], trace: Trace, wanted: int) -> list[str]:
        """Return the calls of a trace."""
        made = trace.with_bytes
        if len(chunks) == 1 and trace.is_satisfied(wanted):
            made = made[: trace.count]
        return [self.call(bytes(call.arguments[0])) for call in made]  # type: ignore[call-overload]  # these calls got bytes


class StreamCode(ReaderCode):
    """The code for a reader of a file, a socket or an asyncio stream."""

    def __init__(self, reader: Reader, sample: Sample, shape: Streamed) -> None:
        """Learn where the stream goes, and which kind of stream it is."""
        super().__init__(reader, sample)
        self.shape = shape
        made = [call for call in self.usual.made if call.ending is Ending.RESULT]
        given = next(call for call in made if call.arguments)
        stream = given.arguments[0]
        assert isinstance(stream, Stream | AsyncStream), "the first argument is the stream"
        self._is_socket = isinstance(stream, Stream) and stream.is_socket
        self._preparation: list[str] = []
        self._take = f"{self.spelling.qualname}(stream)"
        first = given
        if self.spelling.is_method:
            owner, _, method = self.spelling.qualname.rpartition(".")
            if given.function is shape.code.owner:
                arguments = ["stream", "None"][: len(given.arguments)]  # see `readers._taking`
                self._preparation = [f"reader = {owner}({', '.join(arguments)})"]
                self._take = f"reader.{method}()"
            else:
                self._preparation = [f"reader = {owner}()"]
                self._take = f"reader.{method}(stream)"
            first = made[1]  # the call before it has made the instance
        self._result = first.value
        if first.is_awaited and shape.is_async:
            self._take = f"await {self._take}"
        elif first.is_awaited:
            self._take = f"asyncio.run({self._take})"

    @property
    def is_iterator(self) -> bool:
        """Whether one call gives all values."""
        return isinstance(self._result, Iterator | AsyncIterator)

    def _stream(self, chunks: str, joined: str) -> str:
        if self._is_socket:
            return f"stream = Socket({chunks})"
        return f"stream = io.BytesIO({joined})"

    def values_of(self) -> str:
        """Return the definition of `values_of`."""
        header = "def values_of(*chunks, count):"
        values = f"[{self._take} for _ in range(count)]"
        if self.is_iterator:
            header = "def values_of(*chunks):"
            is_async = isinstance(self._result, AsyncIterator)
            loop = "async for" if is_async else "for"
            values = f"[value {loop} value in {self._take}]"
        end = [*self._preparation, f"return {values}"]
        if not self.shape.is_async:
            return _block(header, self._stream("*chunks", 'b"".join(chunks)'), *end)
        # The chunks arrive one after the other, because a StreamReader joins those that it has.
        return _block(
            f"async {header}",
            "stream, later = asyncio.StreamReader(), asyncio.get_running_loop().call_later",
            _block(
                "for index, chunk in enumerate(chunks):",
                "later(index / 100, stream.feed_data, chunk)",
            ),
            "later(len(chunks) / 100, stream.feed_eof)",
            *end,
        )

    def values_from(self, arguments: str, count: int | str) -> str:
        """Return an expression for the first `count` results."""
        given = [arguments] if arguments else []
        if not self.is_iterator:
            given.append(f"count={count}")
        call = f"values_of({', '.join(given)})"
        return f"asyncio.run({call})" if self.shape.is_async else call

    def session(self, chunks: Sequence[bytes], trace: Trace, wanted: int) -> list[str]:
        """Return the calls of a trace. An asyncio stream needs the helper function."""
        count = trace.count
        if not trace.is_satisfied(wanted):
            count += 1  # the call that has failed, or that has given no value
        if self.shape.is_async:
            return [self.values(chunks, count)]
        takes = [_listed(self._take, self._result)] * (1 if self.is_iterator else count)
        stream = self._stream(_arguments(chunks), literal(b"".join(chunks)))
        return [stream, *self._preparation, *takes]


def code_of(reader: Reader, sample: Sample) -> ReaderCode:
    """Return the code for a reader that has fitted this sample. This runs the reader."""
    shape = reader.shape
    if isinstance(shape, Fed):
        return FedCode(reader, sample, shape)
    if isinstance(shape, Streamed):
        return StreamCode(reader, sample, shape)
    return FunctionCode(reader, sample, shape)
