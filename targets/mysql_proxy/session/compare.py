"""Compares a reply through the proxy with the reply on a direct connection."""

from __future__ import annotations

import enum
import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.mysql.reference.results import ResultSet
from fuzzfarm.targets.mysql_proxy import failures, spelling
from fuzzfarm.targets.mysql_proxy import line as wire
from fuzzfarm.targets.mysql_proxy.transcript import Answer, Entry
from fuzzfarm.targets.toolkit.oracles import Violation

FLAGS: Final = {
    wire.IN_TRANSACTION: "an open transaction",
    wire.AUTOCOMMIT: "autocommit",
    wire.NO_ESCAPES: "backslashes",
}
"""The status flags that clients depend on."""
_VALUE: Final = "another value of "


class Extent(enum.Enum):
    """The part of a reply that differs."""

    WHOLE = enum.auto()
    """The reply's outcome or shape, after which the two sessions cannot be compared."""
    VALUE = enum.auto()
    """One cell, whose column names the state that is wrong."""
    DETAIL = enum.auto()
    """A flag or a counter, which may stay wrong in later replies."""


class Difference(NamedTuple):
    """One aspect of the two replies. Its name `what` is part of the crash key."""

    what: str
    proxied: object
    direct: object
    extent: Extent = Extent.WHOLE
    expected: str = ""
    """The aspect of the direct reply in words, unless the whole reply shows it better."""


def differences(proxied: Answer, direct: Answer) -> Iterator[Difference]:
    """Yield the aspects in which two replies differ, up to one that makes the rest meaningless."""
    for aspect in _aspects(proxied, direct):
        if aspect.proxied != aspect.direct:
            yield aspect
            if aspect.extent is Extent.WHOLE:
                return


def violation_of(difference: Difference, blamed: Entry, direct: Answer, text: str) -> Violation:
    """Return the violation for a difference in the replies to the statement `text`."""
    wording = re.sub(
        r"^other ", "different ", re.sub(r"^another ", "a different ", difference.what)
    )
    expected = difference.expected or spelling.of_outcome(direct) or "success"
    column = difference.what.removeprefix(_VALUE) if difference.extent is Extent.VALUE else ""
    violation = Violation(
        f"the proxy returns {wording}",
        text[:200],
        check="session",
        key=f"session: {difference.what}",
        expected=difference.direct,
        actual=difference.proxied,
        facts=failures.Evidence(f"{expected}, as on a direct connection", blamed, column=column),
    )
    if column and blamed.command[:1] == wire.QUERY:
        return violation
    return failures.at_step(violation, blamed.step)


def _aspects(proxied: Answer, direct: Answer) -> Iterator[Difference]:
    one, other = (f"error {it.error.code}" if it.error else "success" for it in (proxied, direct))
    if one != other:
        yield Difference(f"{one} instead of {other}", proxied.error, direct.error)
    yield Difference("another number of results", len(proxied.results), len(direct.results))
    for pair in zip(proxied.results, direct.results, strict=True):
        yield from _of_result(*pair)


def _of_result(one: ResultSet, other: ResultSet) -> Iterator[Difference]:
    names = [[field.name for field in result.fields] for result in (one, other)]
    yield Difference("other columns", names[0], names[1])
    yield Difference("another number of rows", one.affected, other.affected)
    for row, twin in zip(one.rows, other.rows, strict=True):
        for field, cell, expected in zip(one.fields, row, twin, strict=True):
            if cell != expected and field.name != b"server":
                name = field.name.decode("utf-8", "replace")
                words = f"{name} = {spelling.of_cell(expected)} and not {spelling.of_cell(cell)}"
                yield Difference(_VALUE + name, cell, expected, Extent.VALUE, words)
    types = [[field.type for field in result.fields] for result in (one, other)]
    yield _detail("other types", "the column types", types[0], types[1])
    yield _detail("another id of the new row", "the insert ID", one.insert_id, other.insert_id)
    yield _detail("another number of warnings", "the warning count", one.warnings, other.warnings)
    for bit, name in FLAGS.items():
        flags = bool(one.status & bit), bool(other.status & bit)
        yield _detail(f"a wrong status of {name}", f"the status flag for {name}", *flags)


def _detail(what: str, subject: str, proxied: object, direct: object) -> Difference:
    return Difference(what, proxied, direct, Extent.DETAIL, f"{subject} {direct} and not {proxied}")
