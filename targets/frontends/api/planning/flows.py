"""Learns from responses which of their values fit into which slots of later requests."""

from __future__ import annotations

import collections
import re
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.frontends.api import slots
from fuzzfarm.targets.frontends.api.operations import Operations
from fuzzfarm.targets.frontends.api.responses import Exchange

_KEYS: Final = ("id", "uuid", "pk", "key", "code", "slug", "sku", "token", "number", "ref", "name")
"""The last words of the names of values that identify an object, likeliest first."""
SURE: Final = 3.0
"""The score from which a slot is linked whenever a sequence is built."""
_MOST_OFFERS: Final = 60


class Source(NamedTuple):
    """A value of an operation's exchange, and how well it fits a slot."""

    score: float
    operation: str
    expression: str


class _Offer(NamedTuple):
    key: str
    """The name of the value, in lower case and without separators."""
    noun: str
    """The kind of object that the value belongs to."""
    depth: int


class Flows:
    """The values that each operation has been seen to give."""

    def __init__(self, operations: Operations) -> None:
        self._offers: dict[str, dict[str, _Offer]] = collections.defaultdict(dict)
        self._cache: dict[tuple[str, str], list[Source]] = {}
        self._worked: set[tuple[str, str, str, str]] = set()
        self._declared: dict[tuple[str, str], list[Source]] = collections.defaultdict(list)
        for label in operations.by_label:
            for link in operations.links(label):
                for slot, expression in link.expressions.items():
                    if expression.startswith("$"):
                        score = 4.5 + label.startswith("POST ")
                        self._declared[link.operation, slot].append(
                            Source(score, label, expression)
                        )

    def learn(self, exchange: Exchange) -> bool:
        """Record the values of a successful exchange, and return whether any is of a new kind."""
        step = exchange.step
        offers, own = self._offers[step.operation], _noun(step.operation)
        found = [("$response.body#", exchange.json)]
        if not step.is_read:  # the client may choose the key of the object that it creates
            found.append(("$request.body#", slots.parsed(step.body)))
        before = len(offers)
        for start, value in found:
            for pointer, it in slots.parts_of(value, most_items=1):
                if type(it) in (str, int) and len(offers) < _MOST_OFFERS and len(str(it)) < 600:
                    offers.setdefault(start + pointer, _offer(pointer, own))
        for name in step.path if step.operation.startswith(("PUT ", "POST ")) else ():
            if (
                step.operation.rstrip("/").endswith(f"{{{name}}}")
                and f"path.{name}" not in step.links
            ):
                offers.setdefault(f"$request.path.{name}", _Offer(_plain(name), own, 0))
        if len(offers) > before:
            self._cache.clear()
        return len(offers) > before

    def confirm(self, label: str, slot: str, operation: str, expression: str) -> None:
        """Record that a request has succeeded with a value from this source in its path."""
        if (key := (label, slot, operation, expression)) not in self._worked:
            self._worked.add(key)
            self._cache.pop((label, slot), None)

    def sources(self, label: str, slot: str) -> list[Source]:
        """Return the values that may fit a slot of an operation, best first."""
        if (label, slot) not in self._cache:
            found = [*self._declared.get((label, slot), ())]
            for other, offers in self._offers.items():
                for expression, offer in offers.items():
                    if score := _score(label, slot, other, offer):
                        score += 1.5 * other.startswith("POST ") - 0.3 * offer.depth
                        score -= 0.5 * expression.startswith("$request")
                        found.append(Source(score, other, expression))
            best: dict[tuple[str, str], float] = {}
            for score, *key in sorted(found):
                best[key[0], key[1]] = score + ((label, slot, key[0], key[1]) in self._worked)
            ranked = sorted((Source(it, *key) for key, it in best.items()), reverse=True)
            self._cache[label, slot] = ranked
        return self._cache[label, slot]


def _score(label: str, slot: str, other: str, offer: _Offer) -> float:
    """Return how well a value of the operation `other` fits a slot, or 0."""
    given = next((it for it in reversed(re.split(r"[./]", slot)) if it and not it.isdigit()), "")
    name, key = _singular(_plain(given)), _singular(offer.key)
    rank = next((1 - at / 12 for at, it in enumerate(_KEYS) if key.endswith(it)), 0.0)
    if slot.startswith("path."):
        before = label.partition(" ")[2].partition(f"{{{given}}}")[0]
        if _noun(before) == offer.noun and (key == name or (rank and name.endswith(key))):
            return 6.0
        if _noun(before) == offer.noun and key in ("id", "uuid", "pk"):
            return 4.5
    if name in (offer.noun + key, offer.noun) and rank:
        return 4.0 + rank
    if name == key and (rank or slot.startswith("path.")):
        # A create's own name or code must be new, and a bare `id` may belong to anything.
        is_own = _noun(label) == offer.noun and not slot.startswith(("path.", "query."))
        return 1.0 if is_own or key in ("id", "name") else 3.0
    if name.endswith("id") and key == "id":
        is_relative = name.startswith(("parent", "other", "source", "target", "from", "to"))
        return 2.5 if offer.noun in name or (is_relative and _noun(label) == offer.noun) else 0.5
    return 1.0 if name == key or (other != label and name.endswith(key) and rank) else 0.0


def _offer(pointer: str, own: str) -> _Offer:
    names = [_plain(it) for it in slots.tokens_of(pointer) if not it.isdigit()]
    inner = [it for it in names[:-1] if it not in ("data", "items", "results", "result", "content")]
    return _Offer("".join(names[-1:]) or "id", _singular(inner[-1]) if inner else own, len(inner))


def _noun(path: str) -> str:
    """Return the kind of object that a path leads to.

    >>> _noun("POST /shops/{id}/categories/"), _noun("GET /addresses/{id}")
    ('category', 'address')
    """
    names = [it for it in path.split("/")[1:] if it and "{" not in it]
    return _singular(_plain(names[-1])) if names else ""


def _plain(name: Any) -> str:
    return re.sub(r"[^a-z0-9]", "", str(name).lower())


def _singular(name: str) -> str:
    return re.sub(r"(?<=ss)es$|(?<=[^su])s$|(?<=x)es$", "", re.sub(r"ies$", "y", name))
