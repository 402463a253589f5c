"""The adapter for cronsim: its iterator in both directions, and its descriptions."""

from __future__ import annotations

import dataclasses
import datetime
import itertools
from typing import Any

from fuzzfarm.targets.scheduler.checks.cron.dialects import CRONSIM, Dialect
from fuzzfarm.targets.scheduler.interface import Cron, Options, Question, Refused
from fuzzfarm.targets.scheduler.subjects import zones
from fuzzfarm.targets.scheduler.subjects.releases import check_length, parameters_of, release_of


def subject() -> Cron:
    """Return the subject for the installed release of cronsim."""
    import cronsim

    adapter = _Adapter(cronsim)
    return Cron(
        name="cronsim",
        dialect=dialect(adapter.release),
        parse=adapter.parse,
        following=adapter.following,
        preceding=adapter.preceding if adapter.turns else None,
        describe=adapter.explain if hasattr(adapter.make, "explain") else None,
        modules=("cronsim",),
        release=adapter.release,
        package=cronsim,
    )


def dialect(release: tuple[int, ...]) -> Dialect:
    """Return the dialect that a release documents."""
    later = set()
    counts = {5, 6} if release >= (2, 6) else {5}
    if release < (2, 5):
        later |= {"lw"}
    if release < (2, 1):
        later |= {"nl"}
    return dataclasses.replace(
        CRONSIM,
        counts=frozenset(counts),
        kinds=CRONSIM.kinds - later,
        unsure=CRONSIM.unsure | later,
        rules_join=True,
    )


def library_of(release: tuple[int, ...]) -> str:
    """Return the time zone library that a release supports."""
    return "pytz" if release < (2,) else "zoneinfo"


def error_of(package: Any) -> type[Exception]:
    """Return the documented error class, which old releases do not export from the package."""
    found: type[Exception] = getattr(package, "CronSimError", None) or package.cronsim.CronSimError
    return found


class _Adapter:
    """A wrapper that uses the features that the installed release has."""

    def __init__(self, package: Any) -> None:
        self.release = release_of("cronsim")
        self.make = package.CronSim
        self.turns = "reverse" in parameters_of(self.make.__init__)
        self.error = error_of(package)

    def parse(self, text: str, _options: Options) -> object:
        """Parse an expression by calling the constructor."""
        return self.build(text, datetime.datetime(2020, 1, 1))

    def build(self, text: str, start: datetime.datetime, reverse: bool = False) -> Any:
        """Build an iterator. Raise Refused for a CronSimError."""
        try:
            return self.make(text, start, reverse=True) if reverse else self.make(text, start)
        except self.error as refused:
            raise Refused(str(refused)) from refused
        except ValueError as error:
            check_length(error)
            raise

    def walk(self, question: Question, reverse: bool) -> tuple[datetime.datetime, ...]:
        """Return the matches for a query. The iterator stops after 50 years without a match."""
        start = zones.moved(question.start, library_of(self.release))
        made = self.build(question.text, start, reverse)
        return tuple(itertools.islice(made, question.count))

    def following(self, question: Question) -> tuple[datetime.datetime, ...]:
        """Return the matches after the start."""
        return self.walk(question, reverse=False)

    def preceding(self, question: Question) -> tuple[datetime.datetime, ...]:
        """Return the matches before the start."""
        return self.walk(question, reverse=True)

    def explain(self, text: str, _wording: object) -> str:
        """Return the English description of an expression."""
        return str(self.build(text, datetime.datetime(2020, 1, 1)).explain())
