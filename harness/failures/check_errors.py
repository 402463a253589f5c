"""Recognizes the exceptions that are certainly bugs of a built-in check, and not of its subject.

The absence of the subject's frames proves nothing: a C extension has none, and a wrong result of
the subject may fail in the check's next line. Each rule therefore needs positive evidence, and any
other exception stays a crash of the subject, and so do a check's hangs and its lack of memory.
"""

from __future__ import annotations

import collections
import dis
import functools
import inspect
import itertools
import re
import struct
from collections.abc import Iterator, Sequence
from types import FrameType, TracebackType
from typing import Final, Literal, NamedTuple

from fuzzfarm.harness.failures.failure import from_exception
from fuzzfarm.harness.failures.ownership import is_standard

LEAST_RECURSION: Final = 50
"""The number of a check's frames from which they can be a recursion."""
SHOWN_CALLS: Final = 4
_CHECK: Final = re.compile(r"fuzzfarm\.targets\.(?!frontends\.|\w+\.libraries\.|(.*\.)?tests\.)")
_RUNNER: Final = re.compile(
    r"(fuzzfarm\.(harness|targets\.support\.libraries)\.(?!(.*\.)?tests\.)|hypothesis|__main__$)"
)
_REFERENCE: Final = re.compile(r"\.reference(\.|$)")
_WITHOUT_SUBJECT: Final = re.compile(r"fuzzfarm\.targets\.\w+\.(checks|inputs|reference)(\.|$)")
"""The packages of a target that can reach the subject only through an argument."""
_OF_VALUES: Final = (LookupError, ValueError, ArithmeticError, struct.error)
"""The errors that an unforeseen value causes. A result of the wrong type causes others."""
_OF_PROGRAMMING: Final = (
    AssertionError, AttributeError, IndexError, KeyError, NameError, SyntaxError, TypeError,
    UnboundLocalError,
)  # fmt: skip
_CALLS_SUBJECT: Final = re.compile(r"\.(callee|reference|tests)(\.|$)")
SCRIPT_FILE: Final = "<finding>"
"""The file name under which the calls of a finding are run."""
_CONVERSION: Final = re.compile(r"(int|str|repr)\([^()]*\)")
_MAY_RUN_SUBJECT: Final = ("CALL", "PRECALL", "FOR_ITER", "SEND", "RAISE", "RERAISE")
"""The beginnings of the names of the instructions that may pass on a C extension's error."""

_Owner = Literal["check", "runner", "other"]


class CheckError(NamedTuple):
    """The description of a check's own exception, without any part of the input."""

    name: str
    """The type and the function, which are the same for all occurrences."""
    detail: str


def check_error(error: BaseException, own: tuple[str, ...]) -> CheckError | None:
    """Describe an exception if a built-in check is to blame for it, and otherwise return None.

    `own` has the prefixes of the subject's modules.
    """
    if not isinstance(error, (RecursionError, NameError, *_OF_VALUES)):
        return None
    entries = list(_entries(error))
    before_subject = itertools.takewhile(lambda it: _owner(it, own) != "other", entries)
    calls = [entry for entry in before_subject if _owner(entry, own) == "check"]
    if not calls:
        return None
    # The limit may be reached in any small function that the recursion calls, also the subject's.
    is_deep = len(calls) >= max(LEAST_RECURSION, len(entries) // 3)
    if isinstance(error, RecursionError) and is_deep and _subject_is_shallow(entries, own):
        return _described(error, calls, _recurring(calls))
    if calls[-1] is entries[-1] and _is_of_last_call(error, calls):
        return _described(error, calls, calls[-1])
    return None


def own_error(error: BaseException) -> CheckError | None:
    """Describe a programming error that has not passed through any call to the code under test.

    This is for the work around a check, such as samples and explanations. The user's compiled
    code has no frames, but every call to it has the frame of `callee.applied`.
    """
    if type(error) not in _OF_PROGRAMMING:
        return None
    entries = [*_entries(error)]
    calls = [entry for entry in entries if _module(entry).startswith("fuzzfarm.")]
    if not calls or any(_may_be_of_subject(entry) for entry in entries):
        return None
    # The standard library raises for a wrong name in the settings, but not for a wrong script.
    if calls[-1] is not entries[-1] and type(error) not in (NameError, SyntaxError):
        return None
    return _described(error, calls, calls[-1])


def _may_be_of_subject(entry: TracebackType) -> bool:
    module = _module(entry)
    if module.startswith("fuzzfarm."):
        return _CALLS_SUBJECT.search(module) is not None
    file = entry.tb_frame.f_code.co_filename
    return file != SCRIPT_FILE and not is_standard(module, file)


def _subject_is_shallow(entries: Sequence[TracebackType], own: tuple[str, ...]) -> bool:
    from_subject = itertools.dropwhile(lambda it: _owner(it, own) != "other", entries)
    return sum(1 for _ in from_subject) <= len(entries) // 10


def _is_of_last_call(error: BaseException, calls: Sequence[TracebackType]) -> bool:
    """Return whether the innermost frame, which is a check's, has caused the error itself."""
    instruction = _instruction(calls[-1])
    if isinstance(error, NameError):
        return instruction.startswith("LOAD_") and "ATTR" not in instruction
    if isinstance(error, RecursionError) or "integer string conversion" in str(error.args[:1]):
        # The check has compared, printed or converted a value that is too large for Python.
        if not instruction.startswith(_MAY_RUN_SUBJECT):
            return True
        return bool(_CONVERSION.fullmatch(from_exception(error).frames[-1].statement))
    if instruction.startswith(("RAISE", "RERAISE")):  # an oracle rejects the subject's output
        return False
    apart = itertools.takewhile(lambda it: _WITHOUT_SUBJECT.match(_module(it)), reversed(calls))
    return any(_takes_only_text(entry.tb_frame) for entry in apart)


def _takes_only_text(frame: FrameType) -> bool:
    """Return whether a function got text or bytes, and nothing that could lead to the subject."""
    names, rest, keywords, values = inspect.getargvalues(frame)
    if rest or keywords or frame.f_code.co_freevars:
        return False
    types = {type(values.get(name)) for name in names}
    return bool(types & {str, bytes}) and types <= {str, bytes, int, bool}


def _recurring(calls: Sequence[TracebackType]) -> TracebackType:
    """Return the first call of the function that has the most frames."""
    counts = collections.Counter(map(_function, calls))
    return max(calls, key=lambda entry: counts[_function(entry)])


def _described(
    error: BaseException, calls: Sequence[TracebackType], blamed: TracebackType
) -> CheckError:
    lines = [*dict.fromkeys(f"{_function(it)}:{it.tb_lineno}" for it in reversed(calls))]
    stack = " < ".join(line.removeprefix("fuzzfarm.targets.") for line in lines[:SHOWN_CALLS])
    return CheckError(
        f"{type(error).__name__} in {_function(blamed)}",
        f"this is a bug in fuzzfarm, not in the code under test; please report it ({stack})",
    )


def _entries(error: BaseException) -> Iterator[TracebackType]:
    entry = error.__traceback__
    while entry is not None:
        yield entry
        entry = entry.tb_next


def _instruction(entry: TracebackType) -> str:
    """Return the name of the instruction that failed. Its offset may be that of a cache entry."""
    instructions = dis.get_instructions(entry.tb_frame.f_code)
    return [it.opname for it in instructions if it.offset <= max(entry.tb_lasti, 0)][-1]


def _module(entry: TracebackType) -> str:
    return str(entry.tb_frame.f_globals.get("__name__"))


def _function(entry: TracebackType) -> str:
    return f"{_module(entry)}.{entry.tb_frame.f_code.co_qualname}"


def _owner(entry: TracebackType, own: tuple[str, ...]) -> _Owner:
    return _owner_of(_module(entry), entry.tb_frame.f_code.co_filename, own)


@functools.lru_cache(maxsize=1024)
def _owner_of(module: str, file: str, own: tuple[str, ...]) -> _Owner:
    if f"{module}.".startswith(tuple(f"{prefix}." for prefix in own)):
        return "other"
    if _CHECK.match(module):
        # If a reference is the subject, `own` need not list all its modules.
        is_subject = _REFERENCE.search(module) and any(map(_CHECK.match, own))
        return "other" if is_subject else "check"
    return "runner" if _RUNNER.match(module) or is_standard(module, file) else "other"
