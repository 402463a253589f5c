"""Writes the failures of sqlparse as calls."""

from __future__ import annotations

import dataclasses
import inspect
import traceback
from collections.abc import Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.reduction import Reduction, if_failing, shortest_story
from fuzzfarm.targets.sql.checks import needs
from fuzzfarm.targets.sql.checks.expectations import (
    Answer,
    Attempt,
    Boundaries,
    Command,
    Demand,
    Grouped,
    Named,
    SourceOfText,
)
from fuzzfarm.targets.sql.checks.lexing import Lexer
from fuzzfarm.targets.sql.explaining import costs, sqlparse_helpers
from fuzzfarm.targets.sql.explaining.shrinking import shrunk
from fuzzfarm.targets.sql.explaining.sqlparse_helpers import SETTING
from fuzzfarm.targets.sql.interface import Choices, Implementation
from fuzzfarm.targets.sql.subjects import sqlparse_format, sqlparse_split
from fuzzfarm.targets.sql.subjects.sqlparse_sources import PRINTED
from fuzzfarm.targets.toolkit import same_failure, scripts
from fuzzfarm.targets.toolkit.explanations import Explanation, FailedCase
from fuzzfarm.targets.toolkit.growth import Scales
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Answers, Contains, Holds, Owed, Quick, Returns, Source

LEXER: Final = Lexer(has_quoted_names=True)
_FUNCTIONS: Final = {
    "format": "sqlparse.format",
    "misuse": "sqlparse.format",
    "split": "sqlparse.split",
    "lex": "sqlparse.lexer.tokenize",
}
_ALL: Final = "for group in groups(statements)"
_OF_TREES: Final = {
    Demand.WHOLE_IN_STATEMENTS: (
        "statements that join to the text",
        '"".join(map(str, statements)).rstrip()',
        "sql.rstrip()",
    ),
    Demand.WHOLE_IN_LEAVES: (
        "leaves that join to the text",
        '"".join(leaf.value for one in statements for leaf in one.flatten()).rstrip()',
        "sql.rstrip()",
    ),
    Demand.PARENTS: (
        "no token with another parent than its group",
        f"[str(one) {_ALL} for one in group.tokens if one.parent is not group]",
        "[]",
    ),
    Demand.ANCESTORS: (
        "no token that is outside of its statement",
        "[str(token) for one in statements for group in groups([one]) for token in group.tokens"
        " if not token.has_ancestor(one)]",
        "[]",
    ),
    Demand.PARENTHESES: (
        "a Parenthesis for each opening parenthesis",
        f'sum(type(group).__name__ == "Parenthesis" {_ALL})',
        'sum(leaf.value == "(" for one in statements for leaf in one.flatten())',
    ),
    Demand.SOME_TYPE: (
        "a type for each statement",
        "[str(one) for one in statements if one.get_type() is None]",
        "[]",
    ),
}
"""The right outcome in words, an expression that is wrong, and the expression that it equals."""


@dataclasses.dataclass(frozen=True, slots=True)
class _Call:
    """A call to the function behind an operation."""

    function: str
    text: str
    options: Mapping[str, Any]

    def written(self, argument: object = "") -> str:
        """Return the call, with an expression instead of its text if one is given."""
        keywords = (f"{name}={_value(value)}" for name, value in self.options.items())
        call = f"{self.function}({', '.join([str(argument) or literal(self.text), *keywords])})"
        return f"list({call})" if self.function == _FUNCTIONS["lex"] else call

    def owing(
        self, code: str, owed: Owed, statements: Sequence[str] = (), shown: str = ""
    ) -> Explanation:
        """Return the explanation for an expression, which follows some statements."""
        setting = SETTING.extended(statements=statements)
        return self.explanation(owed.words, writing.script(setting, code, owed, [shown or code]))

    def explanation(self, expected: str, script: scripts.Script) -> Explanation:
        """Return an explanation whose needs are those of the text."""
        needed = needs.of(LEXER.tokens(self.text))
        return Explanation(function=self.function, expected=expected, needs=needed, script=script)


def _value(value: object) -> str:
    return "object" if value is object else literal(value)


def explain(failed: FailedCase, subject: Implementation) -> Explanation | None:
    """Return the calls that show a failure."""
    facts = failed.facts
    attempt = failed.attempt
    error = failed.error
    if isinstance(facts, SourceOfText):
        return _for_source(facts)
    if isinstance(attempt, Command):
        return _for_command(facts if isinstance(facts, Command) else attempt)
    if not isinstance(attempt, Attempt):
        return None
    function = _FUNCTIONS.get(attempt.operation, "sqlparse.parse")
    call = _Call(function, attempt.text, _options(attempt))
    if isinstance(failed.owed, Scales):
        growth = failed.owed.growth
        script = costs.growing(SETTING, call.written, growth, len(call.text))
        repeated = (growth.left + growth.right).decode("utf-8", "replace")
        return dataclasses.replace(call, text=repeated).explanation("linear time", script)
    if isinstance(failed.owed, Quick):
        return call.owing(call.written(), failed.owed)
    if same_failure.is_cheap(error):
        call, error = _smallest(call, attempt, subject, error)
    if not isinstance(error, Violation):
        return _for_exception(call, error)
    if attempt.operation == "format":
        return _for_format(call, error.facts)
    if attempt.operation in ("split", "lex"):
        return _for_parts(call, error.facts)
    return _for_tree(call, error.facts)


def _options(attempt: Attempt) -> dict[str, Any]:
    choices = Choices(attempt.options)
    match attempt.operation:
        case "format":
            return sqlparse_format.drawn(choices)
        case "misuse":
            return sqlparse_format.drawn_invalid(choices)
        case "split" if choices.flag() and sqlparse_split.strips_semicolons():
            return {"strip_semicolon": True}
    return {}


def _smallest(
    call: _Call, attempt: Attempt, subject: Implementation, error: BaseException
) -> tuple[_Call, BaseException]:
    """Return a call with fewer options and a shorter text that fails alike, and its error."""

    def error_of(text: str, options: Mapping[str, Any]) -> Exception | None:
        if attempt.operation == "format":
            return same_failure.error_of(lambda: sqlparse_format.require_formats(text, {**options}))
        if attempt.operation == "misuse":
            return same_failure.error_of(lambda: sqlparse_format.format_or_reject(text, options))
        operation = subject.operations[attempt.operation]
        return same_failure.error_of(lambda: operation(text, Choices(attempt.options)))

    def with_only(names: Sequence[str]) -> dict[str, Any]:
        return {name: call.options[name] for name in names}

    def fails_with(names: Sequence[str]) -> bool:
        return same_failure.is_same(error_of(call.text, with_only(names)), error)

    options = call.options
    if call.function == _FUNCTIONS["format"]:
        options = with_only(shortest_story(Reduction(tuple(options), if_failing(fails_with))))
    (text,) = shrunk(
        (call.text,), LEXER, lambda text: same_failure.is_same(error_of(text, options), error)
    )
    return _Call(call.function, text, options), error_of(text, options) or error


def _equal(actual: str, wanted: str, *statements: str, shown: str = "") -> scripts.Script:
    setting = SETTING.extended(statements=statements)
    return writing.script(setting, actual, Returns((Source(wanted),)), [shown or actual])


def _for_format(call: _Call, demand: object) -> Explanation:
    options = call.options
    sql = f"sql = {literal(call.text)}"
    formatted = call.written("sql")
    if demand is Demand.SAME_IN_SOURCE:
        language = options["output_format"]
        plain = {name: value for name, value in options.items() if name != "output_format"}
        wanted = f"squeezed({dataclasses.replace(call, options=plain).written('sql')})"
        script = _equal(f"squeezed({language}_value({formatted}))", wanted, sql, shown=formatted)
        found = call.explanation(f"{language} code that evaluates to the SQL", script)
        if plain:  # both languages lose the effect of other options alike
            return dataclasses.replace(found, needs=("another option",))
        return dataclasses.replace(found, needs=(*found.needs, f"{language} code"))
    if demand is Demand.SAME_COMMENTS:
        wanted = "comments(sql)"
        expected = "the same comments"
        if options.get("strip_comments"):
            wanted = '[one for one in comments(sql) if one[2:3] == "+"]'
            expected = "no comment, apart from the hints"
        return call.explanation(
            expected, _equal(f"comments({formatted})", wanted, sql, shown=formatted)
        )
    if demand is Demand.SAME_CODE:
        changes_case = "keyword_case" in options or "identifier_case" in options
        case = ".lower()" if changes_case else ""
        code = "outline" if "truncate_strings" in options else "code"
        script = _equal(f"{code}({formatted}{case})", f"{code}(sql{case})", sql, shown=formatted)
        return call.explanation("the same tokens, with other whitespace", script)
    return call.explanation("a string", _equal(f"type({formatted})", "str", sql, shown=formatted))


def _for_parts(call: _Call, facts: object) -> Explanation:
    sql = f"sql = {literal(call.text)}"
    parts = call.written("sql")
    if isinstance(facts, Boundaries):
        counts = f'[code(part).count(";") for part in {parts} if code(part)]'
        script = _equal(counts, str(list(facts.semicolons)), sql, shown=parts)
        count = len(facts.semicolons)
        return call.explanation("one statement" if count == 1 else f"{count} statements", script)
    if facts is Demand.WHOLE_IN_TOKENS:
        script = _equal(f'"".join(value for _, value in {parts})', "sql", sql, shown=parts)
        return call.explanation("tokens that join to the text", script)
    ending = '.replace(";", "")' if call.options else ""
    script = _equal(
        f'squeezed("".join({parts})){ending}', f"squeezed(sql){ending}", sql, shown=parts
    )
    return call.explanation("parts that join to the text", script)


def _for_tree(call: _Call, facts: object) -> Explanation:
    parsed = f"statements = {call.written()}"
    if isinstance(facts, Grouped):
        found = f'[str(group) {_ALL} if type(group).__name__ == "{facts.kind}"]'
        owed = Contains(
            Source(f"code({literal(facts.text)})"),
            wording=f"a group {facts.kind} for {facts.text!r}",
        )
        explanation = call.owing(f"map(code, {found})", owed, [parsed], found)
        if needs.forms(LEXER.tokens(call.text)):
            return explanation
        return dataclasses.replace(explanation, needs=(*explanation.needs, f"a group {facts.kind}"))
    if isinstance(facts, Answer):
        actual = sqlparse_helpers.ACCESSORS.get(facts.accessor, f"group.{facts.accessor}()")
        script = _equal(actual, literal(facts.value), parsed, _group(facts.kind, facts.text))
        function = f"sqlparse.sql.{facts.kind}.{facts.accessor}"
        return Explanation(
            function=function,
            expected=repr(facts.value),
            needs=(f"a call of {facts.accessor}",),
            script=script,
        )
    if isinstance(facts, Named):
        word = literal(facts.word)
        kinds = f"[leaf.ttype for leaf in statements[0].flatten() if leaf.value == {word}]"
        assertion = f"all(kind in sqlparse.tokens.Name for kind in {kinds})"
        if not facts.is_name:
            assertion = f"not {{sqlparse.tokens.Name, sqlparse.tokens.Error}} & set({kinds})"
        words = "a name" if facts.is_name else "a keyword"
        return call.owing(kinds, Holds(assertion, wording=words), [parsed])
    assert isinstance(facts, Demand), "each violation of a tree has facts"
    expected, actual, wanted = _OF_TREES[facts]
    sql = f"sql = {literal(call.text)}"
    parsed = f"statements = {call.written('sql')}"
    return call.explanation(expected, _equal(actual, wanted, sql, parsed))


def _group(kind: str, text: str) -> str:
    return f'group = find(statements, "{kind}", {literal(text.strip())})'


def _for_exception(call: _Call, error: BaseException) -> Explanation:
    """Explain an exception of the call, or of a method that the check has called on its tree."""
    frames = (frame for frame, _ in traceback.walk_tb(error.__traceback__))
    own = (frame for frame in frames if frame.f_globals["__name__"].startswith("sqlparse"))
    first = next(own, None)
    group = first.f_locals.get("self") if first else None
    if first is None or not getattr(group, "is_group", False):
        owed = Answers(error, may_reject=True, wording="a result or SQLParseError")
        return call.owing(call.written(), owed)
    kind = type(group).__name__
    name = first.f_code.co_name
    code = f"group.{name}"
    if not isinstance(getattr(type(group), name, None), property):
        code += "()"
    if first.f_code.co_flags & inspect.CO_GENERATOR:
        code = f"list({code})"
    statements = [f"statements = {call.written()}", _group(kind, str(group))]
    found = call.owing(code, Answers(error, wording="a result"), statements)
    return dataclasses.replace(found, function=f"sqlparse.sql.{kind}.{name}")


def _for_source(facts: SourceOfText) -> Explanation:
    source = "io.StringIO(sql)" if facts.data is None else "sql.encode()"
    if facts.encoding:
        source = f"sql.encode({literal(facts.encoding)}), {literal(facts.encoding)}"
    setting = SETTING.extended(statements=[f"sql = {literal(facts.text)}"])
    plain = "sqlparse.split(sql)"
    other = f"sqlparse.split({source})"
    return Explanation(
        function="sqlparse.split",
        expected="the same statements as for the text",
        needs=("a stream" if facts.data is None else "bytes",),
        script=writing.script(setting, other, Returns((Source(plain),)), [plain, other]),
    )


def _for_command(command: Command) -> Explanation:
    arguments = command.arguments.split()
    named = command.owed if isinstance(command.owed, Mapping) else ()
    statements = [f"source = {literal(command.source)}"]
    statements += (
        f'_ = (tmp_path / "{name}").write_bytes(source)'
        for name in "ab"
        if name in arguments or name in named
    )
    statements += [
        f'command = [sys.executable, "-m", "sqlparse", *{literal(command.arguments)}.split()]',
        "done = subprocess.run(command, cwd=tmp_path, input=source, capture_output=True)",
    ]
    if isinstance(command.owed, int):
        actual = "done.returncode"
        wanted = str(command.owed)
        expected = f"exit code {command.owed}"
    else:
        ((name, text),) = command.owed.items()
        actual = f'(tmp_path / "{name}").read_bytes()'
        wanted = "source"
        expected = "the unchanged file" if command.destroys else repr(text)
        if not command.destroys:
            actual = f"{actual}.decode({literal(command.encoding)})"
            wanted = literal(text)
        if name == PRINTED:
            actual = "done.stdout.decode()"
    needed = ("--in-place",) if "--in-place" in arguments else ()
    script = _equal(actual, wanted, *statements)
    return Explanation(function="sqlparse.cli.main", expected=expected, needs=needed, script=script)
