"""Judges what a loader's result shows of a module whose values the generator has planted."""

from __future__ import annotations

import re
import struct
from typing import Final

from fuzzfarm.targets.toolkit.contracts import REJECTED
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation, shown
from fuzzfarm.targets.wasm.checks import rules
from fuzzfarm.targets.wasm.checks.expectations import Distinguishes, Exposes
from fuzzfarm.targets.wasm.inputs.planted import Planted, Value
from fuzzfarm.targets.wasm.interface import Content, ModuleLoader

_NUMBER: Final = re.compile(r"(?<![\w.])-?\d[\w.]*")
_PUNCTUATION: Final = re.compile(r"[\s.:/$<>'\"]")


def require_exposed(case: Planted, subject: ModuleLoader) -> None:
    """Raise Violation unless each value occurs, and more often than for a module without it."""
    content, *others = subject.contents((case.data, *case.others))
    if content is None:
        rules.EXPOSES.excuse(REJECTED)
        return
    with rules.EXPOSES.for_words([case.word]):
        for value in case.values:
            by_chance = max((occurrences(value, other or []) for other in others), default=0)
            if occurrences(value, content) <= by_chance:
                raise Violation(
                    "the result lacks a value of the module",
                    f"{shown(value)} ({case.word})",
                    check="load",
                    owed=Exposes(case, value, by_chance),
                )


def require_distinguished(case: Planted, subject: ModuleLoader) -> None:
    """Raise Violation if a module with another meaning gives the same result."""
    content, *others, again = subject.contents((case.data, *case.others, case.data))
    if content is None or all(other is None for other in others):
        rules.DISTINGUISHES.excuse(REJECTED)
        return
    if content != again:  # a time or an address would make any two results differ
        rules.DISTINGUISHES.excuse("unrepeatable")
        return
    with rules.DISTINGUISHES.for_words([case.word]):
        if content in others:
            other = case.others[others.index(content)]
            note("also sent", other)
            raise Violation(
                "different modules give the same result",
                f"they differ in their {case.word}",
                check="load",
                owed=Distinguishes(case, other),
            )


def occurrences(value: Value, content: Content) -> int:
    """Count a value in all of its usual representations."""
    texts = [item for item in content if isinstance(item, str)]
    if isinstance(value, str):
        term = _plain(value)
        return sum(term in _plain(text) for text in texts)
    if isinstance(value, bytes):
        name = value.decode("utf-8", "replace")
        qualified = sum(name in _PUNCTUATION.split(text) for text in texts)
        return qualified + content.count(value) + texts.count(value.hex())
    forms = forms_of(value)
    written = {str(form) for form in forms} | {hex(form) for form in forms if isinstance(form, int)}
    in_texts = sum(number in written for number in _NUMBER.findall(" ".join(texts)))
    return in_texts + sum(map(content.count, forms))


def forms_of(number: int | float) -> list[Value]:
    """Return the usual representations of a number, apart from texts."""
    forms: list[Value] = [number]
    if isinstance(number, float):
        for layout in ("<f", "<d"):
            packed = struct.pack(layout, number)
            forms += (packed, int.from_bytes(packed, "little"))
    else:
        forms += (number + 2**bits for bits in (32, 64) if -(2 ** (bits - 1)) <= number < 0)
    return forms


def _plain(term: str) -> str:
    return term.lower().replace(".", "").replace("_", "")
