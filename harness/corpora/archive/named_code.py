"""Finds the harnesses and functions that have used a state directory, from its event logs."""

from __future__ import annotations

import contextlib
import json

from fuzzfarm.harness.events.event_log import NAME, lines_of
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.discovery.own_code import named_in
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.support.errors import FarmError


def selections_in(home: Home, registry: Registry) -> list[Selected]:
    """Return the harnesses and functions of the stored runs that still exist, without versions."""
    texts: set[str] = set()
    for log in home.runs.glob(f"*/{NAME}"):
        damaged = contextlib.suppress(OSError, ValueError, LookupError, TypeError)
        with damaged:
            started = json.loads(next(lines_of(log), b""))
            texts.update(it.partition("==")[0] for it in started["selections"] if named_in(it)[0])
    found: list[Selected] = []
    for text in sorted(texts):
        with contextlib.suppress(FarmError):
            found += select([text], registry)
    return found
