"""The objects that all parts of a fuzzing worker share."""

from __future__ import annotations

import dataclasses
import pathlib
from collections.abc import Sequence

from fuzzfarm.harness.workers.convincing_examples import ConvincingExamples, assessor
from fuzzfarm.harness.workers.failure_recorder import FailureRecorder
from fuzzfarm.harness.workers.leak_detection.leaks import LeakWatch
from fuzzfarm.harness.workers.loading import Loaded
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.harness.workers.server_guidance import Guide


@dataclasses.dataclass(frozen=True, slots=True)
class WorkerContext:
    """The job of a worker, its channel to the supervisor, and the monitors of its process."""

    spec: Spec
    channel: Channel
    loaded: Loaded
    leaks: LeakWatch | None = None
    server: Guide | None = None
    """The coverage of the job's server, unless it starts none or must be deterministic."""

    @property
    def folder(self) -> pathlib.Path:
        """The worker's own folder."""
        return pathlib.Path(self.spec.folder)

    def recorder(self, recent: Sequence[bytes] = ()) -> FailureRecorder:
        """Create the recorder of failures. `recent` holds the latest inputs, oldest first."""
        recorder = FailureRecorder(self.channel, self.folder, self.loaded.own, recent, self.leaks)
        recorder.further.is_thorough = self.spec.deterministic
        recorder.examples = ConvincingExamples(assessor(self.loaded, self.spec.check))
        recorder.established = self.spec.established
        recorder.stored_examples = {*map(bytes.fromhex, self.spec.open_crashes)}
        return recorder
