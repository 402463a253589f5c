"""The input of the check `expressions`: an expression with a zone, a start and some ticks."""

from __future__ import annotations

import calendar
import enum
import itertools
import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.kit.reduction import replaced
from fuzzfarm.targets.scheduler.checks.cron.bounds import bounds_of
from fuzzfarm.targets.scheduler.inputs.portable_expressions import END_S, seconds_of, text_of
from fuzzfarm.targets.scheduler.inputs.zones import ZONES
from fuzzfarm.targets.toolkit.token_mutations import tokens_of, without_some

PLAIN_START_S: Final = calendar.timegm((2024, 1, 1, 12, 0, 30))
ON_TIME: Final = ("a", 0)
"""The tick at the next due time of the only job."""
_FORMAT: Final = re.compile(
    r"cron 1\nexpression (?!.*\d{5})(.{0,120})\nzone (\S+)\nstart (20\d\d-[-\d: .]+) UTC\n"
    r"ticks((?: (?:due|now)[-+]\d{1,7}){0,8})\n(?:only (survives|advances|matches|keeps-zone)\n)?"
)
"""A parser may expand a range before it tests the bounds, so a number has at most four digits."""
_ZONES_END_S: Final = calendar.timegm((2025, 1, 1, 0, 0, 0))
"""The time from which a subject's own database of time zones may differ from ours."""


class Demand(enum.StrEnum):
    """The things of which a claim of the gate demands only one."""

    ALL = ""
    SURVIVES = "survives"
    ADVANCES = "advances"
    MATCHES = "matches"
    KEEPS_ZONE = "keeps-zone"


class Probe(NamedTuple):
    """One question to a function, or the history of one job in a scheduler."""

    expression: str
    zone: str = "UTC"
    start_s: float = PLAIN_START_S
    ticks: tuple[tuple[str, int], ...] = (ON_TIME,)
    """The time of each tick, as `Steps.wait` takes it. A function gets no ticks.

    A matcher is asked about the start alone if there are none, and else also about times near it.
    """
    only: Demand = Demand.ALL

    def encode(self) -> bytes:
        """Return the input for the check."""
        ticks = (f" {'now' if anchor == 'now' else 'due'}{s:+}" for anchor, s in self.ticks)
        text = f"cron 1\nexpression {self.expression}\nzone {self.zone}\n"
        text += f"start {text_of(self.start_s)} UTC\nticks{''.join(ticks)}\n"
        if self.only:
            text += f"only {self.only}\n"
        return text.encode(errors="replace")


def decode(data: bytes) -> Probe | None:
    """Return the probe in an input, or None if it has none."""
    found = _FORMAT.fullmatch(data.decode(errors="replace"))
    if found is None:
        return None
    expression, zone, start, words, only = found.groups("")
    try:
        start_s = seconds_of(start)
    except ValueError:
        return None
    if zone not in ZONES or start_s >= (END_S if zone == "UTC" else _ZONES_END_S):
        return None
    ticks = [("now" if word[:3] == "now" else "a", int(word[3:])) for word in words.split()]
    return Probe(expression, zone, start_s, tuple(ticks), Demand(only))


def is_well_formed(probe: Probe) -> bool:
    """Return whether some implementation accepts a probe's expression."""
    return probe.expression.startswith("@every ") or bool(bounds_of(probe.expression))


def simpler(probe: Probe) -> Iterator[Probe]:
    """Yield probes with a plainer zone, expression, start or history, the boldest ones first."""
    if probe.zone != "UTC":
        yield probe._replace(zone="UTC")
    for index, tick in enumerate(probe.ticks):
        yield probe._replace(ticks=tuple(replaced(probe.ticks, index)))
        if tick != ON_TIME:
            yield probe._replace(ticks=tuple(replaced(probe.ticks, index, ON_TIME)))
    fields = probe.expression.split(" ")
    texts = [" ".join(fields[1:]), " ".join(fields[:-1])] if len(fields) > 5 else []
    for index, field in enumerate(fields):
        plain = itertools.takewhile(field.__ne__, ("*", "0") if index < 2 else ("*",))
        for text in (*plain, *without_some(tokens_of(field))):
            texts.append(" ".join(replaced(fields, index, text)))
    for shorter in (probe._replace(expression=text) for text in texts):
        if is_well_formed(shorter) or not is_well_formed(probe):
            yield shorter
    rounded = (probe.start_s // unit_s * unit_s for unit_s in (86_400, 3600, 60, 1))
    for start_s in itertools.takewhile(lambda s: s != probe.start_s, (PLAIN_START_S, *rounded)):
        yield probe._replace(start_s=start_s)
