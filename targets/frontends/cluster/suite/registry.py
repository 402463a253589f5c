"""Lists the scenarios that a cluster supports, and runs one of them."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Callable, Iterator, Mapping
from typing import Final

from fuzzfarm.targets.frontends.cluster.interfaces import Cluster
from fuzzfarm.targets.frontends.cluster.running import with_cluster
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.frontends.cluster.suite import elections, spreading
from fuzzfarm.targets.frontends.cluster.suite.needs import Scenario
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit import remarks, scenario

SCENARIOS: Final[Mapping[str, Scenario]] = {**spreading.SCENARIOS, **elections.SCENARIOS}
"""All scenarios, in the order in which they run. `THRESHOLDS` describes each of them."""
LOG_LINES: Final = 12
"""The number of lines from the end of each node's log that a failure shows."""


def scenarios(settings: ClusterSettings) -> tuple[str, ...]:
    """Return the scenarios that a cluster supports, and name the others in the run's summary.

    Raise MissingError if it supports none.
    """
    unmet = {name: it.unmet(settings) for name, it in SCENARIOS.items()}
    left_out = [f"{name} (needs {need})" for name, need in unmet.items() if need]
    if len(left_out) == len(unmet):
        raise MissingError(f"no scenario fits the cluster {settings.name}: {', '.join(left_out)}")
    for text in left_out:
        remarks.leave_out(text)
    return tuple(name for name, need in unmet.items() if not need)


def check(data: bytes, settings: ClusterSettings) -> str:
    """Run the scenario and scale that `data` names, and return its measurements."""
    name, scale = scenario.read(data, SCENARIOS, largest=10)
    if need := SCENARIOS[name].unmet(settings):
        raise MissingError(f"the scenario {name} needs {need}: see docs/reference/configuration.md")
    return run(settings, SCENARIOS[name].play, scale)


def run(settings: ClusterSettings, play: Callable[[Cluster, float], str], scale: float) -> str:
    """Play a scenario on a fresh cluster. A failure has the timeline and the logs as notes."""
    return with_cluster(settings, functools.partial(_play, play, scale))


def _play(play: Callable[[Cluster, float], str], scale: float, cluster: Cluster) -> str:
    with explained(cluster):
        measurements = play(cluster, scale)
        cluster.require_alive()
    return measurements


@contextlib.contextmanager
def explained(cluster: Cluster) -> Iterator[None]:
    """Add the timeline and the end of each node's log to a failure, as notes."""
    try:
        yield
    except FarmError:
        raise  # a mistake in the settings or a busy machine, which one line explains
    except Exception as error:  # any failure gets the notes, and is raised again
        events = [f"  {event.time_s:6.1f} s  {event.text}" for event in cluster.timeline]
        error.add_note("\n".join(["timeline:", *events]))
        for name, log in cluster.logs().items():
            if lines := log.splitlines()[-LOG_LINES:]:
                error.add_note("\n  | ".join([f"log of {name}:", *lines]))
        raise
