"""Chooses values for the parameters of methods, from their hints, their defaults or trial calls."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, Final, NamedTuple

from hypothesis import strategies as st

from fuzzfarm.targets.frontends.pyfunction import hints, strategies
from fuzzfarm.targets.frontends.pyfunction.arguments import is_hazardous, options_of
from fuzzfarm.targets.frontends.pyfunction.callee import Parameter
from fuzzfarm.targets.frontends.pyfunction.contents import Content, Form
from fuzzfarm.targets.frontends.pyfunction.source_code import Code

DEFAULT: Final = Code("its default")
_INTEGERS: Final = st.one_of(st.integers(0, 4), st.integers(-20, 20), st.integers(-5000, 5000))
"""Small numbers, because an object often allocates or loops as much as a number specifies."""
_NUMBER_NAME: Final = re.compile(
    r"[ijnk]|(\w+_)?(index|idx|pos|position|count|size|maxsize|len|length|offset|start|stop|"
    r"end|num|number|amount|capacity|limit|width|depth)"
)
_TEXT_NAME: Final = re.compile(r"s|(\w+_)?(text|string|name|line|data|word|format|url|expr\w*)")


class Kind(NamedTuple):
    """A type that a parameter without a hint may have."""

    sample: Any
    """The value for trial calls."""
    strategy: st.SearchStrategy[Any]


NUMBER: Final = Kind(1, _INTEGERS)
TEXT: Final = Kind(Content(Form.TEXT, "a"), strategies.of_form(Form.TEXT))
BYTES: Final = Kind(Content(Form.BYTES, b"a"), strategies.of_form(Form.BYTES))
LIST: Final = Kind([1, 2], st.lists(_INTEGERS, max_size=8))
MAPPING: Final = Kind({1: 2}, st.dictionaries(_INTEGERS, _INTEGERS, max_size=4))
_OF_TYPE: Final[dict[object, st.SearchStrategy[Any]]] = {
    int: _INTEGERS,
    float: st.one_of(_INTEGERS.map(float), st.floats(-1e6, 1e6)),
    str: TEXT.strategy,
    bytes: BYTES.strategy,
}


def is_guessed(parameter: Parameter) -> bool:
    """Return whether only trial calls can show which values a parameter needs."""
    return parameter.is_required and hints.is_open(parameter.hint)


def kinds(parameter: Parameter) -> Iterator[Kind]:
    """Yield the types to try for a parameter without a hint, with the most likely one first.

    Numbers are the usual choice, so that the keys and items of a container can be compared.
    """
    name = parameter.name.lower()
    is_text = _TEXT_NAME.fullmatch(name) and not _NUMBER_NAME.fullmatch(name)
    yield from (TEXT, BYTES, NUMBER) if is_text else (NUMBER, TEXT, BYTES)
    yield from (LIST, MAPPING)


def sample(parameter: Parameter) -> Any:
    """Return a value for a hinted parameter in trial calls, or `DEFAULT` if none is at hand."""
    if values := hints.choices(parameter.hint):
        return values[0]
    if forms := hints.forms(parameter.hint):
        return Content(forms[0], "a")
    return 1 if any(it in (int, float) for it in hints.members(parameter.hint)) else DEFAULT


def of_required(parameter: Parameter) -> st.SearchStrategy[Any]:
    """Return the strategy for a parameter with a hint. Raise FarmError if there is none."""
    if parameter.hint in (int, float):
        return _OF_TYPE[parameter.hint]
    return strategies.of_parameter(parameter)


def of_optional(parameter: Parameter) -> st.SearchStrategy[Any] | None:
    """Return the strategy for a parameter with a default, or None if it keeps its default."""
    if options := options_of(parameter):
        return st.sampled_from((DEFAULT, *options))
    is_open = hints.is_open(parameter.hint)
    types = [type(parameter.default)] if is_open else hints.members(parameter.hint)
    usable = [strategy for kind, strategy in _OF_TYPE.items() if kind in types]
    # Without a hint, a default such as "utf-8" is one of a few words that only the manual lists.
    is_word = is_open and isinstance(parameter.default, str | bytes) and parameter.default
    if not usable or is_word or is_hazardous(parameter):
        return None
    return st.integers(0, 3).flatmap(
        lambda way: st.one_of(usable) if way == 3 else st.just(DEFAULT)
    )
