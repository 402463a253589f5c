"""Finds violations that show the same difference, in other commands or with other options."""

from __future__ import annotations

import difflib
import functools
import itertools
import re
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.grouping.clues import Clue, ids, sharing

LEAST_WORDS: Final = 6
"""The number of words that keys must share. Shorter ones, like "wrong number", fit any bug."""
SHOWN_WORDS: Final = 30
_EXPECTED: Final = re.compile(r"\n  expected: (.*)")
_ACTUAL: Final = re.compile(r"\n  actual:   (.*)")
_ERROR: Final = re.compile(r"[\w.]*(?:Error|Exception)\(b?(['\"])(.*)\1\)")
_SENTENCE: Final = re.compile(r"b?(['\"])((?:[A-Za-z]+[,:]? ){3,}[A-Za-z]+\.?)\1")
"""A text of at least four words, which is a message of the subject rather than random data."""
_ERROR_VALUE: Final = re.compile(r"(?<!\w)\\?(['\"`]).*?\1|-?\b\d[\d.,]*")
_LEAF: Final = re.compile(
    r"""'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|-?\d[\d.]*|[\[\]{}]|\w+\b(?![('"])"""
)
_NAME: Final = re.compile(r"'[A-Za-z][\w-]{2,30}'")
_CIRCUMSTANCE: Final = re.compile(r", (?![^(]*\))")


def is_wording(failure: Failure) -> bool:
    """Return whether the subject and the oracle both report an error, in different words."""
    return failure.kind == "oracle" and all(map(_error_text, _values(failure)))


def same_difference(crashes: Sequence[Crash]) -> Iterator[Clue]:
    """Yield the clues from errors with the same text, and from keys that are almost the same."""
    violations = [crash for crash in crashes if crash.kind == "oracle"]
    for fact, members in sharing(violations, _error_facts):
        yield Clue(ids(members), fact, 2.0)
    for (_, difference), members in sharing(violations, _patterns):
        values = f", with {difference}" if difference else ""
        yield Clue(ids(members), f'read "{_common_words(members)}"{values}', 1.5)


def _values(failure: Failure) -> tuple[str, str]:
    """Return the expected and the actual value of a violation. An absent one is empty."""
    expected, actual = (pattern.search(failure.message) for pattern in (_EXPECTED, _ACTUAL))
    return expected[1] if expected else "", actual[1] if actual else ""


def _error_text(value: str) -> str:
    """Return the message of an error without quoted parts and numbers, or "" for other values."""
    found = _ERROR.fullmatch(value)
    return _ERROR_VALUE.sub("…", found[2]) if found else ""


def _error_facts(crash: Crash) -> Iterator[str]:
    failure = crash.example.failure
    expected, actual = map(_error_text, _values(failure))
    if actual:
        yield f'wrongly give the error "{actual}"'
    elif found := _SENTENCE.fullmatch(_values(failure)[1]):
        yield f'wrongly give the text "{found[2]}"'
    if expected:
        yield f'do not give the expected error "{expected}"'


def _patterns(crash: Crash) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yield the key of a violation with one part left out at a time, and its values' difference.

    Such a part is a command with its options, a word, or the last circumstances after a comma. The
    name of a function is never left out, because it locates the bug.
    """
    failure = crash.example.failure
    key, difference = failure.about.partition("\n")[0].lower(), _difference(*_values(failure))
    segments, clauses = key.split(": "), _CIRCUMSTANCE.split(key)
    texts = [": ".join([*segments[:1], "…", *segments[2:]])] if len(segments) > 2 else []
    texts += [": ".join(["…", *segments[1:]])] if len(segments) > 1 else []
    texts += [", ".join(clauses[:end]).partition(": ")[2] for end in range(1, len(clauses) + 1)]
    words = key.split()[:SHOWN_WORDS]
    texts += [" ".join([*words[:at], "…", *words[at + 1 :]]) for at in _variable(words)]
    places = tuple(word for word in words if re.search(r"\w[._]\w", word))
    for text in texts:
        if len(text.replace("…", "").split()) >= LEAST_WORDS:
            yield (text, *places), difference


def _variable(words: Sequence[str]) -> range:
    """Return the indexes of the words that may vary. In a short key, every word matters."""
    return range(len(words) if len(words) >= 2 * LEAST_WORDS else 0)


def _difference(expected: str, actual: str) -> str:
    """Describe the first named field in which two values differ, or return "" if it has no name.

    >>> _difference("[{'kind': 'set', 'ttl': -2}]", "[{'kind': 'set', 'ttl': -1}]")
    "-1 instead of -2 for 'ttl'"
    >>> _difference("['size', 40]", "['size', 17]")
    "less than expected for 'size'"
    """
    name = ""
    leaves = itertools.zip_longest(_LEAF.findall(expected), _LEAF.findall(actual), fillvalue="")
    for right, wrong in leaves:
        if right != wrong:
            return f"{_contrast(right, wrong)} for {name}" if name else ""
        name = right if _NAME.fullmatch(right) else ""
    return ""


def _contrast(right: str, wrong: str) -> str:
    """Describe two leaves. Only names and negative numbers, which are often codes, are kept."""
    try:
        difference = float(wrong) - float(right)
    except ValueError:
        is_named = all(_NAME.fullmatch(it) or it.isalpha() for it in (right, wrong))
        return f"{wrong} instead of {right}" if is_named else "another value"
    if right.startswith("-") or wrong.startswith("-"):
        return " instead of ".join(it if it[0] == "-" else "a number" for it in (wrong, right))
    return "more than expected" if difference > 0 else "less than expected"


def _common_words(crashes: Sequence[Crash]) -> str:
    """Return the words that the messages have in common, with an ellipsis where they differ."""
    lines = (crash.example.failure.message.partition("\n")[0] for crash in crashes)
    words: list[str] = functools.reduce(_common, (line.split()[:SHOWN_WORDS] for line in lines))
    return " ".join(words)


def _common(one: list[str], other: list[str]) -> list[str]:
    words: list[str] = []
    for tag, start, end, _, _ in difflib.SequenceMatcher(None, one, other).get_opcodes():
        words += one[start:end] if tag == "equal" else ["…"]
    return [word for word, _ in itertools.groupby(words)]
