"""The `bounds` check: a digest is no longer than the normalizer has declared."""

from __future__ import annotations

import re
import zlib
from typing import Final

from fuzzfarm.targets.sql.checks import rules
from fuzzfarm.targets.sql.checks.expectations import Shorter
from fuzzfarm.targets.sql.interface import Implementation, read
from fuzzfarm.targets.toolkit import resource
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

SLACK: Final = 16
OTHERS_SLACK: Final = 128
"""The constant for a normalizer of unknown design, which may return a hash."""
PLACEHOLDER: Final = re.compile(r"(?:[$?:]|[:@][a-z])[0-9]{1,6}|%s")
"""The placeholders of database drivers, each of which counts as one character."""
REPEATED_CHARACTERS: Final = 1024
"""The size to which a text is repeated, so that small growth per list or string adds up."""
REPEATED_ONE_IN: Final = 32
"""A search repeats one in this many texts that have not grown, because a long text is slow."""


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if the digest of the text, or of many copies of it, is too long."""
    text, _ = read(data)
    line = f"{text}\n"
    copies = line * (REPEATED_CHARACTERS // len(line))
    for how, statement in (("as sent", text), ("repeated", copies)):
        note("sent", statement)
        digest = subject.digest(statement)
        if digest is None:
            continue
        if subject.features.never_grows:
            with rules.NEVER_GROWS:
                if len(digest) > len(statement) + SLACK:
                    raise Violation(
                        f"the digest is longer than its text, {how}",
                        f"the digest has {len(digest)} characters, "
                        f"and the text has {len(statement)}",
                        check="bounds",
                        owed=Shorter(statement, len(statement) + SLACK),
                    )
        if subject.features.growth:
            with rules.BOUNDED:
                _require_declared(statement, digest, subject.features.growth)
        if resource.every > 1 and len(digest) <= len(text) and zlib.crc32(data) % REPEATED_ONE_IN:
            return


def _require_declared(statement: str, digest: str, growth: float) -> None:
    # A change of case lengthens some letters, such as the German sharp s.
    length = len(statement.encode("utf-8", "replace"))
    counted = len(PLACEHOLDER.sub("?", digest))
    if counted > growth * length + OTHERS_SLACK:
        advice = f"if by design, declare growth = {counted // max(length, 1) + 1}"
        most = int(growth * length) + OTHERS_SLACK
        raise Violation(
            "the digest is longer than its text",
            f"{counted} for {length} bytes; {advice}",
            check="bounds",
            owed=Shorter(statement, most, counts_placeholders_once=True, advice=advice),
        )
