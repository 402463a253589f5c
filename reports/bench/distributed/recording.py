"""Records a real run, as a state directory that simulated nodes replay."""

from __future__ import annotations

import dataclasses
import pathlib
from collections.abc import Sequence

import fuzzfarm
from fuzzfarm.harness.corpora.archive import local_corpus
from fuzzfarm.harness.corpora.archive.pack import PackedInput
from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.events.event_log import NAME
from fuzzfarm.harness.events.events import Envelope, from_json
from fuzzfarm.harness.support.home import Home


@dataclasses.dataclass(frozen=True, slots=True)
class Recording:
    """The events of a run, and the inputs and crashes that they name."""

    events: Sequence[Envelope]
    """The events, with times in seconds since the start of the run."""
    inputs: dict[str, PackedInput]
    crashes: dict[str, Crash]

    @property
    def length_s(self) -> float:
        """The duration of the run."""
        return self.events[-1].time_s


def record(selections: Sequence[str], seconds: float, home: Home) -> None:
    """Fuzz the selections on one core. Raise FarmError if they cannot run."""
    request = {"selections": selections, "seconds": seconds, "jobs": 1, "home": home.root}
    for _ in fuzzfarm.run(request):
        pass


def read(root: pathlib.Path) -> Recording:
    """Return the recording in a state directory."""
    home = Home(root)
    (log,) = home.runs.glob(f"*/{NAME}")
    events = [from_json(line) for line in log.read_text(encoding="utf-8").splitlines()]
    keys = local_corpus.keys(home)
    items = (
        it for key in keys for it in local_corpus.items(home, key, local_corpus.files(home, key))
    )
    return Recording(
        [envelope._replace(time_s=envelope.time_s - events[0].time_s) for envelope in events],
        {item.name: item for item in items},
        {crash.id: crash for crash in store.crashes(home) if isinstance(crash, Crash)},
    )
