"""Ranks a program's failure: as a likely bug, as a possible bug with a reason, or as a rejection.

The rules are listed in docs/packages.md.
"""

from __future__ import annotations

import collections.abc
import contextlib
import inspect
import math
import re
import sys
import types
from collections.abc import Callable as Function
from collections.abc import Iterator, Sequence
from typing import Any, Final

from fuzzfarm.harness.failures.failure import Hang
from fuzzfarm.harness.search.calls.knowledge import Callable, Knowledge, Place, Sample
from fuzzfarm.harness.search.calls.sites import EMPTY, LARGE, ODD, USUAL, File, is_container, length
from fuzzfarm.targets.frontends.pyfunction import rejections
from fuzzfarm.targets.frontends.pyfunction.programs.operators import BINARY
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    DICT,
    MAKE,
    METHOD,
    NAME,
    REF,
    SET,
    Program,
    Value,
    tag_of,
)
from fuzzfarm.targets.frontends.pyfunction.programs.running import Runner

REJECTED: Final = "rejected"
"""The result for a failure that is not reported."""
GUESSES: Final = ("the package ", "neither tests nor hints", "no call with")
"""The beginnings of the reasons which say that the right use of a callable is unknown."""
FAILS: Final = "fails"
HUGE, LONG = 2**31, 2000
"""The numbers that are absurd, and the length of a text that is."""
WELL_TESTED: Final = 50
"""The number of recorded calls from which on it means something that a callable has none."""
JUNK: Final = "some other text"
_PLAIN: Final = (str, int, float, bool, types.NoneType, list, dict)
_MISTAKES: Final = (TypeError, AttributeError)
_EXHAUSTION: Final = (Hang, MemoryError, OverflowError)
_MISCALLED: Final = re.compile(r"required \S+ argument|expected at most|takes .* argument")
_POSITION: Final = re.compile(r"[in]|(\w+_)?(index|idx|pos|position|offset)")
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
    return any(is_large_number(it) for _, it in program.values())


def is_large_number(value: Value) -> bool:
    """Return whether a value is a number that explains a long run."""
    return type(value) in (int, float) and not abs(value) < LARGE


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
            reasons += self._of_state(known, error)
        if self._is_package:
            reasons += filter(
                None, map(self._of_callable, map(self._knowledge.of, sample.program.steps))
            )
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
        if self._is_shared(error) or "closed file" in message:
            yield REJECTED
        yield from _of_kind(known, error, places, depth)
        if _is_raised_outside(error):
            yield f"another package rejects the input with {kind}"

    def _of_state(self, known: Callable, error: BaseException) -> Iterator[str]:
        if known.signature.is_tested or not self._is_package:
            return
        if isinstance(error, _MISTAKES) and "NoneType" in _message(error) and known.member.owner:
            yield "no test makes this call, which may need an object in another state"
        elif isinstance(error, Hang):
            yield "no test makes this call, which may be meant to run for long"

    def _of_callable(self, known: Callable) -> str:
        """Return the reason for which users may not be meant to call something, or ""."""
        member, knowledge, is_tested = known.member, self._knowledge, known.signature.is_tested
        module, _, qualname = member.name.partition(":")
        if member.function is None or qualname.endswith("__"):
            return ""
        first, _, attribute = qualname.partition(".")
        has_docstring, documented = bool(inspect.getdoc(member.function)), knowledge.documented
        if not (member.is_exported or {module, first} & documented):
            is_offered = (
                has_docstring and bool(member.owner and is_tested)
                if documented
                else has_docstring or is_tested
            )
            if not is_offered:
                return f"the package neither exports nor documents {qualname}"
        if (
            member.kind == METHOD
            and documented
            and not has_docstring
            and attribute not in documented
        ):
            others = [
                it.member.function
                for it in knowledge.of_class(member.owner or object)
                if it.member.kind == METHOD
            ]
            if (
                3 * sum(bool(it.__doc__) for it in others) > len(others)
                and model_of(member.owner or object) is None
            ):
                return f"the package does not document {qualname}"
        is_constructor = isinstance(member.function, type)
        if is_tested or knowledge.recorded < WELL_TESTED:
            return ""
        is_bare = is_constructor and not known.signature.required
        return f"no test calls {qualname}" if is_bare or not has_docstring else ""

    def of_text(
        self, program: Program, error: BaseException, answer: Function[[Program], str]
    ) -> str:
        """Return the doubt that follows from the way in which the failing call treats other text.

        `answer` runs a program. A function that accepts any text must accept this one, too.
        """
        places = self._knowledge.places(Sample(program, []))
        texts = [*filter(_is_new_text, places)]
        for path, value, *_ in texts:
            program = program.with_value(path, [*value[:-1], JUNK] if tag_of(value) else JUNK)
        rule = answer(program) if texts else ""
        if rule in (FAILS, rejections.DEPENDENCY, rejections.NATIVE):
            return "it needs malformed input, and the call checks no input itself"
        is_usual = isinstance(error, ValueError) or type(error).__module__ != "builtins"
        is_expected = rule and is_usual and "TypeCheck" not in type(error).__name__
        return (
            f"{type(error).__name__} may be the expected answer to malformed input"
            if is_expected
            else ""
        )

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


def _of_kind(
    known: Callable, error: BaseException, places: Sequence[Place], depth: int
) -> Iterator[str]:
    """Yield the reasons that depend on the class of an error from `depth` calls deep."""
    kind, message = type(error).__name__, _message(error)
    if isinstance(error, RecursionError):
        yield "it needs deep nesting, or an object that contains itself"
    elif isinstance(error, _MISTAKES):
        yield from _of_mistake(known, message, places)
    elif isinstance(error, AssertionError) and depth <= 1:
        yield "an assertion checks the arguments"
    elif isinstance(error, IndexError) and depth <= 2 and any(map(_is_index, places)):
        yield "an index is out of range"
    elif (
        isinstance(error, ZeroDivisionError) and depth <= 1 and any(it.value == 0 for it in places)
    ):
        yield "the call divides by its argument"
    elif isinstance(error, UnicodeError | SyntaxError) or type(error) in (
        LookupError,
        re.error,
    ):
        yield f"{kind} may be the expected answer to such text"
    elif isinstance(error, ValueError | KeyError):
        texts = (it.value for it in places if type(it.value) is str)
        if kind in known.rejects_with and not any(map(_is_new_text, places)):
            yield f"the call rejects other input with {kind}, too"
        elif any(repr(it).lower() in message.lower() for it in texts):
            yield f"{kind} names the argument, and may be the expected answer"
        elif kind == "KeyError" and depth <= 2 and any(it.kind is dict for it in places):
            yield "a dictionary lacks a key"


def _message(error: BaseException) -> str:
    try:
        return str(error)[:300]
    except Exception:  # the package's `__str__` may raise
        return ""


def _is_new_text(place: Place) -> bool:
    """Return whether a value is the data of a call, and no test has it."""
    is_text = place.kind in (str, bytes, File) and tag_of(place.value) != REF
    return is_text and place.site.root.is_main and not place.site.knows(place.value)


def _is_index(place: Place) -> bool:
    is_named = _POSITION.fullmatch(place.site.name)
    return place.kind is int and bool(is_named) and not place.site.lowest <= 0 == place.value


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
    if _MISCALLED.search(message) and (known.signature.rest or not known.signature.is_tested):
        yield "the call passes its arguments on, and may need others"
    if known.member.name.rpartition(".")[2] in BINARY and not known.recorded:
        yield "no test uses this operator"
    for place in named:
        site = place.site
        is_varied = place.kind not in site.kinds if site.is_open else len(site.kinds) > 1
        is_varied |= not site.kinds and not site.members
        is_hinted = any(it is not Any for it in site.members) and len(site.members) == 1
        if (is_varied and not is_hinted) or (place.value is None and site.default is not None):
            yield f"{site.root.name} may not take a value of type {place.kind.__name__} here"
    if any(it.site.is_unknown for it in places):
        yield "neither tests nor hints show which types the call takes"


def _of_type(place: Place, error: BaseException) -> str:
    _, value, kind, site = place
    name = site.root.name
    if tag_of(value) == NAME and value[1].startswith("builtins:") and not site.knows(value):
        return REJECTED  # few functions fit the purpose of a callback
    if site.takes(kind, value) or _is_related(place):
        return ""
    if site.is_open:
        return "" if kind in _PLAIN else f"no test passes a {kind.__name__} in {name}"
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
    is_untried = site.root.default is not EMPTY and not (site.root.kinds or site.root.is_main)
    if (
        is_untried
        and not site.knows(value)
        and isinstance(error, (ValueError, *_MISTAKES))
        and kind is not bool
    ):
        return f"no test sets {name}"
    if kind in (int, float) and not tag_of(value):
        return _of_number(place, error)
    if type(value) is str:
        return _of_text(place)
    if tag_of(value) == REF and kind.__module__ == "builtins":
        return f"no test passes the result of another call in {name}"
    if tag_of(value) == MAKE and not site.knows(value):
        return _of_object(place)
    if tag_of(value) == DICT and site.kinds[dict] >= (
        1 if site.is_main and len(value) == 1 else USUAL
    ):
        always = (key for key, count in site.keys.items() if count == site.kinds[dict])
        if lacking := next((it for it in always if it not in value[1::2]), None):
            return f"every test has the key {lacking!r} in {name}"
    if is_container(value) and site.kinds:
        size, is_record = length(value) or 0, site.shortest == site.longest
        is_record &= site.parent is not None or kind is tuple
        if is_record and size != site.longest and site.kinds.total() > (kind is not tuple):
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


def _of_number(place: Place, error: BaseException) -> str:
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
    if maker == "builtins:slice" and parts[2:] == [0]:
        return REJECTED
    if maker == "decimal:Decimal" and parts and _NOT_FINITE.fullmatch(str(parts[0])):
        return f"it needs {parts[0]} in {name}"
    is_extreme = any(type(it) in (int, float) and not abs(it) < HUGE for it in parts)
    return f"it needs an extreme number in {name}" if is_extreme else ""
