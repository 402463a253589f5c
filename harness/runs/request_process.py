"""The process that executes one request for `api.run`. It starts the same way as `fuzz run`.

Its arguments are two descriptors. The socket delivers the request as a line of JSON, and its end
stops the run. The file receives a line of JSON for each event, and then one for an error, if any.
Most imports are inside functions, so that the first worker starts before them.
"""

from __future__ import annotations

import os
import sys
import time

from fuzzfarm.harness.support import early_start, signals
from fuzzfarm.targets.support import farm_packages

TYPE_CHECKING = False  # importing `typing` would delay the first worker
if TYPE_CHECKING:
    from collections.abc import Callable

    from fuzzfarm.harness.events.events import Envelope
    from fuzzfarm.harness.planning.request import RunRequest

CALLER_CHECK_MS = 200
"""Interval between two checks that the caller is still alive."""


class EventFile:
    """The file that the caller reads. Unlike a pipe, it never blocks when the caller is slow."""

    def __init__(self, descriptor: int) -> None:
        self._descriptor = descriptor

    def receive(self, envelope: Envelope) -> None:
        """Write one event."""
        from fuzzfarm.harness.events.events import to_json

        self.write(to_json(envelope))

    def write(self, line: str) -> None:
        """Write one line."""
        data = f"{line}\n".encode()
        while data:
            data = data[os.write(self._descriptor, data) :]


def main(execute: Callable[[RunRequest, EventFile], int] | None = None) -> int:
    """Execute the request, with `execute` if that is given, and return the run's exit code."""
    control, output = map(int, sys.argv[1:])
    for descriptor in (control, output):
        os.set_inheritable(descriptor, False)  # the code under test must not write events
    return signals.run(lambda: _serve(control, EventFile(output), execute or _execute), held=True)


def _serve(control: int, output: EventFile, execute: Callable[[RunRequest, EventFile], int]) -> int:
    try:
        farm_packages.prefer_own_libraries()
        early_start.use_template(at_once=True)
        from fuzzfarm.harness.workers import startup

        startup.begin()
        from fuzzfarm.targets.support import output_streams
        from fuzzfarm.targets.support.secrets import masking

        with output_streams.guarded():
            masking.begin()
            return execute(_receive(control), output)
    except Exception as error:  # the caller raises it again
        return _report(error, output)


def _receive(control: int) -> RunRequest:
    """Read the request, and then watch the caller in a thread."""
    import threading

    from fuzzfarm.harness.planning.request import RunRequest

    with open(control, "rb", closefd=False) as file:
        request = RunRequest.from_json(file.readline())
    threading.Thread(target=_await_stop, args=(control, os.getppid()), daemon=True).start()
    return request


def _await_stop(control: int, caller: int) -> None:
    """Interrupt the main thread once the caller asks the run to stop, or exits.

    PR_SET_PDEATHSIG would also fire when only the thread that started this process ends. The socket
    is not enough either, because a fork of the caller keeps it open.
    """
    import select
    import signal
    import threading

    poller = select.poll()
    poller.register(control, select.POLLIN)
    while os.getppid() == caller and not poller.poll(CALLER_CHECK_MS):
        pass
    signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGTERM)


def _execute(request: RunRequest, output: EventFile) -> int:
    import importlib

    from fuzzfarm.harness.planning.planning import planned
    from fuzzfarm.harness.runs.execution import execute, interrupted_events

    began_s = time.monotonic()
    command = request.command_line()
    warnings: list[str] = []
    try:
        signals.release()
        if request.cluster is not None:
            # The coordinator is a higher layer, which builds on runs as a command does.
            running = importlib.import_module("fuzzfarm.harness.distributed.coordinator.running")
            arguments = (request, command, warnings.append, lambda: [lambda: output], warnings)
            return int(running.execute_on_cluster(*arguments))
        with planned(request, command, warnings.append) as plan:
            from fuzzfarm.harness.events.events import Noticed

            return execute(plan, [lambda: output], [Noticed(line) for line in warnings])
    except KeyboardInterrupt:
        signals.hold()
        for envelope in interrupted_events(request.selections, command, time.monotonic() - began_s):
            output.receive(envelope)
        return signals.INTERRUPTED


def _report(error: Exception, output: EventFile) -> int:
    """Write the masked message that `fuzz run` would print, and return its exit code."""
    import json
    import traceback

    from fuzzfarm.harness.support.exit_status import BROKEN, system_problem
    from fuzzfarm.targets.support.errors import FarmError
    from fuzzfarm.targets.support.secrets import masking

    signals.hold()
    if isinstance(error, FarmError):
        message = " ".join(str(error).split())
        code = error.exit_code
    elif message := system_problem(error):
        code = FarmError.exit_code
    else:
        message = "".join(traceback.format_exception(error))
        code = BROKEN
    output.write(json.dumps({"error": masking.mask(message), "exit_code": code}))
    return code
