"""Finds the values in a failing program that are unlike those of the tests."""

from __future__ import annotations

import enum
import math
import re
import types
from typing import Any, Final

from fuzzfarm.harness.engines.programs.model.knowledge import (
    Knowledge,
    Place,
)
from fuzzfarm.harness.engines.programs.model.sites import (
    EMPTY,
    ODD,
    USUAL,
    File,
    is_container,
    length,
)
from fuzzfarm.harness.engines.programs.ranking.failed import message_of
from fuzzfarm.harness.engines.programs.rules import (
    MISTAKES,
    Reason,
    Rule,
)
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    DICT,
    MAKE,
    NAME,
    REF,
    Program,
    tag_of,
)

HUGE: Final = 2**31
"""The number from which on a value is extreme, because it no longer fits an `int` in C."""
TINY: Final = 1e-30
LONG: Final = 2000
"""The length from which on a text is extreme, unless the tests have long ones."""
SMALL: Final = 10
"""The number up to which any positive value of an option is ordinary."""
USUAL_YEARS: Final = range(1000, 9000)
"""The years that have four digits, and that arithmetic rarely moves out of `datetime`'s range."""
_PLAIN: Final = (str, int, float, bool, types.NoneType, list, dict)
_GENERAL: Final = ("builtins", "collections.abc", "typing")
_INDEX: Final = re.compile(r"i|(\w+_)?(index|idx|pos|key|item|value|other|start|stop|end|offset)")
_NOT_FINITE: Final = re.compile(r"(?i)[-+]?(s?nan|inf(inity)?)")
_NUMERIC: Final = re.compile(r"[-+\d.eE]+")


def is_new_text(place: Place) -> bool:
    """Return whether a value is the data of a call, and no test has it."""
    is_text = place.kind in (str, bytes, File) and tag_of(place.value) != REF
    return is_text and place.site.root.is_main and not place.site.knows(place.value)


def about(rule: Rule, place: Place, **details: object) -> Reason:
    """Return a rule's reason with the parameter and the type of a value."""
    return rule.reason(name=place.site.root.name, kind=place.kind.__name__, **details)


def of_value(place: Place, error: BaseException) -> Reason | None:
    """Return the doubt that one value of a failing program raises."""
    return of_type(place, error) or _of_content(place, error)


def of_type(place: Place, error: BaseException) -> Reason | None:
    """Return the doubt that the type of a value raises."""
    _, value, kind, site = place
    if tag_of(value) == NAME and value[1].startswith("builtins:") and not site.knows(value):
        return Rule.INVALID_ARGUMENT.reason()  # few built-ins fit the purpose of a callback
    if _is_stranger(place):
        return about(Rule.NEW_TYPE, place)
    if site.takes(kind, value) or _is_related(place):
        return None
    if site.is_open:
        return _of_open_site(place, error)
    if site.is_unknown:
        return _of_unknown_site(place, error)
    if isinstance(error, MISTAKES) or has_hint(place):
        return Rule.INVALID_ARGUMENT.reason()
    return about(Rule.NEW_TYPE, place)


def has_hint(place: Place) -> bool:
    """Return whether a hint restricts the type of a value."""
    return any(hint is not Any for hint in place.site.members)


def _of_open_site(place: Place, error: BaseException) -> Reason | None:
    site = place.site
    if site.root.kinds:
        # A hint also becomes `Any` if its type is imported only for type checkers.
        is_guess = Any in site.root.members and site.parent is None
    else:
        is_guess = isinstance(error, (ValueError, KeyError, AssertionError, *MISTAKES))
    if is_guess or place.kind not in _PLAIN:
        return about(Rule.NEW_TYPE, place)
    return None


def _of_unknown_site(place: Place, error: BaseException) -> Reason | None:
    _, _, kind, site = place
    if kind not in site.probed and isinstance(error, MISTAKES):
        return Rule.INVALID_ARGUMENT.reason()
    if site.is_main and site.probed[:1] == [kind] and kind in (str, bytes, File):
        return None
    return about(Rule.UNKNOWN_TYPE, place)


def _is_stranger(place: Place) -> bool:
    """Return whether a class or an object fits only by a protocol, such as being iterable."""
    _, value, kind, site = place
    if tag_of(value) == NAME:
        return not (site.knows(value) or issubclass(kind, enum.Enum))
    if tag_of(value) != REF or site.is_unknown or not site.takes(kind, value):
        return False
    shown = (base for base in (*site.kinds, *site.members) if isinstance(base, type))
    return not any(base in kind.__mro__ and base.__module__ not in _GENERAL for base in shown)


def _is_related(place: Place) -> bool:
    """Return whether a value's type is so close to a recorded one that callers would swap them."""
    sequences = (list, tuple, range)
    return place.kind in sequences and any(kind in sequences for kind in place.site.kinds)


def _is_setting(place: Place) -> bool:
    """Return whether a value configures a call, instead of being its data."""
    parameter = place.site.root
    return parameter.default is not EMPTY and not parameter.is_main


def _of_content(place: Place, error: BaseException) -> Reason | None:
    _, value, kind, site = place
    is_untried = _is_setting(place) and not (site.root.kinds or site.knows(value))
    if is_untried and kind is not bool and isinstance(error, (ValueError, *MISTAKES)):
        return about(Rule.NEW_OPTION, place)
    if type(value) in (int, float):
        return _of_number(place, error)
    if type(value) is str and not site.knows(value):
        return _of_text(place, error)
    if tag_of(value) == MAKE and not site.knows(value):
        return _of_object(place)
    if is_container(value):
        return _of_container(place, error)
    usual_types = (*site.kinds, *site.members, type(site.default))
    is_new_none = value is None and types.NoneType not in usual_types
    is_plain_result = tag_of(value) == REF and kind.__module__ == "builtins"
    if is_new_none or is_plain_result:
        return about(Rule.NEW_TYPE, place)
    return None


def _of_container(place: Place, error: BaseException) -> Reason | None:
    _, value, kind, site = place
    size = length(value)
    has_tuple_default = kind is tuple and isinstance(site.default, tuple) and site.default
    if has_tuple_default and size != len(site.default) and not site.knows(value):
        return about(Rule.NEW_SHAPE, place)
    if not site.kinds:
        return None
    if _lacks_usual_key(place):
        return about(Rule.NEW_SHAPE, place)
    # One tuple shows a fixed length, but a list needs to be nested and to occur twice.
    is_record = kind is tuple or (site.parent is not None and site.kinds.total() > 1)
    if is_record and site.shortest == site.longest != size:
        if "unpack" in message_of(error):
            return Rule.INVALID_ARGUMENT.reason()
        return about(Rule.NEW_SHAPE, place)
    needs_items = site.parent is not None or site.default is not EMPTY
    if not size and site.shortest and needs_items and not (site.is_open or site.is_main):
        return about(Rule.NEW_SHAPE, place)
    return None


def _lacks_usual_key(place: Place) -> bool:
    """Return whether a dictionary lacks a key that all recorded ones have."""
    if tag_of(place.value) != DICT:
        return False
    keys, recorded = place.value[1::2], place.site.kinds[dict]
    if keys and recorded < USUAL:
        return False
    return any(count == recorded and key not in keys for key, count in place.site.keys.items())


def _of_number(place: Place, error: BaseException) -> Reason | None:
    number, site = place.value, place.site
    if type(number) is float and not math.isfinite(number):
        return None if site.has_odd else extreme(number)
    if site.lowest <= number <= site.highest or site.knows(number):
        return None
    if abs(number) > max(HUGE, 1000 * site.highest) or 0 < abs(number) < TINY:
        return extreme(number)
    is_index = bool(_INDEX.fullmatch(site.root.name)) or site.is_open
    if number < 0 <= site.lowest and (not is_index or isinstance(error, ValueError)):
        return about(Rule.NEGATIVE_NUMBER, place)
    is_new_zero = number == 0 and site.default != 0
    # Widths and precisions up to 64 are common, even if the tests have only tiny ones.
    is_far = site.kinds.total() >= USUAL and number > max(10 * site.highest, 64)
    if (is_new_zero or is_far) and not (site.root.is_main or is_index):
        return about(Rule.NEW_OPTION, place)
    return None


def extreme(number: object) -> Reason:
    """Return the doubt about an extreme number."""
    text = str(number)
    return Rule.EXTREME_NUMBER.reason(number=text if len(text) <= 24 else f"{text[:20]}…")


def _of_text(place: Place, error: BaseException) -> Reason | None:
    text, site = place.value, place.site
    if site.is_option:
        return about(Rule.NEW_OPTION, place)
    if oddity := _oddity(place):
        return about(Rule.UNUSUAL_TEXT, place, what=oddity)
    recorded = (value for value in site.values if type(value) is str)
    takes_numbers = float in site.members or (
        site.values and all(map(_NUMERIC.fullmatch, recorded))
    )
    if takes_numbers and site.kinds[str] < site.kinds.total():
        return about(Rule.NEW_TYPE, place)
    if not text and site.shortest and site.kinds and not site.is_main:
        return about(Rule.NEW_OPTION, place)
    if _is_setting(place) and isinstance(error, ValueError | KeyError):
        return about(Rule.NEW_OPTION, place)
    return None


def _oddity(place: Place) -> str:
    text, site = place.value, place.site
    if ODD.search(text) and not site.has_odd:
        return "a control character"
    if any(character.isnumeric() and not character.isascii() for character in text):
        return "an unusual digit"
    if len(text) > max(LONG, 2 * site.longest):
        return "a very long text"
    return ""


def _of_object(place: Place) -> Reason | None:
    """Return the doubt about an object of the standard library."""
    _, maker, *parts = place.value
    if maker in ("datetime:date", "datetime:datetime") and parts[0] not in USUAL_YEARS:
        return extreme(f"{parts[0]} as a year")
    if any(type(part) is str and ODD.search(part) for part in parts):
        return about(Rule.UNUSUAL_TEXT, place, what="a control character")
    if maker == "builtins:slice" and parts[2:] == [0]:
        return Rule.INVALID_ARGUMENT.reason()
    if maker == "decimal:Decimal" and parts and _NOT_FINITE.fullmatch(str(parts[0])):
        return extreme(parts[0])
    for part in parts:
        if type(part) in (int, float) and not abs(part) < HUGE:
            return extreme(part)
    return None


def of_novelty(place: Place, program: Program, knowledge: Knowledge) -> Reason | None:
    """Return a doubt about a new value that configures a tested call or an object."""
    (index, *_), value, kind, site = place
    step = program.steps[index]
    known = knowledge.of(step)
    if site.knows(value) or tag_of(value) == REF or kind is bool or not known.recorded:
        return None
    is_constructor = isinstance(known.member.function, type)
    if program.prop is not None:
        is_read = step.name in (program.prop.subject, *program.prop.partners)
        is_part = kind is str and not (site.has_prose and value.strip())
        if is_part and not known.rejects_with and (is_constructor or not is_read):
            return about(Rule.UNCHECKED_PART, place, callable=step.attribute)
        return None
    if is_constructor and index < len(program.steps) - 1 and is_container(value):
        return about(Rule.NEW_SHAPE, place)
    if type(value) in (int, float) and (0 < value <= SMALL or site.lowest <= value <= site.highest):
        return None
    return about(Rule.NEW_OPTION, place) if _is_setting(place) else None
