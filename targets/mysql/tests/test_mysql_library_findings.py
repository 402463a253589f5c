"""A finding of PyMySQL or sqlparse is a short script, whose test passes once the bug is gone.

Each bug is planted in the installed release, so that the tests do not depend on its own bugs.
"""

import functools

import pytest

from fuzzfarm.targets.mysql import TARGET
from fuzzfarm.targets.mysql.checks import escape, rules
from fuzzfarm.targets.mysql.checks.servers import hostile
from fuzzfarm.targets.mysql.checks.servers.well_behaved import column, eof, error, greeting, ok
from fuzzfarm.targets.mysql.inputs import dialog
from fuzzfarm.targets.mysql.subjects.pymysql import pymysql as pymysql_subject
from fuzzfarm.targets.mysql.subjects.reference import reference
from fuzzfarm.targets.mysql.subjects.sqlparse_types import sqlparse as sqlparse_subject
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.targets.tests import findings, library_sessions
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.explanations import InputClass
from fuzzfarm.targets.toolkit.references import load

pytestmark = pytest.mark.integration
MOST_LINES = 32
CONNECTION = "pymysql.connections.Connection"


def replies(*payloads, options=b""):
    return dialog.write(options, [(payload, 0) for payload in payloads])


TABLE = replies(
    ok(),
    *(b"\x02", column(b"name"), column(b"count", 3), eof(), b"\x01a\xfb", b"\x01b\x0212", eof()),
    options=b"\0\x01\x03",
)


def adds_one(patch):
    patch.setitem(load("pymysql.converters:conversions"), 3, lambda text: int(text) + 1)


def trips_over_numbers(patch):
    patch.setitem(load("pymysql.converters:conversions"), 3, lambda text: text[9])


def loses_error_codes(patch):
    def raise_error(_data):
        raise load("pymysql.err:ProgrammingError")(1, "no")

    patch.setattr("pymysql.err.raise_mysql_exception", raise_error)


def trips_over_sequence_numbers(patch):
    patch.setattr("pymysql.err.InternalError", LookupError)


def forgets_quotes(patch):
    patch.setattr("pymysql.converters.escape_string", lambda text, _mapping=None: text)


def rejects_numbers(patch):
    patch.setitem(load("pymysql.converters:conversions"), int, lambda *_: int("x"))


def sends_password(patch):
    patch.setattr("pymysql._auth.scramble_native_password", lambda password, _salt: password)


def sends_any_file(patch):
    original = load("pymysql.connections:Connection").__init__

    @functools.wraps(original)
    def allowing(self, **options):
        original(self, **{**options, "local_infile": True})

    patch.setattr(f"{CONNECTION}.__init__", allowing)


def repeats_first_rows(patch):
    original = load("pymysql.cursors:Cursor").fetchall

    def fetchall(self):
        return vars(self.connection).setdefault("earlier", original(self))

    patch.setattr("pymysql.cursors.Cursor.fetchall", fetchall)


ASKS_FOR_FILE = bytes([0, 0, 0, 0, 0, 0, 0, hostile.STEPS.index(hostile.Scripted._ask_secret), 0])
CASES = [
    (adds_one, "roundtrip", TABLE, rules.REPLIES.name, ("a value of the type integer",)),
    (trips_over_numbers, "packets", TABLE, "", ("a value of the type integer",)),
    (
        loses_error_codes,
        "roundtrip",
        replies(ok(), error(b"no")),
        rules.REPLIES.name,
        ("an answer with a certain error code field",),
    ),
    (
        trips_over_sequence_numbers,
        "packets",
        dialog.write(b"\x02", [(greeting(), 7)]),
        rules.DOCUMENTED_ERRORS.name,
        ("a malformed login",),
    ),
    (
        forgets_quotes,
        "escape",
        b"\x21\x05i\x01\x07s\x04it's",
        rules.ONE_LITERAL.name,
        ("a value of the type str",),
    ),
    (
        rejects_numbers,
        "escape",
        b"\0\0s\x01ai\x01\x07",
        rules.PARAMETERS.name,
        ("a value of the type int",),
    ),
    (
        sends_password,
        "rogue",
        b"\x03",
        rules.SECRETS.name,
        ("a request for the plug-in mysql_native_password",),
    ),
    (sends_any_file, "rogue", ASKS_FOR_FILE, rules.SECRETS.name, ("a request for a file",)),
    (repeats_first_rows, "rogue", b"\0", rules.OWN_ANSWER.name, ()),
]


@pytest.fixture(autouse=True)
def _new_connections():
    """Close the connections that the check `escape` keeps, which have copied the converters."""
    escape._drop_all()
    yield
    escape._drop_all()


def finding(subject, check, data):
    run = functools.partial(load(TARGET.checks[check].check), data, subject)
    return findings.demonstrated("mysql", check, data, subject, run, [])


@pytest.mark.parametrize(
    ("plant", "check", "data", "rule", "needs"), CASES, ids=lambda one: getattr(one, "__name__", "")
)
def test_the_test_of_pymysql_fails_until_the_bug_is_gone(plant, check, data, rule, needs, request):
    with pytest.MonkeyPatch.context() as patch:
        plant(patch)
        found = finding(pymysql_subject(), check, data)
        source = findings.source_of(found)
        assert not findings.passes(source, request)
    assert (found.rule, found.needs) == (rule, needs)
    assert len(source.splitlines()) <= MOST_LINES
    library_sessions.require_short_start(found)
    assert published(source, is_raw=True) == source  # a test with a secret would be dropped
    assert findings.passes(source, request)


def test_the_test_of_an_injection_accepts_doubled_quotes_and_no_lost_quote(monkeypatch, request):
    forgets_quotes(monkeypatch)
    source = findings.source_of(finding(pymysql_subject(), "escape", b"\0\0s\x04it's"))
    for replacement, is_right in (("''", True), ("", False)):
        fix = functools.partial(lambda new, text: text.replace("'", new), replacement)
        monkeypatch.setattr("pymysql.converters.escape_string", fix)
        assert findings.passes(source, request) == is_right


def test_a_finding_of_sqlparse_is_one_call(request):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("sqlparse.sql.Statement.get_type", lambda _: "SELECT")
        found = finding(sqlparse_subject(), "classify", b"delete  FROM users WHERE a = 1")
        assert not findings.passes(findings.source_of(found), request)
    assert found.session[-1].code == 'sqlparse.parse("DELETE FROM t")[0].get_type()'
    assert findings.passes(findings.source_of(found), request)


def test_a_failure_of_the_reference_has_a_rule_but_no_calls():
    with faults.planted("first-word"):
        found = finding(reference(), "classify", b"SELECT\n1")
    assert (found.rule, found.input_class) == (rules.STATEMENT_TYPES.name, InputClass.VALID)
    assert not found.session
