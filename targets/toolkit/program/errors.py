"""Distinguishes the errors with which a program rejects its input on purpose from its bugs.

The glue only reports facts. The rule follows `pyfunction.rejections`, the one for Python.
"""

from __future__ import annotations

import functools
import pathlib
import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.toolkit.program.outcomes import UNNAMED, InputError
from fuzzfarm.targets.toolkit.program.wire import ErrorReport, Origin
from fuzzfarm.targets.toolkit.servers import stack_traces
from fuzzfarm.targets.toolkit.servers.stack_traces import Call

_OF_ENGINE: Final = frozenset(
    ("TypeError", "RangeError", "ReferenceError", "SyntaxError", "URIError", "RuntimeError")
)
"""The classes with which JavaScript and WebAssembly report a mistake of the code."""
_DEFECT: Final = "AssertionError"
_WITHOUT_MEANING: Final = re.compile(r"(?:errors|fmt|alloc)\..*|str")
"""The types in which Go and Rust keep a plain message, or any other error."""
_PACKAGE: Final = re.compile(r".*/node_modules/(?:@[^/]+/)?[^/]+/")


class ErrorRules(NamedTuple):
    """The settings of one subject that decide about its errors."""

    allow: Sequence[str] = ()
    only_allow: Sequence[str] = ()
    glue_files: tuple[str, ...] = ()

    def is_allowed(self, report: ErrorReport) -> bool:
        """Return whether the settings name the class of an error, or one of its ancestors."""
        endings = tuple(f".{name}" for name in (*self.allow, *self.only_allow))
        return any(f".{_dotted(name)}".endswith(endings) for name in report.classes)

    def is_rejection(self, report: ErrorReport) -> bool:
        """Return whether an error is a deliberate answer to the input."""
        if self.is_allowed(report):
            return True
        if self.only_allow or report.origin in (Origin.LATE, Origin.PENDING):
            return False
        if report.origin is Origin.RETURNED or not report.classes:
            return True
        if _DEFECT in report.classes:
            return False
        calls = stack_traces.node_calls(report.stack)
        if report.classes[0] not in _OF_ENGINE:
            # Node.js has subclasses for wrong arguments. Its plain errors, such as that for a
            # missing file, are the usual way to pass a failure on.
            is_of_node = bool(calls) and calls[0].file.startswith("node:")
            return not is_of_node or _OF_ENGINE.isdisjoint(report.classes)
        if report.origin is Origin.MADE:
            return self._is_passed_on(report.classes[0], calls)
        # This is the documented way in which that parser rejects its input.
        is_of_json = bool(calls) and calls[0].function == "JSON.parse"
        return is_of_json and report.classes[0] == "SyntaxError"

    def _is_passed_on(self, kind: str, calls: Sequence[Call]) -> bool:
        """Return whether the package under test has made an error, or makes that kind itself.

        Otherwise it has given a dependency a wrong argument.
        """
        files = [call.file for call in calls if not call.is_runtime]
        files = [file for file in files if file not in self.glue_files]
        if not files or _package_of(files[0]) == _package_of(files[-1]):
            return True
        callers = (file for file in files if _package_of(file) == _package_of(files[-1]))
        return any(f"{kind}(" in _source_of(file) for file in callers)


def name_of(report: ErrorReport) -> str:
    """Return the name of an error's class without its module, or "" if that has no meaning."""
    names = (_dotted(name) for name in report.classes)
    telling = (name for name in names if not _WITHOUT_MEANING.fullmatch(name))
    return next(telling, "").rpartition(".")[2]


@functools.cache
def rejection_class(name: str) -> type[InputError]:
    """Return the exception for a class of a program's errors. Findings show its name."""
    # The scripts of findings import it by its qualified name.
    members = {"__qualname__": InputError.__qualname__, "__module__": InputError.__module__}
    return type(name or UNNAMED, (InputError,), members)


def _dotted(name: str) -> str:
    """Return the name of a type in the form that the settings use.

    >>> _dotted("*url.Error"), _dotted("keel::Error<&str>"), _dotted("&str")
    ('url.Error', 'keel.Error', 'str')
    """
    return re.split(r"[<\[]", name.lstrip("*&"))[0].replace("::", ".")


def _package_of(file: str) -> str:
    found = _PACKAGE.match(file)
    return found[0] if found else ""


@functools.cache
def _source_of(file: str) -> str:
    path = pathlib.Path(file)
    return path.read_text(encoding="utf-8", errors="replace") if path.is_file() else ""
