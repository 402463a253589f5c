"""The operations of sqlglot's parser and generator: round trips and transpilation.

sqlglot preserves the meaning of valid SQL. For invalid SQL it guarantees only that it raises its
own errors. A rejected or changed text therefore counts only if it matches the grammar of the
vendor's documented syntax.

The output of a round trip must parse with the same operator grouping and all names, also when it is
pretty-printed or the tree is copied, pickled or dumped. The target dialect must accept the output
of a transpilation, with unchanged strings.
"""

from __future__ import annotations

import copy
import logging
import pickle
import re
import unicodedata
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.sql.checks.wording import reworded
from fuzzfarm.targets.sql.inputs.dialects import BACKSLASHES, DIALECTS, grammar
from fuzzfarm.targets.sql.inputs.productions import Match
from fuzzfarm.targets.sql.interface import Choices, Implementation, Operation
from fuzzfarm.targets.sql.subjects import sqlglot_layout
from fuzzfarm.targets.sql.subjects.sqlglot_trees import COMMENT, lost_names, regrouped
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

_UNWRITTEN: Final = re.compile(r"(?:Unsupported expression type |class '[\w.]+\.)(\w+)")
_MISSING: Final = re.compile(r"'(\w+)' missing for <class '[\w.]+\.(\w+)'>")
WAYS: Final = ("plain", "plain", "pretty", "quoted", "copied", "pickled", "dumped")
"""The ways to copy a tree between parser and generator, and the generator's options."""


class Sqlglot:
    """A wrapper for any release of sqlglot, which omits the features that the release lacks."""

    def __init__(self) -> None:
        import sqlglot
        from sqlglot import errors
        from sqlglot.dialects import dialect

        # It warns about all unsupported syntax.
        logging.getLogger("sqlglot").setLevel(logging.CRITICAL)
        self.package = sqlglot
        self.refused: type[Exception] = errors.SqlglotError
        self.raising = errors.ErrorLevel.RAISE
        try:
            from sqlglot import serde
        except ImportError:
            serde = None
        self.serde: Any = serde
        self.dialects: dict[str, Any] = {}
        for name in DIALECTS:
            try:
                found = dialect.Dialect.get_or_raise(name)
            except ValueError:  # this release lacks the dialect
                continue
            # Old releases return the class, and later releases return an instance.
            self.dialects[name] = found() if isinstance(found, type) else found

    def pick(self, choices: Choices) -> str:
        """Return the dialect that the input selects, or the generic dialect if that is
        unavailable."""
        name = choices.choice(DIALECTS)
        return name if name in self.dialects else ""

    def parse(self, text: str, name: str) -> list[Any]:
        """Return the trees of all statements. sqlglot's own errors propagate."""
        return [tree for tree in self.dialects[name].parse(text) if tree is not None]

    def write(self, trees: list[Any], name: str, **options: Any) -> str:
        """Generate the SQL of these statements.

        Raise Violation if the generator cannot write a node. One line raises that error for all
        node types, although each type is a separate bug.
        """
        try:
            return "; ".join(tree.sql(dialect=name or None, **options) for tree in trees)
        except (ValueError, KeyError) as error:
            node = _UNWRITTEN.search(str(error))
            if node is None:
                raise
            raise Violation(
                f"write: the generator cannot write a {node[1]} node",
                f"{name}: {error!r}",
                key=f"write: no SQL for {node[1]}",
            ) from None


def sqlglot_parse() -> Implementation:
    """Return the adapter for sqlglot's parser and generator."""
    sqlglot = Sqlglot()
    operations: Mapping[str, Operation] = {
        "roundtrip": RoundTrip(sqlglot),
        "transpile": Transpile(sqlglot),
    }
    return Implementation(name="sqlglot-parse", operations=operations, modules=("sqlglot",))


class RoundTrip:
    """Parses, writes and parses again, and checks that no grouping or name is lost."""

    def __init__(self, sqlglot: Sqlglot) -> None:
        self._sqlglot = sqlglot

    def __call__(self, text: str, choices: Choices) -> str | None:
        """Run the round trip in the dialect that the input selects."""
        sqlglot = self._sqlglot
        name = sqlglot.pick(choices)
        way = choices.choice(WAYS)
        note("dialect and mode", (name, way))
        try:
            trees = sqlglot.parse(text, name)
        except sqlglot.refused as error:
            self._require_undocumented(text, name, error)
            return None
        try:
            written = sqlglot.write(_handled(sqlglot, trees, way), name, **_options(way))
        except sqlglot.refused:
            return None
        problem = self._problem(text, trees, written, name, way)
        if problem is None:
            sqlglot_layout.require_same(sqlglot, text, (name, name), sqlglot_layout.drawn(choices))
            return None
        match = grammar(name).match(text)
        if match is not None:
            description = f"roundtrip: {name or 'sqlglot'}: {problem[0]}"
            if self._is_by_comment(text, name, way):
                description = "roundtrip: what is written can be read only without its comments"
            raise reworded(description, f"{text!r} became {written!r}: {problem[1]}")
        return None

    def _is_by_comment(self, text: str, name: str, way: str) -> bool:
        """Return whether the round trip succeeds once the comments are removed."""
        bare = COMMENT.sub(" ", text)
        if bare == text:
            return False
        try:
            trees = self._sqlglot.parse(bare, name)
            written = self._sqlglot.write(trees, name, **_options(way))
        except self._sqlglot.refused:
            return False
        return self._problem(bare, trees, written, name, way) is None

    def _require_undocumented(self, text: str, name: str, error: Exception) -> None:
        """Raise Violation if the rejected text is syntax that the vendor documents."""
        match = grammar(name).match(text)
        if match is None:
            return
        description = f"{name or 'sqlglot'} refuses documented SQL: {_where(text, error, match)}"
        bare = COMMENT.sub(" ", text)
        if bare != text:
            try:
                self._sqlglot.parse(bare, name)
            except self._sqlglot.refused:
                pass
            else:
                description = "documented SQL is refused only where a comment stands"
        raise reworded(f"accept: {description}", f"{name}: {text!r}: {error}")

    def _problem(
        self, text: str, trees: list[Any], written: str, name: str, way: str
    ) -> tuple[str, str] | None:
        """Return the problem with the generated text and its details, or None if there is none."""
        sqlglot = self._sqlglot
        if any(type(tree).__name__ == "Command" for tree in trees):
            return None  # sqlglot keeps an unsupported statement as plain text and warns about it
        try:
            again = sqlglot.parse(written, name)
        except sqlglot.refused as error:
            return f"what {_node(trees)} becomes is refused: {reason(error)}", str(error)
        if way == "quoted":
            return None
        groups = regrouped(trees, again)
        if groups is not None:
            return f"operands of {groups} change", ""
        lost = lost_names(text, written)
        if lost:
            return f"{_node(trees)} loses a name", ", ".join(lost)
        if way == "pretty" or "--" in text or "/*" in text:
            return None  # sqlglot does not guarantee where comments end up
        return self._unsettled(again, written, name)

    def _unsettled(self, again: list[Any], written: str, name: str) -> tuple[str, str] | None:
        """Return the problem if sqlglot's output does not reach a fixed point, or else None.

        The output may change once: `a IS NOT TRUE` may become `NOT a IS TRUE` when it is written
        again. After that it must be stable, with the same names and operands.
        """
        sqlglot = self._sqlglot
        second = sqlglot.write(again, name)
        if second == written:
            return None
        try:
            settled = sqlglot.parse(second, name)
            stays = sqlglot.write(settled, name) == second
        except sqlglot.refused:
            stays = False
        # sqlglot's documentation guarantees no more than this.
        if stays and not lost_names(written, second) and regrouped(again, settled) is None:
            return None
        return f"{_node(again)} is written in two ways", second


class Transpile:
    """Transpiles SQL to another dialect, whose parser must accept the result."""

    def __init__(self, sqlglot: Sqlglot) -> None:
        self._sqlglot = sqlglot

    def __call__(self, text: str, choices: Choices) -> str | None:
        """Transpile between the two dialects that the input selects."""
        sqlglot = self._sqlglot
        source, target = sqlglot.pick(choices), sqlglot.pick(choices)
        note("source and target dialect", (source, target))
        try:
            trees = sqlglot.parse(text, source)
            written = sqlglot.write(trees, target)
        except sqlglot.refused:
            return None  # the round trip checks rejections
        if any(type(tree).__name__ == "Command" for tree in trees):
            return None
        description = f"transpile: {source or 'sqlglot'} to {target or 'sqlglot'}"
        try:
            again = sqlglot.parse(written, target)
        except sqlglot.refused as error:
            if "?" not in text and grammar("").match(text) is not None:
                raise Violation(
                    f"transpile: {target or 'sqlglot'} cannot parse a transpiled {_node(trees)}",
                    f"from {source}: {text!r} became {written!r}: {error}",
                    key=f"transpile: {target or 'sqlglot'} refuses what {_node(trees)} becomes",
                ) from None
            return None
        before, after = _strings(trees), _strings(again)
        if before and not set(before) <= set(after) and _plain(text, source):
            raise Violation(
                f"{description}: a string changes",
                f"{text!r} became {written!r}",
                expected=before,
                actual=after,
            )
        sqlglot_layout.require_same(sqlglot, text, (source, target), sqlglot_layout.drawn(choices))
        return None


def _handled(sqlglot: Sqlglot, trees: list[Any], way: str) -> list[Any]:
    if way == "copied":
        return [copy.deepcopy(tree) for tree in trees]
    if way == "pickled":
        return [pickle.loads(pickle.dumps(tree)) for tree in trees]
    if way == "dumped" and sqlglot.serde is not None:
        return [sqlglot.serde.load(sqlglot.serde.dump(tree)) for tree in trees]
    return trees


def _options(way: str) -> dict[str, Any]:
    return {"pretty": {"pretty": True}, "quoted": {"identify": True}}.get(way, {})


def _where(text: str, error: Exception, match: Match) -> str:
    """Describe a parse error by the grammar rules at its position, its reason and its token."""
    errors = getattr(error, "errors", None) or [{}]
    line, column = errors[0].get("line"), errors[0].get("col")
    if not line or not column:
        return reason(error)
    lines = text.splitlines(keepends=True)
    # sqlglot reports the column of the token's last character.
    at = min(sum(map(len, lines[: line - 1])) + column - 1, len(text) - 1)
    path = match.path(at)
    token = "" if path[-1].endswith("type") else f" at {_token(text, at)}"
    return f"{' in '.join(reversed(path[-2:]))}: {reason(error)}{token}"


def _token(text: str, at: int) -> str:
    """Describe the token at `at` without generated data: a keyword, a symbol's name or a kind."""
    if text[at].isalpha():
        word = re.search(r"\w*\Z", text[: at + 1])
        return (word[0] if word else "").upper()
    if text[at].isdigit():
        return "a number or name"
    return unicodedata.name(text[at], "a sign").lower()


def reason(error: Exception) -> str:
    """Return sqlglot's error message without the parts that come from the input."""
    errors = getattr(error, "errors", None)
    text = str(errors[0].get("description") if errors else error)
    missing = _MISSING.search(text)
    if missing is not None:
        return f"{missing[2]} without {missing[1]}"
    if text.startswith("Expecting ") and len(text) == len("Expecting )"):
        return f"expecting {unicodedata.name(text[-1]).lower()}"
    return re.split(r"['\"<(\[{.`0-9]", text)[0].strip()[:60]


def _node(trees: list[Any]) -> str:
    return type(trees[0]).__name__ if trees else "nothing"


def _strings(trees: list[Any]) -> list[str]:
    found = []
    for tree in trees:
        for step in tree.walk():
            # `walk` yields tuples up to release 23.
            node = step[0] if isinstance(step, tuple) else step
            if type(node).__name__ == "Literal" and node.args.get("is_string"):
                found.append(node.args["this"])
    return found


def _plain(text: str, name: str) -> bool:
    """Return whether `text` is standard SQL whose strings mean the same in every dialect."""
    return grammar("").match(text) is not None and (name not in BACKSLASHES or "\\" not in text)
