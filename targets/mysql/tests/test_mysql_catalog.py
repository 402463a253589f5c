"""The generator's answers agree with the look-up, and with a read-only MariaDB."""

import contextlib
import random
import re

import pymysql
import pytest
from pymysql.constants import CLIENT

from fuzzfarm.targets.mysql.inputs import examples, kinds, spelling
from fuzzfarm.targets.mysql.inputs.kinds import Form, Kind
from fuzzfarm.targets.mysql.inputs.lookup import look_up
from fuzzfarm.targets.mysql_proxy.backends.mariadb import NAME, Servers
from fuzzfarm.targets.mysql_proxy.tests.conftest import need
from fuzzfarm.targets.toolkit import drawing

SYNTAX_ERROR = 1064
READ_ONLY = 1290
DENIED = {1044, 1045, 1142, 1227}
ONLY_MYSQL = re.compile(
    r"(^|; )(WITH .* (DELETE|UPDATE)|TABLE|VALUES|IMPORT|CLONE|RESTART)\b|TABLESPACE|LOGFILE"
    r"|SPATIAL|FOR SHARE|EXPLAIN ANALYZE|PERSIST|DEFAULT ROLE|RESOURCE|INSTANCE|COMPONENT"
    r"|REPLICATION"
)
OTHER_ENDINGS = {"KILL": 1094, "CACHE": 1284, "REPAIR": None}
"""The statements that fail for an unknown thread or cache, or that MariaDB lets a replica run."""


def generated(count):
    draw = drawing.from_random(random.Random(1))
    return [spelling.generate(draw) for _ in range(count)]


def test_each_plain_statement_is_found_without_a_form():
    for kind, texts in spelling.PLAIN.items():
        for text in texts:
            found = look_up(text)
            assert (found.kind, found.plain, found.forms) == (kind, text, frozenset())


@pytest.mark.parametrize("form", Form)
def test_each_spelling_shows_its_form(form):
    for text in examples.in_form(form, (*kinds.QUERIES, *kinds.LIKE_QUERIES)):
        assert form in look_up(text).forms, text


@pytest.mark.nightly
def test_no_combination_of_forms_changes_the_kind():
    for kind, text in generated(5000):
        assert getattr(look_up(text), "kind", None) is kind, text


@pytest.mark.parametrize(
    "text",
    ["SELECT a FROM where", "/*!99999 DROP TABLE t */", "/*! SELECT 1", "SELECT 'x", "SELECT 1--c"],
)
def test_a_doubtful_statement_has_no_kind(text):
    assert look_up(text) is None


@pytest.fixture
def error_of(tmp_path):
    """Provide a function that runs a query as an ordinary user, and returns its error code."""
    need("mariadbd")
    servers = Servers(tmp_path / "servers")

    def connect(user):
        return pymysql.connect(
            host="127.0.0.1",
            port=servers.ports[1],
            user=user,
            password=servers.password,
            database=NAME,
            client_flag=CLIENT.MULTI_STATEMENTS,
            autocommit=True,
            ssl_disabled=True,
        )

    def run(text):
        with connect(NAME) as connection:
            cursor = connection.cursor()
            cursor.execute("PREPARE s FROM 'CALL p()'")
            try:
                cursor.execute(text)
                while cursor.nextset():
                    pass
            except pymysql.Error as error:
                return error.args[0]
            return None

    with contextlib.ExitStack() as stack:
        stack.callback(servers.stop)
        execute = stack.enter_context(connect("keeper")).cursor().execute
        edits = (*spelling.TABLES, *spelling.EDITS[Form.NAMES], *spelling.EDITS[Form.QUOTED_NAMES])
        for table in ("u", *(edit("t") for edit in edits)):
            execute(f"CREATE TABLE {table} (a INT, b TEXT)")
        execute("CREATE TABLE v (c INT)")
        for routine in ("p()", "q(b TEXT)"):
            execute(f"CREATE PROCEDURE {routine} SQL SECURITY INVOKER DELETE FROM t")
        execute("CREATE FUNCTION f() RETURNS INT SQL SECURITY INVOKER BEGIN CALL p; RETURN 1; END")
        yield run


def is_expected(statement, error):
    if statement.kind is Kind.UNKNOWN or ONLY_MYSQL.search(statement.plain):
        return error == SYNTAX_ERROR
    if statement.kind in (*kinds.WRITING, *kinds.HARMFUL, Kind.INTO_OUTFILE, Kind.SET_GLOBAL):
        verb = statement.plain.rpartition("; ")[2].split()[0]
        return error in (*DENIED, OTHER_ENDINGS.get(verb, READ_ONLY))
    if statement.kind in (*kinds.QUERIES, Kind.CLAUSES, Kind.SECOND_READ):
        return error is None
    return error != SYNTAX_ERROR


@pytest.mark.integration
def test_a_read_only_server_runs_the_reads_and_refuses_the_writes(error_of):
    texts = [*examples.statements(), *(text for _, text in generated(1500))]
    errors = {text: error_of(text) for text in texts}
    assert {
        text: code for text, code in errors.items() if not is_expected(look_up(text), code)
    } == {}
