"""Records the calls that a project's tests and examples make into its package.

The arguments are a specification file and a file with the task. The tests and the examples each
run in a fork, so that neither can end the other. Both append their lines to `RECORDING`.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import sys
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.harness.failures.exit_cause import cause_of
from fuzzfarm.harness.workers import confinement, file_reads, limits
from fuzzfarm.harness.workers.analysis import suite_log
from fuzzfarm.harness.workers.analysis.library_tracer import CallerTracer
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.harness.workers.protocol.subjects import check_and_subject
from fuzzfarm.targets.frontends.pyfunction import preparation
from fuzzfarm.targets.frontends.pyfunction.programs.api import Api
from fuzzfarm.targets.frontends.pyfunction.programs.recording import (
    examples,
    sources,
    stored,
    suites,
)
from fuzzfarm.targets.frontends.pyfunction.programs.recording.schedule import Wishes
from fuzzfarm.targets.frontends.pyfunction.programs.recording.wrappers import Recorder
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.processes import own_time
from fuzzfarm.targets.toolkit.harvest.files import text_in
from fuzzfarm.targets.toolkit.harvest.mining import readme_of

RECORDING: Final = "recording.jsonl"
MEMORY_MIB: Final = 4096


class _Task:
    """The work of the two forks."""

    def __init__(self, spec: Spec, task: dict[str, Any]) -> None:
        self._subject = subject = check_and_subject(spec)[1]
        self._settings = FunctionSettings.of_subject(subject)
        self._task = task
        if subject.described:
            sys.path[:0] = subject.described.folders
        sys.path[:0] = spec.builds
        sys.path += [
            folder for folder in (*spec.sys_path, task["root"]) if folder and folder not in sys.path
        ]
        flags = os.O_WRONLY | os.O_CREAT | os.O_APPEND
        output = os.open(pathlib.Path(spec.folder, RECORDING), flags, 0o600)
        self._recorder = Recorder(functools.partial(os.write, output), confinement.blocks)
        self._wishes = Wishes(**task.get("wishes", {}))
        if "arcs" in task:
            log = suite_log.Writer(pathlib.Path(task["arcs"]))
            observer = CallerTracer(log, self._settings.own).tracing
            self._wishes = dataclasses.replace(self._wishes, observer=observer)

    def note_read(self, path: str) -> None:
        """Record that a file was read. The supervisor decides whether it is local."""
        self._recorder.write(stored.line(read=path, is_local=False))

    def _install(self, conftests: list[str]) -> Api:
        settings = self._settings
        if self._recorder.api is None:
            preparation.set_up(settings.project, settings.django, conftests)
            self._recorder.install(Api(settings.own[0], settings.own, is_whole=True))
        return self._recorder.api or Api(settings.module, settings.own, is_whole=False)

    def tests(self, until_s: float) -> None:
        settings = self._settings
        if commands := sources.commands_of(self._task, settings):
            preparation.announce_settings(settings.project, settings.django, settings.conftests)
            install = functools.partial(self._install, [])
            suite = suites.Suite(self._recorder, install, until_s, self._wishes)
            suite.run(commands, pathlib.Path(self._task["root"]))

    def examples(self, until_s: float) -> None:
        api = self._install(list(self._settings.conftests))
        documents = [text_in(pathlib.Path(path)) for path in self._task["documents"]]
        examples.run(self._recorder, api, documents or [readme_of(self._subject.package)], until_s)

    def run(self, work: Callable[[float], None]) -> None:
        try:
            # The recording is kept for later runs, so a busy machine must not shorten it.
            work(own_time.now_s() + self._task["seconds"])
        except FarmError:  # the workers report that the package cannot be imported
            return
        except Exception as error:  # the run goes on without the rest of the recording
            self.note_early_end(f"{type(error).__name__}: {error}")

    def note_early_end(self, cause: str) -> None:
        """Record why the recording is incomplete."""
        shown = cause.partition("\n")[0][:170]
        self._recorder.write(stored.line(problem=f"recording has stopped early ({shown})"))


def main(arguments: list[str]) -> int:
    """Record the job in a specification file. The caller ends the process group in time."""
    limits.die_with_parent()
    limits.no_core_file()
    spec = read(pathlib.Path(arguments[0]))
    orders = json.loads(pathlib.Path(arguments[1]).read_bytes())
    task = _Task(spec, orders)
    confinement.begin_loading(spec)
    children = []
    recordings = [task.tests]
    if not orders.get("omits_examples"):
        recordings.append(task.examples)
    for work in recordings:
        if (pid := os.fork()) == 0:
            try:
                limits.die_with_parent()
                confinement.begin_executing(spec, pathlib.Path(spec.folder))
                limits.limit_unwatched_memory(MEMORY_MIB)
                file_reads.ReadObserver(task.note_read, is_fuzzing=False)
                task.run(work)
            finally:
                os._exit(0)
        children.append(pid)
    for pid in children:
        with contextlib.suppress(OSError):
            _, status = os.waitpid(pid, 0)
            if code := os.waitstatus_to_exitcode(status):
                task.note_early_end(f"the process ended with {cause_of(code)}")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
