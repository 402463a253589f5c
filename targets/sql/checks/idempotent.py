"""The `idempotent` check: normalizing a digest does not change it, so its group stays the same."""

from __future__ import annotations

from fuzzfarm.targets.sql.checks import expectations, portable_statements, rules
from fuzzfarm.targets.sql.interface import Implementation, read
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.rules import depends_on


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if normalizing twice differs from normalizing once."""
    text, _ = read(data)
    if subject.features.any_text:
        depends_on("any-text")
    else:
        text = portable_statements.written(
            portable_statements.in_dialect(text, subject.features.dialect)
        )
    note("sent", text)
    digest = subject.digest(text)
    if digest is None:
        return
    again = subject.digest(digest)
    with rules.IDEMPOTENT:
        if again != digest and (again is not None or subject.features.any_text):
            attempts.record(text)
            raise Violation(
                "normalizing a digest changes it",
                key="idempotent: the digest of a digest is another one",
                expected=digest,
                actual=again,
                check="idempotent",
                owed=expectations.IDEMPOTENT,
            )
