"""The cron dialect of each subject: the expressions it accepts and rejects, and their meaning.

All intended differences between subjects are listed here as data, each with its source.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

WORDS: Final = MappingProxyType(
    {
        "@yearly": "0 0 1 1 *",
        "@annually": "0 0 1 1 *",
        "@monthly": "0 0 1 * *",
        "@weekly": "0 0 * * 0",
        "@daily": "0 0 * * *",
        "@hourly": "0 * * * *",
    }
)


@dataclasses.dataclass(frozen=True, slots=True, eq=False)
class Dialect:
    """The cron syntax and semantics of one subject. Instances are compared by identity.

    The subject must reject terms that are in neither `kinds` nor `unsure`.
    """

    counts: frozenset[int] = frozenset({5})
    """The numbers of fields that an expression may have."""
    seconds: str = ""
    """The position of the seconds among six fields: `first`, `last`, or `option` if
    configurable."""
    words: Mapping[str, str] = dataclasses.field(default_factory=lambda: WORDS)
    kinds: frozenset[str] = frozenset({"star", "value", "range"})
    """The kinds and spellings of terms that must be accepted in the fields where they apply."""
    unsure: frozenset[str] = frozenset()
    """The kinds, spellings and rejection reasons that are undocumented and so get no verdict."""
    is_fully_specified: bool = False
    """Whether the dialect defines lists of any terms, and lets a step from a weekday run up to
    7."""
    names: bool = True
    """Whether months and weekdays have case-insensitive three-letter names."""
    sunday: int = 0
    """The number of Sunday. Monday is the next number, or 0 if Sunday is 6."""
    seven: bool = True
    """Whether 7 also means Sunday."""
    wraps: bool = False
    """Whether a range whose end is below its start wraps around to the lowest value."""
    equal_is_all: bool = False
    """Whether a range from a number to itself selects the whole field."""
    long_steps: bool = True
    """Whether a step may be longer than its range. If not, such a step must be rejected."""
    days: str = "either"
    """How two restricted day fields combine.

    With `either`, one match is enough. With `both`, both fields must match. With `star`, both must
    match if one of them begins with a star.
    """
    horizon_years: int = 40
    """The number of years within which the subject must find a match."""
    rules_join: bool = False
    """Whether a day rule, such as `15W`, combines with the other day field like a plain value.

    If not, the combination is undefined, except for the rules in `both_by`.
    """
    both_by: frozenset[str] = frozenset()
    """The day rules that require the other day field to match as well."""
    refuses_mixed: bool = False
    """Whether a weekday field that mixes rules and numbers is rejected, rather than undefined."""
    refuses_never: bool = False
    """Whether an expression that matches no day of any year is rejected."""
    first_year: int = 1
    """The first year in which anything is due."""
    last_year: int = 9999
    """The last year that the subject searches."""
    gap: str = "any"
    """The handling of clock changes.

    - `after`: Debian's rule applies. A skipped fixed time runs right after the gap, and a repeated
      one runs at its first occurrence. If the minute or hour begins with a star, every matching
      time that the clock shows runs.
    - `after upwards`: that rule applies to forward searches and changes of less than three hours.
    - `any`: the behaviour is undocumented.
    """

    documents_end: bool = False
    """Whether a search that reaches the end of the calendar raises a documented error."""

    @property
    def ends_with_calendar(self) -> bool:
        """Whether the search covers all years and stops by itself after the last year."""
        return self.horizon_years >= self.last_year


REFERENCE: Final = Dialect(
    kinds=frozenset(
        {"star", "value", "range", "question", "last", "nth", "nl", "n#l", "nw"}
        | {"question elsewhere", "question with a step"}
    ),
    is_fully_specified=True,
    rules_join=True,
    refuses_never=True,
    last_year=4999,
    horizon_years=8000,
    gap="after",
)
"""The five-field dialect of the croner library, which `reference/fields.py` specifies in full."""

CRONITER: Final = Dialect(
    counts=frozenset({5, 6, 7}),
    seconds="option",
    words=MappingProxyType({**WORDS, "@midnight": "0 0 * * *"}),
    kinds=frozenset(
        {"star", "value", "range", "question", "last", "workday", "to-last", "ln", "nth", "hash"}
    ),
    unsure=frozenset(
        {"before-last", "last-workday", "nl", "n#l", "nth-range", "extra in a list", "big step"}
        | {"step of a word", "star in a list", "edge space", "weekday start and step"}
        | {"a reversed range elsewhere", "line breaks"}
    ),
    wraps=True,
    equal_is_all=True,
    both_by=frozenset({"nearest-workday", "nth"}),
    refuses_mixed=True,
    documents_end=True,
)
"""The dialect in croniter's README: up to seven fields, wrapping ranges, 7 for Sunday, and the
terms `l`, `W`, `#`, `L5`, `H`, `R` and `?`.
"""

CRONSIM: Final = Dialect(
    counts=frozenset({5, 6}),
    seconds="first",
    words=MappingProxyType({}),
    kinds=frozenset({"star", "value", "range", "last", "lw", "nl", "nth"}),
    unsure=frozenset(
        {"big step", "step of a word", "white space", "edge space", "weekday start and step"}
        | {"star in a list", "never due", "extra in a list", "line breaks"}
    ),
    days="star",
    gap="after upwards",
)
"""The dialect in cronsim's README, which follows Debian's cron.

Both day fields must match if one begins with a star.
"""

APSCHEDULER: Final = Dialect(
    words=MappingProxyType({}),
    kinds=frozenset({"star", "value", "range", "last-in-words"}),
    unsure=frozenset(
        {"white space", "edge space", "other digits", "weekday start and step"}
        | {"star in a list", "step of a name", "a name and a number", "line breaks"}
        | {"step of a word"}
    ),
    long_steps=False,
    sunday=6,
    seven=False,
    days="both",
    first_year=1970,
)
"""The dialect in APScheduler's user guide: all fields must match, and Monday is 0.

According to the changelog of 3.5.0, steps are validated against their ranges.
"""

DESCRIPTOR: Final = Dialect(
    counts=frozenset({5, 6, 7}),
    seconds="first",
    words=MappingProxyType({}),
    kinds=frozenset(
        {"star", "value", "range", "question", "last", "lw", "wl", "nw", "wn", "before-last"}
        | {"nl", "nth"}
    ),
    unsure=frozenset(
        {"step of a word", "white space", "edge space", "other digits", "other words"}
        | {"a number out of range", "junk", "an empty part", "a reversed range"}
        | {"a name of no month", "a name of no weekday", "name in another field", "star in a list"}
        | {"question elsewhere", "ln", "hash", "to-last", "n#l", "nth-range", "extra elsewhere"}
        | {"extra in a list", "line breaks", "last word", "question with a step"}
    ),
)
"""The dialect in cron-descriptor's README.

The package describes expressions of other parsers, including Quartz's special characters, and does
not promise to reject values that are out of range.
"""
