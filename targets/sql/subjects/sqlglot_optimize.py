"""Checks that a query returns the same rows after sqlglot optimizes or transpiles it."""

from __future__ import annotations

import functools
import importlib
import re
import sqlite3
from collections.abc import Callable, Mapping
from typing import Any, Final

from fuzzfarm.targets.sql.checks.wording import reworded
from fuzzfarm.targets.sql.interface import Choices, Implementation, Operation
from fuzzfarm.targets.sql.subjects.sqlglot_parse import Sqlglot, reason
from fuzzfarm.targets.sql.subjects.sqlite_queries import QUERIES, SCHEMA, SampleDatabase
from fuzzfarm.targets.toolkit.notes import note

RULES: Final = ("optimize", "qualify", "simplify", "normalize", "unnest_subqueries")
ADDING: Final = frozenset(("tsql", "fabric"))
"""The dialects that concatenate with `+`, which only types could distinguish from addition."""
RULES_OF_QUALIFIED: Final = ("merge_subqueries", "pushdown_predicates", "pushdown_projections")


def sqlglot_optimize() -> Implementation:
    """Return the adapter for sqlglot's optimizer, as a whole and rule by rule."""
    optimizer = _Optimizer()
    operations: Mapping[str, Operation] = {
        **{name: functools.partial(optimizer.run, name) for name in (*RULES, *RULES_OF_QUALIFIED)},
        "through": optimizer.through,
    }
    return Implementation(
        name="sqlglot-optimize", operations=operations, modules=("sqlglot.optimizer",)
    )


class _Optimizer:
    def __init__(self) -> None:
        self._sqlglot = Sqlglot()
        self._database = SampleDatabase()
        self._rules = {
            name: rule for name in (*RULES, *RULES_OF_QUALIFIED) if (rule := _rule(name))
        }

    def run(self, name: str, text: str, _choices: Choices) -> str | None:
        """Apply one optimizer rule. Rows are compared only for queries of the portable grammar."""
        rule = self._rules.get(name)
        known = QUERIES.match(text, "query") is not None
        try:
            tree = self._sqlglot.parse(text, "sqlite")[0]
        except (self._sqlglot.refused, IndexError) as error:
            if known:
                description = f"optimize: the query is refused: {reason(error)}"
                raise reworded(description, f"{text!r}: {error}") from None
            return None
        if rule is None:
            return None
        try:
            if name not in ("optimize", "simplify", "normalize"):
                tree = self._rules["qualify"](tree)
            written: str = rule(tree).sql(dialect="sqlite")
        except self._sqlglot.refused as error:
            if known and not _is_ambiguous(error):
                description = f"optimize: {name} refuses a query: {type(error).__name__}"
                raise reworded(description, f"{text!r}: {error}") from None
            return None
        if known:
            self._compare(f"optimize: {name}", text, written)
        return None

    def through(self, text: str, choices: Choices) -> str | None:
        """Check that a query returns the same rows after transpiling it to a dialect and back.

        This finds a mistranslated keyword, order or default without running the other database.
        """
        sqlglot = self._sqlglot
        name = choices.choice(list(sqlglot.dialects))
        note("dialect", name)
        if name in ADDING and "||" in text:
            return None
        known = QUERIES.match(text, "query") is not None
        try:
            trees = sqlglot.parse(text, "sqlite")
            # sqlglot raises an error for anything that the dialect lacks, so that is not compared.
            there = sqlglot.write(trees, name, unsupported_level=sqlglot.raising)
        except sqlglot.refused:
            return None  # the other operations check rejections
        try:
            others = sqlglot.parse(there, name)
            back = sqlglot.write(others, "sqlite")
        except sqlglot.refused as error:
            if known:
                description = (
                    f"through: {name or 'sqlglot'} refuses what is written: {reason(error)}"
                )
                raise reworded(description, f"{text!r} became {there!r}: {error}") from None
            return None
        # sqlglot keeps unknown functions unchanged, so a new unknown function cannot translate
        # back.
        if known and _unknown(others) <= _unknown(trees):
            self._compare(f"through: {name or 'sqlglot'}", text, back)
        return None

    def _compare(self, description: str, text: str, written: str) -> None:
        try:
            before = self._database.rows(text)
        except sqlite3.Error:
            return  # the query uses an unknown name or takes too long
        try:
            after = self._database.rows(written)
        except sqlite3.OperationalError as error:
            if "interrupted" in str(error):
                return
            what = f"{description} makes what SQLite cannot run{_missing(error)}"
            raise reworded(what, f"{text!r} became {written!r}: {error}") from None
        if before != after:
            what = "fewer" if sum(after.values()) < sum(before.values()) else "more"
            if sum(after.values()) == sum(before.values()):
                what = "other"
            raise reworded(
                f"{description} gives {what} rows",
                f"{text!r} became {written!r}",
                expected=dict(before),
                actual=dict(after),
            )


def _unknown(trees: list[Any]) -> set[str]:
    """Return the names of the functions that sqlglot does not know."""
    steps = (step for tree in trees for step in tree.walk())
    nodes = (step[0] if isinstance(step, tuple) else step for step in steps)
    return {str(node.this).upper() for node in nodes if type(node).__name__ == "Anonymous"}


def _missing(error: Exception) -> str:
    """Return a suffix with the name of the function that SQLite lacks, or "" for other errors."""
    found = re.fullmatch(r"no such function: (\w+)", str(error))
    return f": {found[1].upper()}" if found else ""


def _is_ambiguous(error: Exception) -> bool:
    """Return whether a column could not be resolved.

    SQLite rejects or resolves those differently.
    """
    return "olumn" in str(error)


def _rule(name: str) -> Callable[[Any], Any] | None:
    """Return an optimizer rule as a function of a tree, or None if the release lacks it."""
    try:
        module = importlib.import_module(
            f"sqlglot.optimizer.{name.replace('optimize', 'optimizer')}"
        )
    except ImportError:
        return None
    function: Callable[..., Any] = getattr(module, name)
    if name in ("optimize", "qualify"):
        return functools.partial(function, schema=SCHEMA, dialect="sqlite")
    return function
