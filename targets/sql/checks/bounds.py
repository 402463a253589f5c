"""The `bounds` check: a digest exceeds the length of its statement by at most a constant."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.sql.interface import Implementation, read
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

SLACK: Final = 16
REPEATED_CHARACTERS: Final = 1024
"""The size to which a text is repeated, so that small growth per list or string adds up."""


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if the digest of the text, or of many copies of it, is too long."""
    text, _ = read(data)
    line = f"{text}\n"
    copies = line * (REPEATED_CHARACTERS // len(line))
    for how, statement in (("as sent", text), ("repeated", copies)):
        note("sent", statement)
        digest = subject.digest(statement) if subject.digest else None
        if digest is not None and len(digest) > len(statement) + SLACK:
            raise Violation(
                f"bounds: the digest is longer than its text, {how}",
                f"the digest has {len(digest)} characters, and the text has {len(statement)}",
            )
