"""Serves the metrics of a run to Prometheus on the loopback interface."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from prometheus_client import CollectorRegistry, Metric, start_http_server
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily

from fuzzfarm.harness.events.events import CrashFound, Envelope, JobFinished, Progress
from fuzzfarm.targets.support.errors import FarmError

_OF_JOBS: Final = {
    "executions": (CounterMetricFamily, "executions", "Number of inputs executed."),
    "active_s": (
        CounterMetricFamily,
        "active_seconds",
        "Seconds for which the check's worker ran.",
    ),
    "edges": (GaugeMetricFamily, "branches", "Number of branches covered."),
    "features": (GaugeMetricFamily, "features", "Number of coverage features (branch hit counts)."),
    "corpus": (GaugeMetricFamily, "corpus_inputs", "Number of inputs in the corpus."),
    "crashes": (GaugeMetricFamily, "crashes", "Distinct crashes in this run."),
    "slowest_s": (GaugeMetricFamily, "slowest_seconds", "CPU time of the slowest execution."),
}
"""The type, name and help text of the metric for each event field."""


class Metrics:
    """An event sink that is also a collector for the Prometheus client library."""

    def __init__(self) -> None:
        self._jobs: dict[str, Progress | JobFinished] = {}
        self._new: set[str] = set()

    def receive(self, envelope: Envelope) -> None:
        """Update the metrics from one event."""
        if isinstance(envelope.event, Progress | JobFinished):
            self._jobs[envelope.job or ""] = envelope.event
        elif isinstance(envelope.event, CrashFound):
            self._new.difference_update(envelope.event.former)
            if not envelope.event.new:  # it may have turned out to belong to a known bug
                self._new.discard(envelope.event.crash)
            elif envelope.event.failed_again:
                self._new.add(envelope.event.crash)

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics.

        Their label is `check`, because Prometheus reserves the label `job`.
        """
        jobs = self._jobs.copy()  # another thread receives the events
        yield GaugeMetricFamily("fuzzfarm_new_crashes", "Number of new crashes.", len(self._new))
        for field, (kind, name, text) in _OF_JOBS.items():
            family: Any = kind(f"fuzzfarm_{name}", text, labels=["check"])
            for job, event in jobs.items():
                family.add_metric([job], getattr(event, field))
            yield family

    def serve(self, port: int) -> None:
        """Serve on 127.0.0.1 until this process ends. Raise FarmError if the port is in use."""
        registry = CollectorRegistry()
        registry.register(self)
        try:
            start_http_server(port, "127.0.0.1", registry)
        except OSError as error:
            raise FarmError(
                f"--metrics-port {port}: {error.strerror}; choose another port"
            ) from error
