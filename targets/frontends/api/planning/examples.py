"""Makes ordinary requests from an operation's schemas, as a person would write them.

Schemathesis prefers unusual values, which an application's own rules reject. A sequence needs
requests that succeed.
"""

from __future__ import annotations

import collections
import datetime
import json
import math
import random
import re
import string
import urllib.parse
import uuid
from typing import Any, Final

from fuzzfarm.targets.frontends.api import slots
from fuzzfarm.targets.frontends.api.steps import Step
from fuzzfarm.targets.toolkit.generation import regex_samples

_MAX_DEPTH: Final = 6
_FIRST_DAY: Final = datetime.date(2040, 1, 1)
"""A fixed day in the future, because many APIs reject the past, and runs must repeat."""
_BOUNDS: Final = ("minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum")
_LIKE: Final = {"email": r"e_?mail", "uri": r"url|link|image|website", "date": r"date$|_on$"}
"""The formats that the name of a string suggests."""


class Examples:
    """The ordinary requests of one operation."""

    def __init__(self, label: str, document: dict[str, Any], raw: Any, rng: random.Random) -> None:
        self._label, self._document, self._raw, self._rng = label, document, raw, rng
        self.options: dict[str, list[Any]] = collections.defaultdict(list)
        """The values that the schema of each slot names: its `enum` and its bounds."""
        self._optional = 0.0
        self._day = _FIRST_DAY

    def make(self, optional: float) -> Step | None:
        """Return a request in which each optional value has this probability.

        Return None if the body is neither JSON nor a form, or if a schema is malformed.
        """
        self._optional = optional
        self._day = _FIRST_DAY + datetime.timedelta(self._rng.randrange(300))
        try:
            return self._step()
        except (TypeError, ValueError, AttributeError, LookupError, OverflowError):
            return None  # Schemathesis then supplies all requests of the operation

    def _step(self) -> Step | None:
        item = self._resolved(self._document["paths"][self._label.partition(" ")[2]])
        step, headers = Step(self._label), {}
        content = self._resolved(self._raw.get("requestBody", {})).get("content", {})
        given = (*item.get("parameters", ()), *self._raw.get("parameters", ()))
        for parameter in map(self._resolved, given):
            place, name, schema = parameter["in"], parameter["name"], parameter.get("schema")
            is_wanted = parameter.get("required") or self._rng.random() < self._optional**2
            if place == "body":
                content = {"application/json": parameter}
            elif place == "formData":
                return None
            elif place == "header" and parameter.get("required"):
                headers[name] = str(self._value(schema or parameter, f"header.{name}"))
            elif place in ("path", "query") and is_wanted:
                slot = f"{place}.{name}"
                step = slots.with_value(step, slot, self._value(schema or parameter, slot))
        body = None
        if kind := next((it for it in content if re.search(r"json|^\*/", it)), None):
            body = json.dumps(self._value(content[kind].get("schema", {}), "body."))
        elif slots.FORM in content:
            kind, value = slots.FORM, self._value(content[slots.FORM].get("schema", {}), "form.")
            body = urllib.parse.urlencode(value, doseq=True)
        elif content:
            return None
        headers |= {"Content-Type": "application/json" if "*" in kind else kind} if kind else {}
        return Step(self._label, step.path, step.query, headers, body)

    def _resolved(self, schema: Any) -> dict[str, Any]:
        for _ in range(_MAX_DEPTH):
            if isinstance(schema, dict) and "$ref" in schema:
                pointer = urllib.parse.unquote(schema["$ref"]).removeprefix("#")
                *path, last = slots.tokens_of(pointer)
                parent = slots.at(self._document, pointer.rpartition("/")[0]) if path else {}
                schema = parent[last] | {k: it for k, it in schema.items() if k != "$ref"}
        return schema if isinstance(schema, dict) else {}

    def _merged(self, schema: Any, depth: int = 0) -> dict[str, Any]:
        """Return a schema with one of its alternatives chosen, and all its parts joined."""
        whole = dict(self._resolved(schema))
        choices = map(self._resolved, whole.pop("anyOf", None) or whole.pop("oneOf", ()))
        usual = [it for it in choices if it.get("type") != "null"]
        parts = [*whole.pop("allOf", ()), *([self._rng.choice(usual)] if usual else [])]
        for part in (self._merged(it, depth + 1) for it in parts if depth < _MAX_DEPTH):
            properties = {**part.get("properties", {}), **whole.get("properties", {})}
            required = [*part.get("required", ()), *whole.get("required", ())]
            whole = {**part, **whole}
            whole |= {"properties": properties, "required": required} if properties else {}
        return whole

    def _value(self, given: Any, slot: str, depth: int = 0) -> Any:
        schema, rng = self._merged(given), self._rng
        named = [*schema.get("enum", ()), *([schema["const"]] if "const" in schema else [])]
        bounds = [schema[it] for it in _BOUNDS if type(schema.get(it)) in (int, float)]
        bounds += ["a" * min(schema["maxLength"], 5000)] if "maxLength" in schema else []
        if slot not in self.options:
            self.options[slot] = [*named, *bounds]
        if named:
            return rng.choice(named)
        examples = schema.get("examples") or [schema[it] for it in ("example",) if it in schema]
        if isinstance(examples, list) and examples and rng.random() < 0.5:
            return rng.choice(examples)
        kinds = schema.get("type") or ("object" if "properties" in schema else "string")
        kind = kinds if isinstance(kinds, str) else next((it for it in kinds if it != "null"), "")
        if kind == "object" or (slot == "body." and "type" not in schema):
            return self._object(schema, slot, depth)
        if kind == "array":
            count = max(schema.get("minItems", 0), rng.choice((1, 1, 2))) * (depth < _MAX_DEPTH)
            places = range(min(count, schema.get("maxItems", 20), 20))
            return [self._value(schema.get("items"), f"{slot}/{it}", depth + 1) for it in places]
        if kind in ("integer", "number"):
            return self._number(schema, is_whole=kind == "integer")
        return rng.random() < 0.5 if kind == "boolean" else self._text(schema, slot)

    def _object(self, schema: dict[str, Any], slot: str, depth: int) -> dict[str, Any]:
        required, found = schema.get("required", ()), {}
        for name, inner in schema.get("properties", {}).items() if depth < _MAX_DEPTH else ():
            is_wanted = name in required or self._rng.random() < self._optional / (1 + depth // 2)
            if is_wanted and not self._resolved(inner).get("readOnly"):
                inner_slot = f"{slot}{name}" if slot == "form." else f"{slot}/{name}"
                found[name] = self._value(inner, inner_slot, depth + 1)
        if "properties" not in schema and depth < _MAX_DEPTH and self._rng.random() < 0.7:
            key = word(self._rng, 5)
            found[key] = self._value(schema.get("additionalProperties"), f"{slot}/*", depth + 1)
        return found

    def _number(self, schema: dict[str, Any], *, is_whole: bool) -> float:
        def bound(key: str, step: float, usual: float) -> float:
            strict = schema.get(f"exclusive{key.title()}")
            if type(strict) is int or type(strict) is float:
                return float(strict + step)
            return float(schema[key] + step * bool(strict)) if key in schema else usual

        step = 1 if is_whole else 0.01
        low, high = bound("minimum", step, -math.inf), bound("maximum", -step, math.inf)
        value: float = self._rng.choice(
            (1, 1, 2, 3, 5, 10, 50) if is_whole else (1, 2.5, 9.99, 20, 100)
        )
        value = min(max(value * schema.get("multipleOf", 1), low), high)
        return math.ceil(value) if is_whole else value

    def _text(self, schema: dict[str, Any], slot: str) -> str:
        plain, pattern = self._plain_text(schema, slot), schema.get("pattern")
        sample = regex_samples.sampler(pattern) if pattern else None
        if sample is None or re.search(pattern or "", plain):
            return plain
        least, most = schema.get("minLength", 1), schema.get("maxLength", 100)
        texts = sorted((sample(self._rng) for _ in range(8)), key=lambda it: abs(len(it) - 7))
        return next((it for it in texts if least <= len(it) <= most), texts[0])

    def _plain_text(self, schema: dict[str, Any], slot: str) -> str:
        rng = self._rng
        size = min(max(7, schema.get("minLength", 0)), schema.get("maxLength", 7000), 7000)
        name = word(rng, size)
        like = (kind for kind, it in _LIKE.items() if re.search(it, slot.rpartition("/")[2]))
        # Later dates follow earlier ones, as an end follows a start.
        self._day += datetime.timedelta(rng.choice((1, 2, 7)))
        return {
            "email": f"{name}@example.com",
            "uri": f"https://example.com/{name}",
            "url": f"https://example.com/{name}",
            "uuid": str(uuid.UUID(int=rng.getrandbits(128), version=4)),
            "date": f"{self._day}",
            "date-time": f"{self._day}T10:00:00{rng.choice(('Z', 'Z', ''))}",
            "time": "10:00:00",
            "duration": "PT1H",
            "ipv4": "192.0.2.1",
            "ipv6": "2001:db8::1",
            "hostname": f"{name}.example.com",
            "decimal": "9.99",
            "password": f"{name.title()}-4711",
        }.get(schema.get("format") or next(like, ""), name)


def word(rng: random.Random, size: int) -> str:
    """Return random letters, which are easy to recognize where the server compares them."""
    return "".join(rng.choices(string.ascii_lowercase, k=size))
