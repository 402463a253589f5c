"""The query templates into which the check `escape` puts parameters."""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.mysql.inputs.escape_input import ClientMethod, EscapeInput

NAMES: Final = ("a", "b", "A", "a_1", "x.y", "a b", "n", "s", "1", "k")


@dataclasses.dataclass(frozen=True, slots=True)
class Wording:
    """A query template: `prefix`, a row, then `suffix`.

    A row is `before`, the values joined by `separator`, then `after`.
    """

    prefix: str
    separator: str = ", "
    suffix: str = ""
    before: str = ""
    after: str = ""
    folds: bool = False
    """Whether clients may combine several rows into one statement."""

    def query(self, width: int, *, named: bool) -> str:
        """Return the query as an application writes it, with `width` placeholders."""
        placeholders = [f"%({name_of(number)})s" if named else "%s" for number in range(width)]
        row = self.separator.join(placeholders)
        return f"{self.prefix}{self.before}{row}{self.after}{self.suffix}"

    def sent(self, percent: str) -> Wording:
        """Return the template as the server must receive it, with `%%` replaced by `percent`."""
        texts = {
            field.name: getattr(self, field.name).replace("%%", percent)
            for field in dataclasses.fields(self)
            if field.name != "folds"
        }
        return dataclasses.replace(self, **texts)


QUERIES: Final = (
    Wording("SELECT "),
    Wording("SELECT * FROM t WHERE a IN (", ",", ") AND b LIKE 'x%%' -- it's"),
    Wording("UPDATE t SET a=", ", b = ", " WHERE c = \"it's\" /* 'x */ LIMIT 1"),
    Wording("INSERT INTO `t` (`a``b`) VALUES ", ",", "", "(", ")", folds=True),
    Wording("SELECT CONCAT('it''s', ", ", ", ") AS `x y`"),
    Wording("SELECT * FROM t WHERE a LIKE ", " AND b LIKE ", " ESCAPE '|'"),
    Wording("(SELECT ", ",", ") UNION ALL (SELECT 1)"),
)
INSERTS: Final = (
    Wording("INSERT INTO t (a) VALUES ", ", ", "", "(", ")", folds=True),
    Wording("INSERT INTO t VALUES ", ",", " ON DUPLICATE KEY UPDATE a = 1", "(", ")", folds=True),
    Wording("insert ignore into `t` (`values`) values", ",", "", "(", ")", folds=True),
    Wording("REPLACE INTO t VALUES ", " , ", "", "( ", " )", folds=True),
    Wording("INSERT INTO t (a) VALUES ", ", ", "", "(NOW(), ", ", 'a)%%')", folds=True),
    Wording(
        "INSERT INTO t VALUES ",
        ", ",
        "\nON DUPLICATE KEY UPDATE a=VALUES(a), b='x%%'",
        "(",
        ")",
        folds=True,
    ),
    Wording("INSERT INTO t SELECT ", ", ", " FROM u WHERE v IN (1)"),
)


def name_of(number: int) -> str:
    """Return the name of the parameter with this index."""
    return NAMES[number] if number < len(NAMES) else f"p{number}"


def of_query(number: int) -> Wording:
    """Return a template for a single row."""
    return QUERIES[number % len(QUERIES)]


def of_many(case: EscapeInput) -> Wording:
    """Return the template for a case that calls `executemany`."""
    known = INSERTS if case.call is ClientMethod.ROWS else QUERIES
    return known[case.wording % len(known)]


def arguments(row: Sequence[object], *, named: bool) -> object:
    """Return the row as the dict or tuple that is passed to the client."""
    if named:
        return {name_of(number): value for number, value in enumerate(row)}
    return tuple(row)
