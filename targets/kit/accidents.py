"""Decides whether an exception on a sample shows a bug, or only that a call did not fit."""

from __future__ import annotations

import dis
import re
import traceback
from typing import Final

from fuzzfarm.targets.frontends.pyfunction import rejections
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.calls import Call, Ending
from fuzzfarm.targets.toolkit.program.outcomes import ProgramCrash

_UNRELATED_TO_ARGUMENTS: Final = re.compile(r"NoneType|positional argument|keyword argument")
"""The messages of a TypeError that another type of argument would not have prevented."""
_PLAIN_TYPES: Final = re.compile(r"\b(?:str|bytes|int|float|list|dict|set|tuple)\b")


def is_inside(code: Code, error: BaseException) -> bool:
    """Return whether an exception has passed through the user's code."""
    if isinstance(error, ProgramCrash):
        return True
    frames = traceback.walk_tb(error.__traceback__)
    return any(code.is_own(frame.f_globals.get("__name__")) for frame, _ in frames)


def is_of_module(error: Exception, module: str) -> bool:
    """Return whether a module's code is to blame for a failed import, and not its surroundings."""
    if isinstance(error, SyntaxError):
        return True
    if isinstance(error, FarmError | OSError):
        return False
    package = module.partition(".")[0]
    if isinstance(error, ModuleNotFoundError) and not str(error.name).startswith(f"{package}."):
        return False
    frames = traceback.walk_tb(error.__traceback__)
    return any(frame.f_code.co_name == "<module>" for frame, _ in frames)


def is_accident(code: Code, call: Call) -> bool:
    """Return whether a call has raised an exception that its types of arguments do not explain."""
    error = call.value
    if call.ending is not Ending.EXCEPTION or not isinstance(error, Exception):
        return False
    if isinstance(error, ProgramCrash):  # a program gets only arguments of the right types
        return True
    # The surroundings cause these: a missing package or file, or a connection that was blocked.
    if isinstance(error, ImportError | OSError) or not is_inside(code, error):
        return False
    if (fits := _fits_hints(code, call)) is not None:
        return fits
    if isinstance(error, AttributeError):
        # An attribute that a plain argument lacks shows only that the code wants another type.
        return error.obj is None or code.is_own(type(error.obj).__module__)
    if isinstance(error, TypeError):
        return _UNRELATED_TO_ARGUMENTS.search(str(error)) is not None
    return not isinstance(error, AssertionError)  # an assertion may check the type of an argument


def is_accident_of_guess(code: Code, call: Call) -> bool:
    """Return whether a call has raised by accident, even if its method has another meaning.

    A method `pop(queue)` may raise IndexError for a key. No argument explains a NameError.
    """
    error = call.value
    if isinstance(error, NotImplementedError) or not is_accident(code, call):
        return False
    if isinstance(error, TypeError):  # a decorator may hide that the method needs more arguments
        return not call.arguments and not _is_in_forwarding(error)
    is_unrelated = isinstance(error, NameError | ZeroDivisionError | RuntimeError)
    if isinstance(error, AttributeError):
        is_unrelated = error.obj is not None and code.is_own(type(error.obj).__module__)
    return is_unrelated or not (call.arguments or call.keywords)


def _is_in_forwarding(error: Exception) -> bool:
    """Return whether an error comes from a call with `*arguments`, which did not fit its callee."""
    entry = rejections.innermost(error)
    return dis.opname[entry.tb_frame.f_code.co_code[entry.tb_lasti]] == "CALL_FUNCTION_EX"


def _fits_hints(code: Code, call: Call) -> bool | None:
    """Return whether the only argument of a call has its hinted type, or None if that is open."""
    hints = code.hints_of_required(call.operation)
    if len(hints) != 1 or len(call.arguments) != 1:
        return None
    outermost = hints[0].partition("[")[0]
    if re.search(rf"\b{type(call.arguments[0]).__name__}\b", outermost):
        return True
    if _PLAIN_TYPES.search(outermost):
        return False
    return None  # an alias or a protocol may include the argument's type
