"""The operations of sql-metadata, which read and compare every attribute of its parser.

sql-metadata documents one error, for unsupported statements. For standard SQL, its results must not
depend on whitespace, comments, keyword case or the order in which attributes are read. They must
also follow a renaming.
"""

from __future__ import annotations

import inspect
import logging
import re
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.sql.checks.wording import reworded
from fuzzfarm.targets.sql.inputs.dialects import grammar
from fuzzfarm.targets.sql.interface import Choices, Facts, Implementation, Operation
from fuzzfarm.targets.sql.subjects.sql_metadata_expected import answers

ATTRIBUTES: Final = (
    "tables", "columns", "query_type", "with_names", "columns_dict", "columns_aliases",
    "columns_aliases_dict", "columns_aliases_names", "tables_aliases", "with_queries",
    "subqueries", "subqueries_names", "limit_and_offset", "values", "values_dict", "comments",
    "without_comments", "generalize", "query", "tokens", "output_columns",
)  # fmt: skip
COMPARED: Final = (
    "tables",
    "columns",
    "query_type",
    "with_names",
    "columns_dict",
    "columns_aliases",
    "columns_aliases_names",
    "tables_aliases",
    "subqueries_names",
    "limit_and_offset",
)
"""The attributes that do not depend on how a statement is formatted."""
OFTEN: Final = (*("tables", "columns") * 3, "columns_aliases")
"""The attributes that are compared more often than the others."""
REFUSALS: Final = ("Empty queries", "Not supported", "This query is wrong", "Wrong columns name")
"""The prefixes of the documented ValueError messages in releases before 3."""
VARIANTS: Final = ("blanks", "comment", "line comment", "lower case", "upper case", "semicolon")

_WORD: Final = re.compile(r"'(?:[^']|'')*'|\"[^\"]*\"|[A-Za-z_][A-Za-z0-9_]*|\s+|.", re.DOTALL)
_NAME: Final = re.compile(r"[a-z][0-9]")


def sql_metadata() -> Implementation:
    """Return the adapter for sql-metadata's parser."""
    metadata = _Metadata()
    operations: Mapping[str, Operation] = {
        "attributes": metadata.attributes,
        "variant": metadata.variant,
        "order": metadata.order,
        "renamed": metadata.renamed,
        "answers": metadata.answers,
    }
    return Implementation(
        name="sql-metadata",
        operations=operations,
        facts=metadata.facts,
        modules=("sql_metadata",),
    )


class _Metadata:
    def __init__(self) -> None:
        import sql_metadata

        for name in ("sqlglot", "Parser", "sql_metadata"):
            logging.getLogger(name).setLevel(logging.CRITICAL)
        self._parser: Any = sql_metadata.Parser
        known = inspect.signature(sql_metadata.Parser).parameters
        self._quiet = {"disable_logging": True} if "disable_logging" in known else {}
        self._names = [name for name in ATTRIBUTES if hasattr(sql_metadata.Parser, name)]
        self._refused: type[Exception] = ValueError
        try:
            from sql_metadata.exceptions import InvalidQueryDefinition
        except ImportError:
            return
        self._refused = InvalidQueryDefinition

    def _make(self, text: str) -> Any:
        return self._parser(text, **self._quiet)

    def _ask(self, parser: Any, name: str) -> Any:
        """Return the value of an attribute, or "refused" after a documented error."""
        try:
            return getattr(parser, name)
        except self._refused as error:
            if self._refused is ValueError and not str(error).startswith(REFUSALS):
                raise
            return "refused"

    def _answers(self, text: str, names: tuple[str, ...]) -> dict[str, Any]:
        parser = self._make(text)
        return {name: _plain(self._ask(parser, name)) for name in names if name in self._names}

    def attributes(self, text: str, choices: Choices) -> str | None:
        """Read all attributes of one parser, starting at the attribute that the input selects."""
        first = choices.integer(0, len(self._names) - 1)
        parser = self._make(text)
        for name in (*self._names[first:], *self._names[:first]):
            self._ask(parser, name)
        return None

    def variant(self, text: str, choices: Choices) -> str | None:
        """Check that reformatting the statement does not change its metadata."""
        way = choices.choice(VARIANTS)
        if "--" in text or "/*" in text:
            return None
        other = _varied(text, way)
        if other != text:
            self._require_same(text, other, {}, f"with another {way}")
        return None

    def renamed(self, text: str, choices: Choices) -> str | None:
        """Check that renaming a table, column or alias changes only that name in the metadata."""
        names = sorted(set(re.findall(r"\b[tcx][1-3]\b", text)))
        if names:
            old = choices.choice(names)
            self._require_same(
                text, re.sub(rf"\b{old}\b", f"{old[0]}9", text), {old: f"{old[0]}9"}, "renamed"
            )
        return None

    def answers(self, text: str, choices: Choices) -> str | None:
        """Compare one selected attribute with the value derived from the grammar.

        Only one attribute is checked, because a release may get another attribute wrong for every
        statement, which would hide all other bugs.
        """
        expected = answers(text)
        if expected is None:
            return None
        known = [name for name, value in expected.values.items() if value is not None]
        name = choices.choice([name for name in (*OFTEN, *known) if name in known])
        if name not in self._names:
            return None
        value = expected.values[name]
        found = self._ask(self._make(text), name)
        if found == "refused":
            raise reworded(
                f"answers: {expected.kind} is refused", f"when {name} of {text!r} is read"
            )
        wrong = _difference(value, _comparable(found, value), expected.roles)
        if wrong:
            description = f"answers: {name} of {expected.kind} {wrong}"
            raise reworded(description, repr(text), expected=value, actual=found)
        return None

    def order(self, text: str, choices: Choices) -> str | None:
        """Check that an attribute's value does not depend on which attributes were read before."""
        name = choices.choice(COMPARED)
        earlier = [choices.choice(COMPARED)]
        self._require_independent(text, name, earlier)
        while choices.left:
            earlier.append(choices.choice(self._names))
        if len(earlier) > 1:
            self._require_independent(text, name, earlier)
        return None

    def _require_independent(self, text: str, name: str, earlier: list[str]) -> None:
        if not {name, *earlier} <= {*self._names}:
            return
        alone = _plain(self._ask(self._make(text), name))
        parser = self._make(text)
        for before in earlier:
            self._ask(parser, before)
        after = _plain(self._ask(parser, name))
        if alone != after and _is_known(text):
            # An error that is raised only once affects every pair of attributes, but is one bug.
            once = "refused" in (alone, after)
            description = (
                "a refusal comes only once" if once else f"{name} depends on what was asked before"
            )
            raise reworded(
                f"order: {description}",
                f"{name} is read after {', '.join(earlier)} for {text!r}",
                expected=alone,
                actual=after,
            )

    def _require_same(self, text: str, other: str, names: dict[str, str], how: str) -> None:
        before = self._answers(text, COMPARED)
        after = self._answers(other, COMPARED)
        for name, value in before.items():
            expected = _mapped(value, names)
            if expected != after[name] and _is_known(text):
                raise reworded(
                    f"variant: {name} is another {how}",
                    f"{text!r} was changed to {other!r}",
                    expected=expected,
                    actual=after[name],
                )

    def facts(self, text: str) -> Facts | None:
        """Return the statement's type and tables, or None if sql-metadata rejects it."""
        parser = self._make(text)
        kind, tables = self._ask(parser, "query_type"), self._ask(parser, "tables")
        if kind == "refused" or tables == "refused" or kind is None:
            return None
        word = str(getattr(kind, "value", kind)).lower().split()[0]
        return Facts(word, frozenset(str(table).lower() for table in tables))


def _comparable(found: Any, expected: Any) -> Any:
    """Convert a result to the type of the expected value, dropping order where it is irrelevant."""
    if isinstance(expected, str):
        return str(getattr(found, "value", found))
    if isinstance(expected, set):
        return set(map(str, found or ()))
    if isinstance(expected, dict) and isinstance(found, Mapping):
        return {str(key): _comparable(item, expected.get(key, "")) for key, item in found.items()}
    return found or type(expected)()


def _difference(expected: Any, found: Any, roles: Mapping[str, str]) -> str:
    """Describe the difference by the grammar rule of the wrong name, or return "" if equal."""
    if expected == found:
        return ""
    lost = [name for name in _leaves(expected) if name not in _leaves(found)]
    if lost:
        return f"misses: {_role(lost[0], roles)}"
    invented = [name for name in _leaves(found) if name not in _leaves(expected)]
    if invented:
        return f"invents: {_role(invented[0], roles)}"
    return "is arranged otherwise"


def _leaves(value: Any) -> list[str]:
    """Return all scalars in a value as strings, including the keys of mappings."""
    if isinstance(value, Mapping):
        return [leaf for pair in sorted(value.items()) for leaf in _leaves(list(pair))]
    if isinstance(value, (list, tuple)):
        return [leaf for item in value for leaf in _leaves(item)]
    if isinstance(value, set):
        return sorted(map(str, value))
    return [str(value)]


def _role(name: str, roles: Mapping[str, str]) -> str:
    """Return the role of a name or of its last component, or else a generic description."""
    known = roles.get(name) or roles.get(name.rpartition(".")[2])
    return known or ("a word" if name.isidentifier() else "no name")


def _is_known(text: str) -> bool:
    return grammar("").match(text) is not None


def _plain(value: Any) -> Any:
    """Convert a value for comparison: sequences and sets become lists, and scalars strings."""
    if isinstance(value, Mapping):
        return {str(key): _plain(item) for key, item in value.items()}
    if isinstance(value, (list, tuple, set)):
        return [_plain(item) for item in value]
    return str(value)


def _mapped(value: Any, names: dict[str, str]) -> Any:
    if isinstance(value, dict):
        return {_mapped(key, names): _mapped(item, names) for key, item in value.items()}
    if isinstance(value, list):
        return [_mapped(item, names) for item in value]
    for old, new in names.items():
        value = re.sub(rf"\b{old}\b", new, value)
    return value


def _varied(text: str, way: str) -> str:
    if way == "semicolon":
        return f"{text};"
    pieces = _WORD.findall(text)
    if way == "blanks":
        return "".join("\n  " if piece.isspace() else piece for piece in pieces)
    if way.endswith("comment"):
        blanks = [at for at, piece in enumerate(pieces) if piece.isspace()]
        if blanks:
            pieces[blanks[len(blanks) // 2]] = " /* k1 */ " if way == "comment" else " -- k1\n"
        return "".join(pieces)
    change = str.lower if way == "lower case" else str.upper
    return "".join(
        change(piece) if piece.isidentifier() and not _NAME.fullmatch(piece) else piece
        for piece in pieces
    )
