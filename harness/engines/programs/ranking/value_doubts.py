"""Finds the values in a failing program that are unlike those of the tests."""

from __future__ import annotations

import enum
import math
import re
import types
from typing import Any, Final

from fuzzfarm.harness.engines.programs.model.knowledge import Place
from fuzzfarm.harness.engines.programs.model.sites import (
    EMPTY,
    ODD,
    USUAL,
    File,
    is_container,
    length,
)
from fuzzfarm.harness.engines.programs.ranking.ranks import MISTAKES, REJECTED, message_of
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    DICT,
    MAKE,
    NAME,
    REF,
    tag_of,
)

HUGE, LONG = 2**31, 2000
"""The numbers that are absurd, and the length of a text that is."""
_PLAIN: Final = (str, int, float, bool, types.NoneType, list, dict)
_GENERAL: Final = ("builtins", "collections.abc", "typing")
_INDEX: Final = re.compile(r"i|(\w+_)?(index|idx|pos|key|item|value|other|start|stop|end|offset)")
_NOT_FINITE: Final = re.compile(r"(?i)[-+]?(s?nan|inf(inity)?)")


def is_new_text(place: Place) -> bool:
    """Return whether a value is the data of a call, and no test has it."""
    is_text = place.kind in (str, bytes, File) and tag_of(place.value) != REF
    return is_text and place.site.root.is_main and not place.site.knows(place.value)


def of_value(place: Place, error: BaseException) -> str:
    """Return the doubt that one value of a failing program raises."""
    return of_type(place, error) or _of_content(place, error)


def of_type(place: Place, error: BaseException) -> str:
    """Return the doubt that the type of a value raises."""
    _, value, kind, site = place
    name = site.root.name
    if tag_of(value) == NAME and value[1].startswith("builtins:") and not site.knows(value):
        return REJECTED  # few functions fit the purpose of a callback
    if _is_stranger(place):
        return f"no test passes this {kind.__name__} in {name}"
    if site.takes(kind, value) or _is_related(place):
        return ""
    if site.is_open:
        # A hint also becomes `Any` if its type is imported only for type checkers.
        is_hinted = Any in site.root.members and site.parent is None
        is_suspect = isinstance(error, (ValueError, KeyError, AssertionError, *MISTAKES))
        is_guess = is_hinted if site.root.kinds else is_suspect
        return (
            "" if kind in _PLAIN and not is_guess else f"no test passes a {kind.__name__} in {name}"
        )
    if not site.is_unknown:
        is_wrong = isinstance(error, MISTAKES) or any(it is not Any for it in site.members)
        return REJECTED if is_wrong else f"no test passes a {kind.__name__} in {name}"
    if kind not in site.probed:
        return (
            REJECTED
            if isinstance(error, MISTAKES)
            else f"no call with a {kind.__name__} in {name} has returned"
        )
    if site.is_main and site.probed[0] is kind and kind in (str, bytes, File):
        return ""
    return f"neither tests nor hints show what {name} takes"


def _is_stranger(place: Place) -> bool:
    """Return whether a class or an object fits only by a protocol, such as being iterable."""
    _, value, kind, site = place
    if tag_of(value) == NAME:
        return not (site.knows(value) or issubclass(kind, enum.Enum))
    if tag_of(value) != REF or site.is_unknown or not site.takes(kind, value):
        return False
    shown = (it for it in (*site.kinds, *site.members) if isinstance(it, type))
    return not any(it in kind.__mro__[:-1] and it.__module__ not in _GENERAL for it in shown)


def _is_related(place: Place) -> bool:
    """Return whether a value's type is so close to a recorded one that callers would swap them."""
    sequences = (list, tuple, range)
    return place.kind in sequences and any(it in sequences for it in place.site.kinds)


def _of_content(place: Place, error: BaseException) -> str:
    _, value, kind, site = place
    name = site.root.name
    is_untried = site.root.default is not EMPTY and not (site.root.kinds or site.root.is_main)
    if (
        is_untried
        and not site.knows(value)
        and isinstance(error, (ValueError, *MISTAKES))
        and kind is not bool
    ):
        return f"no test sets {name}"
    if kind in (int, float) and not tag_of(value):
        return _of_number(place, error)
    if type(value) is str:
        is_setting = site.root.default is not EMPTY and not site.root.is_main
        is_suspect = (
            is_setting and not site.knows(value) and isinstance(error, ValueError | KeyError)
        )
        return _of_text(place) or f"no test has such a text in {name}" * is_suspect
    if tag_of(value) == REF and kind.__module__ == "builtins":
        return f"no test passes the result of another call in {name}"
    if tag_of(value) == MAKE and not site.knows(value):
        return _of_object(place)
    default = site.default if isinstance(site.default, tuple) and kind is tuple else ()
    if default and length(value) not in (None, len(default)) and not site.knows(value):
        return f"the default of {name} has another length"
    if is_container(value) and site.kinds:
        return _of_container(place, error)
    usual = (*site.kinds, *site.members, type(site.default))
    return f"no test passes None in {name}" if value is None and types.NoneType not in usual else ""


def _of_container(place: Place, error: BaseException) -> str:
    _, value, kind, site = place
    name, size = site.root.name, length(value)
    if tag_of(value) == DICT and site.kinds[dict] >= (USUAL if size else 1):
        always = (key for key, count in site.keys.items() if count == site.kinds[dict])
        if lacking := next((it for it in always if it not in value[1::2]), None):
            return f"every test has the key {lacking!r} in {name}"
    is_record = site.shortest == site.longest and (site.parent is not None or kind is tuple)
    if is_record and size != site.longest and site.kinds.total() > (kind is not tuple):
        is_wrong = "unpack" in message_of(error)
        return REJECTED if is_wrong else f"every test has {site.longest} items there in {name}"
    is_needed = site.parent is not None or site.default is not EMPTY
    if not size and site.shortest and is_needed and not (site.is_open or site.is_main):
        return f"no test has an empty {kind.__name__} in {name}"
    return ""


def _of_number(place: Place, error: BaseException) -> str:
    value, site = place.value, place.site
    name = site.root.name
    if type(value) is float and not math.isfinite(value):
        return "" if site.has_odd else f"it needs {value} in {name}"
    if site.lowest <= value <= site.highest or site.knows(value):
        return ""
    largest = max(HUGE, 1000 * site.highest)
    if abs(value) > largest or 0 < abs(value) < 1e-30:
        return f"it needs an extreme number in {name}"
    is_index = bool(_INDEX.fullmatch(name)) or site.is_open
    if value < 0 <= site.lowest and (not is_index or isinstance(error, ValueError)):
        return f"no test passes a negative number in {name}"
    is_setting = not site.root.is_main and not is_index
    if value == 0 and is_setting and site.default != 0:
        return f"no test passes 0 in {name}"
    is_far = site.kinds.total() >= USUAL and value > max(10 * site.highest, 64)
    return f"no test passes such a large number in {name}" if is_far and is_setting else ""


def _of_text(place: Place) -> str:
    value, site = place.value, place.site
    name = site.root.name
    if site.knows(value):
        return ""
    if site.is_option:
        return f"neither tests nor documentation have this value for {name}"
    if ODD.search(value) and not site.has_odd:
        return f"it needs a control character in {name}"
    if any(it.isdigit() or it.isnumeric() for it in value if not it.isascii()):
        return f"it needs an unusual digit in {name}"
    if len(value) > max(LONG, 2 * site.longest):
        return f"it needs a very long text in {name}"
    is_number = site.values and all(
        type(it) is not str or re.fullmatch(r"[-+\d.eE]+", it) for it in site.values
    )
    if (is_number or float in site.members) and site.kinds[str] < site.kinds.total():
        return f"the tests pass only numbers in {name}"
    if not value and site.shortest and site.kinds and not site.is_main:
        return f"no test passes an empty text in {name}"
    return ""


def _of_object(place: Place) -> str:
    """Return the doubt about an object of the standard library."""
    (_, maker, *parts), name = place.value, place.site.root.name
    if maker in ("datetime:date", "datetime:datetime") and parts[0] not in range(1000, 9000):
        return f"it needs an extreme year in {name}"
    if any(type(it) is str and ODD.search(it) for it in parts):
        return f"it needs a control character in {name}"
    if maker == "builtins:slice" and parts[2:] == [0]:
        return REJECTED
    if maker == "decimal:Decimal" and parts and _NOT_FINITE.fullmatch(str(parts[0])):
        return f"it needs {parts[0]} in {name}"
    is_extreme = any(type(it) in (int, float) and not abs(it) < HUGE for it in parts)
    return f"it needs an extreme number in {name}" if is_extreme else ""
