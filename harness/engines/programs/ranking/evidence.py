"""Finds the positive evidence without which a package run calls no bug likely."""

from __future__ import annotations

import io
import re
import sys
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge, KnownCallable, Place
from fuzzfarm.harness.engines.programs.model.learning import Learned
from fuzzfarm.harness.engines.programs.model.sites import EMPTY, File
from fuzzfarm.harness.engines.programs.ranking.call_doubts import of_callable
from fuzzfarm.harness.engines.programs.ranking.error_doubts import names_argument
from fuzzfarm.harness.engines.programs.ranking.failed import FailedStep
from fuzzfarm.harness.engines.programs.ranking.value_doubts import SMALL
from fuzzfarm.harness.engines.programs.rules import Reason, Rule
from fuzzfarm.targets.frontends.pyfunction import rejections
from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    CALL,
    FILE,
    MAKE,
    REF,
    Program,
    encoded,
    tag_of,
)
from fuzzfarm.targets.toolkit.oracles import Hang

SMALL_BYTES: Final = 1000
"""The size of a program up to which even a quadratic algorithm ends well within the time limit."""
SHALLOW_BYTES: Final = 100
"""The size of a text that is too short to reach Python's recursion limit by nesting."""
_BROKEN: Final = (NameError, SystemError)
_INTERNAL: Final = (
    IndexError,
    KeyError,
    AttributeError,
    TypeError,
    AssertionError,
    StopIteration,
    OverflowError,
    ZeroDivisionError,
    RecursionError,
    *_BROKEN,
)
"""The errors that no caller expects from a reader, unlike ValueError."""
_INPUTS: Final = (str, bytes, bytearray, memoryview, io.StringIO, io.BytesIO, File)
_READER: Final = re.compile(r"(?i)pars|load|read|decod|from|compile|tokeni|unpack|deserial|feed")
_NO_FORMAT: Final = re.compile(
    r"^(to|as)|from|dumps?|loads?|(un)?parse|read|write|(en|de)code|(de)?seriali[sz]e|(un)?packb?|"
    r"render|format|export|str(ing(ify)?)?|text|bytes"
)
_PRINTING: Final = ("__repr__", "__str__", "__format__")
_ROUND_TRIPS: Final = (*properties.OF_WRITERS, properties.INVERSE, properties.REREAD)


def of_call(failed: FailedStep, knowledge: Knowledge) -> Reason | None:
    """Return the evidence that the error of a call is a bug."""
    if _is_reader_error(failed, knowledge):
        name = properties.short(failed.step.name)
        return Rule.READER_ERROR.reason(error=type(failed.error).__name__, name=name)
    if failed.step.attribute in _PRINTING and not isinstance(failed.error, Hang | MemoryError):
        return Rule.FAILING_REPR.reason()
    return of_error(failed.program, failed.places, failed.error)


def of_error(program: Program, places: Sequence[Place], error: BaseException) -> Reason | None:
    """Return the evidence that the class of an error is, wherever it occurs."""
    if isinstance(error, _BROKEN) and not _is_in_given_code(error):
        return Rule.BROKEN_CODE.reason(error=type(error).__name__)
    if not isinstance(error, Hang | MemoryError) or any(map(_asks_for_work, places)):
        return None
    if len(encoded(program.steps)) <= SMALL_BYTES:
        return Rule.SMALL_HANG.reason()
    return None


def _is_in_given_code(error: BaseException) -> bool:
    """Return whether a name is missing in code that no module has, such as an evaluated input."""
    if not isinstance(error, NameError):
        return False
    frame = rejections.innermost(error).tb_frame
    module = sys.modules.get(str(frame.f_globals.get("__name__")))
    is_of_module = getattr(module, "__dict__", None) is frame.f_globals
    return not is_of_module or frame.f_code.co_filename.startswith("<")


def _asks_for_work(place: Place) -> bool:
    """Return whether a number is a size, such as a depth, or an option that may lift a limit."""
    _, value, _, site = place
    if type(value) not in (int, float):
        return False
    if type(site.default) in (int, float) and value == site.default:
        return False
    is_option = site.default is not EMPTY and not site.is_main
    return is_option or (site.is_size and abs(value) > SMALL)


def of_property(
    program: Program, places: Sequence[Place], learned: Learned, *, is_unreadable: bool
) -> Reason | None:
    """Return the evidence that a property is promised.

    `is_unreadable` means that one of its own steps has raised an error.
    """
    prop = learned.candidate.prop
    if learned.candidate.is_protocol:
        # The purpose of a container's option is often to differ from the standard one.
        has_options = any(step.kind == CALL and step.keywords for step in program.steps)
        if has_options and prop.kind not in properties.OF_DATA_MODEL:
            return None
        return Rule.DATA_MODEL.reason()
    if prop.kind not in _ROUND_TRIPS or not learned.candidate.is_meant:
        return None
    subject, *partners = map(properties.short, (prop.subject, *prop.partners))
    if prop.kind not in properties.OF_WRITERS:
        return Rule.ROUND_TRIP.reason(first=subject, second=partners[0])
    writer, reader = partners[:2]
    if reader == subject:  # a constructor that takes an object's text need not restore all of it
        is_pair = is_unreadable and not _format_in(writer, subject)
    else:
        has_one_format = _format_in(writer, subject) == _format_in(reader, subject)
        is_pair = has_one_format and bool(_READER.search(reader))
    if not is_pair or _has_new_format(program, places, writer):
        return None
    return Rule.ROUND_TRIP.reason(first=writer, second=reader)


def _format_in(name: str, class_name: str) -> str:
    """Return the format that a writer or reader names, such as `json`, or "" for the usual one."""
    attribute = name.rpartition(".")[2].lower().replace("_", "")
    return _NO_FORMAT.sub("", attribute.replace(class_name.lower(), ""))


def _has_new_format(program: Program, places: Sequence[Place], writer: str) -> bool:
    """Return whether a writer gets a new argument, which may ask it to leave something out."""
    last = len(program.steps) - 1
    if properties.short(program.steps[last].name) != writer:
        return False
    return any(place.path[:-1] == (last,) and not _is_recorded(place) for place in places)


def _is_reader_error(failed: FailedStep, knowledge: Knowledge) -> bool:
    changed = changed_input(failed.places)
    if changed is None or not _is_internal(failed, changed):
        return False
    steps = failed.program.steps
    if not all(_is_for_users(knowledge.of(step), knowledge) for step in steps):
        return False
    is_named = bool(_READER.search(failed.step.attribute))
    if not changed.site.takes(changed.kind, changed.value):
        # Without tests and hints, many functions happen to work with a text for a list.
        return is_named and changed.site.is_unknown and changed.kind in changed.site.probed
    return is_named or len(steps) == 1


def changed_input(places: Sequence[Place]) -> Place | None:
    """Return a call's text, bytes or file, if all other arguments are those of the tests."""
    arguments = [place for place in places if len(place.path) == 2]
    changed = [place for place in arguments if not _is_recorded(place)]
    if len(changed) != 1:
        return None
    _, value, kind, site = changed[0]
    is_path = tag_of(value) == MAKE and tag_of(value[-1]) == FILE
    if site.is_main and tag_of(value) != REF and (kind in _INPUTS or is_path):
        return changed[0]
    return None


def _is_recorded(place: Place) -> bool:
    _, value, kind, site = place
    if tag_of(value) == REF:
        return kind in site.kinds
    usual = (*site.values, site.default)
    return any(type(other) is type(value) and other == value for other in usual)


def _is_internal(failed: FailedStep, changed: Place) -> bool:
    """Return whether an error is an accident, and not a common way to reject input."""
    error = failed.error
    if isinstance(error, KeyError):  # a lookup answers an unknown name in this way
        return not names_argument(failed) or bool(_READER.search(failed.step.attribute))
    if isinstance(error, AssertionError):
        return failed.depth > 1 or not failed.message
    if isinstance(error, RecursionError):
        return len(encoded(changed.value)) <= SHALLOW_BYTES
    if _is_in_given_code(error):
        return False
    # A generator turns a StopIteration into a RuntimeError.
    return isinstance(error, _INTERNAL) or isinstance(error.__cause__, StopIteration)


def _is_for_users(known: KnownCallable, knowledge: Knowledge) -> bool:
    if known.signature.is_tested or (known.member.is_exported and known.member.kind == CALL):
        return True
    return of_callable(known, knowledge, is_offered=False) is None
