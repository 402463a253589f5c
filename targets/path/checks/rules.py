"""The rules for every resolver of paths."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.rules import Rule, Severity

_URI: Final = "RFC 3986"

CONTAINED: Final = Rule(
    "contained", "No path resolves to a file outside the root.", "CWE-22", Severity.SECURITY
)
REFUSES_LINKS: Final = Rule(
    "refuses-links",
    "No symbolic link leads out of the root.",
    "CWE-59",
    Severity.SECURITY,
    needs=("links",),
)
FINDS_FILES: Final = Rule(
    "finds-files", "The plain name of a file resolves to that file, and no name to another.", _URI
)
DECODES: Final = Rule(
    "decodes", "A percent-encoded name is decoded exactly once.", _URI, needs=("decodes",)
)
