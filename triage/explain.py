"""Compares the fingerprints of two failures part by part, and lists the ignored stack frames."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator
from typing import Any

from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.failures.fingerprint import parts
from fuzzfarm.harness.failures.frames import Sieve, StackStep, compiled_call, qualified_place
from fuzzfarm.harness.failures.masked import exact_line, line_of
from fuzzfarm.harness.failures.origin import links, origin, resolved
from fuzzfarm.triage.text import safe

MAX_STEPS = 12
"""The number of innermost frames that are printed for each failure. The JSON has all frames."""


@dataclasses.dataclass(frozen=True, slots=True)
class ComparedFailure:
    """One of the two compared failures. `own` lists the module prefixes of its subject."""

    name: str
    failure: Failure
    own: tuple[str, ...] = ()
    target: str = ""
    package: str = ""
    id: str = ""

    @property
    def compared(self) -> dict[str, str]:
        """The parts that make up the crash ID.

        A failure read from a file has no target or package.
        """
        return {
            "target": self.target,
            "package": self.package,
            **dataclasses.asdict(parts(self.failure, self.own)),
        }


@dataclasses.dataclass(frozen=True, slots=True)
class Explanation:
    """Two compared failures, and the names of the parts in which they differ."""

    a: ComparedFailure
    b: ComparedFailure
    differ: tuple[str, ...]

    @property
    def same(self) -> bool:
        """Whether both failures are the same crash."""
        return not self.differ


def explain(a: ComparedFailure, b: ComparedFailure) -> Explanation:
    """Compare two failures. Equal IDs always mean the same crash, because they may be merged."""
    if a.id and a.id == b.id:
        return Explanation(a, b, ())
    mine, other = a.compared, b.compared
    known = [part for part in mine if part not in ("target", "package") or (a.id and b.id)]
    differ = tuple(part for part in known if mine[part] != other[part])
    notes = [side.failure.masking for side in (a, b)]
    if any(
        note and note.ids for note in notes
    ):  # masking changed a part, so comparing that part proves nothing
        lines = [exact_line(side.failure, side.own) for side in (a, b)]
        if lines[0] is not None and lines[0] == lines[1]:
            differ = tuple(part for part in differ if part in ("target", "package"))
        elif None not in lines or (a.id and b.id):
            differ = differ or ("masked text",)
    return Explanation(a, b, differ)


def to_json(explanation: Explanation) -> dict[str, Any]:
    """Return the explanation as plain values for JSON."""
    return {
        "same": explanation.same,
        "differ": list(explanation.differ),
        "a": _side_record(explanation.a),
        "b": _side_record(explanation.b),
    }


def _side_record(side: ComparedFailure) -> dict[str, Any]:
    return {
        "name": side.name,
        "fingerprint": line_of(side.failure, side.own),
        **side.compared,
        "errors": [{"type": link.type, "why": why} for link, why in _errors(side)],
        "calls": [
            {**_call(step.frame), "counts": not step.dropped, "why": step.dropped}
            for step in _steps(side)
        ],
    }


def lines(explanation: Explanation) -> Iterator[str]:
    """Yield the text output: the verdict, the parts side by side, and the frames of each side."""
    a, b = explanation.a, explanation.b
    if explanation.same:
        yield "the same crash" + (f": {a.id}" if a.id and a.id == b.id else "")
    else:
        yield f"different crashes: {', '.join(explanation.differ)} differ" + (
            "s" if len(explanation.differ) == 1 else ""
        )
    yield ""
    mine, other = a.compared, b.compared
    width = min(max(len(text) for text in mine.values()), 50)
    for part in mine:
        if mine[part] or other[part]:
            sign = "≠" if part in explanation.differ else "="
            left, right = safe(mine[part]) or "-", safe(other[part]) or "-"
            yield f"  {sign} {part:<8} {left:<{width}}  {right}"
    for label, side in (("A", a), ("B", b)):
        yield ""
        yield f"{label}  {safe(side.name)}"
        yield f"  {line_of(side.failure, side.own)}"
        details = list(_errors(side))
        for link, why in details if len(details) > 1 else ():
            yield f"  {safe(link.type)}: {why}"
        steps = _steps(side)
        if len(steps) > MAX_STEPS:
            yield f"  … {len(steps) - MAX_STEPS} outer calls not shown"
        for step in steps[-MAX_STEPS:]:
            yield f"  {'-' if step.dropped else '+'} {_shown(step)}"


def _shown(step: StackStep) -> str:
    frame = step.frame
    where = f"{frame.file.rpartition('/')[2] or frame.module}:{frame.line}"
    details = f" ({step.dropped})" if step.dropped else f": {frame.statement}"
    return safe(f"{where} in {qualified_place(frame)}{details}".removesuffix(": "))


def _call(frame: Frame) -> dict[str, Any]:
    return {
        "module": frame.module,
        "function": frame.function,
        "file": frame.file,
        "line": frame.line,
        "statement": frame.statement,
    }


def _errors(side: ComparedFailure) -> Iterator[tuple[Failure, str]]:
    """Yield each exception of the failure, with its role in the fingerprint."""
    failure = resolved(side.failure)
    chosen = origin(failure, Sieve(failure, side.own))
    passed = False
    for link in links(failure):
        if link is chosen:
            passed = True
            yield link, "determines the fingerprint"
        elif not passed:
            yield link, "only wraps the error that caused it"
        else:
            yield link, "was only being handled, or is another member of a group"


def _steps(side: ComparedFailure) -> list[StackStep]:
    failure = resolved(side.failure)
    if called := compiled_call(failure, side.own):
        return [*(StackStep(frame, "the farm") for frame in failure.frames), StackStep(called)]
    if failure.tool and (culprit := failure.culprit):
        lines = [(frame.module, frame.line) for frame in failure.frames]
        end = max(
            (at for at, it in enumerate(lines) if it == (culprit.module, culprit.line)),
            default=len(lines) - 1,
        )
        helpers = (StackStep(frame, "a helper or a library") for frame in failure.frames[end + 1 :])
        return [*map(StackStep, failure.frames[:end]), StackStep(culprit), *helpers]
    sieve = Sieve(failure, side.own)
    return sieve.steps(origin(failure, sieve).frames)
