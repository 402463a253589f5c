"""Compares a reply through the proxy with the reply on a direct connection."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.mysql.reference.results import ResultSet
from fuzzfarm.targets.mysql_proxy import line as wire
from fuzzfarm.targets.mysql_proxy.client import Answer
from fuzzfarm.targets.toolkit.oracles import Violation

FLAGS: Final = {
    wire.IN_TRANSACTION: "an open transaction",
    wire.AUTOCOMMIT: "autocommit",
    wire.NO_ESCAPES: "backslashes",
}
"""The status flags that clients depend on."""
Difference = tuple[str, object, object]


def require_same(answer: str, proxied: Answer, direct: Answer) -> None:
    """Raise a Violation named after the first difference between the replies to the statement
    `answer`.
    """
    for what, one, other in _aspects(proxied, direct):
        if one != other:
            raise Violation(
                f"session: the proxy returns {_wording(what)}",
                answer,
                key=f"session: {what}",
                expected=other,
                actual=one,
            )


def _wording(what: str) -> str:
    """Return the wording for the name of a difference, which is part of the crash key."""
    return re.sub(r"^other ", "different ", re.sub(r"^another ", "a different ", what))


def _aspects(proxied: Answer, direct: Answer) -> Iterator[Difference]:
    one, other = (f"error {it.error.code}" if it.error else "success" for it in (proxied, direct))
    if one != other:
        yield f"{one} instead of {other}", proxied.error, direct.error
    yield "another number of results", len(proxied.results), len(direct.results)
    for pair in zip(proxied.results, direct.results, strict=True):
        yield from _of_result(*pair)


def _of_result(one: ResultSet, other: ResultSet) -> Iterator[Difference]:
    yield "other columns", [it.name for it in one.fields], [it.name for it in other.fields]
    yield "another number of rows", one.affected, other.affected
    for row, twin in zip(one.rows, other.rows, strict=True):
        for field, cell, expected in zip(one.fields, row, twin, strict=True):
            if cell != expected and field.name != b"server":
                yield f"another value of {field.name.decode('utf-8', 'replace')}", cell, expected
    yield "other types", [it.type for it in one.fields], [it.type for it in other.fields]
    yield "another id of the new row", one.insert_id, other.insert_id
    yield "another number of warnings", one.warnings, other.warnings
    for bit, name in FLAGS.items():
        yield f"a wrong status of {name}", bool(one.status & bit), bool(other.status & bit)
