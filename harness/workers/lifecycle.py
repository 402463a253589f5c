"""The life of a worker: it loads its job, and an engine runs the check until told to stop."""

from __future__ import annotations

import dataclasses
import faulthandler
import importlib
import os
import pathlib
import signal
import traceback
from collections.abc import Callable
from typing import Protocol

from fuzzfarm.harness.instrumentation import (
    code_words,
    coverage,
    exclusions,
    late_imports,
    misspelled,
    omissions,
    patcher,
    preloaded,
    sys_monitoring,
)
from fuzzfarm.harness.instrumentation.import_hook import Rewrite
from fuzzfarm.harness.instrumentation.patch_cache import CALLS, COUNTS, Hooks
from fuzzfarm.harness.instrumentation.suspension import Bare
from fuzzfarm.harness.instrumentation.variants import sources
from fuzzfarm.harness.protocol.channel import Channel
from fuzzfarm.harness.protocol.messages import Begun, Broke, Refused, Suspicious
from fuzzfarm.harness.protocol.spec import Spec, read
from fuzzfarm.harness.workers import confinement, import_time, leaks, limits, startup
from fuzzfarm.harness.workers.loading import Loaded, load_job
from fuzzfarm.targets.discovery.registry import BUILT_IN
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit import cpu_time, remarks, vocabulary

BROKE = 70


class Engine(Protocol):
    """What runs executions in this process; it says `ready` when the first one begins."""

    def fuzz(self) -> None:
        """Run until SIGTERM, or until `executions` are done."""


@dataclasses.dataclass(frozen=True, slots=True)
class Drive:
    """How an engine is made, and how it changes the source of what is instrumented."""

    make: Callable[[Spec, Channel, Loaded], Engine]
    rewrite: Rewrite | None = None
    probe: Callable[[Spec, Callable[[], object]], None] | None = None
    """Calls a function with the engine's hooks in place; see `probe`."""


def drive_of(module: str) -> Drive:
    """Return the `DRIVE` of an engine's worker module."""
    drive: Drive = importlib.import_module(module).DRIVE
    return drive


def work(drive: Drive, spec: Spec, channel: Channel, loaded: Loaded) -> int:
    """Fuzz in this process, which ends with it; returns an exit code when fuzzing cannot be."""
    channel.say(Begun(os.getpid()))
    omissions.connect(channel)
    import_time.connect(channel)
    expect_imports(spec)
    write_faults(spec)
    try:
        confinement.begin_executing(spec, pathlib.Path(spec.folder))
        engine = drive.make(spec, channel, loaded)
        leaks.start(channel, pathlib.Path(spec.folder))
        startup.loaded()
        engine.fuzz()
    except FarmError as error:
        hint = f": correct {loaded.inputs.mutate}" if loaded.inputs.mutate else ""
        channel.say(Refused(f"{error}{hint}", error.exit_code))
    except Exception:  # our own bug: told apart from the subject's death
        channel.say(Broke(traceback.format_exc()))
        return BROKE
    return 0


def refuse(error: BaseException, channel: Channel) -> None:
    """End this job if the error is a check's word that it cannot go on."""
    if isinstance(error, FarmError):
        channel.say(Refused(str(error), error.exit_code))
        os._exit(0)


def load(drive: Drive, spec: Spec, channel: Channel) -> Loaded | None:
    """What the job calls, its subject instrumented; None when it was refused, which is said."""
    write_faults(spec)
    confinement.begin_loading(spec)
    exclusions.configure(spec.uninstrumented, spec.folder)
    try:
        loaded = load_job(spec, instrumented=True, rewrite=drive.rewrite, hooks=hooks())
    except FarmError as error:
        if sources and not isinstance(error, MissingError):
            channel.say(Suspicious())
        channel.say(Refused(str(error), error.exit_code))
        return None
    preloaded.instrument_all()
    misspelled.report(loaded.own, alternatives=spec.package.startswith(f"{BUILT_IN}."))
    modules = _modules_of(loaded.suite.is_own) if loaded.suite else loaded.own
    coverage.hear_landmarks()
    vocabulary.set_words(code_words.without_secrets(code_words.words_of(modules), spec.secrets))
    cpu_time.bare = Bare(modules)
    return loaded


def _modules_of(is_own: Callable[[str], bool]) -> tuple[str, ...]:
    """Return the imported modules of a project and of its workspace, including all tests."""
    files = ((name, code_words.file_of(namespace)) for name, namespace in code_words.namespaces())
    return tuple(name for name, file in files if name in sources or (file and is_own(file)))


def expect_imports(spec: Spec) -> None:
    """Add the words of the subject's modules that are imported from now on to the vocabulary."""
    known = set(sources)

    def learn() -> None:
        new = sources.keys() - known
        known.update(new)
        found = code_words.without_secrets(code_words.best(code_words.words_in(new)), spec.secrets)
        vocabulary.set_words(code_words.best({*vocabulary.words(), *found}))

    late_imports.begin(learn)


def hooks() -> Hooks:
    """What the code of the subject tells here: who counts for atheris has to know how."""
    if not sys_monitoring.has_atheris():
        return CALLS
    if patcher.IS_KNOWN and coverage.shows_counters():
        return COUNTS
    remarks.remark("subject left to plain atheris, which is slower: it or Python is too new")
    return CALLS


_fault_fd = -1


def write_faults(spec: Spec) -> None:
    """Have a native death write its stack into the folder of this job.

    It is never switched off in between: subjects that handle signals themselves, as engines of
    WebAssembly do, build on the handlers that they found.
    """
    global _fault_fd  # noqa: PLW0603 - there is one handler in a process
    path = pathlib.Path(spec.folder) / "fault.txt"
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
    if _fault_fd < 0:
        _fault_fd = fd
    else:
        os.dup2(fd, _fault_fd, inheritable=False)
        os.close(fd)
    faulthandler.enable(_fault_fd, all_threads=False)


def main(arguments: list[str], drive: Drive) -> int:
    """Run the job in the spec file named by the only argument, in this process."""
    limits.die_with_parent()
    limits.no_core_file()
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    spec = read(pathlib.Path(arguments[0]))
    channel = Channel(spec.event_fd)
    loaded = load(drive, spec, channel)
    return 0 if loaded is None else work(drive, spec, channel, loaded)
