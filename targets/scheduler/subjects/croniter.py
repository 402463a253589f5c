"""The adapter for croniter: its parsers, `match`, and every documented way to iterate."""

from __future__ import annotations

import contextlib
import dataclasses
import datetime
import itertools
import random
import sys
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.targets.scheduler.checks.cron.dialects import CRONITER, Dialect
from fuzzfarm.targets.scheduler.interface import Cron, Options, Question, Refused
from fuzzfarm.targets.scheduler.subjects import zones
from fuzzfarm.targets.scheduler.subjects.releases import (
    check_length,
    known_to,
    parameters_of,
    release_of,
)
from fuzzfarm.targets.toolkit.oracles import Violation

_UTC: Final = datetime.UTC
_ELSEWHERE: Final = datetime.timedelta(days=1000)
NAMED: Final = {
    "day_or": "day_or",
    "second_at_beginning": "seconds_first",
    "implement_cron_bug": "cron_bug",
    "expand_from_start_time": "from_start",
    "hash_id": "hash_id",
    "max_years_between_matches": "max_years",
}
"""The croniter parameters that change the correct answer, mapped to the fields of `Options`."""


def subject() -> Cron:
    """Return the subject for the installed release of croniter."""
    import croniter

    adapter = Adapter(croniter)
    return Cron(
        name="croniter",
        dialect=dialect(adapter.release),
        parse=adapter.parse,
        following=adapter.following,
        preceding=adapter.preceding,
        matches=adapter.matches if hasattr(croniter.croniter, "match") else None,
        possible=adapter.possible if adapter.strict else None,
        offers=frozenset(NAMED[name] for name in adapter.parameters & NAMED.keys()),
        modules=("croniter",),
        release=adapter.release,
        package=croniter,
    )


def dialect(release: tuple[int, ...]) -> Dialect:
    """Return the dialect that a release documents. Features of later releases get no verdict."""
    later: set[str] = set()
    counts = {5, 6, 7}
    if release < (6, 2):
        later |= {"workday"}
    if release < (5,):
        later |= {"a reversed range"}
    if release < (2, 0, 6):
        later |= {"question"}
    if release < (1, 0, 12):
        later |= {"hash", "a hash of no range"}
    if release < (1, 0, 11):
        later |= {"ln"}
    if release < (0, 3, 35):
        later |= {"to-last"}
    if release < (0, 3, 17):
        later |= {"nth", "no such week of a month"}
    if release < (3,):
        counts = {5, 6}
    words = CRONITER.words if release >= (1, 0, 12) else {}
    return dataclasses.replace(
        CRONITER,
        counts=frozenset(counts),
        kinds=CRONITER.kinds - later,
        unsure=CRONITER.unsure | later,
        words=words,
        seven=release[:1] != (4,),
        refuses_mixed=release >= (1, 0, 11),
    )


def library_of(options: Options, release: tuple[int, ...]) -> str:
    """Return the requested time zone library, or a substitute that this release supports."""
    library = options.zones
    if library == "zoneinfo" and release < (6, 1):
        library = "pytz"
    if library == "pytz" and not zones.has("pytz"):
        library = "dateutil"
    if library == "dateutil" and release < (0, 3, 33) and zones.has("pytz"):
        library = "pytz"
    return library


def error_of(package: Any, name: str, otherwise: type[Exception]) -> type[Exception]:
    """Return a documented error class, which old releases do not export from the package."""
    module = sys.modules[package.croniter.__module__]
    found: type[Exception] = getattr(module, name, otherwise)
    return found


class Adapter:
    """A wrapper that uses the parameters, errors and time zones that the installed release has."""

    def __init__(self, package: Any) -> None:
        self.release = release_of("croniter")
        self.croniter = package.croniter
        self.parameters = parameters_of(self.croniter.__init__)
        self.refusals = error_of(package, "CroniterError", ValueError)
        self.given_up = error_of(package, "CroniterBadDateError", self.refusals)
        is_valid = getattr(self.croniter, "is_valid", None)
        self.strict = is_valid is not None and "strict" in parameters_of(is_valid)

    def build(self, text: str, start: Any, options: Options, **more: Any) -> Any:
        """Build an iterator. Raise Refused for the package's documented errors."""
        wanted = {
            "start_time": start,
            "day_or": options.day_or,
            "second_at_beginning": options.seconds_first,
            "hash_id": options.hash_id,
            "implement_cron_bug": options.cron_bug,
            "expand_from_start_time": options.from_start,
            **({"max_years_between_matches": options.max_years} if options.max_years else {}),
            **more,
        }
        random.seed(text)  # `R` terms are random and must expand the same way in a replay
        try:
            return self.croniter(text, **known_to(self.croniter.__init__, wanted))
        except self.refusals as refused:
            raise Refused(str(refused)) from refused
        except ValueError as error:
            check_length(error)
            raise

    def accepts(self, text: str, options: Options) -> bool:
        """Return whether the constructor accepts the expression."""
        try:
            self.build(text, datetime.datetime(2020, 1, 1), options)
        except Refused:
            return False
        return True

    def parse(self, text: str, options: Options) -> object:
        """Parse an expression with the constructor, `is_valid` and `expand`, which must agree."""
        accepted = self.accepts(text, options)
        wanted: dict[str, Any] = {
            "hash_id": options.hash_id,
            "second_at_beginning": options.seconds_first,
        }
        if hasattr(self.croniter, "is_valid"):
            is_valid = self.croniter.is_valid
            random.seed(text)
            answer = is_valid(text, **known_to(is_valid, wanted))
            hash_options = Options(hash_id=options.hash_id, seconds_first=options.seconds_first)
            if answer != (
                accepted if hash_options == options else self.accepts(text, hash_options)
            ):
                raise Violation("parse: is_valid and the constructor disagree", repr(text))
        if not accepted:
            raise Refused(text)
        if not hasattr(self.croniter, "expand"):
            return None
        expand = self.croniter.expand
        random.seed(text)
        if options.hash_id is not None and "str" not in str(expand.__annotations__):
            wanted["hash_id"] = options.hash_id.encode()
        return expand(text, **known_to(expand, wanted))

    def possible(self, text: str, options: Options) -> bool:
        """Return the result of `is_valid` in strict mode."""
        wanted = {"hash_id": options.hash_id, "second_at_beginning": options.seconds_first}
        return bool(self.croniter.is_valid(text, strict=True, **wanted))

    def following(self, question: Question) -> tuple[datetime.datetime, ...]:
        """Return the matches after the start."""
        return self.walk(question, "next")

    def preceding(self, question: Question) -> tuple[datetime.datetime, ...]:
        """Return the matches before the start."""
        return self.walk(question, "prev")

    def walk(self, question: Question, way: str) -> tuple[datetime.datetime, ...]:
        """Return the matches in the direction `way`, using the call sequence that the query
        names."""
        start = self.start(question)
        found = []
        try:
            for moment in itertools.islice(self.route(question, start, way), question.count):
                found.append(self.result(moment, start))
        except self.given_up:
            pass
        return tuple(found)

    def start(self, question: Question) -> datetime.datetime:
        """Return the start time in a time zone library that the release supports."""
        return zones.moved(question.start, library_of(question.options, self.release))

    @staticmethod
    def result(moment: Any, start: datetime.datetime) -> datetime.datetime:
        """Return a result as a datetime, converting a timestamp to the zone of the start."""
        if isinstance(moment, datetime.datetime):
            return moment
        found = datetime.datetime.fromtimestamp(0, _UTC) + datetime.timedelta(seconds=moment)
        return found.astimezone(start.tzinfo) if start.tzinfo else found.replace(tzinfo=None)

    def route(self, question: Question, start: datetime.datetime, way: str) -> Iterator[Any]:
        """Return an iterator over the matches that uses the query's call sequence, if supported."""
        options = question.options
        wanted: type = float if options.floats else datetime.datetime
        backwards = way == "prev"
        steps: dict[str, Callable[[], Iterator[Any]]] = {
            "start": lambda: self.restarted(question, start, way, wanted),
            "set": lambda: self.reset(question, start, way, wanted),
            "peek": lambda: self.peeked(question, start, way, wanted),
        }
        has = parameters_of(getattr(self.croniter, f"get_{way}"))
        needed = {"start": "start_time", "set": "ret_type", "peek": "update_current"}
        able = options.route != "set" or hasattr(self.croniter, "set_current")
        phased = options.from_start and options.route != "start"
        if able and needed.get(options.route) in has and not phased:
            return steps[options.route]()
        if options.route == "iter" and "is_prev" in self.parameters:
            found: Iterator[Any] = iter(
                self.build(question.text, start, options, ret_type=wanted, is_prev=backwards)
            )
            return found
        begin: Any = start
        if options.route == "float start" and start.tzinfo is None:
            begin = (start - datetime.datetime(1970, 1, 1)).total_seconds()
        made = self.build(question.text, begin, options)
        if options.route == "all" and hasattr(made, f"all_{way}"):
            walk: Iterator[Any] = getattr(made, f"all_{way}")(wanted)
            return walk
        return self.plain(made, way, wanted, options.route)

    def plain(self, made: Any, way: str, wanted: type, route: str) -> Iterator[Any]:
        """Yield results of `get_next` or `get_prev`. The route `turn` also checks `get_current`."""
        while True:
            found = getattr(made, f"get_{way}")(wanted)
            if route == "turn" and made.get_current(wanted) != found:
                raise Violation(
                    f"{way}: get_current differs from the last result",
                    repr(found),
                    key=f"{way}: get_current is not what was returned",
                )
            yield found

    def restarted(
        self, question: Question, start: datetime.datetime, way: str, wanted: type
    ) -> Iterator[Any]:
        """Yield matches from an iterator with a distant start, passing `start_time` in each
        call."""
        made = self.elsewhere(question, start)
        if question.options.from_start:
            try:
                getattr(made, f"get_{way}")(wanted, start_time=start)
            except ValueError:  # documented: with this option, the start cannot be changed
                made = self.build(question.text, start, question.options)
                yield from self.plain(made, way, wanted, "")
        current: Any = start
        while True:
            found = getattr(made, f"get_{way}")(wanted, start_time=current)
            yield found
            current = self.result(found, start)

    def reset(
        self, question: Question, start: datetime.datetime, way: str, wanted: type
    ) -> Iterator[Any]:
        """Yield matches from an iterator that has moved the other way and is then set to the
        start."""
        made = self.elsewhere(question, start)
        with contextlib.suppress(self.given_up):
            made.get_prev(wanted) if way == "next" else made.get_next(wanted)
        made.set_current(start, **known_to(made.set_current, {"force": True}))
        while True:
            yield getattr(made, f"get_{way}")(wanted)

    def peeked(
        self, question: Question, start: datetime.datetime, way: str, wanted: type
    ) -> Iterator[Any]:
        """Yield matches, checking that peeking with `update_current=False` gives the same
        result."""
        made = self.build(question.text, start, question.options)
        step = getattr(made, f"get_{way}")
        while True:
            ahead = step(wanted, update_current=False)
            found = step(wanted)
            if ahead != found:
                raise Violation(
                    f"{way}: update_current=False changes the result",
                    repr(question),
                    key=f"{way}: a look ahead is not what follows",
                    expected=found,
                    actual=ahead,
                )
            yield found

    def elsewhere(self, question: Question, start: datetime.datetime) -> Any:
        """Build an iterator whose start is years away from `start`."""
        far = start + _ELSEWHERE if start.year < 5000 else start - _ELSEWHERE
        return self.build(question.text, far, question.options)

    def matches(self, question: Question) -> bool:
        """Return whether the start is due according to `croniter.match`."""
        options = question.options
        wanted = {"day_or": options.day_or, "second_at_beginning": options.seconds_first}
        match = self.croniter.match
        try:
            return bool(match(question.text, self.start(question), **known_to(match, wanted)))
        except self.given_up:
            raise
        except self.refusals as refused:
            raise Refused(str(refused)) from refused
