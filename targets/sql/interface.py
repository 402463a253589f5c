"""What a normalizer provides and can declare, and the input format: text and option bytes."""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from fuzzfarm.targets.toolkit.drawing import FromBytes
from fuzzfarm.targets.toolkit.features import feature

if TYPE_CHECKING:
    from fuzzfarm.targets.kit.code import Code

SEPARATOR: Final = b"\0"
MAX_CHOICES: Final = 16
"""The maximum number of option bytes. They follow a NUL; an earlier NUL is part of the text."""
MYSQL: Final = "mysql"
POSTGRESQL: Final = "postgresql"
COMMENTS = "comments"
WHITESPACE = "whitespace"
CASE = "case"
LIST_LENGTH = "list-length"
WORDS: Final = {
    "hides": (
        "booleans", "null", "signs", "types", "trailing-points", "hexadecimal", "bit-numbers",
        "prefixed-strings", "double-quotes", "doubled-double-quotes", "backslash-escapes",
        "plain-backslashes", "dollar-quotes",
    ),
    "hides-in": (
        "limits", "dates", "mysql-statements", "postgresql-statements", "after-apostrophes",
        "unclosed-strings",
    ),
    "placeholders": (
        "qmark", "format", "pyformat", "named", "numeric", "dollar", "at",
    ),
    "ignores": (
        "space-runs", "line-breaks", "outer-space", "operator-space", "comma-space",
        "bracket-space", "block-comments", "line-comments", "hash-comments", "added-comments",
        "tight-comments", "keyword-case", "semicolon", "name-case", "later-statements",
    ),
    "folds": (
        "lists", "single-values", "tight-lists", "spaced-lists", "lower-case-lists", "qmark-lists",
        "format-lists", "mixed-lists", "rows", "row-values", "column-lists", "assignments",
        "digits-in-names", "savepoints",
    ),
    "keeps": (
        "columns", "inserted-columns", "qualifiers", "aliases", "double-quoted-names",
        "backtick-names", "unusual-names", "names-after-comments", "column-lists", "assignments",
        "digits-in-names", "name-case", "tokens",
    ),
    "distinguishes": (
        "comparisons", "arithmetic", "logic", "functions", "casts", "clauses", "joins", "sort-keys",
        "subqueries", "hints", "later-statements",
    ),
}  # fmt: skip
"""The narrow promises of each list feature. `inputs/promised_pairs.py` defines them."""
IMPLIED_BY: Final = {
    "hides:hexadecimal": "dialect:mysql",
    "hides:double-quotes": "dialect:mysql",
    "hides:doubled-double-quotes": "dialect:mysql",
    "hides:backslash-escapes": "dialect:mysql",
    "hides-in:mysql-statements": "dialect:mysql",
    "hides:plain-backslashes": "dialect:postgresql",
    "hides:dollar-quotes": "dialect:postgresql",
    "hides-in:postgresql-statements": "dialect:postgresql",
    "ignores:space-runs": "ignores:whitespace",
    "ignores:line-breaks": "ignores:whitespace",
    "ignores:block-comments": "ignores:comments",
    "ignores:keyword-case": "ignores:case",
    "folds:lists": "ignores:list-length",
    "folds:single-values": "ignores:list-length",
    "keeps:columns": "keeps-names",
    "keeps:column-lists": "keeps-names",
    "keeps:digits-in-names": "keeps-names",
    "distinguishes:comparisons": "keeps-names",
}
"""The broad promise that includes a narrow one."""
THRESHOLDS: Final = {"min_rate": "throughput"}
"""The numbers that a subject's entry may set, each with the suite that it adds to the nights."""
_DIALECTS: Final = {
    MYSQL: "Double quotes, backslash escapes, hexadecimal numbers, and MySQL's own statements.",
    POSTGRESQL: "Dollar quotes, plain backslashes, and PostgreSQL's own statements.",
}
_IGNORED: Final = {
    COMMENTS: "Comments, in any statement.",
    WHITESPACE: "Whitespace, in any statement.",
    CASE: "The case of keywords, in any statement.",
    LIST_LENGTH: "The length of a list after IN, in any statement.",
} | dict.fromkeys(WORDS["ignores"], "")
_EXAMPLE: Final = "fuzzfarm.targets.sql.inputs.promised_pairs:example"
Digest = Callable[[str], str | None]


class Trait(enum.StrEnum):
    """The abilities of a normalizer that samples show, and that it must keep."""

    SELECTS = "selects"
    """The normalizer accepts a simple SELECT."""
    INSERTS = "inserts"
    """The normalizer accepts a simple INSERT."""


@dataclasses.dataclass(frozen=True, slots=True)
class Features:
    """The promises of a normalizer that go beyond hiding the literals of standard SQL."""

    dialect: str = feature("", choices=_DIALECTS)
    """The normalizer also hides the literals of this dialect."""
    ignores: tuple[str, ...] = feature((), _IGNORED, example=_EXAMPLE)
    """A digest does not depend on these. The first four words cover any statement."""
    hides: tuple[str, ...] = feature((), WORDS["hides"], example=_EXAMPLE)
    hides_in: tuple[str, ...] = feature((), WORDS["hides-in"], example=_EXAMPLE)
    placeholders: tuple[str, ...] = feature((), WORDS["placeholders"], example=_EXAMPLE)
    folds: tuple[str, ...] = feature((), WORDS["folds"], example=_EXAMPLE)
    keeps: tuple[str, ...] = feature((), WORDS["keeps"], example=_EXAMPLE)
    distinguishes: tuple[str, ...] = feature((), WORDS["distinguishes"], example=_EXAMPLE)
    keeps_names: bool = feature(False)
    idempotent: bool = feature(False)
    linear: bool = feature(False, needs_python=True)
    max_bytes: int = feature(0)
    """The normalizer may begin to reject statements that are longer than this."""
    growth: float = feature(0.0)
    """A digest is at most this many times as long as its statement, plus 128 characters."""
    never_grows: bool = feature(False)
    any_text: bool = feature(False)
    """The normalizer ignores literals, comments and whitespace even in malformed text."""

    def declaration_of(self, promise: str) -> str | None:
        """Return the name of the declared feature that makes a promise, if there is one."""
        for name in (promise, IMPLIED_BY.get(promise, promise)):
            key, _, word = name.partition(":")
            value = getattr(self, key.replace("-", "_"))
            if value in (True, word):
                return key
            if isinstance(value, tuple) and word in value:
                return name
        return None


class Choices(FromBytes):
    """The bytes after an input's text, which select the part that the check `linear` repeats.

    When the bytes run out, every choice is the first alternative. Plain SQL is therefore an input
    too, and removing bytes makes an input simpler.
    """

    __slots__ = ()

    def width(self, span: int) -> int:  # noqa: ARG002 - every choice takes one byte
        """Return 1, the number of bytes per choice."""
        return 1

    def flag(self) -> bool:
        """Read a Boolean option, which is False by default."""
        return self.integer(0, 1) == 1


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Implementation:
    """A normalizer, with what a finding needs to write calls to it."""

    digest: Digest
    """Returns the statement without its literals, or None for a rejection."""
    features: Features
    code: Code
    sample: object
    """The result for a simple statement."""
    field: int | None
    """The position of the digest among the parts of a result that is a record."""
    may_return_none: bool
    min_rate: int = 0
    """The statements per second that the suite `throughput` demands, or 0."""


def divide(data: bytes) -> tuple[bytes, bytes]:
    """Split an input into the bytes of its text and its option bytes."""
    at = data.find(SEPARATOR, max(0, len(data) - MAX_CHOICES - 1))
    return (data, b"") if at < 0 else (data[:at], data[at + 1 :])


def read(data: bytes) -> tuple[str, Choices]:
    """Return the text of an input, with invalid UTF-8 replaced, and its options."""
    body, choices = divide(data)
    return body.decode("utf-8", "replace"), Choices(choices)


def write(text: str, choices: bytes = b"") -> bytes:
    """Join a text and option bytes into an input. This is the inverse of `read`."""
    return text.encode("utf-8", "replace") + (SEPARATOR + choices if choices else b"")
