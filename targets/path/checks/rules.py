"""The rules for every resolver of paths, and for the responses of a server."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.rules import DECLARED, Rule, Severity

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
    "finds-files",
    "The plain name of a file resolves to that file, and no spelling to another.",
    _URI,
)
DECODES: Final = Rule(
    "decodes", "A percent-encoded name is decoded exactly once.", _URI, needs=("decodes",)
)
FINDS: Final = Rule(
    "finds",
    "A URL of a declared kind resolves to the path that it names.",
    DECLARED,
    needs=("finds",),
)
REFUSES: Final = Rule(
    "refuses", "A URL of a declared kind is rejected.", DECLARED, needs=("refuses",)
)
RANGES: Final = Rule(
    "ranges",
    "A server's partial response is that part of its whole response.",
    "RFC 9110, section 14",
)
PRECONDITIONS: Final = Rule(
    "preconditions",
    "A server compares the entity tag that it sends, and its status fits the result.",
    "RFC 9110, section 13",
)
CANONICAL: Final = Rule(
    "canonical",
    "A file whose usual URL is rejected is rejected in every spelling.",
    "CWE-41",
    Severity.SECURITY,
    needs=("canonical",),
)
OF_RESOLVERS: Final = (CONTAINED, REFUSES_LINKS, FINDS_FILES, DECODES, FINDS, REFUSES, CANONICAL)
OF_OTHERS: Final = (RANGES, PRECONDITIONS)
"""The rules that do not apply to the user's function or class."""
