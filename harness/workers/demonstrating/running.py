"""Runs the session and the test of a script, so that a report shows only what really happens."""

from __future__ import annotations

import ast
import contextlib
import pathlib
import sys
import textwrap
import traceback
import types
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple, NoReturn, TypeVar

from fuzzfarm.harness.failures.check_errors import SCRIPT_FILE
from fuzzfarm.harness.failures.demonstration import RegressionTest
from fuzzfarm.harness.workers.demonstrating import sources
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit import source_lines
from fuzzfarm.targets.toolkit.outcomes import of_exception, of_result
from fuzzfarm.targets.toolkit.scripts import Step
from fuzzfarm.targets.toolkit.source_lines import LastLine, SourceLine

T = TypeVar("T")


class _Failed(BaseException):
    """The stand-in for the exception of `pytest.fail`."""


def _fail(reason: str = "") -> NoReturn:
    raise _Failed(reason)


@contextlib.contextmanager
def _raises(expected: type[Exception] | tuple[type[Exception], ...]) -> Iterator[None]:
    try:
        yield
    except expected:
        return
    _fail()


_PYTEST: Final = types.SimpleNamespace(fail=_fail, raises=_raises)
"""The part of pytest that scripts use. The real one is slow to import, and may be missing."""


@contextlib.contextmanager
def _folder() -> Iterator[pathlib.Path]:
    with temporary_folder("fuzzfarm-finding-") as parent:
        (parent / "tmp").mkdir()
        yield parent / "tmp"


class Session(NamedTuple):
    """The statements of a session with their outcomes."""

    steps: Sequence[Step]
    line: SourceLine | None
    """The line that has ended the last call into the code under test."""
    has_raised: bool
    """Whether the last statement has raised an exception."""
    executed: Mapping[tuple[str, int], str]
    """See `LastLine.executed`."""
    error: Exception | None = None
    """That exception, if the session has run."""


def session(steps: Sequence[Step], own: Sequence[str]) -> Session:
    """Run a session. `own` has the modules of the code under test."""
    namespace: dict[str, Any] = {"__name__": "__main__"}
    done = []
    error = None
    with _folder() as folder, source_lines.watching(own) as tracer:
        for step in steps:
            if step.code == sources.NEW_FOLDER:
                namespace[sources.FOLDER] = folder
                outcome = ""
            else:
                outcome, error = _outcome(step.code, namespace, tracer)
            done.append(Step(step.code, outcome.replace(str(folder), f"{{{sources.FOLDER}}}")))
    if not done[-1].outcome and _is_expression(done[-1].code):
        done[-1] = Step(done[-1].code, "None")
    return Session(done, tracer.found, error is not None, tracer.executed, error)


def folder_after(steps: Sequence[Step], look: Callable[[pathlib.Path], T]) -> T:
    """Run a session without watching its lines, and return the result of a look at its folder."""
    with _folder() as folder:
        namespace: dict[str, Any] = {"__name__": "__main__", sources.FOLDER: folder}
        for step in steps:
            if step.code != sources.NEW_FOLDER:
                with contextlib.suppress(Exception):  # the exception is the outcome
                    exec(compile(step.code, SCRIPT_FILE, "exec"), namespace)
        return look(folder)


def _is_expression(code: str) -> bool:
    statements = ast.parse(code).body
    return len(statements) == 1 and isinstance(statements[0], ast.Expr)


def _outcome(
    code: str, namespace: dict[str, Any], tracer: LastLine
) -> tuple[str, Exception | None]:
    """Run one statement. Return what an interpreter would print last, and its exception."""
    mode = "eval" if _is_expression(code) else "exec"
    try:
        value = eval(compile(code, SCRIPT_FILE, mode), namespace)
    except Exception as error:  # the exception is the outcome
        with tracer.paused():
            return of_exception(error), error
    with tracer.paused():  # showing an object may run its class's code
        return "" if value is None else of_result(value), None


def fails(test: RegressionTest) -> bool:
    """Return whether a test fails with an assertion, or in the code under test."""
    imports = [line for line in test.imports if line != sources.PYTEST]
    function = f"def test({', '.join(test.fixtures)}):\n{textwrap.indent(test.body, '    ')}"
    namespace: dict[str, Any] = {"__name__": "test_finding", "pytest": _PYTEST}
    exec(
        compile("\n".join([*imports, *test.definitions, function]), SCRIPT_FILE, "exec"), namespace
    )
    with _folder() as folder:
        try:
            namespace["test"](*[folder for _ in test.fixtures])
        except (AssertionError, _Failed):
            return True
        except Exception as raised:  # the code under test may raise anything
            if _is_of_script(raised):
                raise NameError(f"the test of a finding is wrong: {raised}") from raised
            return True
    return False


def _is_of_script(error: Exception) -> bool:
    """Return whether a script has used a name that does not exist.

    Its other errors may come from a result of the wrong type, or from compiled code under test.
    """
    *_, (frame, _) = traceback.walk_tb(error.__traceback__)
    if frame.f_code.co_filename != SCRIPT_FILE:
        return False
    if isinstance(error, AttributeError):
        module = error.obj.__name__ if isinstance(error.obj, types.ModuleType) else ""
        return error.obj is _PYTEST or module.partition(".")[0] in sys.stdlib_module_names
    return isinstance(error, NameError)
