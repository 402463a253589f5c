"""Turns the end of a binary's process into a named failure."""

from __future__ import annotations

import dataclasses
import math
import re
import signal
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.engines.libfuzzer import stacks
from fuzzfarm.harness.engines.libfuzzer.binary import Binary
from fuzzfarm.harness.engines.libfuzzer.preload import Event, EventKind
from fuzzfarm.harness.failures.exit_cause import cause_of
from fuzzfarm.harness.failures.failure import MAX_TEXT, Failure
from fuzzfarm.harness.failures.fingerprint import where
from fuzzfarm.harness.failures.native.frame_lines import (
    FRAME,
    CodeAddress,
    Symbol,
    line,
    unsymbolized,
)
from fuzzfarm.harness.failures.native.symbolizer import Symbolizer, symbolized

_DEADLY: Final = re.compile(r"==\d+== ?ERROR: libFuzzer: deadly signal\n")
_ERROR: Final = re.compile(r"SUMMARY: \w+: [\w-]+|panicked at \S+|: Assertion .*")
_NAMED_FRAMES: Final = 12
_CACHED_FAILURES: Final = 200
_ADVICE: Final = re.compile(r"(?m)^(?:MS: \d+ |artifact_prefix=|stat::)(?s:.*)")
"""The lines that libFuzzer prints after a report, which name files that do not last."""


class Reports:
    """The reports of one binary."""

    def __init__(self, binary: Binary) -> None:
        self._binary = binary
        self.functions = stacks.Functions(binary.path, binary.elf)
        self._symbolizer = Symbolizer()
        self._parsed: dict[object, Failure] = {}

    def key(self, output: str, code: int) -> tuple[object, ...]:
        """Return a value that is equal for repeats of one failure, without symbolizing."""
        errors = tuple(_ERROR.findall(output)[-2:])
        is_overflow = any(error.endswith("stack-overflow") for error in errors)
        stack = self.functions.key(stacks.first_stack(output), is_overflow=is_overflow)
        # A sanitizer symbolizes frames by itself in order to apply suppressions.
        named = (it["rest"] for it in FRAME.finditer(output) if it["named"])
        return code, errors, stack or tuple(named)[:_NAMED_FRAMES]

    def deepen_key(self, stack: Sequence[CodeAddress], failure: Failure) -> bool:
        """Extend the key of a stack to the frame that names its failure. Return whether it grew.

        Otherwise the first bug that fails through several helpers would hide all others.
        """
        frame = where(failure, ())
        if frame is None or not frame.line or "stack-overflow" in failure.type:
            return False
        source = re.compile(rf"(?:^|/){re.escape(frame.file.rpartition('/')[2])}:{frame.line}\b")
        for depth, location in enumerate(stack, 1):
            if any(source.search(call.source) for call in self._symbols_at(location)):
                return self.functions.deepen(stack, depth)
        return False

    def of_exit(self, output: str, code: int) -> Failure:
        """Return the failure that the output of an ended process describes."""
        return _parsed(symbolized(_ADVICE.sub("", output), self._symbols_at), code)

    def like_exit(self, output: str, code: int) -> Failure:
        """Return the failure of an ended process, or that of an earlier one with the same stacks.

        Parsing a report takes longer than running a fork. Only the name is sure to be right.
        """
        frames = tuple(location for _, location in unsymbolized(output))
        if not frames:
            return self.of_exit(output, code)
        key = (self.key(output, code), frames)
        if key not in self._parsed:
            if len(self._parsed) > _CACHED_FAILURES:
                self._parsed.clear()
            self._parsed[key] = self.of_exit(output, code)
        return self._parsed[key]

    def of_event(self, output: str, event: Event, stack: Sequence[CodeAddress]) -> Failure:
        """Return the failure for a stack from the preloaded library, in a sanitizer's words."""
        error = "libFuzzer: deadly signal"
        if event.kind == EventKind.OVERFLOW:
            error = "AddressSanitizer: stack-overflow"
        elif event.kind == EventKind.SIGNAL and event.detail == signal.SIGSEGV:
            error = "AddressSanitizer: SEGV on unknown address"
        before = _DEADLY.split(output)[0]
        frames = "".join(line(number, it, Symbol()) for number, it in enumerate(stack))
        failure = self.of_exit(f"{before}==0==ERROR: {error}\n{frames}", 1)
        if self._binary.prints_stacks:
            return failure
        return dataclasses.replace(failure, text=failure.text.replace("AddressSanitizer: ", ""))

    def of_hang(self, output: str, samples: Sequence[Sequence[CodeAddress]]) -> Failure:
        """Return the failure of a process that was ended for exceeding the time limit."""
        error = f"timeout after {math.ceil(self._binary.check.timeout_s)} seconds"
        from fuzzfarm.harness.failures.native.blame import in_loop  # it takes long to import

        return in_loop(self._of_limit(error, output, samples))

    def of_memory(self, output: str, samples: Sequence[Sequence[CodeAddress]], mib: int) -> Failure:
        """Return the failure of a process that was ended for exceeding the memory limit."""
        error = f"out-of-memory (used: {mib}Mb; limit: {self._binary.check.memory_mib}Mb)"
        return self._of_limit(error, output, samples)

    def close(self) -> None:
        """End the symbolizer."""
        self._symbolizer.close()

    def _symbols_at(self, location: CodeAddress) -> list[Symbol]:
        """Return the symbolizer's result, or else the name in the binary's symbol table."""
        if location.module.startswith("/proc/"):  # the preloaded library is no part of the binary
            return []
        is_binary = location.module == self._binary.path
        # In a stripped binary, the symbolizer would name the nearest exported function.
        is_stripped = is_binary and self.functions.are_unnamed
        symbols = [] if is_stripped else self._symbolizer.symbols_at(location)
        if any(it.function for it in symbols):
            return symbols
        names = self.functions.names_at(location.offset) if is_binary else []
        return [Symbol(min(names, default=""))]

    def _of_limit(
        self, error: str, output: str, samples: Sequence[Sequence[CodeAddress]]
    ) -> Failure:
        """Return a failure in the innermost function that all samples of the stack contain.

        Without samples, the output has the stack that libFuzzer printed when it was aborted.
        """
        samples = samples or [stacks.first_stack(_DEADLY.split(output)[-1])]
        calls = [
            [(location, call) for location in sample for call in self._symbols_at(location)]
            for sample in samples
        ]
        common = set.intersection(*({call.function for _, call in it} for it in calls))
        start = next((at for at, (_, call) in enumerate(calls[-1]) if call.function in common), 0)
        frames = "".join(line(number, *it) for number, it in enumerate(calls[-1][start:]))
        return _parsed(f"==0== ERROR: libFuzzer: {error}\n{frames}", 1)


def _parsed(text: str, code: int) -> Failure:
    # Most workers see no failure, and the parsers take long to import.
    from fuzzfarm.harness.failures.native_reports import failure_from_output

    return failure_from_output(text) or Failure("death", cause_of(code), text=text[-MAX_TEXT:])


def last_words(output: str) -> str:
    """Return the line of a process's output that best explains why it ended."""
    lines = [line.strip() for line in output.splitlines() if line.strip()]
    errors = [line for line in lines if re.search("ERROR|FATAL|[Ee]rror|panicked|Assert", line)]
    return (errors[:1] or lines[-1:] or ["it printed nothing"])[0][:300]
