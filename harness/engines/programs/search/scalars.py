"""Generates and changes numbers, texts and the values of the standard library."""

from __future__ import annotations

import calendar
import math
import random
from collections.abc import Callable, Sequence
from typing import Any, Final

from fuzzfarm.harness.engines.byte_mutation.literals import SAMPLES
from fuzzfarm.targets.frontends.pyfunction.contents import text_of
from fuzzfarm.targets.frontends.pyfunction.programs.program import MAKE, Value
from fuzzfarm.targets.toolkit import vocabulary

_CHARACTERS: Final[tuple[str, ...]] = (
    *" \n\t\r\f\\\"'`.,:;/?#@&=%+-_*~|$!^<>()[]{}0019aZ",
    "é",
    "ß",
    "İ",
    "中",
    "\u0301",
    "😀",
    "\r\n",
    "  ",
    "\n\n",
    "\0",
    "\xa0",
)
_TEXTS: Final = ("", "a", "b", "A", "0", "1", "12", "-1", "1.5", " ", "a b", "abc", "a\nb")
_FLOATS: Final = (0.0, -0.0, 0.5, 1.0, -1.0, 0.1, 1e-9, 0.999999, 1e15, 1e100, 1e308, 5e-324)
_ZONES: Final = ("UTC", "America/New_York", "Europe/London", "Australia/Lord_Howe", "Asia/Kolkata")


class Scalars:
    """A source of values that contain no objects of the package."""

    def __init__(self, rng: random.Random, texts: Sequence[str]) -> None:
        self._rng, self._texts = rng, texts
        self.numbers: Sequence[int] = ()
        """The numbers with which the package compares."""
        self.changed: Sequence[int] = ()
        """The numbers that a change adds or removes."""

    def integer(self, old: int = 0) -> int:
        """Return a number near the old one or near a boundary. Large ones are slow, and rare."""
        rng, draw = self._rng, self._rng.random()
        if self.changed and draw < 0.12:
            return rng.choice(self.changed) + rng.choice((0, 0, -1, 1))
        if draw < 0.3:
            return rng.choice((0, 0, 1, 1, 2, 3, -1, -2))
        if draw < 0.6:
            return rng.choice((old + 1, old - 1, -old, old * 2, old // 2, old + rng.randint(-9, 9)))
        if draw < 0.78:
            return rng.randint(-4, 1 << rng.randint(2, 7))
        if draw < 0.87 and self.numbers:
            return rng.choice(self.numbers) + rng.randint(-1, 1)
        base, most = rng.choice(((2, 16), (10, 4), (2, 12), (10, 3), (2, 70), (10, 40)))
        edge: int = base ** rng.randint(1, most) + rng.choice((-1, -1, 0, 1))
        return -edge if rng.random() < 0.25 else edge

    def real(self, old: float = 1.0) -> float:
        """Return a floating-point number."""
        rng, draw = self._rng, self._rng.random()
        if draw < 0.04:
            return rng.choice((math.nan, math.inf, -math.inf))
        if draw < 0.3 or not math.isfinite(old):
            return rng.choice(_FLOATS)
        if draw < 0.6:
            return rng.choice((-old, old / 10, old * 10, old + 0.5, old / 3, float(round(old))))
        return self.integer() + rng.choice((0.0, 0.0, 0.5, 0.25, -0.0001, 0.1))

    def text(self) -> str:
        """Return a short text, a word of the package or an example from its documents."""
        rng, draw = self._rng, self._rng.random()
        if draw < 0.2 and self._texts:
            return rng.choice(self._texts)
        if draw < 0.4 and (words := vocabulary.words()):
            return text_of(rng.choice(words))
        if draw < 0.55:
            return rng.choice(_CHARACTERS)
        if draw < 0.65:
            return rng.choice(SAMPLES).decode()
        return rng.choice(_TEXTS)

    def other_text(self, old: str) -> str:
        """Return a text with one small change."""
        rng, draw = self._rng, self._rng.random()
        at = rng.choice((0, len(old), rng.randint(0, len(old)), rng.randint(0, len(old))))
        if draw < 0.2:
            return self.text()
        if draw < 0.33:
            return old[:at]
        if draw < 0.4:
            return old[at:]
        if draw < 0.5:
            return rng.choice((old.upper(), old.lower(), old * 2, old[::-1], old[:1]))
        if draw < 0.6:
            return old[:at] + rng.choice(_CHARACTERS) + old[at + 1 :]
        if draw < 0.85:
            return old[:at] + rng.choice(_CHARACTERS) + old[at:]
        return old[:at] + self.text() + old[at:]

    def standard(self, name: str) -> Value | None:
        """Return an object of the class `MODULE:NAME` of the standard library, if that is known."""
        arguments = self._makers().get(name)
        if arguments is None:
            return None
        if not name.startswith("ipaddress:"):
            return [MAKE, name, *arguments()]
        if name.endswith("Network"):
            return [MAKE, "ipaddress:ip_network", *arguments()]
        return [MAKE, "ipaddress:ip_address", *arguments()]

    def _makers(self) -> dict[str, Callable[[], Sequence[Any]]]:
        rng, number = self._rng, self.integer
        return {
            "builtins:complex": lambda: [self.real(), self.real()],
            "builtins:range": lambda: [
                0,
                rng.choice((0, 1, 2, 3, 5, 5, 10, 10, 10, 20, 30, 100, 100, 1500, 25_000)),
                1,
            ],
            "builtins:slice": lambda: [
                self._bound(),
                self._bound(),
                rng.choice((None, None, None, 2, -1)),
            ],
            "datetime:date": self._day,
            "datetime:datetime": lambda: [*self._day(), *self._time()],
            "datetime:time": self._time,
            "datetime:timedelta": self._duration,
            "datetime:timezone": lambda: [self._offset()],
            "decimal:Decimal": self._decimal,
            "fractions:Fraction": lambda: [number(), abs(number()) or 1],
            "ipaddress:IPv4Address": lambda: [
                rng.choice(("0.0.0.0", "10.0.0.1", "255.255.255.255"))
            ],
            "ipaddress:IPv6Address": lambda: [
                rng.choice(("::", "::1", "2001:db8::1", "::ffff:1.2.3.4"))
            ],
            "ipaddress:IPv4Network": lambda: [
                rng.choice(("10.0.0.0/30", "10.0.0.1/32", "10.0.0.0/24"))
            ],
            "ipaddress:IPv6Network": lambda: [rng.choice(("::/126", "2001:db8::1/128"))],
            "uuid:UUID": lambda: [f"{rng.choice((0, rng.getrandbits(128))):032x}"],
            "zoneinfo:ZoneInfo": lambda: [rng.choice(_ZONES)],
        }

    def _duration(self) -> list[int]:
        days = 0
        if self._rng.random() < 0.6:
            days = self.integer() % 4000 - 400
        seconds = self.integer() % 86400
        return [days, seconds, self._rng.choice((0, 0, 1, 500_000, 999_999))]

    def _decimal(self) -> list[str]:
        if self._rng.random() < 0.7:
            return [repr(self.real())]
        return [repr(self.integer())]

    def _bound(self) -> int | None:
        return self._rng.choice((None, 0, self._rng.randint(-4, 12), self._rng.randint(0, 8)))

    def _day(self) -> list[int]:
        rng = self._rng
        year = rng.choice((2000, 2020, 2023, 2024, 1970, 1900, rng.randint(1, 2100), 1, 9999))
        month = rng.choice((1, 2, 2, 12, rng.randint(1, 12)))
        last = calendar.monthrange(year, month)[1]
        return [year, month, rng.choice((1, last, last, rng.randint(1, last)))]

    def _time(self) -> list[Any]:
        rng = self._rng
        parts = [rng.choice((0, most, rng.randint(0, most))) for most in (23, 59, 59, 999_999)]
        if rng.random() < 0.25:
            return [*parts, [MAKE, "datetime:timezone", self._offset()]]
        return parts

    def _offset(self) -> Value:
        minutes = self._rng.choice((0, 0, 60, -300, 330, -30, -210, 840))
        return [MAKE, "datetime:timedelta", 0, 60 * minutes]
