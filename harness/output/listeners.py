"""The sinks that receive a run's events in addition to its event log."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from typing import TYPE_CHECKING, Protocol

from fuzzfarm.harness.planning.options import Stop
from fuzzfarm.harness.support import signals
from fuzzfarm.targets.support import descriptors

if TYPE_CHECKING:
    from fuzzfarm.harness.events.events import Envelope


class Sink(Protocol):
    """A receiver of the events of a run."""

    def receive(self, envelope: Envelope) -> None:
        """Handle one event."""


class Listeners:
    """The sinks that the user asked for. If one fails to write, the run shuts down gracefully."""

    def __init__(self, sinks: Iterable[Sink], stop: Stop) -> None:
        self._sinks = list(sinks)
        self._stop = stop
        self._error: OSError | None = None

    def receive(self, envelope: Envelope) -> None:
        """Pass an event to each sink that still works."""
        for sink in self._sinks.copy():
            try:
                sink.receive(envelope)
            except OSError as error:
                self._sinks.remove(sink)
                self._error = self._error or error
                self._stop.request()

    def close(self) -> None:
        """Raise the first error of a sink, now that the event log is complete."""
        if isinstance(self._error, ConnectionError) and signals.received():
            # The signal has ended the reader as well, as in `fuzz run | tee`.
            descriptors.discard(sys.stdout.fileno())
        elif self._error is not None:
            raise self._error
