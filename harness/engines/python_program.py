"""The programs of engines whose workers are Python modules that use the farm's protocol."""

from __future__ import annotations

import pathlib
import signal
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from fuzzfarm.harness.engines.interface import Command, MakeProgram
from fuzzfarm.harness.support import early_start
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.targets.toolkit.kinds import OBJECT

if TYPE_CHECKING:
    from fuzzfarm.harness.failures.failure import Failure
    from fuzzfarm.harness.workers.protocol.messages import Message
    from fuzzfarm.harness.workers.protocol.spec import Spec
    from fuzzfarm.targets.discovery.selection import Selected

    Parser = Callable[[bytes], Iterable[Message]]


class PythonProgram:
    """A Python module whose `main` takes a specification file.

    `parser` parses the output of a fuzzer that the module embeds.
    """

    wake_signal = signal.SIGUSR1
    abort_signal = signal.SIGABRT

    def __init__(self, module: str, python: pathlib.Path, parser: Parser | None = None) -> None:
        self._module = module
        self._python = str(python)
        self._parser = parser

    def command(self, spec: Spec, spec_file: pathlib.Path) -> Command:
        """Return the command that runs the module in the job's interpreter."""
        arguments = early_start.command(self._module, str(spec_file), python=self._python)
        return Command(arguments, early_start.variables(self._python) | spec.variables)

    def parse(self, spec: Spec, line: bytes) -> Iterable[Message]:
        """Return the messages for a line of the embedded fuzzer."""
        del spec
        return self._parser(line) if self._parser else ()

    def failure(self, spec: Spec, code: int) -> Failure | None:
        """Return the failure with the report of faulthandler or of a sanitizer."""
        # Few workers die, and importing this module would delay the start of every run.
        from fuzzfarm.harness.failures.extension_reports import failure_in

        if code == last_input.REPLACED and self.last_input(spec) is None:
            return None
        return failure_in(pathlib.Path(spec.folder), code, spec.sys_path)

    def last_input(self, spec: Spec) -> bytes | None:
        """Return the input that the worker recorded before its last execution."""
        return last_input.read(pathlib.Path(spec.folder))

    def executions(self, spec: Spec) -> int:
        """Return the execution count that the worker recorded before its last execution."""
        return last_input.executions(pathlib.Path(spec.folder))


def python_program(module: str, parser: Parser | None = None) -> MakeProgram:
    """Return a factory of `PythonProgram` objects that run this module."""
    return lambda setting: PythonProgram(module, setting.python, parser)


REPLAY = python_program("fuzzfarm.harness.workers.replay")
MINIMIZE = python_program("fuzzfarm.harness.workers.minimize")


def subject_digest(selected: Selected) -> str:
    """Return a digest of the subject's modules, or "" if they are an unedited release."""
    from fuzzfarm.harness.engines import source_digest  # it reads metadata, which is slow to import

    subject = selected.subject
    modules = subject.instrument or (subject.adapter.partition(":")[0],)
    if subject.described is None:
        return source_digest.digest(subject.package, modules, tuple(selected.found.sys_path))
    code = source_digest.digest(subject.package, modules, subject.described.folders)
    return (
        code + source_digest.of_files([*map(pathlib.Path, subject.described.files)]) if code else ""
    )


def outside_python(selected: Selected) -> str:
    """Return why `fuzz coverage` cannot measure a subject, or "" if it can."""
    from fuzzfarm.targets.discovery import server_subjects
    from fuzzfarm.targets.frontends.cluster import describing as clusters
    from fuzzfarm.targets.toolkit.servers import python_probe

    subject = selected.subject
    if clusters.entry_of(subject):
        return "the nodes of a cluster are separate programs; use their language's coverage tool"
    if selected.program is not None or selected.entry.get("coverage"):
        return ""
    if subject.instrument or subject.argument == OBJECT:
        return ""
    entry = server_subjects.entry_of(subject)
    if entry and python_probe.is_python(entry):
        return ""
    is_server = entry or subject.argument == server_subjects.ADDRESS
    if selected.is_users and not is_server:
        return ""
    if entry and entry.command:
        return "its server is not instrumented; give it `build` and `coverage = true`"
    return "the code under test is a separate program; use its language's coverage tool"


def project_digest(_selected: Selected) -> str:
    """Return a digest of all code below the working directory."""
    from fuzzfarm.harness.engines import source_digest

    return source_digest.of_project(pathlib.Path.cwd())
