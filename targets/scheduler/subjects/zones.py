"""Converts time zones between `zoneinfo`, `pytz` and `dateutil`, as different releases require."""

from __future__ import annotations

import datetime
import functools
import importlib.util
import zoneinfo
from typing import Any


@functools.lru_cache(maxsize=8)
def has(library: str) -> bool:
    """Return whether the library is installed in the subject's environment."""
    return importlib.util.find_spec(library.partition(".")[0]) is not None


def key_of(moment: datetime.datetime) -> str:
    """Return the name of a time's zone, or an empty string if it has none."""
    zone = moment.tzinfo
    return zone.key if isinstance(zone, zoneinfo.ZoneInfo) and zone.key else ""


@functools.lru_cache(maxsize=256)
def zone_in(library: str, key: str) -> Any:
    """Return the named time zone as an object of `zoneinfo`, `pytz` or `dateutil`."""
    match library:
        case "pytz":
            import pytz

            return pytz.timezone(key)
        case "dateutil":
            import dateutil.tz

            return dateutil.tz.gettz(key)
        case _:
            return zoneinfo.ZoneInfo(key)


def moved(moment: datetime.datetime, library: str) -> datetime.datetime:
    """Return the same instant with a zone object of `library`.

    A naive time is returned unchanged.
    """
    key = key_of(moment)
    if not key or library == "zoneinfo":
        return moment
    return moment.astimezone(zone_in(library, key))
