"""Replaces the recorded values that came from local files with made-up ones of the same shape."""

from __future__ import annotations

import contextlib
import datetime as dt
import functools
import ipaddress
import json
import random
import re
import string
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    BYTES,
    FILE,
    FIRST_ITEM,
    Value,
    tag_of,
)
from fuzzfarm.targets.frontends.pyfunction.programs.recording import stored
from fuzzfarm.targets.support.secrets import masking
from fuzzfarm.targets.support.secrets.local_values import LocalValues

_PART: Final = re.compile(
    r"(?P<syntax>\b[a-z][a-z+]{1,20}://|%[0-9A-F]{2}|\\[nrt]|\\u[0-9a-f]{4})"
    r"|(?P<day>\b\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d[\d:.+-]*|\b))"
    r"|(?P<address>\b\d{1,3}(?:\.\d{1,3}){3}\b)"
    r"|[^\t\n\r -/:-@\[-`{-~]+"
)
"""The parts of a value between its punctuation."""


class StandIns:
    """The stand-ins of one recording. Equal values get equal stand-ins.

    A stand-in depends on the shape and the order of the values alone, so it cannot confirm a guess.
    """

    def __init__(self, values: LocalValues) -> None:
        self._values = values
        self._random = random.Random(0)
        self._parts: dict[str, str] = {}
        self.files: set[str] = set()
        """The files whose values have been replaced."""
        self.made: set[str] = set()
        """The stand-ins."""
        self.text = functools.cache(self._text)
        """Return a text with stand-ins for its local values."""

    def line(self, line: bytes) -> bytes:
        """Return a line of a recording with stand-ins, or nothing if it is damaged."""
        try:
            record = json.loads(line.decode(errors="surrogatepass"))
            for step in record.get("steps") or record.get("spare") or ():
                step[2] = [self.value(argument) for argument in step[2]]
                step[3] = {name: self.value(argument) for name, argument in step[3].items()}
            if "text" in record:
                record["text"] = self.text(record["text"])
            if "problem" in record:
                found = list(self._values.find(record["problem"]))
                record["problem"] = masking.replaced(record["problem"], found)
        except (ValueError, LookupError, TypeError, AttributeError):
            return b""
        return stored.line(**record)

    def value(self, value: Value) -> Value:
        """Return a value of a program with stand-ins, at any depth."""
        if type(value) is str:
            return self.text(value)
        if type(value) in (int, float):
            with contextlib.suppress(ValueError):  # the letter of an exponent was replaced
                return type(value)(self.text(str(value)))
            return 0.0
        tag = tag_of(value)
        first = 1 if tag in (BYTES, FILE) else FIRST_ITEM.get(tag)
        return value if first is None else [*value[:first], *map(self.value, value[first:])]

    def _text(self, text: str) -> str:
        found = self._values.trace(text)
        self.files.update(part.variable for part in found)
        for start, end in reversed(masking.spans(found)):
            self.made.add(stand_in := self._stand_in(text[start:end]))
            text = text[:start] + stand_in + text[end:]
        return text

    def _stand_in(self, secret: str) -> str:
        def unless_public(part: re.Match[str]) -> str:
            # The code may require a prefix such as `sk_test_`, or the keywords of a format.
            is_keyword = len(part[0]) > 1 and part[0].isalpha() and self._values.public.has(part[0])
            return part[0] if is_keyword else self._part(part)

        shown = _PART.sub(unless_public, secret)
        if sum(map(str.__ne__, shown, secret)) < min(len(secret) // 2, 12):
            shown = _PART.sub(self._part, secret)
        return "x" * len(secret) if shown == secret else shown

    def _part(self, part: re.Match[str]) -> str:
        if part[0] not in self._parts:
            self._parts[part[0]] = self._made_up(part)
        return self._parts[part[0]]

    def _made_up(self, part: re.Match[str]) -> str:
        text = part[0]
        if part["syntax"]:
            return text
        if part["day"]:
            day = dt.date(2001, 1, 1) + dt.timedelta(self._random.randrange(7000))
            return f"{day}{re.sub('[0-9]', '0', text[10:])}"
        if part["address"]:
            return str(ipaddress.ip_address("192.0.2.1") + self._random.randrange(250))
        if text.isdigit():  # a number stays valid as a port, and keeps its length
            return "1" + "".join(self._random.choices(string.digits, k=len(text) - 1))
        letters = 6 if set(text) <= set(string.hexdigits) else 26
        made = []
        for character in text:
            if character.isdigit():
                made.append(self._random.choice("234567"))
            elif character.isupper():
                made.append(self._random.choice(string.ascii_uppercase[:letters]))
            else:
                made.append(self._random.choice(string.ascii_lowercase[:letters]))
        return "".join(made)
