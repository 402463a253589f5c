"""Runs the injection detectors inside a Python server, which reports findings in its log."""

from __future__ import annotations

import json
import os
import pathlib
import traceback
from types import FrameType
from typing import Any

from fuzzfarm.harness.workers.injection.evidence import InjectionEvidence
from fuzzfarm.harness.workers.injection.hints import SinkHints
from fuzzfarm.harness.workers.injection.paths import Paths
from fuzzfarm.harness.workers.injection.sinks import DangerousCall
from fuzzfarm.harness.workers.injection.watch import Detectors, DetectorSettings
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.coverage.python_channel import Channel
from fuzzfarm.targets.toolkit.servers.reports import DETECTED

SHOWN_FRAMES = 12


class _ProvenPaths(Paths):
    """Stops only the canary, because the target `path` must see what a server does with `..`."""

    def _examine(
        self, which: slice, evidence: InjectionEvidence, caller: FrameType, *arguments: Any
    ) -> DangerousCall | None:
        sink = super()._examine(which, evidence, caller, *arguments)
        return sink and sink._replace(is_suspect=False)


class ServerWatch(Detectors):
    """The detectors of a server. `folder` is where its worker records the current input."""

    def __init__(self, kinds: tuple[str, ...], channel: Channel, folder: pathlib.Path) -> None:
        super().__init__(DetectorSettings(kinds, _ProvenPaths((), str), (), False, 0), [])
        self._channel = channel
        self._offered: set[bytes] = set()
        self.steering = SinkHints(self._offer)
        self._input = lambda: (last_input.read(folder) or b"",)

    def _offer(self, word: bytes, replacement: bytes) -> None:
        self._channel.compared(hash(word), word, replacement)
        if not (word and replacement.startswith(word)) and replacement not in self._offered:
            self._offered.add(replacement)
            self._channel.add_words([replacement])

    def _stops(self, event: str, arguments: tuple[Any, ...], caller: FrameType) -> bool:
        return self._channel.is_ready and super()._stops(event, arguments, caller)

    def _stop(self) -> None:
        """Report the outcome, and fail the call with an error that the server can survive."""
        outcome, self._outcome = self._outcome, None
        self._late.clear()
        record, stack = {"withheld": str(outcome or "")}, ""
        if isinstance(outcome, Violation):
            location = outcome.oracle.removeprefix(outcome.summary)
            detail = outcome.detail.replace("\n", f"{location}\n", 1)
            record = {"summary": outcome.summary, "detail": detail, "key": outcome.oracle}
            stack = "".join(traceback.format_tb(outcome.__traceback__, -SHOWN_FRAMES))
        os.write(2, f"\n{DETECTED}{json.dumps(record)}\n{stack}".encode(errors="replace"))
        raise PermissionError("fuzzfarm stopped a call that the input controls")
