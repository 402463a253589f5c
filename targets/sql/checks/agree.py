"""The `agree` check: a parser finds the right type and tables of a standard SQL statement."""

from __future__ import annotations

from fuzzfarm.targets.sql.checks.expectations import Attempt
from fuzzfarm.targets.sql.checks.type_and_tables import facts
from fuzzfarm.targets.sql.interface import Implementation, read
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation


def check(data: bytes, subject: Implementation) -> None:
    """Compare the subject with the grammar's derivation, if both support the statement."""
    text, _ = read(data)
    if subject.facts is None:
        return
    note("sent", text)
    attempts.record(Attempt("facts", text))
    found = subject.facts(text)
    expected = facts(text) if found is not None else None
    if found is None or expected is None:
        return
    if found.kind != expected.kind:
        raise Violation(
            f"agree: the statement type {expected.kind} is reported as {found.kind[:20]}",
            repr(text),
            key=f"agree: {expected.kind} is taken for {found.kind[:20]}",
            expected=expected.kind,
            actual=found.kind,
        )
    if found.tables != expected.tables:
        what = "invents" if found.tables - expected.tables else "misses"
        raise Violation(
            f"agree: {what} a table of {expected.kind}",
            repr(text),
            expected=sorted(expected.tables),
            actual=sorted(found.tables),
        )
