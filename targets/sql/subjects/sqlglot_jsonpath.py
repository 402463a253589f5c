"""The operations of sqlglot's JSONPath support: round trips, and extraction in each dialect."""

from __future__ import annotations

from typing import Any

from fuzzfarm.targets.sql.checks.wording import reworded
from fuzzfarm.targets.sql.inputs.dialects import DIALECTS
from fuzzfarm.targets.sql.interface import Choices, Implementation
from fuzzfarm.targets.sql.subjects.sqlglot_jsonpath_inputs import PATHS
from fuzzfarm.targets.sql.subjects.sqlglot_parse import Sqlglot
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation


def sqlglot_jsonpath() -> Implementation:
    """Return the adapter for sqlglot's JSONPath parser."""
    paths = _Paths()
    return Implementation(
        name="sqlglot-jsonpath",
        operations={"path": paths.path, "extract": paths.extract},
        modules=("sqlglot.jsonpath",),
    )


class _Paths:
    def __init__(self) -> None:
        self._sqlglot = Sqlglot()
        from sqlglot import exp, jsonpath

        self._parse = jsonpath.parse
        self._exp: Any = exp

    def _read(self, text: str) -> Any:
        """Parse a path, and convert an undocumented error to a Violation.

        Many callers read past the last token through the same few lines, so the stack does not
        identify the bug. The unfinished construct does.
        """
        try:
            return self._parse(text)
        except self._sqlglot.refused:
            raise
        except Exception as error:
            # Any undocumented error is a finding. Its key includes the cause.
            description = f"jsonpath: {type(error).__name__} within {unfinished(text)}"
            raise reworded(description, f"{text!r}: {error!r}") from None

    def path(self, text: str, _choices: Choices) -> str | None:
        """Check that a path is rejected with the documented error or survives a round trip."""
        try:
            tree = self._read(text)
        except self._sqlglot.refused as error:
            if is_plain(text):
                reason = str(error).partition(".")[0].partition("at index")[0].strip()
                raise reworded(f"jsonpath: refuses a path: {reason[:60]}", repr(text)) from None
            return None
        # Sqlglot writes the path as an SQL string literal.
        written = tree.sql()[1:-1].replace("''", "'")
        try:
            again = self._read(written)
        except self._sqlglot.refused as error:
            if is_plain(text):
                raise Violation(
                    "jsonpath: sqlglot cannot parse a path that it wrote",
                    f"{written!r}: {error!r}",
                    key="jsonpath: cannot read what it writes",
                ) from None
            return None
        if again != tree and is_plain(text):
            raise Violation(
                "jsonpath: a round trip changes the path",
                f"{text!r} became {written!r}",
                key="jsonpath: another path comes back",
            )
        return None

    def extract(self, text: str, choices: Choices) -> str | None:
        """Check that a dialect can parse the JSON extraction that sqlglot writes for this path."""
        sqlglot = self._sqlglot
        name = choices.choice(DIALECTS)
        target = choices.choice(DIALECTS)
        if name not in sqlglot.dialects or target not in sqlglot.dialects:
            return None
        note("source and target dialect", (name, target))
        dialect = sqlglot.dialects[name]
        exp = self._exp
        try:
            path = dialect.to_json_path(exp.Literal.string(text))
            tree = exp.JSONExtract(this=exp.column("c1"), expression=path)
            written = tree.sql(dialect=target or None)
        except sqlglot.refused:
            return None
        try:
            sqlglot.parse(f"SELECT {written}", target)
        except sqlglot.refused as error:
            if is_plain(text):
                description = f"jsonpath: {target or 'sqlglot'} refuses an extraction that it wrote"
                raise reworded(description, f"{text!r} became {written!r}: {error}") from None
        return None


def unfinished(text: str) -> str:
    """Describe the two outermost unclosed brackets of a path and any unclosed string."""
    waiting: list[str] = []
    quote = ""
    for at, letter in enumerate(text):
        if quote:
            quote = "" if letter == quote else quote
        elif letter in "'\"":
            quote = letter
        elif letter in "[(":
            waiting.append("?(" if letter == "(" and text[at - 1 : at] == "?" else letter)
        elif letter in "])" and waiting:
            waiting.pop()
    words = {"[": "a bracket", "(": "a script", "?(": "a filter"}
    return (
        ", ".join([words[letter] for letter in waiting[:2]] + ["a text"] * bool(quote)) or "a path"
    )


def is_plain(text: str) -> bool:
    """Return whether a text is a path that sqlglot must accept."""
    return PATHS.match(text, "path") is not None
