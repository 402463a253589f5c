"""The rules for the shipped packages, which are parsers and formatters instead of normalizers."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.rules import Rule, Severity

_MANUAL: Final = "the package's documentation"

KEEPS_TEXT: Final = Rule(
    "keeps-text", "Tokens, statements and trees contain the whole text.", _MANUAL
)
SPLITS: Final = Rule("splits", "A script is split exactly at the ends of its statements.", _MANUAL)
GROUPS: Final = Rule(
    "groups", "The tree has a group for each construct, whose accessors return its parts.", _MANUAL
)
FORMATS: Final = Rule(
    "formats", "Formatting changes only whitespace and what its options specify.", _MANUAL
)
WRITES_SOURCE: Final = Rule(
    "writes-source", "Generated Python or PHP code evaluates to the formatted SQL.", _MANUAL
)
SAME_FOR_SOURCES: Final = Rule(
    "same-for-sources", "Bytes, streams and the command line give the result for the text.", _MANUAL
)
KEEPS_FILES: Final = Rule(
    "keeps-files",
    "A command changes only its output files, and none that it fails on.",
    _MANUAL,
    Severity.SECURITY,
)
KEEPS_MEANING: Final = Rule(
    "keeps-meaning",
    "Documented SQL is accepted, and what is read or written from it has its meaning.",
    "the manuals of the SQL dialects",
)
