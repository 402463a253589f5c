"""The interface of a subject of this target, which parses cron expressions and finds matches."""

from __future__ import annotations

import dataclasses
import datetime
import functools
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:  # pragma: no cover - the dialect is plain data of the cron side
    from fuzzfarm.targets.scheduler.checks.cron.dialects import Dialect


LIBRARIES: Final = ("zoneinfo", "pytz", "dateutil")
"""The time zone libraries that subjects are tested with."""


class Refused(Exception):
    """The subject rejected an expression or option with one of its documented errors.

    Adapters convert errors such as `CroniterBadCronError` and `CronSimError` into this exception.
    """


@dataclasses.dataclass(frozen=True, slots=True)
class Options:
    """The options of a query. A subject ignores the options that it does not support."""

    day_or: bool = True
    """Whether a day needs to match only one of two restricted day fields."""
    seconds_first: bool = False
    """Whether the seconds are the first of six or seven fields, rather than the sixth."""
    hash_id: str | None = None
    """The name from which `H` terms are computed."""
    cron_bug: bool = False
    """Whether both day fields must match if one of them begins with `*`."""
    from_start: bool = False
    """Whether steps count from the start time."""
    floats: bool = False
    """Whether results are requested as timestamps in seconds."""
    zones: str = "zoneinfo"
    """The time zone library, from `LIBRARIES`.

    An adapter substitutes one that its subject supports.
    """
    route: str = ""
    """The API call sequence that is used to get the answer. Empty means the usual one."""
    max_years: int | None = None
    """The number of years to search before giving up, or None for the subject's default."""


@dataclasses.dataclass(frozen=True, slots=True)
class Question:
    """A query for the matches of an expression before or after a start time, which is excluded."""

    text: str
    start: datetime.datetime
    """The start time. If it is naive, the results must be naive too."""
    count: int = 1
    """The number of consecutive matches to request from one iterator."""
    options: Options = Options()


Walk = Callable[[Question], tuple[datetime.datetime, ...]]
"""A function that returns the matches for a query in the order in which they are found.

It returns fewer than requested if the subject gives up in a documented way, and raises Refused if
the subject rejects the expression.
"""


@dataclasses.dataclass(frozen=True, slots=True)
class Cron:
    """A subject of this target. A function is None if the subject lacks that feature."""

    name: str
    dialect: Dialect
    """The expressions that the subject must accept and reject, and their meaning."""
    parse: Callable[[str, Options], object]
    """The function that parses an expression without a start time, or raises Refused."""
    following: Walk | None = None
    """The function that returns the matches after the start, in ascending order."""
    preceding: Walk | None = None
    """The function that returns the matches before the start, in descending order."""
    matches: Callable[[Question], bool] | None = None
    """The function that returns whether the start itself is due."""
    possible: Callable[[str, Options], bool] | None = None
    """The function that returns whether any selected month contains a selected day."""
    to_the_second: bool = False
    """Whether `matches` always compares seconds, even if the expression has no seconds field."""
    describe: Callable[[str, object], str] | None = None
    """The function that describes an expression in words, given subject-specific options."""
    offers: frozenset[str] = frozenset()
    """The names of the options in `MEANINGFUL` that the subject supports."""
    modules: tuple[str, ...] = ()
    """The names of the modules that make up the subject."""
    release: tuple[int, ...] = ()
    """The package's version as numbers, or empty for the reference scheduler."""
    package: object = None
    """The imported package, for checks of features that only this subject has."""


MEANINGFUL: Final = (
    *("day_or", "seconds_first", "hash_id", "cron_bug", "from_start", "max_years"),
)
"""The options that change the correct answer. The others only change how it is requested."""


def offered(options: Options, subject: Cron, without: tuple[str, ...] = ()) -> Options:
    """Return the options with defaults for those that the subject lacks or `without` names."""
    return _offered(options, subject.offers, without)


@functools.lru_cache(maxsize=4096)
def _offered(options: Options, offers: frozenset[str], without: tuple[str, ...]) -> Options:
    kept = {
        field.name: getattr(options, field.name)
        for field in dataclasses.fields(options)
        if field.name not in MEANINGFUL or (field.name in offers and field.name not in without)
    }
    return Options(**kept)


def supported_query(question: Question, subject: Cron, without: tuple[str, ...] = ()) -> Question:
    """Return the query with only the options that the subject supports."""
    return dataclasses.replace(question, options=offered(question.options, subject, without))
