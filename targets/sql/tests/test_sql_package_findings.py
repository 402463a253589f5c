"""A finding of a shipped package is a call with a short test, which the real package passes.

Each bug is injected, so that these tests do not depend on the bugs of a release.
"""

import pytest
import sqlparse
from sqlparse import sql

from fuzzfarm.targets.sql.checks import total
from fuzzfarm.targets.sql.inputs.groupings import OPERATION as GROUPS
from fuzzfarm.targets.sql.interface import write
from fuzzfarm.targets.sql.subjects import sqlparse_sources
from fuzzfarm.targets.sql.subjects.sql_metadata import sql_metadata
from fuzzfarm.targets.sql.subjects.sqlglot_parse import sqlglot_parse
from fuzzfarm.targets.sql.subjects.sqlparse import sqlparse as adapter
from fuzzfarm.targets.tests import findings

pytestmark = pytest.mark.integration
FORMAT, SPLIT, WALK, PARSE, LEX = range(5)
QUERY = "SELECT a AS b, c FROM users WHERE a = 1"


def after(change):
    """Return the injector of a bug that changes a function's result."""
    return lambda real: lambda *arguments, **options: change(real(*arguments, **options))


def before(change):
    """Return the injector of a bug that changes a function's text."""
    return lambda real: lambda text, *rest, **options: real(change(text), *rest, **options)


def nothing(_real):
    return lambda *_: None


def raising(_real):
    return lambda *arguments: arguments[99]


def ignoring_comments_option(real):
    return lambda text, **options: real(text, **{**options, "strip_comments": False})


def without_parents(statements):
    for statement in statements:
        statement.tokens[-1].parent = sql.Statement([])
    return statements


def runs_out_of_memory(*_arguments, **_options):
    raise MemoryError


def found_for(subject, check, data):
    name = "sources" if check is sqlparse_sources else "total"
    return findings.demonstrated("sql", name, data, subject, lambda: check.check(data, subject), [])


def glued(text):
    return text.replace(" FROM", "FROM")


def unescaped(text):
    return text.replace("\\", "")


@pytest.mark.parametrize(
    ("owner", "name", "bug", "text", "options", "rule"),
    [
        (sqlparse, "format", after(glued), QUERY, [FORMAT], "formats"),
        (sqlparse, "format", after(glued), QUERY, [FORMAT, 0, 1], "formats"),
        (sqlparse, "format", after(str.encode), QUERY, [FORMAT], "answers"),
        (sqlparse, "format", after(str.upper), "SELECT 1 /* a */", [FORMAT], "formats"),
        (sqlparse, "format", ignoring_comments_option, "SELECT 1 /* a */", [FORMAT, 2], "formats"),
        (sqlparse, "format", after(unescaped), "SELECT 'a'", [FORMAT, 0, 4, 0], "writes-source"),
        (sqlparse, "format", after(unescaped), 'SELECT "a"', [FORMAT, 0, 4, 1], "writes-source"),
        (
            sqlparse,
            "split",
            after(lambda parts: parts[:1]),
            "SELECT 1; SELECT 2",
            [SPLIT],
            "keeps-text",
        ),
        (
            sqlparse,
            "split",
            after(lambda parts: [" ".join(parts)]),
            "SELECT 1; SELECT 2",
            [SPLIT],
            "splits",
        ),
        (sqlparse.lexer, "tokenize", before(str.lower), QUERY, [LEX], "keeps-text"),
        (sqlparse, "parse", before(str.lower), QUERY, [PARSE], "keeps-text"),
        (sqlparse, "parse", after(without_parents), QUERY, [WALK], "groups"),
        (sqlparse, "parse", raising, QUERY, [PARSE], ""),
        (sql.Token, "has_ancestor", after(lambda _: False), QUERY, [WALK], "groups"),
        (sql.Statement, "get_type", nothing, QUERY, [WALK], "groups"),
        (sql.Statement, "get_type", nothing, "VALUES (1)", [WALK], "groups"),
        (sql.Identifier, "get_alias", nothing, QUERY, [GROUPS], "groups"),
        (sql.IdentifierList, "get_identifiers", after(lambda _: []), QUERY, [WALK], "groups"),
        (sqlparse.engine.grouping, "group_where", nothing, QUERY, [GROUPS], "groups"),
        (sqlparse.engine.grouping, "group_parenthesis", nothing, "SELECT (1)", [WALK], "groups"),
    ],
)
def test_the_test_of_sqlparse_fails_only_with_the_bug(
    *, owner, name, bug, text, options, rule, request
):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(owner, name, bug(getattr(owner, name)))
        found = found_for(adapter(), total, write(text, bytes(options)))
        assert not findings.passes(findings.source_of(found), request)

    assert found.rule == rule
    assert found.function.startswith("sqlparse.")
    assert findings.own_lines(findings.source_of(found)) <= 30
    assert findings.passes(findings.source_of(found), request)


def test_an_exception_of_an_accessor_is_shown_on_its_group(monkeypatch):
    monkeypatch.setattr(sql.TokenList, "_get_first_name", raising(None))
    found = found_for(adapter(), total, write(QUERY, bytes([WALK])))

    assert found.session[-1].code.startswith("group.get_")
    assert found.session[-1].outcome.startswith(("IndexError", "TypeError"))


def test_another_result_for_bytes_has_a_test(request):
    with pytest.MonkeyPatch.context() as patch:
        drops_bytes = before(lambda text: "" if isinstance(text, bytes) else text)
        patch.setattr(sqlparse, "split", drops_bytes(sqlparse.split))
        found = found_for(adapter(), sqlparse_sources, write(QUERY, b"\1"))
        assert not findings.passes(findings.source_of(found), request)

    assert (found.rule, found.needs) == ("same-for-sources", ("bytes",))
    assert findings.passes(findings.source_of(found), request)


def test_an_exception_of_sqlglot_is_one_call(monkeypatch):
    monkeypatch.setattr("sqlglot.generator.Generator.generate", lambda *all_, **_: all_[99])
    found = found_for(sqlglot_parse(), total, write("SELECT 1", b"\1\1\2"))
    assert found.session[-1].code == 'sqlglot.transpile("SELECT 1", read="postgres", write="mysql")'


def test_an_exception_of_sql_metadata_is_one_call(monkeypatch):
    subject = sql_metadata()
    monkeypatch.setattr("sqlglot.parser.Parser.parse", runs_out_of_memory)
    found = found_for(subject, total, b"SELECT 1")
    assert found.session[-1].code.startswith('Parser("SELECT 1").')
