"""Collects the promises that a target or a kit declares, with their meanings, for `fuzz list`.

The meaning of a setting or of an enum's word is its docstring, so those are written for users. A
setting without a docstring means what its rules state.
"""

from __future__ import annotations

import ast
import dataclasses
import enum
import functools
import importlib
import inspect
import itertools
from collections.abc import Iterator, Mapping, Sequence
from types import ModuleType
from typing import Any, NamedTuple

from fuzzfarm.targets.kit import parts
from fuzzfarm.targets.toolkit.kinds import Subject
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.rules import Rule


class Setting(NamedTuple):
    """An optional promise, which is a key of a subject's entry."""

    key: str
    default: object
    meaning: str
    words: Mapping[str, str]
    """The meaning of each word that it accepts."""


class Promises(NamedTuple):
    """The promises of one target."""

    required: list[Rule]
    optional: list[Rule]
    of_others: Sequence[Rule]
    """The rules that do not apply to the user's function or class."""
    settings: list[Setting]
    observed: dict[str, str]
    """The meaning of each word of `provides` and `lacks`."""
    operations: Sequence[str]


def rules_in(module: ModuleType) -> Iterator[Rule]:
    """Yield the rules of a module, in its order."""
    for value in vars(module).values():
        candidates = value.values() if isinstance(value, Mapping) else (value,)
        yield from (rule for rule in candidates if isinstance(rule, Rule))


def of_subject(subject: Subject, *, is_built_in: bool) -> Promises:
    """Return the promises of the target that tests the user's code through this subject."""
    terms = parts.terms_of(subject)
    fields = {field.name.replace("_", "-"): field for field in dataclasses.fields(terms.features)}
    of_others: Sequence[Rule] = ()
    if is_built_in:
        module = importlib.import_module(f"fuzzfarm.targets.{subject.of_target}.checks.rules")
        of_others = getattr(module, "OF_OTHERS", ())
        rules = [rule for rule in rules_in(module) if rule not in of_others]
        if "concurrent" in fields:
            rules += rules_in(importlib.import_module("fuzzfarm.targets.kit.races.oracle"))
    else:
        rules = [*load(str(subject.kit)).rules]
    bounds = {key for key, field in fields.items() if field.metadata["is_bound"]}
    settings = []
    for key, field in fields.items():
        sentences = " ".join(rule.sentence for rule in rules if key in rule.needs)
        meaning = _docstrings(terms.features).get(field.name, sentences)
        words = {word: _meaning(word, key, field.metadata) for word in field.metadata["choices"]}
        settings.append(Setting(key, field.default, meaning, words))
    for key, suite in terms.thresholds.items():
        meaning = f"The lowest result that the suite `{suite}` accepts."
        settings.append(Setting(key.replace("_", "-"), 0, meaning, {}))
    return Promises(
        required=[rule for rule in rules if bounds.issuperset(rule.needs)],
        optional=[rule for rule in rules if not bounds.issuperset(rule.needs)],
        of_others=of_others,
        settings=settings,
        observed={word: _of_member(word) or "It has this operation." for word in terms.traits},
        operations=terms.operations,
    )


def _meaning(word: str, key: str, metadata: Mapping[str, Any]) -> str:
    if written := metadata["meanings"].get(word) or _of_member(word):
        return str(written)
    return str(load(metadata["example"])(key, word)) if metadata["example"] else ""


def _of_member(word: str) -> str:
    return _docstrings(type(word)).get(word.name, "") if isinstance(word, enum.Enum) else ""


@functools.cache
def _docstrings(kind: type) -> dict[str, str]:
    """Return the docstring of each attribute of a class. Python keeps those only in the source."""
    try:
        (definition,) = ast.parse(inspect.getsource(kind)).body
    except OSError:  # a kit generates its class
        return {}
    assert isinstance(definition, ast.ClassDef), "the source of a class is its definition"
    found = {}
    for pair in itertools.pairwise(definition.body):
        match pair:
            case (
                ast.AnnAssign(target=ast.Name(name)) | ast.Assign(targets=[ast.Name(name)]),
                ast.Expr(ast.Constant(str(text))),
            ):
                found[name] = " ".join(text.split())
    return found
