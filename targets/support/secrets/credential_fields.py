"""Finds the values of credential-like fields in responses, messages and logs.

The text is searched instead of parsed, because it is often cut short, or quoted inside other text.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.support.secrets.secret_detector import (
    FIELD_WORDS,
    Suspicion,
    is_credential,
    suspicion_of,
)

REACH: Final = 8192
"""The number of characters after a name in which its values are looked for."""
_QUOTE: Final = r"""(?:\\{0,15}["']|&quot;|&#x27;|&#3[49];)"""
_STRING: Final = (
    r"""[bru]?(?P<quote>(?P<escape>\\{0,15})(?:["']|&quot;|&#x27;|&#3[49];))"""
    r"(?P<value>(?>(?P=escape)\\(?P=escape)?.|.)*?)(?:(?P=quote)| ?…|(?=\n)|$)"
)
"""A string that may be cut short. Inside other strings, its quotes have backslashes (`escape`)."""
_MOST_ITEMS, _MOST_DEPTH = 200, 6
_BARE: Final = r"""(?P<value>[^\s"'\\&;,<>(){}\[\]…`]++)(?![(\[])"""
_ASSIGNED: Final = rf"{_QUOTE}?\]?[ \t]*(?:=>|=(?!=)|:(?!:))\s*"
_SCHEME: Final = r"(?i:bearer|basic|token|apikey|jwt|negotiate)[ +]"
_AFTER_NAME: Final = (
    # JSON, a repr, a keyword argument or an XML attribute:
    (rf"{_ASSIGNED}(?:[A-Z]\w*\()?{_STRING}", Suspicion.CLEAR),
    (rf"{_QUOTE}: ?(?P<value>\d{{4,}})", Suspicion.CLEAR),
    # A form or a query string, also inside another URL:
    (rf"(?:\]|%5D)?(?:=(?!=)|%3[Dd])(?:{_SCHEME})?{_BARE}", Suspicion.CLEAR),
    # A header or a line of settings, which looks much like a sentence:
    (rf"(?::|[ \t]+=)[ \t]*{_SCHEME}{_BARE}", Suspicion.LIKELY),
    (rf"(?::[ \t]*|[ \t]+=[ \t]*){_BARE}", Suspicion.LIKELY),
    # An XML element:
    (
        r"(?: [^<>\n]{0,200})?>\s*(?:<!\[CDATA\[)?(?P<value>[^<\s][^<\n]*?)\s*(?:\]\]>|</|…)",
        Suspicion.CLEAR,
    ),
    # An HTML input, or an object with a name and a value:
    (rf"{_QUOTE},? ?{_QUOTE}?(?i:value|content){_ASSIGNED}{_STRING}", Suspicion.CLEAR),
    # A part of a multipart form:
    (rf"{_QUOTE}(?:\r?\n|\\r\\n|\\x0d\\x0a){{2}}{_BARE}", Suspicion.LIKELY),
    # A pair in a list of headers, and a message that quotes the value:
    (rf"{_QUOTE}, ?{_STRING}(?<=['\"])[)\]]", Suspicion.LIKELY),
    (rf" {_STRING}", Suspicion.POSSIBLE),
    # PostgreSQL's duplicate key, and Pydantic's two forms of a validation error:
    (r"\)=\((?P<value>[^)\n]+)", Suspicion.CLEAR),
    (rf"\s+[A-Z][^\[\n]{{0,200}}\[type=\w+, input_value={_STRING}", Suspicion.CLEAR),
    (rf"{_QUOTE},?[)\]],[^{{}}\n]{{0,200}}?input{_ASSIGNED}{_STRING}", Suspicion.CLEAR),
)
"""The patterns of what follows a field's name, each with the most that its syntax can suggest."""
_PARAMETERS: Final = r"(?s)\[SQL: (.{0,8000}?)\](?:\s|\\+n)*\[parameters: \[?\(([^\n]*)"
_PLACEHOLDER: Final = r"(\w+)\W{0,9}?(?:\?|%s|[$:]\d+)"
_COOKIE_ATTRIBUTES: Final = frozenset(("path", "domain", "expires", "max-age", "samesite"))


class Field(NamedTuple):
    """A credential as it is written in a text, with its position and the name of its field."""

    name: str
    value: str
    start: int


def may_have_fields(text: str) -> bool:
    """Return whether searching a text is worthwhile."""
    folded = text.lower()
    return any(word in folded for word in FIELD_WORDS)


def find(text: str) -> list[Field]:
    """Return the credential-like fields of a text.

    >>> find('''{"id": "u-81f3", "api_token": "made-up", "token": "+"}''')
    [Field(name='api_token', value='made-up', start=31)]
    """
    if not may_have_fields(text):
        return []
    fields: list[Field] = []
    for name in re.finditer(r"[\w-]{2,80}", text):
        if suspicion := suspicion_of(name[0]):
            if fields and 0 <= name.start() - fields[-1].start < len(fields[-1].value):
                continue
            # These precede a part of a path, the end of an element, and Go's verdict PASS.
            if text.endswith(("/", "--- "), 0, name.start()):
                suspicion = Suspicion.POSSIBLE
            fields += _after_name(text, name, suspicion)
    return list(dict.fromkeys([*fields, *_in_database_errors(text)]))


def _after_name(text: str, name: re.Match[str], suspicion: Suspicion) -> Iterator[Field]:
    start, end = name.end(), name.end() + REACH
    if name[0].lower() == "bearer" and (found := re.compile(f" {_BARE}").match(text, start, end)):
        yield from _checked(name[0], found, Suspicion.LIKELY)
    if name[0].lower().endswith("cookie") and (cookies := list(_cookies(text, start))):
        for cookie in cookies:
            yield from _checked(cookie["name"], cookie, Suspicion.LIKELY)
        return
    if opening := re.compile(rf"{_ASSIGNED}[\[({{]").match(text, start, end):
        for item in _items(text, opening.end()):
            yield from _checked(name[0], item, min(suspicion, Suspicion.LIKELY))
        return
    for pattern, most in _AFTER_NAME:
        if found := re.compile(pattern).match(text, start, end):
            yield from _checked(name[0], found, min(suspicion, most))
            return


def _checked(name: str, found: re.Match[str], suspicion: Suspicion) -> Iterator[Field]:
    value = re.sub(f"^{_SCHEME}", "", found["value"])
    if is_credential(value, suspicion):
        yield Field(name, value, found.end("value") - len(value))


def _items(text: str, start: int) -> Iterator[re.Match[str]]:
    """Yield the strings other than keys in a list or an object that has just been opened."""
    depth = 1
    parts = re.compile(rf"{_STRING}|[\[\](){{}}]").finditer(text, start, start + REACH)
    for found in itertools.islice(parts, _MOST_ITEMS):
        if found["quote"] is None:
            depth += 1 if found[0] in "[({" else -1
        elif not text.startswith(":", found.end()):
            yield found
        if not 0 < depth <= _MOST_DEPTH:
            return


def _cookies(text: str, start: int) -> Iterator[re.Match[str]]:
    header = re.compile(rf"{_QUOTE}?[:,=] ?\[?b?{_QUOTE}?").match(text, start)
    cookie = re.compile(rf"""(?P<name>[\w.-]+)=(?!=)(?:\\*")?{_BARE}(?:\\*")?(?:; ?)?""")
    found = header and cookie.match(text, header.end())
    while found and found["name"].lower() not in _COOKIE_ATTRIBUTES:
        yield found
        found = cookie.match(text, found.end())


def _in_database_errors(text: str) -> Iterator[Field]:
    """Yield MySQL's duplicate entries, and SQLAlchemy's parameters that have no names."""
    for found in re.finditer(r"Duplicate entry '(?P<value>[^'\n]*)' for key '([\w.]+)", text):
        yield from _checked(found[2], found, suspicion_of(found[2]))
    for error in re.finditer(_PARAMETERS, text):
        if inserted := re.match(r"(?i)\s*INSERT[^(]*\(([^)]*)", error[1]):
            columns = re.findall(r"\w+", inserted[1])
        else:
            columns = re.findall(_PLACEHOLDER, error[1])
        # An expression in the statement can shift the columns against their values.
        least = min(max(map(suspicion_of, ["", *re.findall(r"\w+", error[1])])), Suspicion.POSSIBLE)
        parameter = re.compile(rf"{_STRING}|<[^>]*>|[\w.+-]+(?:\([^)]*\))?")
        values = parameter.finditer(text, *error.span(2))
        for column, found in zip(itertools.cycle(columns or [""]), values):
            if found["quote"]:
                yield from _checked(column, found, suspicion_of(column) or least)
