"""The sandboxed process that runs one input with the hooks, and without them if it fails.

It prints the output and returns the exit code of the run that counts.
"""

from __future__ import annotations

import contextlib
import os
import pathlib
import signal
import time
from collections.abc import Callable, Sequence
from typing import BinaryIO, Final

from fuzzfarm.harness.engines.go import launching
from fuzzfarm.harness.engines.go.control import Control, GoExecution
from fuzzfarm.harness.engines.libfuzzer.process import BinaryProcess
from fuzzfarm.harness.workers import confinement, limits
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.messages import Begun, Progress, Refused
from fuzzfarm.harness.workers.protocol.spec import read
from fuzzfarm.targets.support.errors import FarmError

HEARTBEAT_S: Final = 0.5


def _heartbeat(channel: Channel) -> Callable[[], None]:
    """Return a function that extends the supervisor's deadline."""
    sent_s = 0.0

    def beat() -> None:
        nonlocal sent_s
        if time.monotonic() - sent_s > HEARTBEAT_S:
            sent_s = time.monotonic()
            channel.send(Progress(1, 0.0, {}, (), 0, 0, 0))

    return beat


def _first_run(command: Sequence[str], channel: Channel, log: BinaryIO) -> GoExecution:
    """Run the input under the supervisor's limits, and pass its output on."""
    with contextlib.closing(BinaryProcess(command, os.environ)) as process:
        channel.send(Begun(process.pid))
        while True:
            code = process.wait()
            log.write(process.read()[0])
            log.flush()
            if code is not None:
                return GoExecution(code, process.text)


def main(arguments: list[str]) -> int:
    """Run `SPEC-FILE FOLDER BINARY FLAG...`, with the output on the statistics pipe."""
    spec_file, folder, *command = arguments
    limits.die_with_parent()
    limits.no_core_file()
    spec = read(pathlib.Path(spec_file))
    channel = Channel(spec.event_fd)
    confinement.begin_loading(spec)
    confinement.begin_executing(spec, pathlib.Path(spec.folder))
    os.chdir(folder)
    with os.fdopen(spec.stats_fd, "wb", closefd=False) as log:
        try:
            run = _first_run(command, channel, log)
        except FarmError as error:
            channel.send(Refused(f"{spec.job}: {error}", error.exit_code))
            return 0
        # The supervisor ends a late process with SIGQUIT, and a large one with SIGKILL.
        is_ended = run.code == -signal.SIGKILL or "SIGQUIT: quit" in run.text
        if run.code and not is_ended and launching.has_hooks(os.environ):
            plain = Control(command, os.environ, _heartbeat(channel)).compare(run.text, run)[1]
            if plain is not None:
                log.write(f"\n{launching.WITHOUT_HOOKS}\n{plain.text}".encode())
                run = plain
    code = run.code or 0
    if code < 0:
        with contextlib.suppress(OSError):  # SIGKILL has no handler
            signal.signal(-code, signal.SIG_DFL)
        signal.raise_signal(-code)
    return code
