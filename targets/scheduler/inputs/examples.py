"""Probes with any syntax that some implementation accepts, in any zone: fixed and drawn ones."""

from __future__ import annotations

import calendar
import datetime
import random
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.scheduler.checks.cron import instants
from fuzzfarm.targets.scheduler.checks.cron.bounds import bounds_of
from fuzzfarm.targets.scheduler.checks.cron.clock_changes import zone_changes
from fuzzfarm.targets.scheduler.checks.cron.terms import FIVE, CronField
from fuzzfarm.targets.scheduler.inputs import expressions, invalid_fragments, zones
from fuzzfarm.targets.scheduler.inputs.portable_expressions import moment_of
from fuzzfarm.targets.scheduler.inputs.probes import ON_TIME, Demand, Probe, decode
from fuzzfarm.targets.toolkit import drawing, token_mutations
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import Grammar
from fuzzfarm.targets.toolkit.token_mutations import Words

_DAY_S: Final = 86_400
_NEAR: Final = datetime.timedelta(days=400)
_PLAIN_TERMS: Final = ("{a}", "{a}", "{a}-{b}", "{a}-{b}/{n}", "*/{n}", "{a}/{n}", "{a},{b}")
_ODD_TERMS: Final = ("{b}-{a}", "{b}-{a}/{n}", "{a}-{a}", "?", "H", "H/{n}", "*/{a}", "0{a}")
_PLACES: Final = ("{w}", "{a}-{w}", "{w}-{a}", "{a}{w}", "{w}{a}", "{a},{w}", "*/{w}", "{a}{w}{b}")
"""The kinds of position in a field, for a word of the changed code or an invalid fragment."""
_LEADS_S: Final = (0, 0.5, 1, 30, 60, 90, 1800, 3600, 3 * 3600, 8 * 3600, _DAY_S, 3 * _DAY_S)
_TICKS: Final = (ON_TIME, ON_TIME, ("a", 1), ("a", -1), ("a", 61), ("now", 30), ("now", 3600))
_TWICE: Final = (ON_TIME, ("now", 30), ON_TIME, ON_TIME)
_MONTH_ENDS: Final = ((2024, 2, 28), (2024, 2, 29), (2023, 2, 28), (2024, 4, 30), (2023, 12, 31))


def examples(check: str) -> Iterator[bytes]:
    """Yield the first inputs of a check."""
    if check == "expressions":
        yield from map(Probe.encode, fixed())


def fixed() -> list[Probe]:
    """Return probes for each kind of day term, for the ends of months, and for clock changes."""
    return [*with_both_days(), *_of_calendar(), *at_clock_changes()]


def with_both_days() -> Iterator[Probe]:
    """Yield probes that restrict the day of the month and the weekday."""
    for days in ("2 * 3", "3 * 2", "2-4 * 4", "5,6 * 1-5"):
        yield Probe(f"0 0 {days}", ticks=_TWICE)


def _of_calendar() -> Iterator[Probe]:
    for field, signs in expressions.SIGNS.items():
        for term in (*signs, "{}", "{}/2", "{}/3", "{}-7", "{}-1", "?"):
            fields = (term.format(4) if other is field else "*" for other in FIVE[2:])
            probe = Probe(f"0 0 {' '.join(fields)}", ticks=_TWICE)
            yield from (_aimed(probe, 0, lead_s) for lead_s in (_DAY_S, -_DAY_S))
    yield from (Probe(word, ticks=_TWICE) for word in expressions.WORDS)
    for date in _MONTH_ENDS:
        for days in ("* * *", "1 * *", f"{date[2]} {date[1]} *", "L * *"):
            yield Probe(f"30 23 {days}", "UTC", calendar.timegm((*date, 23, 0, 0)), _TWICE)


def at_clock_changes() -> Iterator[Probe]:
    """Yield probes that begin before and after a change, for jobs in and around its hour."""
    for zone, year in zones.UNUSUAL_YEARS[:8]:
        for change in zone_changes(zone, year):
            at_s = change.at.timestamp()
            hour = (change.at + min(change.before, change.after)).hour
            for time in (f"15 {hour}", "*/20 *", "0 12"):
                for lead_s in (5400, 60, -300):
                    yield Probe(f"{time} * * *", zone, at_s - lead_s, _TWICE)


def build(draw: Draw) -> bytes:
    """Return a new input. Most have a match within days, because code may try each minute."""
    zone, year = draw.choice(zones.UNUSUAL_YEARS)
    if draw.chance(0.5):
        zone, year = draw.choice(zones.ZONES), draw.integer(2010, 2022)
    ticks = tuple(draw.choice(_TICKS) for _ in range(draw.integer(1, 5)))
    changes = zone_changes(zone, year)
    if changes and draw.chance(0.2):
        change = draw.choice(changes)
        hour = (change.at + change.before).hour + draw.integer(-2, 1)
        hours = draw.choice((hour % 24, hour % 24, "*", _term(draw, CronField.HOUR)))
        start_s = change.at.timestamp() + draw.choice((-1, -1, 1)) * draw.choice(_LEADS_S)
        expression = f"{_term(draw, CronField.MINUTE)} {hours} * * *"
        return Probe(expression, zone, start_s, ticks).encode()
    if draw.chance(0.6):
        zone, year = "UTC", draw.integer(2023, 2032)
    month_s = calendar.timegm((min(year, 2023) if zone != "UTC" else year, 1, 1, 0, 0, 0))
    start_s = month_s + draw.integer(0, 330 * 24) * 3600 + draw.choice(_LEADS_S)
    return _mostly_aimed(Probe(_expression(draw), zone, start_s, ticks), draw).encode()


def _expression(draw: Draw) -> str:
    if draw.chance(0.03):
        return draw.choice((*expressions.WORDS, f"@every {draw.integer(1, 4000)}s"))
    fields = [_term(draw, field) if draw.chance(0.4) else "*" for field in FIVE]
    if draw.chance(0.05):
        wrong = draw.choice(invalid_fragments.WRONG)
        index = draw.integer(0, 4)
        fields[index] = _filled(draw, draw.choice(_PLACES), FIVE[index], wrong)
    if draw.chance(0.08):
        fields.insert(draw.choice((0, 0, 5)), _term(draw, CronField.SECOND))
    if draw.chance(0.3 if len(fields) > 5 else 0.02):
        fields.append(_term(draw, CronField.YEAR))
    return " ".join(fields)


def _term(draw: Draw, field: CronField) -> str:
    """Return one term of a field, or sometimes a list."""
    forms: tuple[str, ...] = _PLAIN_TERMS
    if draw.chance(0.25 if field in expressions.SIGNS else 0.05):
        forms = (*_ODD_TERMS, *expressions.SIGNS.get(field, ()))
    term = _filled(draw, draw.choice(forms), field)
    return f"{term},{_term(draw, field)}" if draw.chance(0.1) else term


def _filled(draw: Draw, form: str, field: CronField, word: str = "") -> str:
    edges = expressions.EDGES[field]
    numbers = sorted(draw.choice((draw.integer(field.low, field.high), *edges[:4])) for _ in "ab")
    if draw.chance(0.6):
        numbers = sorted(draw.integer(field.low, field.high) for _ in numbers)
    first, last = map(str, numbers)
    if field in expressions.NAMES and draw.chance(0.2):
        names = expressions.NAMES[field]
        spelled = draw.choice((str.lower, str.upper, str.title))
        first, last = (spelled(names[(n - field.low) % len(names)]) for n in numbers)
    step = draw.integer(1, draw.choice((3, max((field.high - field.low) // 2, 1))))
    return form.format(draw.choice((first, last)), a=first, b=last, n=step, w=word)


def _mostly_aimed(probe: Probe, draw: Draw) -> Probe:
    if draw.chance(0.1):
        return probe
    return _aimed(probe, draw.choice((0, 0, 1)), draw.choice(_LEADS_S))


def _aimed(probe: Probe, side: int, lead_s: float) -> Probe:
    """Return a probe that begins some seconds before a match. `side` is an index of `Bounds`."""
    start = moment_of(probe.start_s, probe.zone)
    low = start.replace(tzinfo=None)
    for bounds in bounds_of(probe.expression):
        for wall in instants.walls_between(bounds[side], low, low + _NEAR):
            return probe._replace(start_s=wall.replace(tzinfo=start.tzinfo).timestamp() - lead_s)
    return probe


def mutated(data: bytes, words: Words, rng: random.Random) -> bytes:
    """Return an input with another field, or with another zone, start and history."""
    draw = drawing.from_random(rng)
    probe, other = decode(data), decode(build(draw))
    if probe is None or other is None:
        return build(draw)
    if draw.chance(0.25):
        return _mostly_aimed(other._replace(expression=probe.expression), draw).encode()
    fields = probe.expression.split(" ")
    index = rng.randrange(len(fields))
    field = FIVE[min(index, 4)]
    if words.texts and draw.chance(0.3):
        fields[index] = _filled(draw, draw.choice(_PLACES), field, rng.choice(words.texts))
    elif draw.chance(0.25):
        fields[index] = token_mutations.mutated(fields[index], words, rng, other.expression)
    else:
        fields[index] = draw.choice(("*", _term(draw, field), _term(draw, field)))
    probe = probe._replace(expression=" ".join(fields), ticks=other.ticks, only=Demand.ALL)
    return (probe if draw.chance(0.2) else _mostly_aimed(probe, draw)).encode()


def _change(data: bytes, max_size: int, rng: random.Random) -> bytes:
    return mutated(data if rng.random() < 0.5 else b"", Words(), rng)[:max_size]


GRAMMAR: Final = Grammar(build, change=_change)
