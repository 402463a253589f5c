"""The base class for programs that know nothing of the farm, such as a libFuzzer binary."""

from __future__ import annotations

import abc
import collections
import contextlib
import pathlib
import signal
import sys
from collections.abc import Iterable, Sequence
from typing import Final

from fuzzfarm.harness.engines.interface import Command, Setting
from fuzzfarm.harness.support import early_start
from fuzzfarm.harness.workers.protocol.messages import Message
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.support.secrets import masking

KEPT_LINES: Final = 2000
"""The number of last lines that are kept for the report of a crash."""
KEPT_LINE_BYTES: Final = 4096
_LAUNCHER: Final = "fuzzfarm.harness.workers.launcher"


class ExternalProgram(abc.ABC):
    """A program that is started in the sandbox, and whose stdout and stderr are parsed.

    A subclass adds the methods `failure`, `last_input` and `executions` of `EngineProgram`.
    """

    wake_signal: signal.Signals | None = None
    abort_signal: signal.Signals | None = signal.SIGABRT

    def __init__(self, setting: Setting) -> None:
        self.setting = setting
        self._lines = collections.deque[bytes](maxlen=KEPT_LINES)

    @abc.abstractmethod
    def arguments(self, spec: Spec) -> Sequence[str]:
        """Return the program's command line."""

    @abc.abstractmethod
    def messages(self, line: str) -> Iterable[Message]:
        """Return the messages for one line of output. The launcher has already sent `Begun`."""

    @property
    def output(self) -> str:
        """The last lines that the program wrote."""
        return b"\n".join(self._lines).decode("utf-8", "replace")

    def command(self, spec: Spec, spec_file: pathlib.Path) -> Command:
        """Return a command that applies the limits and the sandbox, and then runs the program."""
        launcher = early_start.command(_LAUNCHER, str(spec_file))
        memory_mib = str(self.setting.selected.check.memory_mib)
        return Command(
            [*launcher, memory_mib, *self.arguments(spec)], early_start.variables(sys.executable)
        )

    def parse(self, spec: Spec, line: bytes) -> Iterable[Message]:
        """Keep and log one line, and return its messages."""
        self._lines.append(line[:KEPT_LINE_BYTES])
        # A log that cannot be written must not end the run.
        with contextlib.suppress(OSError), pathlib.Path(spec.folder, "log.txt").open("ab") as log:
            log.write(masking.for_log(line + b"\n"))
        return self.messages(line.decode("utf-8", "replace"))
