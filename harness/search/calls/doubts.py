"""Ranks a program's failure: as a likely bug, as a possible bug with a reason, or as a rejection.

The rules are listed in docs/packages.md.
"""

from __future__ import annotations

import collections.abc
import contextlib
import math
import re
import sys
import types
from collections.abc import Iterator, Sequence
from typing import Any, Final

from fuzzfarm.harness.failures.failure import Hang
from fuzzfarm.harness.search.calls.knowledge import Callable, Knowledge, Place, Sample
from fuzzfarm.harness.search.calls.sites import EMPTY, ODD, USUAL, File, is_container, length
from fuzzfarm.targets.frontends.pyfunction import rejections
from fuzzfarm.targets.frontends.pyfunction.programs.operators import BINARY
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    DICT,
    MAKE,
    METHOD,
    REF,
    SET,
    Program,
    tag_of,
)
from fuzzfarm.targets.frontends.pyfunction.programs.running import Runner

REJECTED: Final = "rejected"
"""The result for a failure that is not reported."""
LARGE, HUGE, LONG = 10_000, 2**31, 2000
"""The numbers that may exhaust time or memory, those that are absurd, and long texts."""
_MISTAKES: Final = (TypeError, AttributeError)
_EXHAUSTION: Final = (Hang, MemoryError, OverflowError)
_MIXED: Final = re.compile(r"not supported between|unsupported operand|can only concatenate")
_INDEX: Final = re.compile(r"i|(\w+_)?(index|idx|pos|key|item|value|other|start|stop|end|offset)")
_DIGITS: Final = re.compile(r"\d{5}|\d[eE]\+?\d\d")
_NOT_FINITE: Final = re.compile(r"(?i)[-+]?(s?nan|inf(inity)?)")
_MODELS: Final[dict[Any, type]] = {
    collections.abc.Mapping: dict,
    collections.abc.Set: set,
    collections.abc.Sequence: list,
}


def rank(doubt: str) -> int:
    """Return 0 for a likely bug, 1 for a possible one, and 2 for a rejection."""
    return 2 if doubt == REJECTED else int(bool(doubt))


def model_of(kind: type) -> type | None:
    """Return the standard container whose protocol a class implements, or None."""
    if issubclass(kind, str | bytes):
        return None
    return next((model for base, model in _MODELS.items() if issubclass(kind, base)), None)


def is_large(program: Program) -> bool:
    """Return whether a program has a number that explains a long run."""
    return any(type(it) in (int, float) and not abs(it) < LARGE for _, it in program.values())


class Judge:
    """The rules, which compare a failing program with the tests."""

    def __init__(self, knowledge: Knowledge, runner: Runner, *, is_package: bool) -> None:
        self._knowledge, self._runner, self._is_package = knowledge, runner, is_package

    def doubt(self, sample: Sample, error: BaseException) -> str:
        """Return "", `REJECTED` or a reason for the failure that the runner has just had."""
        places = [*self._knowledge.places(sample)]
        is_exhausted = isinstance(error, _EXHAUSTION)
        if is_exhausted and is_large(sample.program):
            return REJECTED
        reasons = [
            it for place in places if (it := _of_type(place, error) or _of_value(place, error))
        ]
        if not sample.has_finished:
            known = self._knowledge.of(sample.program.steps[len(sample.kinds)])
            reasons += self._of_error(known, error, places)
            reasons += self._of_callable(known, error)
        if is_exhausted and any(
            type(it.value) is str and _DIGITS.search(it.value) for it in places
        ):
            reasons += [] if isinstance(error, OverflowError) else ["it needs a huge number"]
        reasons += (
            f"no test assigns to {step.attribute}"
            for step in sample.program.steps[: len(sample.kinds)]
            if step.kind == SET and not self._knowledge.of(step).recorded
        )
        return REJECTED if REJECTED in reasons else next(iter(reasons), "")

    def _of_error(
        self, known: Callable, error: BaseException, places: Sequence[Place]
    ) -> Iterator[str]:
        names = {it.__name__ for it in type(error).__mro__[:-3]}
        kind, message = type(error).__name__, _message(error)
        depth = len({it.f_code for it in self._runner.own_frames(error)})
        if names & known.expected or isinstance(
            error, OSError | EOFError | ImportError | SystemExit
        ):
            yield REJECTED
        if self._is_shared(error):
            yield REJECTED
        if isinstance(error, RecursionError):
            yield "it needs deep nesting, or an object that contains itself"
        if isinstance(error, _MISTAKES):
            yield from _of_mistake(known, message, places)
        elif isinstance(error, AssertionError) and depth <= 1:
            yield "an assertion checks the arguments"
        elif isinstance(error, UnicodeError) or type(error) in (LookupError, re.error):
            yield f"{kind} may be the expected answer to such text"
        elif isinstance(error, ValueError | KeyError):
            texts = (it.value for it in places if type(it.value) is str)
            if names & known.rejects_with:
                yield f"the call rejects other input with {kind}, too"
            elif any(repr(it).lower() in message.lower() for it in texts):
                yield f"{kind} names the argument, and may be the expected answer"
            elif _is_raised_outside(error):
                yield f"another package rejects the input with {kind}"

    def _of_callable(self, known: Callable, error: BaseException) -> Iterator[str]:
        member = known.member
        if known.recorded or not self._is_package:
            return
        if member.kind == METHOD and member.name.rpartition(".")[2] in ("__repr__", "__str__"):
            return
        sites = (*known.signature.required, *known.signature.positional[:1])
        is_hinted = all(it.members or it.kinds for it in sites)
        if isinstance(error, _MISTAKES) and "NoneType" in _message(error) and member.owner:
            yield "no test makes this call, which may need an object in another state"
        elif not (member.is_exported or (is_hinted and getattr(member.function, "__doc__", None))):
            yield "no test makes this call, and the package does not export it"

    def _is_shared(self, error: BaseException) -> bool:
        """Return whether the standard container fails in the same way."""
        runner = self._runner
        step = runner.steps[len(runner.results)]
        if step.kind != METHOD:
            return False
        with contextlib.suppress(Exception):  # the object may be in any state
            receiver, *others = (runner.builder.build(it, runner.results) for it in step.arguments)
            if model := model_of(type(receiver)):
                method = getattr(model(receiver), step.attribute)
                try:
                    method(*others)
                except type(error):
                    return True
        return False


def _message(error: BaseException) -> str:
    try:
        return str(error)[:300]
    except Exception:  # the package's `__str__` may raise
        return ""


def _is_raised_outside(error: BaseException) -> bool:
    entry = rejections.innermost(error)
    top = str(entry.tb_frame.f_globals.get("__name__")).partition(".")[0]
    is_outside = top in sys.stdlib_module_names or "-packages/" in entry.tb_frame.f_code.co_filename
    first = next(
        it
        for it in rejections.frames_of(error)
        if "fuzzfarm" not in it.f_globals.get("__name__", "")
    )
    return (
        is_outside
        and not str(first.f_globals.get("__name__")).startswith(top)
        and rejections.is_raise(entry)
    )


def _of_mistake(known: Callable, message: str, places: Sequence[Place]) -> Iterator[str]:
    """Yield the reasons for which a TypeError or AttributeError may be the caller's fault."""
    named = [it for it in places if re.search(rf"\b{it.kind.__name__}\b", message)]
    if _MIXED.search(message) and len({it.kind for it in named}) > 1:
        yield "it mixes values of different types"
    if known.member.name.rpartition(".")[2] in BINARY and not known.recorded:
        yield "no test uses this operator"
    for place in named:
        site = place.site
        is_varied = site.is_open or len(site.kinds) > 1
        is_hinted = any(it is not Any for it in site.members) and len(site.members) == 1
        if (is_varied and not is_hinted) or (place.value is None and site.default is not None):
            yield f"{site.root.name} may not take a value of type {place.kind.__name__} here"
    if any(it.site.is_unknown for it in places):
        yield "neither tests nor hints show which types the call takes"


def _of_type(place: Place, error: BaseException) -> str:
    _, value, kind, site = place
    name = site.root.name
    if site.takes(kind, value) or site.is_open or _is_related(place):
        return ""
    if not site.is_unknown:
        is_wrong = isinstance(error, _MISTAKES) or any(it is not Any for it in site.members)
        return REJECTED if is_wrong else f"no test passes a {kind.__name__} in {name}"
    if kind not in site.probed:
        return (
            REJECTED
            if isinstance(error, _MISTAKES)
            else f"no call with a {kind.__name__} in {name} has returned"
        )
    if site.is_main and site.probed[0] is kind and kind in (str, bytes, File):
        return ""
    return f"neither tests nor hints show what {name} takes"


def _is_related(place: Place) -> bool:
    """Return whether a value's type is so close to a recorded one that callers would swap them."""
    sequences = (list, tuple, range)
    return place.kind in sequences and any(it in sequences for it in place.site.kinds)


def _of_value(place: Place, error: BaseException) -> str:
    _, value, kind, site = place
    name = site.root.name
    if kind in (int, float) and not tag_of(value):
        return _of_number(place)
    if type(value) is str:
        return _of_text(place)
    if tag_of(value) == REF and kind in (list, tuple, dict, set) and not site.knows_results:
        return f"no test passes the result of another call in {name}"
    if tag_of(value) == MAKE and not site.knows(value):
        return _of_object(place)
    if tag_of(value) == DICT and site.kinds[dict] >= USUAL:
        always = (key for key, count in site.keys.items() if count == site.kinds[dict])
        if lacking := next((it for it in always if it not in value[1::2]), None):
            return f"every test has the key {lacking!r} in {name}"
    if is_container(value) and site.kinds:
        size, is_record = length(value) or 0, site.shortest == site.longest
        is_record &= site.parent is not None or kind is tuple
        if is_record and size != site.longest and site.kinds.total() > 1:
            return (
                REJECTED
                if "unpack" in _message(error)
                else f"every test has {site.longest} items there in {name}"
            )
        if (
            not size
            and site.shortest
            and (site.parent or site.default is not EMPTY)
            and not site.is_open
            and not site.is_main
        ):
            return f"no test has an empty {kind.__name__} in {name}"
    is_none = value is None and types.NoneType not in (
        *site.kinds,
        *site.members,
        type(site.default),
    )
    return f"no test passes None in {name}" if is_none else ""


def _of_number(place: Place) -> str:
    value, site = place.value, place.site
    name = site.root.name
    if type(value) is float and not math.isfinite(value):
        return "" if site.has_odd else f"it needs {value} in {name}"
    if site.lowest <= value <= site.highest or site.knows(value):
        return ""
    largest = max(HUGE, 1000 * site.highest) if site.highest > -math.inf else HUGE
    if abs(value) > largest or 0 < abs(value) < 1e-30:
        return f"it needs an extreme number in {name}"
    is_index = bool(_INDEX.fullmatch(name)) or site.is_open
    if value < 0 <= site.lowest and not is_index:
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
    if maker == "decimal:Decimal" and parts and _NOT_FINITE.fullmatch(str(parts[0])):
        return f"it needs {parts[0]} in {name}"
    is_extreme = any(type(it) in (int, float) and not abs(it) < HUGE for it in parts)
    return f"it needs an extreme number in {name}" if is_extreme else ""
