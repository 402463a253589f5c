"""Finds the errors with which Python code usually answers a caller's mistake."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.programs.model.knowledge import KnownCallable, Place
from fuzzfarm.harness.engines.programs.ranking.ranks import MISTAKES, REJECTED, message_of
from fuzzfarm.harness.engines.programs.ranking.value_doubts import is_new_text
from fuzzfarm.targets.frontends.pyfunction import rejections
from fuzzfarm.targets.frontends.pyfunction.programs.program import DICT, NAME, Step, tag_of

DEEP: Final = 3
"""The number of the package's functions on the stack from which on a failure is deep."""
_ENVIRONMENT: Final = (OSError, EOFError, ImportError, SystemExit)
_MISCALLED: Final = re.compile(r"required \S+ argument|expected at most|takes .* argument")
_KEYWORD: Final = re.compile(r"multiple values|given by name|unexpected keyword argument '(\w*)'")
_MIXED: Final = re.compile(r"not supported between|unsupported operand|can only concatenate")
_POSITION: Final = re.compile(r"[in]|(\w+_)?(index|idx|pos|position|offset)")
_OF_NUMBER: Final = re.compile(r"(day|year \S+) is out of range|must be (in|either)|negative shift")
_COMPLAINT: Final = re.compile(
    r"offset-naive|unhashable type|date value out of range|empty (sequence|iterable)|zip\(\)|"
    r"sequence element|for islice|not deep enough|embedded null|iterable argument is empty|"
    r"abstract class|cannot use a \w+ pattern"
)
"""The messages with which Python itself points out an unsuitable argument."""


class Failed(NamedTuple):
    """The facts about a call that has raised an error."""

    known: KnownCallable
    error: BaseException
    places: Sequence[Place]
    """The values in the whole program."""
    depth: int
    """The number of the package's functions that the error has passed."""
    step: Step


def of_error(failed: Failed) -> Iterator[str]:
    """Yield the doubts that the class, the message and the origin of an error raise."""
    known, error, places, *_ = failed
    kind, message = type(error).__name__, message_of(error)
    is_expected = any(it.__name__ in known.expected for it in type(error).__mro__[:-3])
    if is_expected or isinstance(error, _ENVIRONMENT) or "closed file" in message:
        yield REJECTED
    if isinstance(error, BaseExceptionGroup) and rejections.is_raise(rejections.innermost(error)):
        yield REJECTED
    has_number = any(it.kind is int for it in places)
    if has_number and _OF_NUMBER.search(message):
        yield "an argument is out of range"
    if (
        _COMPLAINT.search(message)
        or message == "empty separator"
        or isinstance(error, UnicodeError | SyntaxError | re.error)
    ):
        yield f"{kind} may be the expected answer to such an argument"
    home = type(error).__module__.partition(".")[0]
    if _is_raised_outside(error) or home not in ("builtins", "fuzzfarm", *rejections.TYPE_CHECKERS):
        yield f"another package rejects the input with {kind}"
    if any(tag_of(it.value) == NAME and _is_function(it) for it in places):
        yield "it passes a function, which may not suit the other arguments"
    if isinstance(error, (KeyError, *MISTAKES)):
        yield from _of_records(failed)
    yield from _of_mistake(failed) if isinstance(error, MISTAKES) else _of_kind(failed)


def _is_function(place: Place) -> bool:
    is_builtin: bool = place.value[1].startswith("builtins:")
    return is_builtin or place.kind.__name__.endswith(("function", "method"))


def _of_records(failed: Failed) -> Iterator[str]:
    """Yield a doubt about a new dictionary whose keys the failing code names.

    Such a dictionary is a record with fixed fields, and not a document that may hold anything.
    """
    frames = rejections.frames_of(failed.error)
    codes = (it.f_code for it in frames if "fuzzfarm." not in str(it.f_globals.get("__name__")))
    named = {it for code in codes for it in code.co_consts if type(it) is str}
    missing = failed.error.args[:1] if isinstance(failed.error, KeyError) else ()
    for _, value, _, site in failed.places:
        if tag_of(value) == DICT and not site.knows(value):
            keys = (it for it in (*missing, *value[1::2]) if type(it) is str)
            if not named.isdisjoint(keys):
                yield f"no test passes a dictionary with such fields in {site.root.name}"


def _of_kind(failed: Failed) -> Iterator[str]:
    known, error, places, depth, _ = failed
    kind, message = type(error).__name__, message_of(error)
    numbers = [it for it in places if it.kind is int and not tag_of(it.value)]
    if isinstance(error, RecursionError):
        yield "it needs deep nesting, or an object that contains itself"
    elif isinstance(error, AssertionError) and (depth <= 1 or message):
        yield "an assertion checks the arguments"
    elif isinstance(error, StopIteration) or type(error) is LookupError:
        yield f"{kind} may be the expected answer to such an argument"
    elif isinstance(error, IndexError) and depth < DEEP and any(map(_may_be_index, numbers)):
        yield "an argument is out of range"
    elif isinstance(error, ZeroDivisionError) and depth <= 1 and any(map(_is_zero, places)):
        yield "the call divides by its argument"
    elif isinstance(error, ValueError | KeyError):
        texts = [repr(it.value).lower() for it in places if type(it.value) is str]
        if kind in known.rejects_with and not any(map(is_new_text, places)):
            yield f"the call rejects other input with {kind}, too"
        elif any(it in message.lower() for it in texts) or any(
            str(it.value) == message for it in numbers
        ):
            yield f"{kind} names the argument, and may be the expected answer"
        elif kind == "KeyError" and depth <= DEEP and any(it.kind is dict for it in places):
            yield "a dictionary lacks a key"


def _is_zero(place: Place) -> bool:
    return place.kind is not bool and bool(place.value == 0)


def _may_be_index(place: Place) -> bool:
    site = place.site
    is_usual = site.lowest <= place.value <= site.highest
    return bool(_POSITION.fullmatch(site.name)) or (site.parent is None and not is_usual)


def _is_raised_outside(error: BaseException) -> bool:
    entry = rejections.innermost(error)
    top = str(entry.tb_frame.f_globals.get("__name__")).partition(".")[0]
    is_outside = top in sys.stdlib_module_names or "-packages/" in entry.tb_frame.f_code.co_filename
    modules = (str(it.f_globals.get("__name__")) for it in rejections.frames_of(error))
    called = next((it for it in modules if not it.startswith("fuzzfarm.")), top)
    is_own = called.partition(".")[0] == top
    is_checker = top in rejections.TYPE_CHECKERS
    return is_outside and not (is_own or is_checker) and rejections.is_raise(entry)


def _of_mistake(failed: Failed) -> Iterator[str]:
    """Yield the reasons for which a TypeError or AttributeError may be the caller's fault."""
    known, error, places, depth, _ = failed
    message, signature = message_of(error), known.signature
    named = [it for it in places if re.search(rf"\b{it.kind.__name__}\b", message)]
    if _MISCALLED.search(message) and (signature.rest or not signature.is_tested or depth < DEEP):
        yield "the call passes its arguments on, and may need others"
    if (found := _KEYWORD.search(message)) and found[1] in (None, *(it.value for it in places)):
        yield "the call passes its arguments on, and may need others"
    if (
        _MIXED.search(message)
        and len({it.kind for it in named}) > 1
        and len({it.path[0] for it in named}) > 1
    ):
        yield "it mixes values of different types"
    for _, value, kind, site in named:
        is_document = site.is_open and site.parent is not None and depth >= DEEP
        is_varied = kind not in site.kinds if is_document else site.is_open or len(site.kinds) > 1
        is_hinted = site.members == [kind] or (kind in (str, bytes) and kind in site.members)
        is_varied |= len(site.members) > 1 and value is not None
        if (is_varied and not is_hinted) or (value is None and site.default is not None):
            yield f"{site.root.name} may not take a value of type {kind.__name__} here"
    yield from _of_own_tests(failed, named)
    if any(it.site.is_unknown for it in places):
        yield "neither tests nor hints show which types the call takes"
    if isinstance(error, AttributeError) and known.member.owner and not known.recorded:
        yield "no test makes this call, which may need an object in another state"
    elif isinstance(getattr(error, "obj", None), known.member.owner or ()) and depth <= 1:
        yield "the call may need an object in another state"


def _of_own_tests(failed: Failed, named: Sequence[Place]) -> Iterator[str]:
    """Yield the doubts from the recorded calls of this very callable, and not of its relatives.

    `named` are the values whose type the error names.
    """
    known, step = failed.known, failed.step
    tested = [it.program.steps[-1] for it in known.recorded]
    shapes = {(type(it), tag_of(it)) for one in tested for _, it in one.slots()}
    for _, value, kind, site in named if tested else ():
        is_argument = any(value is it for _, it in step.slots())
        if is_argument and (type(value), tag_of(value)) not in shapes and site.members != [kind]:
            yield f"no test passes a {kind.__name__} to {known.member.name.partition(':')[2]}"
    for name in step.keywords if "NoneType" in message_of(failed.error) else ():
        alike = [{*it.keywords} for it in tested if name in it.keywords]
        if alike and (lacking := set.intersection(*alike) - {*step.keywords}):
            yield f"every test passes {min(lacking)} together with {name}"
