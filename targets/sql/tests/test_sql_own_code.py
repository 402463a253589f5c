"""`sql@MODULE:NAME` demands only what a normalizer owes, and more of what it declares."""

import binascii
import hashlib
import itertools
import re
import types

import pytest

from fuzzfarm.targets.kit import sampling
from fuzzfarm.targets.sql.checks import literals
from fuzzfarm.targets.sql.reference import proxy_normalizer
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests.own_code import failures, finds, jobs
from fuzzfarm.targets.toolkit.contracts import BrokenSampleError

STANDARD = r"'(?:[^']|'')*'"
MYSQL = r"'(?:[^'\\]|\\.|'')*'|\"(?:[^\"\\]|\\.|\"\")*\"|\b0x\w+"
POSTGRESQL = rf"\bE'(?:[^'\\]|\\.|'')*'|{STANDARD}|\$\$.*?\$\$|\$tag\$.*?\$tag\$"
NUMBER = r"(?:\b\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?"
COMMENT = r"/\*.*?\*/|--[^\n]*"


def _replaced(sql, strings=STANDARD, numbers=NUMBER, comments=COMMENT, names="`[^`]*`"):
    def shown(found):
        return found["name"] or (" " if found["comment"] else "?")

    pattern = rf"(?P<comment>{comments})|(?P<name>{names})|{strings}|{numbers}"
    return " ".join(re.sub(pattern, shown, sql, flags=re.DOTALL).split())


def standard(sql):
    return _replaced(sql)


def mysql(sql):
    return _replaced(sql, MYSQL, comments=rf"{COMMENT}|#[^\n]*")


def postgresql(sql):
    return _replaced(sql, POSTGRESQL, names='"[^"]*"')


def keeps_layout(sql):
    return re.sub(rf"(?s)({COMMENT})|{STANDARD}|{NUMBER}", lambda found: found[1] or "?", sql)


def hashed(sql):
    return hashlib.sha256(standard(sql).encode("utf-8", "replace")).hexdigest()


def numbered(sql):
    numbers = itertools.count(1)
    return re.sub(r"\?", lambda _: f"${next(numbers)}", standard(sql))


def with_values(sql):
    return standard(sql), re.findall(NUMBER, sql)


def as_record(sql):
    return types.SimpleNamespace(original=sql, id=hashed(sql), text=standard(sql))


def keeps_aliases(sql):
    return sql.lower() if sql.startswith("SELECT SELECT") else standard(sql)


def skips_having(sql):
    head, keyword, rest = sql.partition("HAVING")
    return standard(head) + keyword + rest


def no_exponents(sql):
    return _replaced(sql, numbers=r"\b\d+(?:\.\d+)?\b|\.\d+")


def no_doubled_quotes(sql):
    return _replaced(sql, "'[^']*'")


def no_strings(sql):
    return _replaced(sql, "(?!)")


def eats_digits(sql):
    return _replaced(sql, numbers=NUMBER.replace(r"\b", ""))


def grows(sql):
    return standard(sql).replace("?", "<literal>")


def forgets_to_return(sql):
    if "(" not in sql or sql.startswith("INSERT"):
        return standard(sql)
    return None


@pytest.mark.integration
@pytest.mark.parametrize(
    ("code", "declarations"),
    [
        (standard, ""),
        pytest.param(mysql, "", marks=pytest.mark.nightly),
        pytest.param(postgresql, "", marks=pytest.mark.nightly),
        pytest.param(keeps_layout, "", marks=pytest.mark.nightly),
        (hashed, ""),
        pytest.param(numbered, "", marks=pytest.mark.nightly),
        (with_values, ""),
        (as_record, "idempotent"),
        (standard, "ignores=comments,whitespace&keeps-names&idempotent"),
        (mysql, "dialect=mysql&ignores=comments,whitespace&keeps-names"),
        (postgresql, "dialect=postgresql&ignores=comments,whitespace&keeps-names"),
        pytest.param(grows, "growth=9", marks=pytest.mark.nightly),
        pytest.param(
            proxy_normalizer.digest,
            "ignores=comments,whitespace,list-length&keeps-names&idempotent",
            marks=pytest.mark.nightly,
        ),
    ],
)
def test_a_correct_normalizer_passes(code, declarations):
    assert failures("sql", code, declarations, executions=150) == {}


@pytest.mark.integration
@pytest.mark.parametrize(
    ("code", "declarations", "key"),
    [
        (no_exponents, "", "literals: the digest reveals a value in or after a number"),
        (no_doubled_quotes, "", "literals: the digest depends on a string"),
        (no_strings, "", "literals: the digest reveals a string"),
        (grows, "growth=1", "bounds: the digest is longer than its text"),
        (forgets_to_return, "", "total: the result is no string"),
        (standard, "dialect=mysql", "literals: the digest reveals a value in or after a declared"),
        (mysql, "dialect=postgresql", "literals: the digest depends on a string"),
        (keeps_layout, "ignores=comments", "literals: the digest depends on a comment"),
        (keeps_layout, "ignores=whitespace", "literals: the digest depends on whitespace"),
        (standard, "ignores=case", "literals: the digest depends on the case of a keyword"),
        (standard, "ignores=list-length", "literals: the digest depends on the length of a list"),
        (eats_digits, "keeps-names", "literals: the digest ignores a name"),
        (hashed, "idempotent", "idempotent: the digest of a digest is another one"),
    ],
)
def test_a_broken_promise_is_found(code, declarations, key):
    assert finds("sql", code, declarations, key)


@pytest.mark.integration
def test_a_string_after_a_misplaced_keyword_is_no_value():
    literals.check(b"SELECT SELECT 'x'", jobs("sql", keeps_aliases)[1])


@pytest.mark.integration
@pytest.mark.parametrize("value", [b"'x'", b"5"])
def test_a_skipped_clause_is_one_crash_for_strings_and_numbers(value):
    with pytest.raises(AssertionError, match="the digest reveals a value"):
        literals.check(b"SELECT 1 FROM t HAVING a > " + value, jobs("sql", skips_having)[1])


def calls_extension(sql):
    binascii.a2b_qp(sql)  # this rejects text that is not ASCII
    return standard(sql) if sql else int(binascii.a2b_qp(sql))  # only `int` raises here


@pytest.mark.integration
def test_a_compiled_package_may_reject_input_inside_an_adapter():
    _, subject = jobs("sql", calls_extension, adapts=["binascii"])
    assert subject.digest("\xe4") is None
    with pytest.raises(ValueError, match="invalid literal"):
        subject.digest("")
    with pytest.raises(ValueError, match="ASCII"):
        jobs("sql", calls_extension)[1].digest("\xe4")


def opaque(_sql):
    return object()


@pytest.mark.integration
def test_the_message_about_a_shape_is_the_same_in_every_worker():
    with pytest.raises(FarmError, match="returned <object object>"):
        jobs("sql", opaque)


@pytest.mark.integration
def test_only_a_declaration_adds_the_optional_checks():
    def checks(declarations):
        return [job.check_name for job in jobs("sql", standard, declarations)[0]]

    assert checks("") == ["total", "bounds", "literals"]
    assert checks("linear&idempotent") == ["total", "bounds", "literals", "idempotent", "linear"]


def tokens(sql):
    return sql.split()


@pytest.mark.integration
def test_a_wrong_shape_gets_the_call_and_the_next_step():
    with pytest.raises(
        FarmError, match=r"tokens\('SELECT.*\n  it returned \['SELECT'.*\n.*new sql"
    ):
        jobs("sql", tokens)


def endless(sql):
    while sql:
        pass


@pytest.mark.integration
def test_a_hang_on_a_sample_is_named(monkeypatch):
    monkeypatch.setattr(sampling, "SAMPLE_CPU_S", 0.05)
    with pytest.raises(FarmError, match=r"endless\('SELECT.*\n  it hangs at test_sql_own_code"):
        jobs("sql", endless)


def broken(sql):
    return sql[len(sql)]


@pytest.mark.integration
def test_an_accident_on_every_sample_is_a_crash():
    with pytest.raises(BrokenSampleError) as raised:
        jobs("sql", broken)
    assert isinstance(raised.value.failure, IndexError)
