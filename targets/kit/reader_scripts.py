"""Translates what the user's reader owes for some chunks into a script, whatever its shape.

A target reduces the failing chunks, starting with `buffers` if there are any. It then calls the
method of `ReaderScripts` that states what the reader owes for them.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.kit import spelling, writing
from fuzzfarm.targets.kit.reader_code import FedCode, FunctionCode, StreamCode, Trace, code_of
from fuzzfarm.targets.kit.readers import Buffered, Progress, Reader, Sample
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.owed import Answers, Between, Holds, Owed, Rejects, Returns, Source
from fuzzfarm.targets.toolkit.same_failure import can_repeat
from fuzzfarm.targets.toolkit.scripts import Script, Setting, block

MOST_STEPS: Final = 12
"""The number of statements beyond which a session uses `values_of` instead."""


class ReaderScripts:
    """The writer of scripts for one reader. Most methods run the reader."""

    def __init__(self, reader: Reader, sample: Sample) -> None:
        """Take a reader, and the sample that it has fitted."""
        self._reader = reader
        self._sample = sample
        self.code = code_of(reader, sample)
        self.function = self.code.spelling.function
        self.definitions: list[str] = []
        """The helpers that a target's assertions need. Their imports go to `code.imports`."""

    def setting(self, *, keeps_values: bool = False) -> Setting:
        """Return the imports, the definitions and the rejections for the expressions of `code`.

        With `keeps_values`, a rejection only ends `values_of`, as it ends the replay.
        """
        packages, classes = self._reader.shape.code.deliberate_errors()
        if isinstance(self.code, StreamCode):  # that is how a stream reports an incomplete message
            classes = [*classes, EOFError]
        setting = spelling.rejecting(packages, classes)
        own = self.code.definitions(setting.rejecting if keeps_values else "")  # this adds imports
        imports = [*self.code.spelling.imports, *self.code.imports]
        return setting.extended(imports, (), [*own, *self.definitions])

    def script(self, calls: writing.Calls, owed: Owed, shown: Sequence[str] = ()) -> Script:
        """Return the script for expressions of `code`."""
        return writing.script(self.setting(), calls, owed, shown)

    def buffers(self, chunks: Sequence[bytes]) -> list[bytes]:
        """Return the argument of each call of a stateless function, and none for other readers."""
        if not isinstance(self.code, FunctionCode):
            return []
        given = (call.arguments[0] for call in Trace.of(self._reader, chunks).made)
        return [bytes(buffer) for buffer in given if isinstance(buffer, bytes | bytearray)]

    def session(
        self, chunks: Sequence[bytes], wanted: int = 0, *, ends_early: bool = False
    ) -> list[str]:
        """Return the calls that read the chunks, which should give `wanted` values.

        With `ends_early`, the calls after that many values are left out.
        """
        _, made, count, has_failed = Trace.of(self._reader, chunks)
        code = self.code
        is_satisfied = not has_failed and count >= max(wanted, 1)
        # A last call that gives no value adds nothing if no value is missing.
        if isinstance(code, FedCode):
            if code.shape.is_single and is_satisfied:
                made = made[:-1]
        elif ends_early and len(chunks) == 1 and 0 < wanted <= count:
            made = made[:wanted]
        elif is_satisfied and (len(chunks) == 1 or isinstance(code, StreamCode)):
            made = made[:count]
        if made and len(steps := code.session(chunks, made)) <= MOST_STEPS:
            return steps
        return [code.values(chunks, max(wanted, count + 1 if has_failed else count))]

    def asserting(
        self, chunks: Sequence[bytes], owed: Holds, count: int, *, is_about_first: bool = False
    ) -> Script:
        """Return the script for a condition on the list `values`, which should have `count`.

        If only the first value matters, the test of a stateless function is a single call.
        """
        if is_about_first and (pair := self._pair(chunks)):
            call, shape = pair
            value_index = 1 - shape.index  # the other part of the pair is the progress
            return self.script({"values": f"[{call}[{value_index}]]"}, owed, [call])
        values = self.code.values(chunks, count)
        return self.script({"values": values}, owed, self.session(chunks, count))

    def staying_within(self, chunks: Sequence[bytes]) -> Script | None:
        """Return the script for a count of bytes outside the buffer, if it has a short form."""
        last = self.buffers(chunks)[-1:]
        if (pair := self._pair(last)) is None:
            return None
        call, shape = pair
        if shape.progress is not Progress.COUNT:
            return None
        owed = Between(0, len(last[0]), may_reject=True)
        return self.script({"used": f"{call}[{shape.index}]"}, owed, [call])

    def returning(
        self,
        chunks: Sequence[bytes],
        expected: Sequence[str],
        *,
        view: str = "",
        used: int | None = None,
        may_reject: bool = False,
        ends_early: bool = False,
    ) -> Script:
        """Return the script for chunks that must give the values of these expressions.

        `view` names a function that is applied to each value first. `used` is the size of the
        message, if there is only one. The test of a stateless function is then a single call.
        """
        shown = self.session(chunks, len(expected), ends_early=ends_early)
        wanted: list[object] = [*map(Source, expected)]
        if used is None or (pair := self._pair(chunks)) is None:
            values = self.code.values(chunks, len(expected))
            if view:
                values = f"[{view}(value) for value in {values}]"
            return self.script(values, Returns((wanted,), may_reject=may_reject), shown)
        call, shape = pair
        wanted.insert(shape.index, used if shape.progress is Progress.COUNT else chunks[0][used:])
        if not view:
            return self.script(call, Returns((tuple(wanted),), may_reject=may_reject), [call])
        seen = [f"{view}(result[{1 - shape.index}])"]
        seen.insert(shape.index, f"result[{shape.index}]")
        condition = f"({', '.join(seen)}) == {literal(tuple(wanted))}"
        return self.script({"result": call}, Holds(condition, may_reject=may_reject))

    def withholding(
        self, chunks: Sequence[bytes], after: int = 0, *, may_reject: bool = False
    ) -> Script:
        """Return the script for chunks that must give no value after the first `after` ones."""
        code = self.code
        if isinstance(code, StreamCode):  # the end of a stream may always cause an error
            may_reject = True
            if not code.is_iterator:
                condition = f"values[{after}] is None"
                if code.shape.at_end is not None:
                    condition += f" or values[{after}:] == {code.values([], 1)}"
                calls = {"values": code.values(chunks, after + 1)}
                owed = Holds(condition, may_reject=True)
                return self.script(calls, owed, self.session(chunks, after))
        if not after and (pair := self._pair(chunks)) and self._waits_with_none():
            call, _ = pair
            return self.script(call, Returns((None,), may_reject=may_reject))
        condition = f"len(values) {'<=' if may_reject else '=='} {after}"
        if not after:
            condition = "values == []"
        setting = self.setting(keeps_values=may_reject)
        owed = Holds(condition, may_reject=isinstance(code, StreamCode))
        calls = {"values": code.values(chunks, after)}
        return writing.script(setting, calls, owed, self.session(chunks, after))

    def rejecting(self, chunks: Sequence[bytes]) -> Script:
        """Return the script for chunks that must cause an error, instead of a wait for more."""
        call = self.reading(chunks, may_wait=True)
        if isinstance(self.code, StreamCode):  # this error shows that the reader has waited
            call = block("with contextlib.suppress(EOFError):", call)
        return self.script(call, Rejects(), self.session(chunks, 1))

    def answering(self, chunks: Sequence[bytes], owed: Answers, count: int = 0) -> Script:
        """Return the script for chunks that cause an exception by accident, or a hang."""
        call = self.reading(chunks, count, may_wait=not owed.may_reject)
        if owed.error is not None and not can_repeat(owed.error):
            return self.script(call, owed)
        return self.script(call, owed, self.session(chunks))

    def reading(self, chunks: Sequence[bytes], count: int = 0, *, may_wait: bool = False) -> str:
        """Return the simplest expression that reads all chunks, without running the reader.

        With `may_wait`, it hides the exception with which a function asks for more bytes.
        """
        code = self.code
        messages = len(self._sample.split(b"".join(chunks)))
        is_one = len(chunks) == messages == 1
        if isinstance(code, FunctionCode) and is_one and not (may_wait and code.shape.waiting):
            return code.call(chunks[0])
        return code.values(chunks, count or max(messages, 1))

    def _pair(self, chunks: Sequence[bytes]) -> tuple[str, Buffered] | None:
        """Return the call for a single chunk and the shape, if it gives a value and a progress."""
        code = self.code
        shape = self._reader.shape
        if (
            len(chunks) != 1
            or not isinstance(code, FunctionCode)
            or not isinstance(shape, Buffered)
        ):
            return None
        if isinstance(code.result, tuple) and shape.size == 2 and not shape.returns_all:
            return code.call(chunks[0]), shape
        return None

    def _waits_with_none(self) -> bool:
        """Return whether a function has None as its only outcome for incomplete messages."""
        first = self._sample.first
        traces = (Trace.of(self._reader, [first[:size]]) for size in range(1, len(first)))
        outcomes = [trace.made[0].value for trace in traces if not trace.value_count]
        return bool(outcomes) and all(outcome is None for outcome in outcomes)
