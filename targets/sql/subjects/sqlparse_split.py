"""Checks that `sqlparse.split` loses no text and splits exactly at the ends of statements."""

from __future__ import annotations

import functools
import inspect
import itertools
from typing import Any

import sqlparse
from sqlparse.exceptions import SQLParseError

from fuzzfarm.targets.sql.checks.expectations import Boundaries, Demand
from fuzzfarm.targets.sql.checks.scan import is_plain
from fuzzfarm.targets.sql.checks.splitting import Part, meaning, statements
from fuzzfarm.targets.sql.interface import Choices
from fuzzfarm.targets.sql.subjects.sqlparse_format import ink
from fuzzfarm.targets.toolkit.oracles import Violation


@functools.cache
def strips_semicolons() -> bool:
    """Return whether this release has the `strip_semicolon` option."""
    return "strip_semicolon" in inspect.signature(sqlparse.split).parameters


def split(text: str, choices: Choices) -> None:
    """Split `text`, optionally stripping semicolons, and check the parts."""
    options: dict[str, Any] = {}
    if choices.flag() and strips_semicolons():
        options["strip_semicolon"] = True
    try:
        parts = sqlparse.split(text, **options)
    except SQLParseError:
        return
    expected = ink(text)
    found = ink("".join(parts))
    if options:
        expected = expected.replace(";", "")
        found = found.replace(";", "")
    if expected != found:
        raise Violation(
            "split: the parts do not join to the text",
            "whitespace is ignored",
            expected=expected,
            actual=found,
            facts=Demand.WHOLE_IN_PARTS,
        )
    if not options and is_plain(text):
        _require_cuts(text, parts)


def is_certain(text: str) -> bool:
    """Return whether `text` has several statements or a block, with unambiguous boundaries."""
    if ";" not in text or not is_plain(text):
        return False
    certain = statements(text)
    return certain is not None and (len(certain) > 1 or any(map(_has_blocks, certain)))


def _has_blocks(part: Part) -> bool:
    return any(block != "(" for blocks in part.open for block in blocks)


def _require_cuts(text: str, parts: list[str]) -> None:
    """Raise Violation if sqlparse splits somewhere other than the unambiguous boundaries."""
    certain = statements(text)
    if certain is None:
        return
    found = [words for part in parts if (words := meaning(part))]
    for expected, words in itertools.zip_longest(certain, found):
        if expected is None or words is None or expected.words == words:
            continue
        if len(words) < len(expected.words):
            blocks = " in ".join(reversed(_around(expected, len(words))))
            raise Violation(
                f"split: a statement is split inside {blocks}",
                repr(parts[:4]),
                key=f"split: a statement is cut within {blocks}",
                facts=_boundaries(certain),
            )
        raise Violation(
            f"split: no split after {_ending(expected)}",
            repr(parts[:4]),
            key=f"split: no cut behind {_ending(expected)}",
            facts=_boundaries(certain),
        )


def _boundaries(certain: list[Part]) -> Boundaries:
    return Boundaries(tuple(part.words.count(";") for part in certain))


def _around(part: Part, at: int) -> tuple[str, ...]:
    """Return a statement's first word and the three innermost blocks that are open at `at`."""
    blocks = part.open[min(at, len(part.open) - 1)]
    return (part.words[0], *blocks[-3:])


def _ending(part: Part) -> str:
    """Describe a statement by its first word and the kinds of blocks in it."""
    blocks = sorted({block for blocks in part.open for block in blocks if block != "("})
    return " with ".join((part.words[0], *blocks[:3], *_innocent(part)))


def _innocent(part: Part) -> list[str]:
    """Return the uses of IF that look like a block but are not, which point to a separate bug."""
    pairs = set(itertools.pairwise(part.words))
    looks = (("if", "exists"), ("if", "not"), ("if", "("))
    return [" ".join(pair) for pair in looks if pair in pairs]
