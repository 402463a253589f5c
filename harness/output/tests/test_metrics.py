"""The Prometheus metrics follow the latest event about each crash."""

from fuzzfarm.harness.events.events import CrashFound
from fuzzfarm.harness.output.metrics import Metrics
from fuzzfarm.harness.runs.execution import interrupted_events


def test_a_crash_that_turns_out_to_be_known_no_longer_counts_as_new():
    metrics, envelope = Metrics(), interrupted_events((), "fuzz run", 0.0)[0]
    found = CrashFound("crash-1", True, "confirmed", "1/1", "exception", "KeyError", 1, "")
    renamed = found._replace(crash="crash-2", former=("crash-1",))
    counts = []
    for event in (found, renamed, renamed._replace(new=False)):
        metrics.receive(envelope._replace(event=event))
        counts.append(next(metrics.collect()).samples[0].value)
    assert counts == [1, 1, 0]
