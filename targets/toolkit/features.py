"""The features that a subject declares, each of which switches on more of a target's rules.

A target's `interface.py` has a frozen dataclass `Features`, whose fields are made by `feature`.
Its defaults demand only what every implementation owes.
"""

from __future__ import annotations

import dataclasses
import enum
import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, Final, NotRequired, TypedDict, TypeVar

from fuzzfarm.targets.support.errors import FarmError

T = TypeVar("T")
BLOCKED: Final = "another crash hides the answer; fix it first"
"""The reason why a feature is undecided if it fails as the subject does without it."""


class Holding(enum.StrEnum):
    """The verdicts on a feature that a run has tried."""

    HOLDS = "holds"
    DIFFERS = "differs"
    UNDECIDED = "undecided"


class FeatureResult(TypedDict):
    """The result of trying a feature that is not declared."""

    declaration: str
    verdict: str
    """One of `Holding`."""
    cases: int
    """The number of test cases that the feature has made a difference to."""
    detail: str
    """The counterexample, or the reason why it is undecided."""
    severity: NotRequired[str]
    """The `Severity` of the counterexample, if there is one."""
    may_be_security_bug: NotRequired[bool]
    """Whether that severity is the highest one."""


def held(results: Iterable[FeatureResult]) -> list[str]:
    """Return the declarations that hold."""
    return [result["declaration"] for result in results if result["verdict"] == Holding.HOLDS]


def last_needed(lines: Sequence[str], needs: Collection[str]) -> str | None:
    """Return the declaration to blame for a failure. Those before it have held without it."""
    return next((line for line in reversed(lines) if name_in(line) in needs), None)


def feature(
    default: T,
    choices: Collection[str] = (),
    *,
    example: str = "",
    is_bound: bool = False,
    needs_python: bool = False,
) -> T:
    """Return a field, whose docstring `fuzz list` prints.

    `choices` has the words that a text or a list may have. Their meanings are the values of a
    mapping, the docstrings of an enum, or the results of the function `(key, word)` to which
    `example` refers. With `is_bound`, the field only adjusts rules that always apply. With
    `needs_python`, its rules need more than the protocol of programs carries.
    """
    metadata = {
        "choices": tuple(choices),
        "meanings": choices if isinstance(choices, Mapping) else {},
        "example": example,
        "is_bound": is_bound,
        "needs_python": needs_python,
    }
    return dataclasses.field(default=default, metadata=metadata)


def only_for_python(kind: Any) -> list[str]:
    """Return the keys of the features that a program cannot have."""
    return [_key(field) for field in dataclasses.fields(kind) if field.metadata.get("needs_python")]


def declared(kind: type[T], settings: Mapping[str, Any]) -> T:
    """Return the features for keys and values of the settings."""
    fields = {}
    for key, value in settings.items():
        fields[key.replace("-", "_")] = tuple(value) if isinstance(value, list) else value
    return kind(**fields)


def declaration(key: str, value: object) -> str:
    """Return a line of the settings."""
    return f"{key} = {json.dumps(value)}"


def joined(lines: Iterable[str]) -> list[str]:
    """Return declarations, with one list for all words of a setting.

    >>> joined(['hides = ["null"]', "strict = true", 'hides = ["signs"]'])
    ['strict = true', 'hides = ["null", "signs"]']
    """
    words: dict[str, list[str]] = {}
    others = []
    for line in lines:
        key, is_list, word = line.partition(" = [")
        if is_list:
            words.setdefault(key, []).append(word.removesuffix("]"))
        else:
            others.append(line)
    return [*others, *(f"{key} = [{', '.join(own)}]" for key, own in words.items())]


def name_in(line: str) -> str:
    """Return the name by which a rule needs one of `declarations`.

    >>> name_in("strict = true"), name_in('ignores = ["case"]')
    ('strict', 'ignores:case')
    """
    key, _, text = line.partition(" = ")
    return f"{key}:{json.loads(text)[0]}" if text.startswith("[") else key


def extended(settings: Mapping[str, Any], lines: Iterable[str]) -> dict[str, Any]:
    """Return settings with further declarations. A list grows, and any other value stays.

    >>> extended({"strict": False, "ignores": ["case"]}, ["strict = true", 'ignores = ["x"]'])
    {'strict': False, 'ignores': ['case', 'x']}
    """
    found = dict(settings)
    for line in lines:
        key, _, text = line.partition(" = ")
        value = json.loads(text)
        if isinstance(value, list):
            found[key] = [*dict.fromkeys((*found.get(key, ()), *value))]
        else:
            found.setdefault(key, value)
    return found


def declarations(features: Any) -> list[str]:
    """Return each feature that differs from its default as a setting, and a list word by word."""
    found: list[str] = []
    for field in dataclasses.fields(features):
        value = getattr(features, field.name)
        if isinstance(value, tuple):
            found += (declaration(_key(field), [word]) for word in value)
        elif value != field.default:
            found.append(declaration(_key(field), value))
    return found


def require_valid(features: Any, where: str) -> None:
    """Raise FarmError if a feature has a negative number, or a word that it does not offer."""
    for field in dataclasses.fields(features):
        value = getattr(features, field.name)
        choices = field.metadata.get("choices")
        if isinstance(value, int | float) and not value >= 0:
            raise FarmError(f"{where}: {_key(field)} = {value}: give a number of 0 or more")
        for word in value if isinstance(value, tuple) else (value,):
            if choices and word not in (*choices, field.default):
                raise FarmError(
                    f"{where}: {_key(field)} has the unknown value {word!r}: "
                    f"choose from {', '.join(choices)}"
                )


def _key(field: dataclasses.Field[Any]) -> str:
    return field.name.replace("_", "-")
