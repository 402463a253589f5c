"""Runs exported test files in the sandbox of their job, each in a process of its own.

The arguments are a specification file with their paths, and `ExportRunOptions` as JSON.
"""

from __future__ import annotations

import enum
import json
import multiprocessing
import os
import pathlib
import sys
import traceback
import types
from collections.abc import Iterator
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.workers import confinement, limits
from fuzzfarm.harness.workers.protocol import answers
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.targets.support import descriptors

PASSING_CODE: Final = 42
"""The exit code of a harness's process with which its test passes."""


class RunStyle(enum.StrEnum):
    """The way to run a file."""

    SUITE = enum.auto()
    """pytest runs the file with the project's configuration."""
    PYTEST = enum.auto()
    """pytest runs the file by itself, because its test may need fixtures."""
    FUNCTION = enum.auto()
    PROGRAM = enum.auto()
    """The test starts its own file. A new interpreter would lack the sandbox's guard."""


class ExportRunOptions(NamedTuple):
    """The way in which each of the files is run."""

    style: RunStyle
    limit_s: float
    memory_mib: int
    is_of_package: bool
    original: str
    """A file of the suite, from which pytest finds its configuration."""


class Ending(enum.StrEnum):
    """The outcome of a test. A file has the first of these that any of its tests has."""

    FAILED = enum.auto()
    DIED = enum.auto()
    UNKNOWN = enum.auto()
    BROKEN = enum.auto()
    SKIPPED = enum.auto()
    PASSED = enum.auto()


class ExportResult(NamedTuple):
    """An outcome, with one line about its cause and the traceback."""

    ending: Ending
    reason: str = ""
    trace: str = ""


def main(arguments: list[str]) -> int:
    """Answer with the `ExportResult` of each file."""
    limits.die_with_parent()
    limits.no_core_file()
    spec, (style, *others) = read(pathlib.Path(arguments[0])), json.loads(arguments[1])
    options = ExportRunOptions(RunStyle(style), *others)
    limits.configure(spec.memory_limit)
    # `python -m pytest` would find the modules in the working directory, too.
    sys.path += [*spec.sys_path, str(pathlib.Path.cwd())]
    confinement.begin_loading(spec)
    if options.style is RunStyle.SUITE:
        import hypothesis  # noqa: F401 - the forks share these imports
        import pytest  # noqa: F401
    results = []
    for number, file in enumerate(spec.inputs):
        folder = pathlib.Path(spec.folder, f"result-{number}")
        folder.mkdir()
        process = multiprocessing.get_context("fork").Process(
            target=_answer, args=(spec, options, file, folder)
        )
        process.start()
        process.join(options.limit_s)
        results.append(_result_of(process.exitcode, folder, options.limit_s))
        process.kill()
        process.join()
    answers.write(pathlib.Path(spec.folder), {"results": results})
    return 0


def _result_of(exit_code: int | None, folder: pathlib.Path, limit_s: float) -> ExportResult:
    if answer := answers.read(folder):
        return ExportResult(**answer)
    if exit_code is None:
        return ExportResult(Ending.UNKNOWN, f"it was still running after {limit_s:g} s")
    return ExportResult(Ending.PASSED if exit_code == PASSING_CODE else Ending.DIED)


def _answer(spec: Spec, options: ExportRunOptions, file: str, folder: pathlib.Path) -> None:
    limits.die_with_parent()
    # A server that the test leaves behind would keep the command's pipes open.
    descriptors.discard(sys.stdout.fileno())
    descriptors.discard(sys.stderr.fileno())
    confinement.begin_executing(spec, folder)
    limits.limit_unwatched_memory(options.memory_mib)
    needs_pytest = options.style in (RunStyle.SUITE, RunStyle.PYTEST)
    run = _run_pytest if needs_pytest else _run_file
    try:
        confinement.require_isolation()
        result = run(file, options)
    except BaseException as error:  # importing the code under test may raise anything
        result = _of_error(error, Ending.BROKEN)
    answers.write(folder, result._asdict())
    os._exit(0)  # the test's threads must not delay the end


def _run_file(file: str, options: ExportRunOptions) -> ExportResult:
    sys.argv = [file]
    module = types.ModuleType(pathlib.Path(file).stem)
    module.__file__ = file
    sys.modules[module.__name__] = module
    exec(compile(pathlib.Path(file).read_bytes(), file, "exec"), vars(module))
    if options.is_of_package:
        confinement.forbid_programs()
    try:
        getattr(module, "main" if options.style is RunStyle.PROGRAM else module.__name__)()
    except BaseException as error:  # a hang and pytest's skip are no `Exception`
        return _of_error(error, Ending.FAILED)
    return ExportResult(Ending.PASSED)


def _of_error(error: BaseException, ending: Ending) -> ExportResult:
    if blocked := confinement.blocked_attempt(error):
        return ExportResult(Ending.UNKNOWN, blocked)
    name = type(error).__name__
    message = str(error).strip().partition("\n")[0]
    if name in ("Skipped", "SkipTest", "XFailed"):
        return ExportResult(Ending.SKIPPED, message)
    return ExportResult(ending, f"{name}: {message}", "".join(traceback.format_exception(error)))


def _run_pytest(file: str, options: ExportRunOptions) -> ExportResult:
    """Run a file with the project's configuration, as if pytest had found it there."""
    import pytest

    from fuzzfarm.targets.frontends.pytest import plugin_options, starting
    from fuzzfarm.targets.frontends.pytest.watcher import keep_quiet

    results: list[ExportResult] = []

    class Observer:
        @pytest.hookimpl(hookwrapper=True)
        def pytest_load_initial_conftests(
            self, early_config: Any, args: list[str], parser: Any
        ) -> Iterator[None]:
            keep_quiet(early_config.known_args_namespace)
            yield
            plugin_options.drop_dispensable(args, parser)

        @pytest.hookimpl(hookwrapper=True)
        def pytest_cmdline_main(self, config: Any) -> Iterator[None]:
            keep_quiet(config.option)
            config.option.xmlpath = None  # the project's own report must stay
            config.args = [file]
            yield

        def pytest_exception_interact(self, call: Any) -> None:
            if call.when == "collect":
                error = call.excinfo.value
                results.append(_of_error(error.__cause__ or error, Ending.BROKEN))

        @pytest.hookimpl(hookwrapper=True, trylast=True)
        def pytest_runtest_makereport(self, call: Any) -> Iterator[None]:
            yield  # this hook adds the errors of a unittest case to `call`
            if caught := call.excinfo:
                ending = Ending.BROKEN if call.when == "setup" else Ending.FAILED
                results.append(_of_error(caught.value, ending))
            elif call.when == "call":
                results.append(ExportResult(Ending.PASSED))

    arguments = [
        "--tb=no",
        options.original or file,
        f"--override-ini=cache_dir={pathlib.Path(file).with_name('cache')}",
        "-Wignore:Module already imported:pytest.PytestAssertRewriteWarning",
    ]
    code = pytest.main(*starting.prepare(arguments, [Observer()]))
    nothing = ExportResult(Ending.UNKNOWN, f"pytest ran no test, and exited with code {int(code)}")
    return min(results, key=lambda result: list(Ending).index(result.ending), default=nothing)
