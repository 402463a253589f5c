"""Runs each input of a job once under coverage.py, to measure which lines of the subject it
reaches.

The arguments are a specification file, whose `inputs` are paths, and the coverage data file to
write. Two more are optional: the CPU seconds for each input, or 0 for the check's own limit, and a
file for `arc_log`, which then measures the inputs in place of coverage.py.
Exceptions are ignored, and an input that hangs is interrupted. A suite without inputs runs its
explicit examples.
"""

from __future__ import annotations

import importlib.util
import os
import pathlib
import signal
import sys
import threading
from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from fuzzfarm.harness.failures.ownership import INSTALLED_FILE, Project
from fuzzfarm.harness.protocol import answers, last_input
from fuzzfarm.harness.protocol.spec import Spec, read
from fuzzfarm.harness.protocol.subjects import check_and_subject
from fuzzfarm.harness.workers import confinement, limits, server_probes
from fuzzfarm.harness.workers.analysis import arc_log
from fuzzfarm.harness.workers.loading import Loaded, load_job
from fuzzfarm.targets.discovery.registry import open_target
from fuzzfarm.targets.frontends.pytest.stored import stored, test_of
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import input_sequences

if TYPE_CHECKING:
    from coverage import Coverage

    from fuzzfarm.targets.frontends.pytest.suite import TestSuite

INPUTS: Final = "inputs"
"""The context of coverage.py for the lines that run after the subject has been loaded."""
POSITION: Final = "position"
"""The file in the job's folder that holds the index of the running input."""
SERVER_ARCS: Final = "-server-arcs"
"""The suffix, after the name of the data file, of the `arc_log` that a Python server writes."""
_SCRIPTS = frozenset(("setup.py", "noxfile.py"))
"""The files that build a project. They are not code under test."""


class _TooLongError(BaseException):
    """An input exceeded its time limit.

    This is a BaseException, so `except Exception` misses it.
    """


def _interrupt(_number: int, _frame: object) -> None:
    raise _TooLongError


def main(arguments: list[str]) -> int:
    """Trace the job, and answer how many inputs ran, or why none did."""
    import coverage

    concurrency = None
    if importlib.util.find_spec("coverage.tracer"):
        os.environ["COVERAGE_CORE"] = "ctrace"  # the default core of Python 3.14 has no contexts
        # Asynchronous SQLAlchemy switches between greenlets, which would mix up the lines.
        concurrency = ["thread", "greenlet"] if importlib.util.find_spec("greenlet") else None
    limits.die_with_parent()
    limits.no_core_file()
    spec = read(pathlib.Path(arguments[0]))
    sys.path.extend(path for path in spec.sys_path if path not in sys.path)
    open_target(spec.package)  # it reports a target that cannot be imported
    is_suite, subject = spec.tests_project, check_and_subject(spec)[1]
    tracer = coverage.Coverage(
        data_file=None if is_suite else arguments[1],
        branch=True,
        concurrency=concurrency,
        source_pkgs=list(subject.instrument or subject.measured),
        config_file=False,
        messages=False,
    )
    quiet = ["module-not-imported", "module-not-measured", "no-data-collected"]
    tracer.set_option("run:disable_warnings", quiet)

    def trace_project(suite: TestSuite) -> None:
        tracer.set_option("run:source", [str(suite.root)])
        tracer.set_option("run:source_pkgs", list(suite.installed()))
        tracer.start()

    confinement.begin_loading(spec, str(pathlib.Path(arguments[1]).parent))
    if server_probes.has_server(spec):
        server_probes.request(spec, pathlib.Path(spec.folder), lines=f"{arguments[1]}{SERVER_ARCS}")
    elif not is_suite:
        tracer.start()
    limit_s = float(arguments[2]) if arguments[2:] else 0.0
    try:
        loaded = load_job(spec, instrumented=False, on_project=trace_project)
        if arguments[3:]:
            arc_log.start(pathlib.Path(arguments[3]), _finish(tracer, loaded, arguments[1]))
        elif coverage.Coverage.current() is tracer:
            tracer.switch_context(INPUTS)
        result: dict[str, object] | FarmError = {"inputs": _run(spec, loaded, limit_s)}
    except FarmError as error:
        result = error
    else:
        if not arguments[3:]:
            _finish(tracer, loaded, arguments[1])
    answers.write(pathlib.Path(spec.folder), result)
    if any(not it.daemon for it in threading.enumerate() if it is not threading.main_thread()):
        os._exit(0)  # Python would wait for ever for a thread such as that of a database pool
    return 0


def _finish(tracer: Coverage, loaded: Loaded, path: str) -> set[str]:
    """Stop measuring, save the data, and return the files that it covers."""
    tracer.stop()
    tracer.save()
    if loaded.suite is not None:
        return _save_project(tracer, loaded.suite, path)
    return tracer.get_data().measured_files()


def _run(spec: Spec, loaded: Loaded, limit_s: float) -> int:
    """Run the inputs, and return how many of them belong to this job."""
    folder = pathlib.Path(spec.folder)
    confinement.begin_executing(spec, folder)
    stored_inputs = [pathlib.Path(path).read_bytes() for path in spec.inputs]
    inputs = [
        (number, data)
        for number, sequence in enumerate(stored_inputs or _explicit_examples(loaded))
        for data in input_sequences.split(sequence)
    ]
    if loaded.suite is not None:  # all suites of a state directory share one corpus
        tests = set(loaded.suite.tests)
        inputs = [(number, data) for number, data in inputs if test_of(data) in tests]
    memory = last_input.create(folder, max((len(data) for _, data in inputs), default=0))
    signal.signal(signal.SIGVTALRM, _interrupt)
    limits.limit_unwatched_memory(loaded.check.memory_mib)
    with (folder / POSITION).open("wb") as position:
        for number, data in inputs:
            last_input.write(memory, data)
            os.pwrite(position.fileno(), b"%12d" % number, 0)
            _execute(loaded, data, limit_s or 3 * loaded.check.timeout_s)
    limits.lift_memory_limit()
    (folder / POSITION).unlink()
    if loaded.suite is not None:
        loaded.suite.close()
    return len({number for number, _ in inputs}) if stored_inputs else 0


def _execute(loaded: Loaded, data: bytes, limit_s: float) -> None:
    signal.setitimer(signal.ITIMER_VIRTUAL, limit_s)
    # SIGALRM has no handler, so it also ends an input that sleeps or hangs in native code.
    signal.setitimer(signal.ITIMER_REAL, 5 + 3 * limit_s)
    try:
        loaded.run(data, loaded.adapter)
    except BaseException:  # a failing input still counts towards coverage
        return
    finally:
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        signal.setitimer(signal.ITIMER_REAL, 0)


def _explicit_examples(loaded: Loaded) -> Iterator[bytes]:
    """Yield for each test of a suite the input that runs its `@example` decorators."""
    for test in loaded.suite.tests if loaded.suite else ():
        yield stored(test, b"")


def _save_project(tracer: Coverage, suite: TestSuite, path: str) -> set[str]:
    """Save the coverage of the project's code, and return its files.

    Test files are included only if no other code ran.
    """
    from coverage import CoverageData

    measured, project = tracer.get_data(), Project(str(suite.root))
    arcs = {
        file: measured.arcs(file) or []
        for file in measured.measured_files()
        if pathlib.Path(file).name not in _SCRIPTS and not _is_library(file, suite)
    }
    code = {file: found for file, found in arcs.items() if not project.is_test("", file)}
    kept = code if any(code.values()) else {file: found for file, found in arcs.items() if found}
    data = CoverageData(path)
    data.add_arcs(kept)
    data.touch_files(kept)  # the modules that no test has imported
    data.set_context(INPUTS)
    measured.set_query_context(INPUTS)
    data.add_arcs({file: measured.arcs(file) or [] for file in kept})
    data.write()
    return set(kept)


def _is_library(file: str, suite: TestSuite) -> bool:
    """Return whether a file belongs to another distribution that is installed below the project."""
    *above, below = INSTALLED_FILE.split(file)
    package = below.partition("/")[0].removesuffix(".py")
    return bool(above) and package not in suite.installed()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
