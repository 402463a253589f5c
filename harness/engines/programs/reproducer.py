"""Shows the input of a function, a class or a package as the Python code that calls it."""

from __future__ import annotations

from typing import Final

from fuzzfarm.harness.engines.reproducers import Failing, Line, Reproducer, Role, noted
from fuzzfarm.targets.toolkit import front_ends, oracles

_CALL: Final = "call"


def reproducer(failing: Failing) -> Reproducer | None:
    """Return the statements of a generated call, followed by the values that were noted."""
    front_end = front_ends.named(failing.target)
    if not front_end.generates_calls:
        return None
    notes = noted(failing.failure)
    statements = [line.text for line in notes if line.label == _CALL]
    # Notes have the call that ran, also for an old or a grown input, but their size is limited.
    source = [*front_end.input_source(failing.last_input)]
    lacks_beginning = source[-len(statements) :] == statements
    if source and (not statements or lacks_beginning or any(map(_is_cut, statements))):
        statements, role = source, Role.PYTHON
    else:
        role = Role.VALUE if any(map(_is_cut, statements)) else Role.PYTHON
    if not statements:
        return None
    lines = [Line(_CALL, statement, role) for statement in statements if statement]
    lines += [line for line in notes if line.label != _CALL]
    short = Line(_CALL, front_ends.calls_in(statements), role)
    return Reproducer(tuple(lines), short, is_encoded=True)


def _is_cut(note: str) -> bool:
    return len(note) > oracles.MAX_VALUE
