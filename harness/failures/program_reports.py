"""Names the crash of a program after the function and the line in the stack that it has printed."""

from __future__ import annotations

import dataclasses
import functools
import itertools
import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.failures import server_reports
from fuzzfarm.harness.failures.failure import MAX_TEXT, Failure, Frame
from fuzzfarm.harness.failures.log_prefixes import plain_lines
from fuzzfarm.harness.failures.native import report, stacks
from fuzzfarm.harness.failures.native.blame import blamed, in_loop
from fuzzfarm.harness.failures.native.traces import last_trace
from fuzzfarm.harness.failures.native_reports import parsed_output
from fuzzfarm.targets.toolkit.program.outcomes import Cause, ProgramCrash
from fuzzfarm.targets.toolkit.servers import failures

_DISPATCHER: Final = re.compile(r"(?:.*[:.])?fuzzfarm_?[aA]nswer")
_HANDLER: Final = re.compile(r".*\bfuzzfarm_(?:print_stack|hex)")
"""The functions of the glue that call the user's code, and that only act on its behalf."""


def failure_of_crash(crash: ProgramCrash) -> Failure:
    """Return the failure of a call that has had no reply."""
    earlier = tuple(map(tuple, crash.earlier_hangs))
    return _failure(crash.cause, crash.code, tuple(crash.outputs), earlier)


@functools.lru_cache(maxsize=32)  # a worker asks several times for each crash
def _failure(
    cause: Cause, code: int | None, outputs: tuple[str, ...], earlier: tuple[tuple[str, ...], ...]
) -> Failure:
    if cause is Cause.HANG:
        found = _of_hang(outputs, earlier)
    elif cause is Cause.MEMORY:
        frames = _stack_in(outputs[0])
        found = blamed(report.failure(report.PROGRAM, report.OUT_OF_MEMORY, "", frames))
        # Each statement of a loop that fills the memory is as likely to be interrupted.
        culprit = found.culprit and dataclasses.replace(found.culprit, statement="")
        found = dataclasses.replace(found, culprit=culprit)
    elif cause is Cause.DIED:
        found = _of_death(code, outputs[0])
    else:
        kind = "huge reply" if cause is Cause.HUGE_REPLY else "malformed reply"
        reply = " ".join(outputs[0].split()[:4])  # it names the operation, and then the input
        found = report.failure(report.PROGRAM, kind, outputs[0], (), reply)
    text = f"{cause.value}\n{outputs[0].strip()[: MAX_TEXT // 2]}\n"
    return dataclasses.replace(found, text=text, server=cause.value)


def _of_death(code: int | None, output: str) -> Failure:
    found = server_reports.of_output(failures.ServerFailure(failures.DIED, code, output))
    if found.frames and not any(_HANDLER.fullmatch(frame.function) for frame in found.frames):
        return found
    # The stack ends in the glue, which also prints one for an abort or an overflow in Rust.
    frames = _stack_in(output)
    if found.tool not in ("", server_reports.TOOL, report.PROGRAM):
        return blamed(report.failure(found.tool, found.type, found.message, frames, found.about))
    about = "" if frames else found.about
    return blamed(report.failure(report.PROGRAM, found.type, about, frames, about))


def _of_hang(outputs: Sequence[str], earlier: Sequence[Sequence[str]]) -> Failure:
    """Return a hang in the innermost loop that all stacks share, or in that of a known hang."""
    samples = [frames for frames in map(_stack_in, outputs) if frames]
    first = samples[0] if samples else ()
    for known in (_of_hang(each, ()) for each in earlier):
        if known.culprit and any(_is_same(known.frames[-1], frame) for frame in first):
            return known
    for frames in samples[1:]:
        pairs = itertools.takewhile(lambda pair: _is_same(*pair), zip(first, frames, strict=False))
        first = tuple(frame for frame, _ in pairs) or first
    found = in_loop(report.failure(report.PROGRAM, report.HANG, "", first))
    if found.culprit is None:
        return found
    # The calls inside the loop differ from stack to stack.
    last = max(at for at, frame in enumerate(first) if frame.line == found.culprit.line)
    return dataclasses.replace(found, frames=first[: last + 1])


def _is_same(frame: Frame, other: Frame) -> bool:
    return frame.module == other.module and frame.function == other.function


def _stack_in(output: str) -> tuple[Frame, ...]:
    """Return the frames in any kind of stack, outermost first, without those of the protocol."""
    lines = [line.strip() for line in plain_lines(output)]
    frames = stacks.own_frames(stacks.rust_backtrace(lines))
    if not frames:
        found = parsed_output(output) or last_trace(output)
        frames = found.frames if found else ()
    frames = tuple(
        itertools.takewhile(lambda frame: not _HANDLER.fullmatch(frame.function), frames)
    )
    ends = [at for at, frame in enumerate(frames) if _DISPATCHER.fullmatch(frame.function)]
    if not ends:
        return frames
    called = frames[ends[-1] + 1 :]
    return called or frames
