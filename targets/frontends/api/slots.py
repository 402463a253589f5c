"""Reads and changes the single values of a request, which are called slots.

A slot is `path.NAME`, `query.NAME`, `form.NAME`, or `body.POINTER` for a part of a JSON body.
"""

from __future__ import annotations

import contextlib
import dataclasses
import itertools
import json
import urllib.parse
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.targets.frontends.api.steps import Step

ABSENT: Final = object()
"""The value of a slot that a request lacks."""
FORM: Final = "application/x-www-form-urlencoded"
MOST: Final = 80
"""The number of values of one JSON text that are looked at."""


def values_of(step: Step) -> dict[str, Any]:
    """Return all slots of a request with their values. Those outside JSON are strings."""
    found: dict[str, Any] = {f"path.{k}": urllib.parse.unquote(it) for k, it in step.path.items()}
    found |= {f"query.{name}": it for name, it in _pairs(step.query)}
    if _is_form(step):
        found |= {f"form.{name}": it for name, it in _pairs(step.body or "")}
    elif (body := parsed(step.body)) is not ABSENT:
        found |= {f"body.{at}": it for at, it in itertools.islice(parts_of(body), MOST)}
    return found


def with_value(step: Step, slot: str, value: Any) -> Step:
    """Return the request with another value in a slot. It stays as it is if it has no such place.

    >>> with_value(Step("POST /a", body='{"b": [1]}'), "body./b/0", "c").body
    '{"b": ["c"]}'
    >>> with_value(Step("GET /a", query="b=1&c=2"), "query.b", ABSENT).query
    'c=2'
    """
    location, _, name = slot.partition(".")
    if location == "body":
        body = _replaced(parsed(step.body), tokens_of(name), value)
        return step if body is ABSENT else dataclasses.replace(step, body=json.dumps(body))
    if location == "path" and value is not ABSENT:
        return dataclasses.replace(step, path={**step.path, name: _quoted(value)})
    if location == "query":
        return dataclasses.replace(step, query=_with_pair(step.query, name, value))
    if location == "form" and _is_form(step):
        return dataclasses.replace(step, body=_with_pair(step.body or "", name, value))
    return step


def parsed(text: str | bytes | None) -> Any:
    """Return the value of a JSON text, or ABSENT if it is something else."""
    with contextlib.suppress(ValueError, RecursionError):
        return json.loads(text or "")
    return ABSENT


def parts_of(value: Any, pointer: str = "", most_items: int = 4) -> Iterator[tuple[str, Any]]:
    """Yield the JSON pointer and the value of each part, with only the first items of a list."""
    yield pointer, value
    items: Any = enumerate(value[:most_items]) if type(value) is list else ()
    for key, item in value.items() if type(value) is dict else items:
        token = str(key).replace("~", "~0").replace("/", "~1")
        if pointer.count("/") < 8:
            yield from parts_of(item, f"{pointer}/{token}", most_items)


def tokens_of(pointer: str) -> list[str]:
    """Return the keys and indexes in a JSON pointer."""
    return [it.replace("~1", "/").replace("~0", "~") for it in pointer.split("/")[1:]]


def at(value: Any, pointer: str) -> Any:
    """Return the part of a value that a JSON pointer names, or ABSENT."""
    for token in tokens_of(pointer):
        if type(value) is list and token.isdecimal() and int(token[:9]) < len(value):
            value = value[int(token[:9])]
        else:
            value = value.get(token, ABSENT) if type(value) is dict else ABSENT
    return value


def _replaced(whole: Any, tokens: list[str], value: Any) -> Any:
    if not tokens:
        return value
    key, rest = tokens[0], tokens[1:]
    if type(whole) is dict and (key in whole or not rest):
        new = _replaced(whole.get(key), rest, value)
        return {k: it for k, it in {**whole, key: new}.items() if it is not ABSENT}
    if type(whole) is list and key.isdecimal() and (index := int(key[:9])) < len(whole):
        new = _replaced(whole[index], rest, value)
        return [*whole[:index], *([] if new is ABSENT else [new]), *whole[index + 1 :]]
    return whole


def _is_form(step: Step) -> bool:
    return any(k.lower() == "content-type" and FORM in it for k, it in step.headers.items())


def _pairs(query: str) -> list[tuple[str, str]]:
    return urllib.parse.parse_qsl(query, keep_blank_values=True)


def _quoted(value: Any) -> str:
    text = value if isinstance(value, str) else json.dumps(value)
    return urllib.parse.quote(text, safe="", errors="replace")


def _with_pair(query: str, name: str, value: Any) -> str:
    start = f"{urllib.parse.quote_plus(name, errors='replace')}="
    others = [pair for pair in query.split("&") if pair and not pair.startswith(start)]
    items = value if type(value) is list else [] if value is ABSENT else [value]
    return "&".join([*others, *(start + _quoted(it) for it in items)])
