"""The features that a subject declares, each of which switches on more of a target's checks.

A target's `interface.py` has a frozen dataclass `Features`, whose fields are made by `feature`.
Its defaults demand only what every implementation owes.
"""

from __future__ import annotations

import dataclasses
import json
from typing import Any, TypeVar, cast

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import remarks

T = TypeVar("T")


def feature(default: T, checks: str = "", example: object = True, choices: Any = ()) -> T:
    """Return a field. `checks` names what goes unchecked without a declaration like `example`."""
    metadata = {"checks": checks, "example": example, "choices": tuple(choices)}
    return dataclasses.field(default=default, metadata=metadata)


def declared(kind: type[T], values: dict[str, Any]) -> T:
    """Return the features in JSON data, and name the undeclared ones in the run's summary."""
    made: Any = kind(
        **{key: tuple(it) if isinstance(it, list) else it for key, it in values.items()}
    )
    for field in dataclasses.fields(made):
        if field.metadata["checks"] and getattr(made, field.name) == field.default:
            example = json.dumps(field.metadata["example"])
            remarks.unchecked(field.metadata["checks"], f"{_key(field)} = {example}")
    return cast("T", made)


def declarations(features: Any) -> list[str]:
    """Return each feature that differs from its default as a setting, and a list word by word."""
    found = []
    for field in dataclasses.fields(features):
        value = getattr(features, field.name)
        if isinstance(value, tuple):
            found += [f"{_key(field)} = {json.dumps([word])}" for word in value]
        elif value != field.default:
            found.append(f"{_key(field)} = {json.dumps(value)}")
    return found


def require_valid(features: Any, where: str) -> None:
    """Raise FarmError if a feature has a negative number, or a word that it does not offer."""
    for field in dataclasses.fields(features):
        value, choices = getattr(features, field.name), field.metadata["choices"]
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
