"""Derives the expected results of sql-metadata from a statement's derivation in a special grammar.

The grammar covers only what sql-metadata documents clearly. The rule that produced a name
determines its meaning, so no second SQL parser is needed.
"""

from __future__ import annotations

import dataclasses
import functools
import importlib.resources
import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from fuzzfarm.targets.sql.inputs.grammar_files import read
from fuzzfarm.targets.sql.inputs.groupings import alternatives
from fuzzfarm.targets.sql.inputs.productions import BLANK, Lexical, Match, Node, Productions
from fuzzfarm.targets.toolkit.drawing import Draw

_SCOPES: Final = ("simple", "inner", "derived_select", "with_select")
_SECTIONS: Final[Mapping[str, str]] = {
    **{"item": "select", "star": "select", "plain": "select", "on": "join", "using": "join"},
    **{"where": "where", "group": "group_by", "having": "having", "order": "order_by"},
    **{"assignment": "update", "insert": "insert"},
}
"""Maps grammar rules to the `columns_dict` section in which sql-metadata lists their columns."""
_PLAIN: Final = re.compile(r"[a-z]\d", re.I)
_QUOTES: Final = '`"'


def _lexical(*samples: str) -> Lexical:
    words = "|".join(map(re.escape, samples))
    return Lexical(re.compile(rf"(?:{words})(?![A-Za-z0-9_`\"])", re.I), samples)


_LEXIS: Final = {
    "column_name": _lexical("c1", "c2", "c3"),
    "quoted_column": _lexical("`c1`", '"c2"'),
    "column_word": _lexical("date", "name", "status", "type", "value", "level", "position"),
    "table_name": _lexical("t1", "t2", "t3"),
    "quoted_table": _lexical("`t1`", '"t2"', "`s1`.`t3`"),
    "schema_name": _lexical("s1"),
    "range_name": _lexical("x1", "x2", "x3"),
    "alias_name": _lexical("a1", "a2", "a3"),
    "with_name": _lexical("w1", "w2"),
    "derived_name": _lexical("d1"),
    "owner_name": _lexical("o1", "t1", "t2", "t3", "x1", "x2", "x3", "w1", "w2", "d1"),
    "integer": Lexical(re.compile(r"\d{1,4}(?![\w.])"), ("0", "1", "42", "1000")),
    "count": Lexical(re.compile(r"\d{1,4}(?![\w.])"), ("1", "10", "100")),
    "decimal": Lexical(re.compile(r"\d{1,4}\.\d{1,4}(?![\w.])"), ("1.5", "0.25")),
    "string": Lexical(
        re.compile(r"'(?:[^'\\]|''){0,40}'(?!')"),
        ("'k1'", "''", "'k1 k2'", "'%k1'", "'k1;k2'", "'k1, c9'", "'(k1'", "'k1''k2'", "'from t9'"),
    ),
}


@functools.cache
def grammar() -> Productions:
    """Return the grammar of statements whose metadata is unambiguous."""
    file = importlib.resources.files("fuzzfarm.targets.sql.inputs") / "grammars" / "answers.grammar"
    return read((file.read_text(encoding="utf-8"),), _LEXIS)


@functools.cache
def _alternatives() -> tuple[Node, ...]:
    return alternatives(grammar())


@dataclasses.dataclass(frozen=True, slots=True)
class Answers:
    """The expected attribute values of a statement, and the role of each name."""

    kind: str
    values: Mapping[str, Any]
    roles: Mapping[str, str]
    """Maps each name to the innermost rule that contains it, and to its section."""


class UnclearError(Exception):
    """The statement is meaningless or ambiguous."""


def write(draw: Draw, budget: int) -> str:
    """Generate a statement whose column qualifiers refer to its own tables."""
    through = draw.choice(_alternatives()) if draw.chance(0.5) else None
    text = grammar().write(draw, budget=budget, through=through)
    if "`" in text:
        text = text.replace('"', "")
    match = grammar().match(text)
    if match is None:
        return text
    changes: list[tuple[int, int, str]] = []
    for scope, own in _scopes(match):
        owners = sorted(_Scope(scope, own, text).owners)
        for part in own:
            if part.rule == "owner":
                new = draw.choice(owners) if owners else ""
                changes.append((part.start, part.end if new else part.end + 1, new))
    for start, end, new in sorted(changes, reverse=True):
        text = text[:start] + new + text[end:]
    return text


def answers(text: str) -> Answers | None:
    """Return the expected results, or None if the text is outside the grammar or ambiguous."""
    match = grammar().match(text)
    if match is None or ("`" in text and '"' in text):
        return None  # in dialects that quote names with backticks, double quotes delimit strings
    try:
        return _Reader(match, text).answers()
    except UnclearError:
        return None


def _scopes(match: Match) -> Iterator[tuple[Match, list[Match]]]:
    """Yield every SELECT and the whole statement, each with the parts that no inner SELECT owns."""
    own: list[Match] = []
    waiting = list(match.parts)
    while waiting:
        part = waiting.pop(0)
        own.append(part)
        if part.rule in _SCOPES:
            yield from _scopes(part)
        else:
            waiting[:0] = part.parts
    yield match, own


class _Scope:
    """One SELECT, with its tables and the names that may qualify a column."""

    def __init__(self, match: Match, own: list[Match], text: str) -> None:
        self.match = match
        self.own = own
        self.clear = True
        """Whether each alias refers to only one table."""
        self.aliases: dict[str, str] = {}
        self.owners: dict[str, str] = {}
        """Maps a qualifier to its table, or to "" if it names no table and is therefore dropped."""
        aliased: set[int] = set()
        for part in own:
            if part.rule == "aliased":
                table, alias = (_name(inner, text) for inner in part.parts)
                aliased.add(part.parts[0].start)
                self.clear &= self.aliases.setdefault(alias, table) == table
                self.owners[alias] = table
        for part in own:
            if part.rule == "table" and part.start not in aliased:
                name = _name(part, text)
                if "." not in name:
                    self.owners[name] = name
            elif part.rule in ("cte_used", "derived_alias"):
                self.owners[_name(part, text)] = ""


class _Reader:
    def __init__(self, match: Match, text: str) -> None:
        self._match = match
        self._text = text
        self._scopes = [_Scope(scope, own, text) for scope, own in _scopes(match)]
        self._rules = [part.rule for part in match.walk()]

    def answers(self) -> Answers:
        """Return the expected results, or raise UnclearError."""
        kind = self._kind()
        if not all(scope.clear for scope in self._scopes):
            raise UnclearError
        ctes = [_name(part.parts[0], self._text) for part in self._all("cte")]
        used = {_name(part, self._text) for part in self._all("cte_used")}
        if len(set(ctes)) < len(ctes) or not used <= set(ctes):
            raise UnclearError
        values: dict[str, Any] = {
            "query_type": kind,
            "tables": {_name(part, self._text) for part in self._all("table")},
            "columns": self._all_columns(),
            "columns_aliases_names": [_name(p, self._text) for p in self._all("column_alias")],
            "columns_aliases": self._column_aliases(),
            "tables_aliases": self._table_aliases(),
            "with_names": ctes,
            "columns_dict": self._sections(),
            "limit_and_offset": self._limit(),
            "values": self._rows(),
        }
        if "derived_alias" in self._rules:
            values["subqueries_names"] = [_name(p, self._text) for p in self._all("derived_alias")]
        return Answers(kind, values, self._roles())

    def _all(self, rule: str) -> list[Match]:
        return [part for part in self._match.walk() if part.rule == rule]

    def _kind(self) -> str:
        words = self._text[self._match.start :].upper().split()
        if words[0] == "WITH":
            return "SELECT"
        if words[0] in ("CREATE", "DROP", "TRUNCATE"):
            return f"{words[0]} TABLE"
        return words[0]

    def _columns(self, within: Match) -> list[str]:
        """Return the distinct columns of a part in order, with table aliases resolved."""
        found: dict[int, str] = {}
        for scope in self._scopes:
            qualified: set[int] = set()
            for part in scope.own:
                if part.rule in ("qualified", "star") and part.parts:
                    owner, name = _owned(part, self._text)
                    if owner not in scope.owners:
                        raise UnclearError
                    stands = scope.owners[owner]
                    self._require_made(scope, owner, name)
                    found[part.start] = f"{stands}.{name}" if stands else name
                    qualified |= {inner.start for inner in part.parts}
                elif part.rule == "star":
                    found[part.start] = "*"
            for part in scope.own:
                if part.rule in ("column", "plain") and part.start not in qualified:
                    found[part.start] = _name(part, self._text)
        inside = {at: name for at, name in found.items() if within.start <= at < within.end}
        return list(dict.fromkeys(name for _, name in sorted(inside.items())))

    def _require_made(self, scope: _Scope, owner: str, name: str) -> None:
        """Raise UnclearError if the CTE or derived table `owner` has no column `name`."""
        if scope.owners[owner]:
            return
        makers = [
            part
            for part in self._match.walk()
            if part.rule in ("cte", "derived_select")
            and owner in {_name(inner, self._text) for inner in part.parts}
        ]
        inner = next(
            (part for maker in makers for part in maker.walk() if part.rule == "inner"), None
        )
        made = inner.parts if inner is not None else ()
        if name not in {_name(part, self._text) for part in made if part.rule == "plain"}:
            raise UnclearError

    def _all_columns(self) -> set[str] | None:
        """Return all columns, or None if the documentation does not define which columns count."""
        defined = {_name(p.parts[0], self._text) for p in self._all("definition")}
        if any(name not in defined for key in self._all("key") for name in self._columns(key)):
            raise UnclearError
        return None if "conflict" in self._rules else set(self._columns(self._match))

    def _column_aliases(self) -> dict[str, Any] | None:
        """Return the columns of each alias, or None if the result is undocumented.

        That is the case if an alias has no column, or if a CTE or derived table is involved.
        """
        found: dict[str, Any] = {}
        for item in self._all("item"):
            alias = next((part for part in item.parts if part.rule == "column_alias"), None)
            if alias is None:
                continue
            name = _name(alias, self._text)
            if name in found:
                raise UnclearError
            columns = self._columns(item)
            found[name] = columns[0] if len(columns) == 1 else columns
        made = any("" in scope.owners.values() for scope in self._scopes)
        return found if all(found.values()) and not made else None

    def _table_aliases(self) -> dict[str, str]:
        found: dict[str, str] = {}
        for scope in self._scopes:
            for alias, table in scope.aliases.items():
                if found.setdefault(alias, table) != table:
                    raise UnclearError
        return found

    def _sections(self) -> dict[str, set[str]] | None:
        found: dict[str, set[str]] = {}
        if len(self._scopes) > 2 or "conflict" in self._rules:
            return None
        if any(not self._columns(item) for item in self._all("item")):
            return None  # the section of an alias without a column is undocumented
        for part in self._match.walk():
            section = _SECTIONS.get(part.rule)
            if section is None:
                continue
            if part.rule == "insert" and "inner" in self._rules:
                # This code cannot separate the INSERT's columns from those of its query.
                return None
            columns = self._columns(part)
            if columns:
                found.setdefault(section, set()).update(columns)
        return found

    def _limit(self) -> tuple[int, int] | None:
        limits = self._all("limit")
        if len(limits) != 1 or "set_operator" in self._rules:
            return None
        numbers = [int(number) for number in re.findall(r"\d+", self._part(limits[0]))]
        if limits[0].parts:  # the offset comes first
            numbers.reverse()
        return (numbers[0], numbers[1] if len(numbers) > 1 else 0)

    def _rows(self) -> list[Any] | None:
        rows = [[_value(self._part(p)) for p in row.parts] for row in self._all("row")]
        if not rows or any(value is None for row in rows for value in row):
            return None
        return rows[0] if len(rows) == 1 else rows

    def _part(self, part: Match) -> str:
        return self._text[part.start : part.end]

    def _roles(self) -> dict[str, str]:
        """Return the rule and the section of each name."""
        found: dict[str, str] = {}

        def visit(part: Match, section: str) -> None:
            if not part.parts:
                name = _name(part, self._text)
                kind = "" if _PLAIN.fullmatch(name) else "keyword as "
                found.setdefault(name, f"{kind}{part.rule} in {section}")
            for inner in part.parts:
                visit(inner, part.rule if part.rule in _SECTIONS else section)

        visit(self._match, "statement")
        return found


def _name(part: Match, text: str) -> str:
    """Return a name without quotes, and without whitespace and comments around its dots."""
    bare = BLANK.sub("", text[part.start : part.end])
    return "".join(char for char in bare if char not in _QUOTES)


def _owned(part: Match, text: str) -> tuple[str, str]:
    owner = _name(part.parts[0], text)
    return owner, "*" if part.rule == "star" else _name(part.parts[1], text)


def _value(text: str) -> Any:
    """Return the value of a literal, or None for NULL, whose representation is undocumented."""
    if text.startswith("'"):
        return text[1:-1].replace("''", "'")
    if text.upper() == "NULL":
        return None
    return float(text) if "." in text else int(text)
