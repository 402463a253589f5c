"""The lifecycle of a worker: it loads its job, and an engine runs the check until it is stopped."""

from __future__ import annotations

import dataclasses
import importlib
import os
import pathlib
import shlex
import signal
import traceback
from collections.abc import Callable, Collection, Sequence
from typing import TYPE_CHECKING, Protocol

from fuzzfarm.harness.changes import focus
from fuzzfarm.harness.workers import confinement, limits, sanitizer, server_guidance, startup
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.instrumentation import (
    changed_statements,
    code_words,
    coverage,
    exclusions,
    first_calls,
    late_imports,
    misspelled,
    native_counters,
    omissions,
    preloaded,
    sys_monitoring,
    variants,
)
from fuzzfarm.harness.workers.instrumentation.patch_cache import CALLS, COUNTS, Hooks
from fuzzfarm.harness.workers.instrumentation.suspension import Bare
from fuzzfarm.harness.workers.instrumentation.variants import Rewrite, sources
from fuzzfarm.harness.workers.leak_detection import leaks
from fuzzfarm.harness.workers.loading import Loaded, load_job, send_limits
from fuzzfarm.harness.workers.protocol.channel import Channel, send_soon
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.harness.workers.protocol.messages import (
    Apart,
    Begun,
    EnteredChange,
    Evidence,
    InternalError,
    Refused,
    Suspicious,
)
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.harness.workers.timing import import_time
from fuzzfarm.targets.discovery.registry import BUILT_IN
from fuzzfarm.targets.support import bytecode, operation_reports
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit import cpu_time, remarks, vocabulary
from fuzzfarm.targets.toolkit.kinds import spelled
from fuzzfarm.targets.toolkit.servers import loaded_files
from fuzzfarm.targets.toolkit.world import hang_detection

if TYPE_CHECKING:
    from fuzzfarm.targets.frontends.pytest.suite import TestSuite

INTERNAL_ERROR = 70
REQUESTED_EXITS = (SystemExit, KeyboardInterrupt)
"""The exceptions that a signal handler or a thread of the code under test may cause anywhere."""


class FuzzingLoop(Protocol):
    """The fuzzing loop of a worker. It sends `Ready` when the first execution starts."""

    def fuzz(self) -> None:
        """Fuzz until SIGTERM arrives or `Spec.executions` executions are done."""


@dataclasses.dataclass(frozen=True, slots=True)
class Drive:
    """The worker side of an engine: its factory, and its optional rewrite of instrumented source
    code.
    """

    make: Callable[[WorkerContext], FuzzingLoop]
    rewrite: Rewrite | None = None
    probe: Callable[[Spec, Callable[[], object]], None] | None = None
    """A function that calls its argument with the engine's hooks installed; see the module
    `probe`."""
    compares: bool = True
    """Whether the instrumented code reports its comparisons to atheris's hook."""


def drive_of(module: str) -> Drive:
    """Return the `DRIVE` of an engine's worker module."""
    drive: Drive = importlib.import_module(module).DRIVE
    return drive


def work(drive: Drive, spec: Spec, channel: Channel, loaded: Loaded) -> int:
    """Fuzz in this process.

    The engine normally exits the process; if fuzzing cannot start or continue, return an exit code.
    """
    channel.send(Begun(os.getpid()))
    if spec.test_files and loaded.suite is not None:
        _keep_own_tests(spec, loaded, loaded.suite)
    send_limits(loaded, channel)
    omissions.connect(channel)
    import_time.connect(channel)
    operation_reports.listeners.append(lambda *report: send_soon(Evidence(Owed.OPERATION, *report)))
    operation_reports.success_listeners.append(
        lambda *report: send_soon(Evidence(Owed.SUCCESS, *report))
    )
    hang_detection.instrumenting.add(first_calls.activity)  # a server may be a thread of the worker
    expect_imports(spec)
    write_faults(spec)
    try:
        for package, problem in loaded.failed_imports().items():
            channel.send(Evidence(Owed.PACKAGE, (package,), False, problem))
        confinement.begin_executing(spec, pathlib.Path(spec.folder))
        server = server_guidance.start(spec, loaded)
        if spec.focus:
            points = focus.read(spec.focus).points
            changed_statements.begin(points, _report_statements, by_test=spec.shared_cases > 0)
            if points:
                changed_statements.await_entry(lambda: send_soon(EnteredChange()))
            loaded = dataclasses.replace(loaded, run=changed_statements.watched(loaded.run))
        leak_watch = leaks.LeakWatch(channel, pathlib.Path(spec.folder))
        watched = None if loaded.check.keeps_data else leak_watch
        engine = drive.make(WorkerContext(spec, channel, loaded, watched, server))
        leak_watch.begin()
        startup.loaded()
        engine.fuzz()
    except FarmError as error:
        hint = f"; fix {loaded.inputs.mutate}" if loaded.inputs.mutate else ""
        channel.send(confinement.refusal(error, hint))
    except REQUESTED_EXITS:
        raise
    except BaseException:  # our own bug must not look like a crash of the subject
        channel.send(InternalError(traceback.format_exc()))
        return INTERNAL_ERROR
    return 0


def _report_statements(indexes: Sequence[int]) -> None:
    send_soon(Evidence(Owed.STATEMENT, tuple(map(str, indexes)), True, ""))


def refuse(error: BaseException, channel: Channel) -> None:
    """If the error is a FarmError, by which a check reports that it cannot continue, send it and
    exit.
    """
    if isinstance(error, FarmError):
        channel.send(confinement.refusal(error))
        os._exit(0)


def load(drive: Drive, spec: Spec, channel: Channel) -> Loaded | None:
    """Load the job with its subject instrumented.

    If the job is rejected, report that and return None.
    """
    write_faults(spec)
    import_time.connect(channel)  # a backend or a setup may take longer than an import
    confinement.begin_loading(spec, spec.loaded_files)
    loaded_files.log = spec.loaded_files
    loaded_files.preload = str(pathlib.Path(__file__).with_name("loaded_scripts.cjs"))
    native_counters.configure(spec.counters)
    exclusions.configure(spec.uninstrumented, spec.folder)
    if spec.focus:
        changed_statements.follow_threads()
    try:
        loaded = load_job(
            spec,
            instrumented=True,
            rewrite=drive.rewrite,
            hooks=hooks()._replace(compares=drive.compares),
        )
    except FarmError as error:
        if spec.test_files:  # another job's file may be the cause
            channel.send(Apart())
            return None
        if sources and not isinstance(error, MissingError):
            channel.send(Suspicious())
        channel.send(Refused(confinement.explained(error), error.exit_code))
        return None
    if loaded.subject.described is None:  # otherwise the user has not written these names
        misspelled.report(loaded.own, alternatives=spec.package.startswith(f"{BUILT_IN}."))
    coverage.collect_custom_coverage()
    # The words of a shared suite's test files belong to their own jobs.
    _prepare_code(spec, loaded, loaded.suite.modules() if loaded.suite and spec.test_files else ())
    return loaded


def _prepare_code(spec: Spec, loaded: Loaded, without: Collection[str] = ()) -> None:
    """Instrument the modules that the import hooks have missed, and collect the subject's words."""
    preloaded.instrument_all()
    variants.find_holders()
    if loaded.suite is None:
        modules, words = loaded.own, code_words.words_of(loaded.own)
    else:
        modules = _modules_of(loaded.suite.is_own)
        words = code_words.best(code_words.words_in({*modules}.difference(without)))
    if spec.extension_words:
        words = code_words.best({*words, *(it.encode("latin-1") for it in spec.extension_words)})
    vocabulary.set_words(code_words.without_secrets(words, spec.secrets))
    cpu_time.bare = Bare(modules)


def is_served(spec: Spec, loaded: Loaded) -> bool:
    """Return whether a suite that was collected for several jobs has the tests of this one."""
    return loaded.suite is not None and loaded.suite.has_tests_in(_test_file(spec))


def _test_file(spec: Spec) -> str:
    return shlex.split(spelled(spec.subject).argument)[0]


def _keep_own_tests(spec: Spec, loaded: Loaded, suite: TestSuite) -> None:
    """Reduce a suite that was collected for several jobs to the tests of this one."""
    others = suite.modules()
    loaded.keep_only(_test_file(spec))
    if suite.libraries:
        _prepare_code(spec, loaded, others - suite.modules())
    else:
        _add_words(spec, suite.modules())


def _add_words(spec: Spec, modules: Collection[str]) -> None:
    found = code_words.without_secrets(code_words.best(code_words.words_in(modules)), spec.secrets)
    vocabulary.set_words(code_words.best({*vocabulary.words(), *found}))


def _modules_of(is_own: Callable[[str], bool]) -> tuple[str, ...]:
    """Return the imported modules of a project and of its workspace, including all tests."""
    files = ((name, code_words.file_of(namespace)) for name, namespace in code_words.namespaces())
    return tuple(name for name, file in files if name in sources or (file and is_own(file)))


def expect_imports(spec: Spec) -> None:
    """Arrange for words from subject modules that are imported later to be added to the
    dictionary."""
    known = set(sources)

    def learn() -> None:
        new = sources.keys() - known
        known.update(new)
        _add_words(spec, new)

    late_imports.begin(learn)


def hooks() -> Hooks:
    """Return the instrumentation hooks that work with the installed atheris and Python."""
    if not sys_monitoring.has_atheris():
        sys_monitoring.report_changed_atheris()
        return CALLS
    if bytecode.IS_KNOWN:
        return COUNTS
    remarks.remark("subject uses atheris's slower instrumentation (Python is too new for ours)")
    return CALLS


_fault_fd = -1


def write_faults(spec: Spec) -> None:
    """Make a fatal signal write the Python stack to `fault.txt` in the folder of this job.

    The handler is never disabled between jobs. Subjects that handle signals themselves, such as
    WebAssembly runtimes, chain to the handlers that were installed before theirs.
    """
    global _fault_fd  # noqa: PLW0603 - a process has only one handler
    path = pathlib.Path(spec.folder) / "fault.txt"
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
    if _fault_fd < 0:
        _fault_fd = fd
    else:
        os.dup2(fd, _fault_fd, inheritable=False)
        os.close(fd)
    sanitizer.write_faults_to(_fault_fd)


def main(arguments: list[str], drive: Drive) -> int:
    """Run the job in the spec file named by the only argument, in this process."""
    limits.die_with_parent()
    limits.no_core_file()
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    spec = read(pathlib.Path(arguments[0]))
    channel = Channel(spec.event_fd)
    loaded = load(drive, spec, channel)
    return 0 if loaded is None else work(drive, spec, channel, loaded)
