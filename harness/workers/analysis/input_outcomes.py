"""Runs stored inputs in one process, and records for each its outcome and its meaning.

The arguments are a specification file, the number of inputs that must run, and the seconds
after which the others are left out. The only input file has one input in hexadecimal on each line.
Each result is written at once, because the next input may end the process.
"""

from __future__ import annotations

import ast
import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import shutil
import signal
import sys
from collections.abc import Callable, Iterator
from typing import Final, NamedTuple

from fuzzfarm.harness.failures import ownership
from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.failures.meaning import Meaning, Value, digest
from fuzzfarm.harness.workers import confinement, limits, servers, startup, stored_values
from fuzzfarm.harness.workers.loading import Loaded, load_job
from fuzzfarm.harness.workers.protocol import answers, case_log
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.harness.workers.timing import time_limit
from fuzzfarm.harness.workers.timing.clock import now_s
from fuzzfarm.targets.frontends.pytest.stored import test_of
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import caveats, notes, remarks, resource
from fuzzfarm.targets.toolkit.front_ends import CommonSettings

PART_DIGITS: Final = 4
"""The digits for the test, and for each step and draw. Each is compared with only one other."""
_RESULTS: Final = "results.txt"
_MEANINGS: Final = "meanings"
FATAL: Final = "fatal"
"""The placeholder for the fingerprint of an input that has ended the process."""
FURTHER_PASSES: Final = 2
"""The repeats of an input's first pass, which may have been luck."""


class InputOutcome(NamedTuple):
    """The outcome of one input."""

    meaning: str = ""
    """The digests of the test and of its values, or "" if the input gave no verdict."""
    fingerprint: str = ""
    """The fingerprint of the failure, or "" if there was none."""


def results_in(folder: pathlib.Path) -> list[InputOutcome]:
    """Return the results that a process has left, with that of an input that has ended it."""
    if not (folder / _RESULTS).exists():
        return []
    *lines, unfinished = (folder / _RESULTS).read_text("ascii").split("\n")
    results = []
    for line in lines:
        _test, _, outcome = line.partition(" ")
        results.append(InputOutcome(*json.loads(outcome)))
    if unfinished:
        test = unfinished.partition(" ")[0]
        results.append(InputOutcome(_meaning_in(folder / _MEANINGS, test), FATAL))
    return results


def _meaning_in(folder: pathlib.Path, test: str) -> str:
    """Return the digest of a test, followed by that of the values in an execution's folder."""
    log = case_log.read(folder, b"")
    if log is not None and not (log.report.meaning and log.report.meaning.steps):
        return ""  # the test has not received any values
    report = log.report if log else stored_values.reply_in(folder)
    return test + digest_of_values(report.meaning if report else None)


def main(arguments: list[str]) -> int:
    """Run the inputs of the job, and write an empty answer at the end."""
    limits.die_with_parent()
    limits.no_core_file()
    spec_file, required, limit_s = arguments
    spec = read(pathlib.Path(spec_file))
    lines = pathlib.Path(spec.inputs[0]).read_text("ascii").split("\n")
    resource.every = resource.NEVER  # measurements are slow, and depend on the machine
    confinement.begin_loading(spec)
    with contextlib.suppress(FarmError):  # the run itself reports a job that cannot be loaded
        _run_all(spec, [*map(bytes.fromhex, lines)], int(required), float(limit_s))
    answers.write(pathlib.Path(spec.folder), {})
    os.killpg(os.getpid(), signal.SIGKILL)  # the subject's threads and processes must end too
    return 0


def _run_all(spec: Spec, inputs: list[bytes], required: int, limit_s: float) -> None:
    folder = pathlib.Path(spec.folder)
    loaded = load_job(spec, instrumented=False)
    startup.loaded()
    tests = CheckDigests(loaded)
    runner = _InputRunner(loaded, folder / _MEANINGS)
    confinement.begin_executing(spec, folder)
    limits.limit_unwatched_memory(loaded.check.memory_mib)
    end_s = now_s() + limit_s
    with (folder / _RESULTS).open("w", encoding="ascii", buffering=1) as file:
        for number, data in enumerate(inputs):
            is_new = number >= required
            if is_new and now_s() > end_s:
                break
            test = tests.of(data)
            print(test, end=" ", file=file, flush=True)
            print(json.dumps(runner.result_of(data, test, is_new=is_new)), file=file)
    loaded.shut_down()
    if loaded.suite is not None:
        loaded.suite.close()  # this tears the fixtures down


class _InputRunner:
    """The runner of a job's inputs, which records their values in `folder`."""

    def __init__(self, loaded: Loaded, folder: pathlib.Path) -> None:
        self._loaded = loaded
        self._folder = folder

    def result_of(self, data: bytes, test: str, *, is_new: bool) -> InputOutcome:
        """Run an input, and repeat it if it passes for the first time."""
        shutil.rmtree(self._folder, ignore_errors=True)
        self._folder.mkdir()
        caveats.observed.clear()
        undecided = remarks.untested_counts()
        failure = self._fingerprint_of(lambda: self._describe(data))
        meaning = _meaning_in(self._folder, test)
        if failure:
            return InputOutcome(meaning, failure)
        has_run = all(caveat.kind is not caveats.Kind.NOT_RUN for caveat in caveats.observed)
        if not has_run or remarks.untested_counts() != undecided:
            return InputOutcome()
        repeats = FURTHER_PASSES if is_new else 0
        for _ in range(repeats):
            if self._fingerprint_of(lambda: self._loaded.run(data, self._loaded.adapter)):
                return InputOutcome()
        return InputOutcome(meaning)

    def _describe(self, data: bytes) -> None:
        if self._loaded.case is None:
            with stored_values.exchanging(self._folder):
                self._loaded.run(data, self._loaded.adapter)
            return
        # Only while notes are recorded does a test case that no longer fits leave a caveat.
        notes.record_with(lambda _line: None)
        try:
            with case_log.writing(self._folder):
                self._loaded.case.describe(data, lambda _line: None)
        finally:
            notes.record_with(None)

    def _fingerprint_of(self, execute: Callable[[], object]) -> str:
        try:
            with time_limit.for_one_case(time_limit.HANG_S):
                execute()
        except BaseException as error:  # any exception from the check is a failure
            return fingerprint(servers.failure_of(error), self._loaded.own)
        return ""


class CheckDigests:
    """The digests of the check, the harness or the tests of one loaded job."""

    def __init__(self, loaded: Loaded) -> None:
        self._loaded = loaded
        self._shared = "".join(sorted(map(_code_in, {*_checking_files(loaded)})))

    def of(self, data: bytes) -> str:
        """Return the digest of the code that judges an input."""
        code = self._shared
        suite = self._loaded.suite
        if suite is not None:
            test = test_of(data) or ""
            if test in suite.tests:
                item = suite.item(test)
                code += _code_in(str(item.path), item.name.partition("[")[0])
        return digest(code)[:PART_DIGITS]


def digest_of_values(meaning: Meaning | None) -> str:
    """Return a digest that grows with each step and draw. Plain bytes have an empty one."""
    return "".join(digest(part)[:PART_DIGITS] for part in _steps_and_draws(meaning or Meaning()))


def _steps_and_draws(meaning: Meaning) -> Iterator[str]:
    for step in meaning.steps:
        # A parameter that keeps its default has no text, so a new option changes nothing.
        given = [value for value in step.arguments if _text_of(value)]
        yield repr((step.rule, sorted((value.name, _text_of(value)) for value in given)))
        yield from map(_text_of, step.draws)


def _text_of(value: Value) -> str:
    if value.source and not value.is_guess:
        return value.source + value.form
    return value.state


def _checking_files(loaded: Loaded) -> Iterator[str]:
    """Yield the files of the check, of a harness, and of the helpers of tests."""
    settings = CommonSettings.of_subject(loaded.subject)
    if settings.path:
        yield settings.path
    fields = (getattr(loaded.check, field.name) for field in dataclasses.fields(loaded.check))
    references = [text for text in (*fields, loaded.subject.adapter) if isinstance(text, str)]
    named = {text.partition(":")[0] for text in references if ":" in text}
    modules = named.difference(loaded.own).union(settings.scaffolding)
    for name, module in [*sys.modules.items()]:
        file = getattr(module, "__dict__", {}).get("__file__") or ""
        if file.endswith(".py") and (name in modules or _is_helper_of_tests(name, file)):
            yield file


def _is_helper_of_tests(module: str, file: str) -> bool:
    if ownership.current is None or ownership.INSTALLED_FILE.search(file):
        return False
    if pathlib.Path(file).name == "conftest.py":
        return True
    return ownership.current.is_test(module, file) and not ownership.TEST_FILE.search(file)


@functools.cache
def _code_in(file: str, test: str = "") -> str:
    """Return a digest of a file's code, without the tests other than `test` if one is given.

    The commit that brings a bug often adds a test and an import to the file too.
    """
    try:
        tree = ast.parse(pathlib.Path(file).read_bytes())
    except (OSError, SyntaxError, ValueError):  # a module may come from an archive
        return ""
    for node in ast.walk(tree):
        if test and isinstance(node, ast.Module | ast.ClassDef):
            node.body = [statement for statement in node.body if _may_affect(statement, test)]
    return digest(ast.dump(tree))


def _may_affect(statement: ast.stmt, test: str) -> bool:
    if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef):
        return statement.name == test or not statement.name.startswith("test")
    return not isinstance(statement, ast.Import | ast.ImportFrom)
