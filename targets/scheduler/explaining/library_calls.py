"""Spells the calls of the shipped cron libraries, as their adapters make them."""

from __future__ import annotations

import abc
import dataclasses
import datetime
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.kit.spelling import rejecting
from fuzzfarm.targets.scheduler.inputs.description_options import Wording
from fuzzfarm.targets.scheduler.interface import Cron, Options, Question
from fuzzfarm.targets.scheduler.subjects import (
    apscheduler,
    cron_descriptor,
    croniter,
    cronsim,
    zones,
)
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.scripts import Setting

_ANY_START: Final = "datetime.datetime(2020, 1, 1)"
_ZONE_CLASSES: Final = {
    "zoneinfo": "zoneinfo.ZoneInfo",
    "pytz": "pytz.timezone",
    "dateutil": "tz.gettz",
}


@dataclasses.dataclass(frozen=True, slots=True)
class Search:
    """The code that asks for the matches of a question."""

    statements: tuple[str, ...]
    first: str
    later: str
    """The call for each further match, which may use the variable `previous`."""
    naive_zone: datetime.tzinfo | None = None
    """The zone that the results have if the question has none."""

    def calls(self, count: int) -> tuple[list[str], str]:
        """Return the statements before the call for the last of `count` matches, and that call."""
        *earlier, last = [self.first, *[self.later] * (count - 1)]
        return [*self.statements, *(f"previous = {call}" for call in earlier)], last


class Library(abc.ABC):
    """The calls of one library. A method returns None for a call that it does not spell."""

    function: str
    statement: str
    """The statement that imports the library."""

    def __init__(self, subject: Cron) -> None:
        self.package: Any = subject.package
        self.release = subject.release

    def setting(self) -> Setting:
        """Return the setting in which the documented errors are rejections."""
        imports = (self.statement, "import pytz", "from dateutil import tz")
        return rejecting(classes=self._errors()).extended(imports)

    @abc.abstractmethod
    def _errors(self) -> tuple[type[Exception], ...]:
        """Return the documented errors."""

    @abc.abstractmethod
    def parse(self, text: str, options: Options) -> str:
        """Return the call that parses an expression."""

    def search(self, _question: Question, _upwards: bool, /) -> Search | None:
        """Return the calls that find the matches after or before the start."""
        return None

    def match(self, _question: Question, /) -> str | None:
        """Return the call that checks whether the start is due."""
        return None

    def describe(self, _text: str, _wording: Wording, /) -> tuple[list[str], str] | None:
        """Return the statements that prepare a description, and the call that returns it."""
        return None


class _Croniter(Library):
    function = "croniter.croniter"
    statement = "from croniter import croniter"

    def _errors(self) -> tuple[type[Exception], ...]:
        return (croniter.error_of(self.package, "CroniterError", ValueError),)

    def parse(self, text: str, options: Options) -> str:
        return f"croniter({literal(text)}, {_ANY_START}{self._keywords(options)})"

    def search(self, question: Question, upwards: bool, /) -> Search | None:
        options = question.options
        if options.route or options.floats:
            return None
        creation = f"times = croniter({literal(question.text)}, start{self._keywords(options)})"
        call = f"times.get_{'next' if upwards else 'prev'}(datetime.datetime)"
        return Search((f"start = {self._start(question)}", creation), call, call)

    def match(self, question: Question, /) -> str:
        keywords = self._keywords(question.options)
        return f"croniter.match({literal(question.text)}, {self._start(question)}{keywords})"

    def _start(self, question: Question) -> str:
        return _time(question.start, croniter.library_of(question.options, self.release))

    @staticmethod
    def _keywords(options: Options) -> str:
        changed = changed_fields(options)
        return "".join(
            f", {parameter}={literal(changed[field])}"
            for parameter, field in croniter.NAMED.items()
            if field in changed
        )


class _CronSim(Library):
    function = "cronsim.CronSim"
    statement = "from cronsim import CronSim"

    def _errors(self) -> tuple[type[Exception], ...]:
        return (cronsim.error_of(self.package),)

    def parse(self, text: str, _options: Options) -> str:
        return f"CronSim({literal(text)}, {_ANY_START})"

    def search(self, question: Question, upwards: bool, /) -> Search:
        start = _time(question.start, cronsim.library_of(self.release))
        reverse = "" if upwards else ", reverse=True"
        creation = f"times = CronSim({literal(question.text)}, start{reverse})"
        return Search((f"start = {start}", creation), "next(times, None)", "next(times, None)")

    def describe(self, text: str, _wording: Wording, /) -> tuple[list[str], str]:
        return [], f"{self.parse(text, Options())}.explain()"


class _APScheduler(Library):
    function = "apscheduler.triggers.cron.CronTrigger"
    statement = "from apscheduler.triggers.cron import CronTrigger"

    def _errors(self) -> tuple[type[Exception], ...]:
        return (ValueError,)

    def parse(self, text: str, _options: Options) -> str:
        return f'CronTrigger.from_crontab({literal(text)}, "UTC")'

    def search(self, question: Question, _upwards: bool, /) -> Search:
        library = apscheduler.library_of(question.options, self.release)
        key = zones.key_of(question.start) or "UTC"
        now = apscheduler.first_instant(question).astimezone(zones.zone_in("zoneinfo", key))
        statements = (
            f"now = {_time(now, library)}",
            f"trigger = CronTrigger.from_crontab({literal(question.text)}, {_zone(key, library)})",
        )
        later = "trigger.get_next_fire_time(previous, previous)"
        return Search(statements, "trigger.get_next_fire_time(None, now)", later, datetime.UTC)


class _Descriptor(Library):
    function = "cron_descriptor.ExpressionDescriptor"
    statement = "import cron_descriptor"

    def _errors(self) -> tuple[type[Exception], ...]:
        return cron_descriptor.errors()

    def parse(self, text: str, _options: Options) -> str:
        return f"cron_descriptor.get_description({literal(text)})"

    def describe(self, text: str, wording: Wording, /) -> tuple[list[str], str]:
        # The defaults of these two depend on the locale of the process.
        values = {
            "locale_code": wording.locale_code,
            "use_24hour_time_format": wording.use_24hour_time_format,
            **changed_fields(wording),
        }
        sources = {name: literal(value) for name, value in values.items() if name != "part"}
        if "casing_type" in sources:
            sources["casing_type"] = f"cron_descriptor.CasingTypeEnum.{wording.casing_type}"
        statements = ["options = cron_descriptor.Options()"]
        statements += (f"options.{name} = {source}" for name, source in sources.items())
        part = ""
        if "part" in values:
            part = f"cron_descriptor.DescriptionTypeEnum.{wording.part}"
        return statements, f"{self.function}({literal(text)}, options).get_description({part})"


LIBRARIES: Final[Mapping[str, type[Library]]] = {
    "croniter": _Croniter,
    "cronsim": _CronSim,
    "apscheduler": _APScheduler,
    "cron-descriptor": _Descriptor,
}


def changed_fields(settings: Options | Wording) -> dict[str, Any]:
    """Return the values that differ from their defaults, by their names."""
    defaults = dataclasses.asdict(type(settings)())
    values = dataclasses.asdict(settings)
    return {name: value for name, value in values.items() if value != defaults[name]}


def _time(moment: datetime.datetime, library: str) -> str:
    key = zones.key_of(moment)
    if not key or library == "zoneinfo":
        return repr(moment)
    return f"{moment!r}.astimezone({_zone(key, library)})"


def _zone(key: str, library: str) -> str:
    return f"{_ZONE_CLASSES[library]}({literal(key)})"
