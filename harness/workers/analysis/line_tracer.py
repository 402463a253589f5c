"""Runs each input of a job once under coverage.py, to measure which lines of the subject it
reaches.

The arguments are a specification file, whose `inputs` are paths, and the coverage data file to
write. Two more are optional: the CPU seconds for each input, or 0 for the check's own limit, and a
file for `arc_log`, which then measures the inputs in place of coverage.py.
Exceptions are only counted, and an input that hangs is interrupted.
"""

from __future__ import annotations

import contextlib
import importlib.util
import os
import pathlib
import sys
import threading
from typing import TYPE_CHECKING, Final

from fuzzfarm.harness.workers import confinement, limits, server_probes
from fuzzfarm.harness.workers.analysis import arc_log
from fuzzfarm.harness.workers.loading import Loaded, load_job
from fuzzfarm.harness.workers.protocol import answers, last_input
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.harness.workers.protocol.subjects import check_and_subject
from fuzzfarm.harness.workers.timing import time_limit
from fuzzfarm.harness.workers.timing.clock import now_s
from fuzzfarm.targets.discovery.registry import open_target
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import input_sequences

if TYPE_CHECKING:
    from coverage import Coverage


INPUTS: Final = "inputs"
"""The context of coverage.py for the lines that run after the subject has been loaded."""
POSITION: Final = "position"
"""The file in the job's folder that holds the index of the running input."""
SERVER_ARCS: Final = "-server-arcs"
"""The suffix, after the name of the data file, of the `arc_log` that a Python server writes."""


def main(arguments: list[str]) -> int:
    """Trace the job, and answer how many inputs ran and failed, or why none did."""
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
    subject = check_and_subject(spec)[1]
    tracer = coverage.Coverage(
        data_file=arguments[1],
        branch=True,
        concurrency=concurrency,
        source_pkgs=list(subject.instrument),
        config_file=False,
        messages=False,
    )
    quiet = ["module-not-imported", "module-not-measured", "no-data-collected"]
    tracer.set_option("run:disable_warnings", quiet)

    confinement.begin_loading(spec, str(pathlib.Path(arguments[1]).parent))
    if server_probes.has_server(spec):
        server_probes.request(spec, pathlib.Path(spec.folder), lines=f"{arguments[1]}{SERVER_ARCS}")
    else:
        tracer.start()
    limit_s = float(arguments[2]) if arguments[2:] else 0.0
    try:
        loaded = load_job(spec, instrumented=False)
        if arguments[3:]:
            arc_log.start(pathlib.Path(arguments[3]), _finish(tracer))
        elif coverage.Coverage.current() is tracer:
            tracer.switch_context(INPUTS)
        result: dict[str, object] | FarmError = _run(spec, loaded, limit_s)
    except FarmError as error:
        result = error
    else:
        if not arguments[3:]:
            _finish(tracer)
        loaded.shut_down()
    answers.write(pathlib.Path(spec.folder), result)
    if any(not it.daemon for it in threading.enumerate() if it is not threading.main_thread()):
        os._exit(0)  # Python would wait for ever for a thread such as that of a database pool
    return 0


def _finish(tracer: Coverage) -> set[str]:
    """Stop measuring, save the data, and return the files that it covers."""
    tracer.stop()
    tracer.save()
    return tracer.get_data().measured_files()


def _run(spec: Spec, loaded: Loaded, limit_s: float) -> dict[str, object]:
    """Run the inputs until the deadline, but at least one, and count all and the failing ones."""
    folder = pathlib.Path(spec.folder)
    confinement.begin_executing(spec, folder)
    stored_inputs = [pathlib.Path(path).read_bytes() for path in spec.inputs]
    inputs = [
        (number, data)
        for number, sequence in enumerate(stored_inputs)
        for data in input_sequences.split(sequence)
    ]
    memory = last_input.create(folder, max((len(data) for _, data in inputs), default=0))
    limits.limit_unwatched_memory(loaded.check.memory_mib)
    begun, failing = set[int](), set[int]()
    with (folder / POSITION).open("wb") as position:
        for number, data in inputs:
            if begun and number not in begun and now_s() >= spec.deadline_s:
                break
            begun.add(number)
            last_input.write(memory, data)
            os.pwrite(position.fileno(), b"%12d" % number, 0)
            if not passes(loaded, data, limit_s or 3 * loaded.check.timeout_s):
                failing.add(number)
    limits.lift_memory_limit()
    (folder / POSITION).unlink()
    return {"inputs": len(begun), "failing": len(failing)}


def passes(loaded: Loaded, data: bytes, limit_s: float) -> bool:
    """Run one input, and return whether it has passed. A failing one counts towards coverage."""
    with contextlib.suppress(BaseException), time_limit.for_one_case(limit_s):
        loaded.run(data, loaded.adapter)
        return True
    return False


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
