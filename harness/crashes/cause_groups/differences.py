"""Finds violations that show the same difference, in other commands or with other options."""

from __future__ import annotations

import difflib
import functools
import itertools
import re
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.crashes.cause_groups.clues import Basis, Clue, Trait, ids, sharing
from fuzzfarm.harness.crashes.cause_groups.cores import command_and_result, reader_of
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.targets.toolkit.oracles import ALIKE

LEAST_WORDS: Final = 6
"""The number of words that keys must share. Shorter ones, like "wrong number", fit any bug."""
SHOWN_WORDS: Final = 30
_EXPECTED: Final = re.compile(r"\n  expected: (.*)")
_ACTUAL: Final = re.compile(r"\n  actual:   (.*)")
_ERROR: Final = re.compile(r"[\w.]*(?:Error|Exception)\(b?(['\"])(.*)\1\)")
_ERROR_FIELD: Final = re.compile(r"""\w+\(.*\berror=b?['"]([A-Za-z]+(?: [A-Za-z]+)+).*\)""")
"""A record with a field `error`. The words before any value name the error."""
_VAGUE: Final = re.compile(
    r"syntax|(?:internal|server|protocol) error|(?:bad|invalid) (?:argument|input|request|value)",
    re.IGNORECASE,
)
"""An error that names no particular check."""
_ROUTINE: Final = re.compile(
    r"number of arguments|wrong ?(?:kind|type)|not (?:a valid|an integer)|unknown \w*command",
    re.IGNORECASE,
)
"""An error of a check that most commands have. Any misread argument can lead to it."""
_SENTENCE: Final = re.compile(r"b?(['\"])((?:[A-Za-z]+[,:]? ){3,}[A-Za-z]+\.?)\1")
"""A text of at least four words, which is a message of the subject rather than random data."""
_ERROR_VALUE: Final = re.compile(r"(?<!\w)\\?(['\"`]).*?\1|-?\b\d[\d.,]*")
_LEAF: Final = re.compile(
    r"""'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|-?\d[\d.]*|[\[\]{}]|\w+\b(?![('"])"""
)
_NAME: Final = re.compile(r"'[A-Za-z][\w-]{2,30}'")
_FIELD: Final = re.compile(r"'([A-Z]{3,})': ([^,}]+)")
"""An entry of a snapshot, which has the name of the command that has read it."""
_REASON: Final = re.compile(r"'?([A-Za-z][\w-]*(?: [A-Za-z][\w-]*)+)'?")
_CIRCUMSTANCE: Final = re.compile(r", (?![^(]*\))")


def is_wording(failure: Failure) -> bool:
    """Return whether the subject and the oracle both report an error, in different words."""
    return failure.kind == "oracle" and all(map(_error_text, _values(failure)))


def same_difference(crashes: Sequence[Crash]) -> Iterator[Clue]:
    """Yield the clues from errors with the same text, and from keys that are almost the same."""
    for traits in (_error_traits, _rejection_traits, _damage_traits):
        for trait, members in sharing(crashes, traits):
            yield Clue(ids(members), trait.fact, trait.basis)
    for trait, members in sharing(crashes, _key_traits):
        values = f", with {trait.key[0]}" if trait.key[0] else ""
        yield Clue(ids(members), f'read "{_common_words(members)}"{values}', trait.basis)


def difference_traits(crash: Crash) -> list[Trait]:
    """Return the facts about the key and the values of a violation."""
    return [
        *_error_traits(crash),
        *_rejection_traits(crash),
        *_damage_traits(crash),
        *_key_traits(crash),
    ]


def _values(failure: Failure) -> tuple[str, str]:
    """Return the expected and the actual value of a violation. An absent one is empty."""
    expected, actual = (pattern.search(failure.message) for pattern in (_EXPECTED, _ACTUAL))
    return expected[1] if expected else "", actual[1].removesuffix(ALIKE) if actual else ""


def _error_text(value: str) -> str:
    """Return the message of an error without quoted parts and numbers, or "" for other values."""
    found = _ERROR.fullmatch(value)
    return _ERROR_VALUE.sub("…", found[2]) if found else ""


def _error_traits(crash: Crash) -> list[Trait]:
    """Return the facts about the errors that a violation has or lacks, the strongest first."""
    if crash.kind != "oracle":
        return []
    right, wrong = _values(crash.example.failure)
    if right == wrong:  # the violation is about something else
        return []
    expected, actual = _error_text(right), _error_text(wrong)
    if not expected and (field := _ERROR_FIELD.fullmatch(right)) and field[1] not in wrong:
        expected = field[1]
    traits = []
    sentence = _SENTENCE.fullmatch(wrong)
    if given := sentence[2] if sentence else actual:
        is_generic = _VAGUE.search(given) or _ROUTINE.search(given)
        basis = Basis.GENERIC_ERROR if is_generic else Basis.WRONG_ERROR
        noun = "text" if sentence else "error"
        traits.append(Trait(basis, (given,), f'wrongly give the {noun} "{given}"'))
    if expected:
        # If another error came first, the routine check need not be missing.
        is_generic = _VAGUE.search(expected) or (_ROUTINE.search(expected) if actual else None)
        basis = Basis.GENERIC_ERROR if is_generic else Basis.MISSING_ERROR
        traits.append(Trait(basis, (expected,), f'do not give the expected error "{expected}"'))
    return sorted(traits, key=lambda trait: -trait.basis.weight)


def _rejection_traits(crash: Crash) -> Iterator[Trait]:
    """Yield the reason for which the subject has wrongly rejected an input, if it is plain text.

    A check that is too strict rejects valid input, and also hides the errors of invalid input.
    """
    if crash.kind != "oracle":
        return
    failure = crash.example.failure
    line = failure.message.partition("\n")[0]
    given = line.partition("rejects valid input: ")[2]
    reason = _REASON.fullmatch(_values(failure)[1] if "wrong error" in line else given)
    if reason and not (_VAGUE.search(reason[1]) or _ROUTINE.search(reason[1])):
        yield Trait(Basis.REJECTION, (reason[1],), f'wrongly reject input with "{reason[1]}"')


def _damage_traits(crash: Crash) -> Iterator[Trait]:
    """Yield the ways in which the state is wrong after a command, whichever check has read it."""
    failure = crash.example.failure
    command, _ = command_and_result(failure.about)
    right, wrong = _values(failure)
    if crash.kind != "oracle" or not (command and right and wrong) or right == wrong:
        return
    reader = reader_of(failure.about)
    # One check reads the state with a later command, and another takes a snapshot.
    readings = [(reader, right, wrong)] if reader else list(_differing_fields(right, wrong))
    for name, expected, actual in readings:
        if contrast := _first_contrast(expected, actual):
            fact = f"leave a state after {command} in which {name} gives {contrast}"
            yield Trait(Basis.DAMAGE, (command, name, contrast), fact)


def _differing_fields(expected: str, actual: str) -> Iterator[tuple[str, str, str]]:
    """Yield the name and both values of each entry in which two snapshots differ."""
    pairs = zip(_FIELD.findall(expected), _FIELD.findall(actual), strict=False)
    for (name, right), (other_name, wrong) in pairs:
        if name == other_name and right != wrong:
            yield name, right, wrong


def _first_contrast(expected: str, actual: str) -> str:
    """Describe the first leaves in which two values differ, or return "" if there are none."""
    leaves = zip(_LEAF.findall(expected), _LEAF.findall(actual), strict=False)
    return next((_contrast(right, wrong) for right, wrong in leaves if right != wrong), "")


def _key_traits(crash: Crash) -> Iterator[Trait]:
    """Yield the facts about a violation's key. Each begins with the difference of its values."""
    if crash.kind != "oracle":
        return
    failure = crash.example.failure
    key, difference = failure.about.partition("\n")[0], _difference(*_values(failure))
    command, result = command_and_result(key)
    # A result such as "nil instead of an array" is the oracle's category for many bugs. Only a
    # field that differs in the same way links different commands.
    scope = "" if difference else command
    for pattern in _patterns(key.lower()):
        yield Trait(Basis.DIFFERENCE, (difference, scope, *pattern))
    if command:
        yield Trait(Basis.COMMAND_RESULT, (difference, command, result))


def _patterns(key: str) -> Iterator[tuple[str, ...]]:
    """Yield the key of a violation with one part left out at a time.

    Such a part is a command with its options, a word, or the last circumstances after a comma. The
    name of a function is never left out, because it locates the bug.
    """
    segments, clauses = key.split(": "), _CIRCUMSTANCE.split(key)
    texts = [": ".join([*segments[:1], "…", *segments[2:]])] if len(segments) > 2 else []
    texts += [": ".join(["…", *segments[1:]])] if len(segments) > 1 else []
    texts += [", ".join(clauses[:end]).partition(": ")[2] for end in range(1, len(clauses) + 1)]
    words = key.split()[:SHOWN_WORDS]
    texts += [" ".join([*words[:at], "…", *words[at + 1 :]]) for at in _variable(words)]
    places = tuple(word for word in words if re.search(r"\w[._]\w", word))
    for text in texts:
        if len(text.replace("…", "").split()) >= LEAST_WORDS:
            yield (text, *places)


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
