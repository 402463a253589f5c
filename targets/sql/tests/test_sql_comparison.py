"""Vendors' statements show what a change has made worse, and accuse no correct normalizer."""

import random
import re

import pytest

from fuzzfarm.targets.sql.checks import literals
from fuzzfarm.targets.sql.explaining import simpler_statements
from fuzzfarm.targets.sql.inputs import pairs, places, wide_statements
from fuzzfarm.targets.sql.reference.proxy_normalizer import digest as folding
from fuzzfarm.targets.sql.tests import test_sql_own_code as samples
from fuzzfarm.targets.sql.tests.versions import Version, gate, regression
from fuzzfarm.targets.tests import findings
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.claims import Claim
from fuzzfarm.targets.toolkit.oracles import Violation

SOURCE = r"""
import re

SHOWN_AFTER = {"WHEN"}
VALUE = r"'(?:[^']|'')*'?|(?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d+)?"
TOKEN = re.compile(rf"(?s)(\s+|--[^\n]*|/\*.*?(?:\*/|\Z))|({VALUE})|\w+|.")

def answer(sql):
    parts, previous = [], ""
    for token in TOKEN.finditer(sql):
        parts.append("?" if token[2] and previous not in SHOWN_AFTER else token[0])
        previous = previous if token[1] else token[0].upper()
    return "".join(parts)
"""
TOKEN = re.compile(
    r"(?s)(?P<comment>/\*.*?\*/|--[^\n]*)|(?P<dollar>(?P<tag>\$\w*\$).*?(?P=tag))"
    r"|(?P<value>'(?:[^']|'')*'?|\b\d[\w.]*(?:[+-]\d+)?|\.\d\w*)|\w+"
)


def _keeping(sql, after=(), kind="comment"):
    def shown(token):
        is_value = token["value"] or token["dollar"]
        is_kept = token[kind] or sql[: token.start()].rstrip().upper().endswith(after)
        return "?" if is_value and not is_kept else token[0]

    return TOKEN.sub(shown, sql)


def correct(sql):
    return _keeping(sql)


def leaks_after_when(sql):
    return _keeping(sql, ("WHEN",))


def leaks_after_then_too(sql):
    return _keeping(sql, ("WHEN", "THEN"))


def leaks_after_a_null(sql):
    return _keeping(sql, ("VALUES (NULL,", "IN (NULL,"))


def leaks_dollar_quotes(sql):
    return _keeping(sql, kind="dollar")


def leaks_after_ilike(sql):
    return _keeping(sql, ("ILIKE", "RETURNING"))


def keeps_limits(sql):
    return _keeping(sql, ("LIMIT", "OFFSET", "TOP", "VARCHAR("))


def merges_brackets(sql):
    return re.sub(r"\[\w[^]]*\]", "[]", correct(sql))


def folds(sql):
    return folding(sql)


def folds_short_lists(sql):
    return folding(sql) if sql.count(",") < 12 else correct(sql)


def fails_on_casts(sql):
    return correct(sql) if "::" not in sql else sql[len(sql)]


def rejects_casts(sql):
    if "::" in sql:
        raise ValueError("unsupported")
    return correct(sql)


def in_upper_case(sql):
    return " ".join(correct(sql).upper().split())


def returns_unknown_syntax(sql):
    return sql if re.search(r"::|\$|ILIKE|RETURNING", sql) else correct(sql)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("SELECT CASE a WHEN 1 THEN 'x' END", ["1", "'x'"]),
        ("SELECT CAST(a AS CHAR(3)) FROM [t 1] ORDER BY 1, 2 LIMIT 3 + 4", []),
        ("INSERT INTO t VALUES (1, f(2, 'a')), (0x1F, $a$'$a$)", ["1", "'a'", "0x1F", "$a$'$a$"]),
        (r"SELECT a ->> 'key', E'\'' /* it's */, q'[it's]', \"x\"".replace('\\"', '"'),
         [r"E'\''", "q'[it's]'"]),
        (r"SELECT 'a\', 1", []),
        ("SELECT 1 # 2", []),
    ],
)  # fmt: skip
def test_values_are_the_literals_that_are_data_in_every_dialect(text, expected):
    assert [value.text for value in places.values(text)] == expected


def test_only_lists_of_constants_grow():
    text = "SELECT 1 WHERE a IN (b, 1) AND a IN ($1::DOUBLE PRECISION)"
    longer = f"{text[:-1]}, $1::DOUBLE PRECISION)"
    assert list(places.with_longer_lists(text)) == [longer]


def test_each_pair_changes_one_value_and_its_simpler_ones_do_too():
    draw = drawing.from_random(random.Random(1))
    texts = [wide_statements.script(draw) for _ in range(200)]
    found = [value.pair() for text in texts for value in places.values(text)]
    found = [pair for pair in found if pair.first != pair.second]
    found += [other for pair in found[:4] for other in simpler_statements.simpler_pairs(pair)]
    assert len({pair.difference for pair in found}) > 15
    for pair in found:
        assert places.value_of(pair).pair() == pair == pairs.decode(pair.encode())


@pytest.mark.parametrize(
    ("before", "after", "shown"),
    [
        (leaks_after_when, leaks_after_then_too, "THEN 'secret'"),
        (correct, leaks_after_a_null, "(NULL,"),
        (correct, leaks_dollar_quotes, "WHERE b = $$secret"),
        (correct, merges_brackets, "FROM ["),
        (folds, folds_short_lists, "IN ("),
        (correct, fails_on_casts, "::"),
    ],
)
def test_a_regression_has_a_test_that_only_the_base_passes(before, after, shown, request):
    now = Version("sql", after)
    found = now.finding(regression(Version("sql", before), now))
    assert shown in found.test.body
    assert not findings.passes(findings.source_of(found), request)
    assert findings.passes(findings.source_of(found, (after.__name__, before.__name__)), request)


@pytest.mark.parametrize(
    ("before", "after"),
    [
        pytest.param(leaks_after_then_too, leaks_after_when, marks=pytest.mark.nightly),
        pytest.param(correct, keeps_limits, marks=pytest.mark.nightly),
        (correct, rejects_casts),
        pytest.param(correct, in_upper_case, marks=pytest.mark.nightly),
        pytest.param(samples.standard, samples.mysql, marks=pytest.mark.nightly),
        pytest.param(samples.standard, samples.postgresql, marks=pytest.mark.nightly),
    ],
)
def test_a_fix_or_another_policy_is_no_regression(before, after):
    assert regression(Version("sql", before), Version("sql", after), 400) is None


def _failing_in_a_run(code):
    draw = drawing.from_random(random.Random(1))
    version = Version("sql", code)
    for pair in filter(None, (wide_statements.pair(draw) for _ in range(4000))):
        try:
            literals.check(pair.encode(), version.subject)
        except Violation:
            return version.finding(Claim("literals", pair.encode()))
    return None


@pytest.mark.parametrize(
    ("code", "shown"),
    [(leaks_dollar_quotes, "WHERE b = $"), (leaks_after_ilike, "ILIKE")],
)
def test_a_run_reports_a_leak_in_a_dialect_that_the_code_knows(code, shown, request):
    found = _failing_in_a_run(code)
    assert shown in found.test.body
    assert not findings.passes(findings.source_of(found), request)
    assert findings.passes(findings.source_of(found, (code.__name__, "correct")), request)


@pytest.mark.parametrize(
    "code",
    [
        samples.standard,
        returns_unknown_syntax,
        *(
            pytest.param(code, marks=pytest.mark.nightly)
            for code in (samples.mysql, samples.postgresql, keeps_limits)
        ),
    ],
)
def test_a_run_excuses_the_syntax_of_other_dialects(code):
    assert _failing_in_a_run(code) is None


@pytest.mark.nightly
def test_the_gate_fails_for_a_new_leak_next_to_an_old_one(tmp_path):
    done = gate(tmp_path, "sql", SOURCE, '{"WHEN"}', '{"WHEN", "THEN", "ELSE"}')
    assert done.code == 1, done
    assert re.search(r"answer\(.*(THEN|ELSE) 'secret'", done.stdout), done
