"""The common start and end of the Python processes that drive a binary for the supervisor."""

from __future__ import annotations

import os
import pathlib
import time
import traceback
from collections.abc import Callable
from typing import Final

from fuzzfarm.harness.engines.libfuzzer.binary import Binary
from fuzzfarm.harness.workers import confinement, limits
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.messages import Begun, InternalError, Progress, Refused
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.harness.workers.protocol.subjects import check_and_subject
from fuzzfarm.targets.support.errors import FarmError

INTERNAL_ERROR: Final = 70
REPORT_S: Final = 0.25
"""The interval between two progress messages, in wall-clock seconds."""


def main(arguments: list[str], task: Callable[[Spec, Channel, Binary], int]) -> int:
    """Run a task in the sandbox, which the binary inherits, and return its exit code."""
    limits.die_with_parent()
    limits.no_core_file()
    spec = read(pathlib.Path(arguments[0]))
    channel = Channel(spec.event_fd)
    # Symbolizers would download debug information. LLVM 14 even takes an empty value for a URL.
    os.environ.pop("DEBUGINFOD_URLS", None)
    try:
        check, subject = check_and_subject(spec)
        confinement.begin_loading(spec)
        confinement.begin_executing(spec, pathlib.Path(spec.folder))
        channel.send(Begun(os.getpid()))
        settings = subject.described.settings if subject.described else {}
        return confinement.run_driver(lambda: task(spec, channel, Binary(settings, check)))
    except FarmError as error:
        channel.send(Refused(str(error), error.exit_code))
        return 0
    except Exception:  # a bug of the farm must not look like a crash of the binary
        channel.send(InternalError(traceback.format_exc()))
        return INTERNAL_ERROR


class Heartbeat:
    """A function that reports that the driver is alive, however often it is called."""

    def __init__(self, channel: Channel) -> None:
        self._channel = channel
        self._sent_s = time.monotonic()

    def __call__(self) -> None:
        """Send a progress message if one is due."""
        if time.monotonic() - self._sent_s >= REPORT_S:
            self._sent_s = time.monotonic()
            self._channel.send(Progress(0, 0.0, {}, (), 0, 0, 0))
