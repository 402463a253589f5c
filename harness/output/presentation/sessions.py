"""Shows the calls of a demonstration as a Python session, or as a program's statements."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from fuzzfarm.harness.engines.reproducers import CONTINUED, PROMPT, Line, Reproducer, Role
from fuzzfarm.targets.toolkit.scripts import Step


def reproducer_of(session: Sequence[Step]) -> Reproducer:
    """Return the reproducer of a session. Its short form is the last call with its outcome."""
    last = session[-1]
    call = " ".join(line.strip() for line in last.code.splitlines())
    short = Line("last call", f"{call} gives {last.outcome}" if last.outcome else call, Role.STEP)
    return Reproducer(tuple(_lines(session)), short, is_encoded=True, is_session=True)


def of_program(session: Sequence[Step]) -> Reproducer:
    """Return the reproducer of statements whose outcomes are comments."""
    lines = tuple(Line("", text, Role.SOURCE) for step in session for text in step if text)
    short = Line("last call", " ".join(filter(None, session[-1])), Role.STEP)
    return Reproducer(lines, short, is_encoded=True, is_session=True)


def _lines(session: Sequence[Step]) -> Iterator[Line]:
    for code, outcome in session:
        # An empty line would end a block when it is pasted, and only the last one should.
        first, *rest = [line for line in code.splitlines() if line.strip()]
        yield Line(PROMPT, first, Role.PYTHON)
        yield from (Line(CONTINUED, line, Role.PYTHON) for line in rest)
        if rest and first.rstrip().endswith(":"):
            yield Line(CONTINUED, "", Role.PYTHON)
        if outcome:
            yield Line("", outcome, Role.OUTCOME)
