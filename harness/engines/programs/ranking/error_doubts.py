"""Finds the errors with which Python code usually answers an unsuitable value."""

from __future__ import annotations

import contextlib
import re
import sys
import types
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.engines.programs.model.knowledge import Place
from fuzzfarm.harness.engines.programs.model.sites import model_of
from fuzzfarm.harness.engines.programs.ranking.failed import DEEP, FailedStep
from fuzzfarm.harness.engines.programs.ranking.value_doubts import about, is_new_text
from fuzzfarm.harness.engines.programs.rules import MISTAKES, Reason, Rule
from fuzzfarm.targets.frontends.pyfunction import rejections
from fuzzfarm.targets.frontends.pyfunction.programs.program import DICT, METHOD, NAME, tag_of
from fuzzfarm.targets.frontends.pyfunction.programs.running import Runner

_ENVIRONMENT: Final = (OSError, EOFError, ImportError, SystemExit)
_POSITION: Final = re.compile(r"[in]|(\w+_)?(index|idx|pos|position|offset)")
_OF_NUMBER: Final = re.compile(r"(day|year \S+) is out of range|must be (in|either)|negative shift")
_COMPLAINT: Final = re.compile(
    r"offset-naive|unhashable type|date value out of range|empty (sequence|iterable)|zip\(\)|"
    r"sequence element|for islice|not deep enough|embedded null|iterable argument is empty|"
    r"abstract class|cannot use a \w+ pattern|^empty separator$"
)
"""The messages with which Python itself points out an unsuitable argument."""


def of_error(failed: FailedStep) -> Iterator[Reason]:
    """Yield the doubts that the class, the message and the origin of an error raise."""
    error, name = failed.error, type(failed.error).__name__
    if _is_expected(failed):
        yield Rule.EXPECTED_ERROR.reason()
    if isinstance(error, _ENVIRONMENT) or "closed file" in failed.message:
        yield Rule.ENVIRONMENT.reason()
    _, is_unknown, encoding = failed.message.partition("unknown encoding: ")
    if is_unknown and any(place.value == encoding for place in failed.places):
        # An older version that ignored this argument has not shown it to be valid.
        yield Rule.INVALID_ARGUMENT.reason()
    if _is_usual_answer(failed):
        yield Rule.USUAL_ANSWER.reason(error=name)
    if _is_out_of_range(failed):
        yield Rule.OUT_OF_RANGE.reason()
    if _is_from_other_package(error):
        yield Rule.OTHER_PACKAGE.reason(error=name)
    if any(map(_is_function, failed.places)):
        yield Rule.CALLBACK.reason()
    if isinstance(error, (KeyError, *MISTAKES)):
        yield from _of_dictionaries(failed)
    if isinstance(error, RecursionError):
        yield Rule.DEEP_NESTING.reason()
    if isinstance(error, AssertionError) and (failed.depth <= 1 or failed.message):
        yield Rule.ASSERTED.reason()


def _is_expected(failed: FailedStep) -> bool:
    error = failed.error
    if isinstance(error, BaseExceptionGroup) and rejections.is_raise(rejections.innermost(error)):
        return True
    # A test that expects `Exception` shows nothing about a particular error.
    classes = set(type(error).__mro__) - {Exception, BaseException, object}
    return isinstance(error, Exception) and any(
        kind.__name__ in failed.known.expected for kind in classes
    )


def _is_function(place: Place) -> bool:
    if tag_of(place.value) != NAME:
        return False
    is_builtin: bool = place.value[1].startswith("builtins:")
    return is_builtin or place.kind.__name__.endswith(("function", "method"))


def _is_out_of_range(failed: FailedStep) -> bool:
    places = failed.places
    if _OF_NUMBER.search(failed.message) and any(place.kind is int for place in places):
        return True
    if isinstance(failed.error, IndexError) and failed.depth < DEEP:
        return any(map(_may_be_index, places))
    if isinstance(failed.error, ZeroDivisionError) and failed.depth <= 1:
        return any(place.kind is not bool and place.value == 0 for place in places)
    return False


def _may_be_index(place: Place) -> bool:
    site = place.site
    if type(place.value) is not int:
        return False
    is_usual = site.lowest <= place.value <= site.highest
    return bool(_POSITION.fullmatch(site.name)) or (site.parent is None and not is_usual)


def _is_usual_answer(failed: FailedStep) -> bool:
    error = failed.error
    if isinstance(error, UnicodeError | SyntaxError | re.error | StopIteration):
        return True
    if type(error) is LookupError or _COMPLAINT.search(failed.message):
        return True
    if not isinstance(error, ValueError | KeyError):
        return False
    is_usual_class = type(error).__name__ in failed.known.rejects_with
    if is_usual_class and not any(map(is_new_text, failed.places)):
        return True
    return names_argument(failed)


def names_argument(failed: FailedStep) -> bool:
    """Return whether the message quotes a whole text of the program, or is one of its numbers."""
    message = failed.message.lower()
    for _, value, _, _ in failed.places:
        if type(value) is str and repr(value).lower() in message:
            return True
        if type(value) is int and str(value) == message:
            return True
    return False


def _of_dictionaries(failed: FailedStep) -> Iterator[Reason]:
    """Yield a doubt about each dictionary that seems to be a record with the wrong fields.

    If the failing code names its keys, it is no document that may hold anything.
    """
    named: set[str] = set()
    for frame in rejections.frames_of(failed.error):
        if "fuzzfarm." not in str(frame.f_globals.get("__name__")):
            named.update(text for text in frame.f_code.co_consts if type(text) is str)
    lacks_key = isinstance(failed.error, KeyError)
    for place in failed.places:
        if place.kind is dict and lacks_key and failed.depth <= DEEP:
            yield about(Rule.NEW_SHAPE, place)
        elif tag_of(place.value) == DICT and not place.site.knows(place.value):
            keys = place.value[1::2]
            if lacks_key:
                keys += failed.error.args[:1]
            if any(type(key) is str and key in named for key in keys):
                yield about(Rule.NEW_SHAPE, place)


def _is_from_other_package(error: BaseException) -> bool:
    """Return whether a dependency defines the error's class, or raises the error on purpose."""
    definer = type(error).__module__.partition(".")[0]
    if definer not in ("builtins", "fuzzfarm", *rejections.TYPE_CHECKERS):
        return True
    entry = rejections.innermost(error)
    raiser = _package_of(entry.tb_frame)
    packages = map(_package_of, rejections.frames_of(error))
    called = next((package for package in packages if package != "fuzzfarm"), raiser)
    if raiser == called or raiser in rejections.TYPE_CHECKERS:
        return False
    is_installed = "-packages/" in entry.tb_frame.f_code.co_filename
    return (is_installed or raiser in sys.stdlib_module_names) and rejections.is_raise(entry)


def _package_of(frame: types.FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def is_shared(runner: Runner, error: BaseException) -> bool:
    """Return whether the standard container fails as the runner's latest step has."""
    step = runner.steps[len(runner.results)]
    if step.kind != METHOD:
        return False
    with contextlib.suppress(Exception):  # the object may be in any state
        receiver, *others = (
            runner.builder.build(value, runner.results) for value in step.arguments
        )
        if model := model_of(type(receiver)):
            method = getattr(model(receiver), step.attribute)
            try:
                method(*others)
            except type(error):
                return True
    return False
