"""Writes the script for a failure of the user's reader, whatever its shape and its format.

A target reduces the failing chunks, starting with `buffers` if there are any. It then calls the
method of `ReaderScripts` that states what the reader owes for them.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.kit.reader_code import (
    FunctionCode,
    StreamCode,
    Trace,
    code_of,
)
from fuzzfarm.targets.kit.readers import (
    Buffered,
    Progress,
    Reader,
    Sample,
)
from fuzzfarm.targets.toolkit import same_failure, scripts
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.scripts import Script, Setting, Step

MOST_STEPS: Final = 12
"""The number of calls beyond which a session uses `values_of` instead."""


def is_repeatable(error: BaseException) -> bool:
    """Return whether the input that has caused an error can safely be read again."""
    return same_failure.can_repeat(error)


class ReaderScripts:
    """The writer of scripts for one reader. Most methods run the reader."""

    def __init__(self, reader: Reader, sample: Sample) -> None:
        """Take a reader, and the sample that it has fitted."""
        self._reader = reader
        self._sample = sample
        self.code = code_of(reader, sample)
        self.definitions: list[str] = []
        """The helpers that a target's assertions need. Their imports go to `code.imports`."""

    @property
    def function(self) -> str:
        """The dotted name, for the title of a finding."""
        return self.code.spelling.function

    def setting(self) -> Setting:
        """Return the imports and definitions for the expressions of `code`."""
        definitions = [*self.code.definitions, *self.definitions]  # this adds imports
        return Setting([*self.code.imports], (), definitions)

    def buffers(self, chunks: Sequence[bytes]) -> list[bytes]:
        """Return the argument of each call of a stateless function, and none for other readers."""
        if not isinstance(self.code, FunctionCode):
            return []
        given = (call.arguments[0] for call in Trace.of(self._reader, chunks).with_bytes)
        return [bytes(buffer) for buffer in given if isinstance(buffer, bytes | bytearray)]

    def session(self, chunks: Sequence[bytes], wanted: int = 0) -> list[str]:
        """Return the calls that read the chunks, which should give `wanted` values."""
        trace = Trace.of(self._reader, chunks)
        steps = self.code.session(chunks, trace, wanted)
        if 0 < len(steps) <= MOST_STEPS:
            return steps
        reads = trace.count + 1 if trace.has_failed else trace.count
        return [self.code.values(chunks, max(wanted, reads))]

    def asserting(
        self,
        chunks: Sequence[bytes],
        assertion: str,
        count: int,
        *,
        may_reject: bool = False,
        is_about_first: bool = False,
    ) -> Script:
        """Return the script for an assertion on the list `values`, which should have `count`.

        If only the first value matters, the test of a stateless function is a single call.
        """
        values = self.code.values(chunks, count)
        if is_about_first and len(chunks) == 1 and (shape := self._pair_shape()):
            assert isinstance(self.code, FunctionCode), "only a function returns a pair"
            call = self.code.call(chunks[0])
            value_index = 1 - shape.index  # the other part of the pair is the progress
            results = {"values": f"[{call}[{value_index}]]"}
            return self._of_call(call, results, assertion, may_reject)
        return self._script(chunks, count, {"values": values}, assertion, may_reject)

    def staying_within(self, chunks: Sequence[bytes]) -> Script | None:
        """Return the script for a count of bytes outside the buffer, if it has a short form."""
        shape = self._pair_shape()
        buffer = self.buffers(chunks)[-1:]
        if shape is None or shape.progress is not Progress.COUNT or not buffer:
            return None
        assert isinstance(self.code, FunctionCode), "only a function returns a pair"
        call = self.code.call(buffer[0])
        assertion = f"0 <= used <= {len(buffer[0])}"
        return self._of_call(call, {"used": f"{call}[{shape.index}]"}, assertion, may_reject=True)

    def returning(
        self,
        chunks: Sequence[bytes],
        expected: Sequence[str],
        *,
        view: str = "",
        used: int | None = None,
        may_reject: bool = False,
    ) -> Script:
        """Return the script for chunks that must give the values of these expressions.

        `view` names a function that is applied to each value first. `used` is the size of the
        message, if there is only one. The test of a stateless function is then a single call.
        """
        if used is not None and len(chunks) == 1 and (shape := self._pair_shape()):
            assert isinstance(self.code, FunctionCode), "only a function returns a pair"
            if shape.progress is Progress.COUNT:
                name = "used"
                progress = literal(used)
            else:
                name = "rest"
                progress = literal(chunks[0][used:])
            names = ["value"]
            seen = [f"{view}(value)" if view else "value"]
            owed = [expected[0]]
            names.insert(shape.index, name)
            seen.insert(shape.index, name)
            owed.insert(shape.index, progress)
            call = self.code.call(chunks[0])
            pair = f"({', '.join(owed)})"
            if not (view or may_reject):
                return self._of_call(call, {}, f"{call} == {pair}", may_reject)
            assertion = f"({', '.join(seen)}) == {pair}"
            return self._of_call(call, {", ".join(names): call}, assertion, may_reject)
        values = f"[{view}(value) for value in values]" if view else "values"
        assertion = f"{values} == [{', '.join(expected)}]"
        return self.asserting(chunks, assertion, len(expected), may_reject=may_reject)

    def withholding(
        self, chunks: Sequence[bytes], after: int = 0, *, may_reject: bool = False
    ) -> Script:
        """Return the script for chunks that must give no value after the first `after` ones."""
        code = self.code
        if isinstance(code, StreamCode):  # the end of a stream may always cause an error
            may_reject = True
            if not code.is_iterator:
                assertion = f"values[{after}] is None"
                if code.shape.at_end is not None:
                    assertion += f" or values[{after}:] == {code.values([], 1)}"
                results = {"values": code.values(chunks, after + 1)}
                return self._script(chunks, after, results, assertion, may_reject)
        if isinstance(code, FunctionCode) and len(chunks) == 1 and not after:
            call = code.call(chunks[0])
            waiting = code.shape.waiting
            if waiting is not None and not may_reject:
                test = [f"with pytest.raises({code.named(waiting)}):", f"    {call}"]
                return self.setting().script([call], test)
            if self._waits_with_none():
                if may_reject:
                    return self._of_call(call, {"result": call}, "result is None", may_reject)
                return self._of_call(call, {}, f"{call} is None", may_reject)
        if not after:
            assertion = "values == []"
        elif may_reject:
            assertion = f"len(values) <= {after}"
        else:
            assertion = f"len(values) == {after}"
        return self.asserting(chunks, assertion, after, may_reject=may_reject)

    def rejecting(self, chunks: Sequence[bytes]) -> Script:
        """Return the script for chunks that must cause an error, instead of a wait for more."""
        code = self.code
        waiting = getattr(self._reader.shape, "waiting", None)
        call = code.values(chunks, 1)
        if isinstance(code, FunctionCode) and len(chunks) == 1 and waiting is None:
            call = code.call(chunks[0])
        test = ["with pytest.raises(Exception):", f"    {call}"]
        if isinstance(code, StreamCode):
            # EOFError shows that the reader has waited, and any other error is a rejection.
            test = ["try:", f"    {call}", "except EOFError:", "    pass", "except Exception:"]
            test += ["    return", 'pytest.fail("the reader waits for more bytes")']
        return self.setting().script(self.session(chunks, 1), test)

    def raising(self, chunks: Sequence[bytes], error: BaseException, *, may_reject: bool) -> Script:
        """Return the script for chunks that cause an exception by accident, or a hang."""
        call = self.reading(chunks)
        if not may_reject and getattr(self._reader.shape, "waiting", None):
            call = self.code.values(chunks, 1)  # a correct function may raise that it needs more
        script = scripts.raising(self.setting(), call, error, may_reject=may_reject)
        if not is_repeatable(error):
            return script
        return dataclasses.replace(script, session=[*map(Step, self.session(chunks))])

    def reading(self, chunks: Sequence[bytes]) -> str:
        """Return the simplest expression that reads all chunks, without running the reader."""
        count = len(self._sample.split(b"".join(chunks)))
        if isinstance(self.code, FunctionCode) and len(chunks) == count == 1:
            return self.code.call(chunks[0])
        return self.code.values(chunks, max(count, 1))

    def _script(
        self,
        chunks: Sequence[bytes],
        wanted: int,
        results: dict[str, str],
        assertion: str,
        may_reject: bool,
    ) -> Script:
        shown = self.session(chunks, wanted)
        return scripts.asserting(
            self.setting(), results, assertion, may_reject=may_reject, shown=shown
        )

    def _of_call(
        self, call: str, results: dict[str, str], assertion: str, may_reject: bool
    ) -> Script:
        return scripts.asserting(
            self.setting(), results, assertion, may_reject=may_reject, shown=[call]
        )

    def _pair_shape(self) -> Buffered | None:
        """Return the shape if it is a function that returns one value and its progress."""
        shape = self._reader.shape
        code = self.code
        if not (isinstance(shape, Buffered) and isinstance(code, FunctionCode)):
            return None
        is_pair = isinstance(code.result, tuple) and shape.size == 2 and not shape.returns_all
        return shape if is_pair else None

    def _waits_with_none(self) -> bool:
        """Return whether a function has None as its only result for incomplete messages."""
        if self._pair_shape() is None:
            return False
        first = self._sample.first
        traces = (Trace.of(self._reader, [first[:size]]) for size in range(1, len(first)))
        results = [trace.with_bytes[0].value for trace in traces if not trace.count]
        returned = [result for result in results if not isinstance(result, Exception)]
        return bool(returned) and all(result is None for result in returned)
