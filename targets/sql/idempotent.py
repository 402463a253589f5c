"""The `idempotent` check: normalizing a digest does not change it, so its group stays the same."""

from __future__ import annotations

from fuzzfarm.targets.sql.implementation import Implementation, read
from fuzzfarm.targets.toolkit.oracles import Violation


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if normalizing twice differs from normalizing once."""
    text, _ = read(data)
    digest = subject.digest(text) if subject.digest else None
    if subject.digest is None or digest is None:
        return
    again = subject.digest(digest)
    if again != digest:
        raise Violation(
            "idempotent: the digest of a digest is another one",
            f"{digest[:80]!r} became {again if again is None else again[:80]!r}",
        )
