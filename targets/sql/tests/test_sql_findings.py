"""A finding of a normalizer is a call with a small valid statement, and a short test."""

import collections
import re
import types

import pytest

from fuzzfarm.targets.kit import acceptance
from fuzzfarm.targets.sql.checks.lexing import Lexer
from fuzzfarm.targets.sql.explaining import validity
from fuzzfarm.targets.sql.inputs import owed_pairs, promised_pairs
from fuzzfarm.targets.sql.inputs.owed_pairs import NUMBER, QUERY, STRING, hiding
from fuzzfarm.targets.sql.interface import Features
from fuzzfarm.targets.sql.reference import proxy_normalizer
from fuzzfarm.targets.sql.tests import test_sql_own_code as samples
from fuzzfarm.targets.tests import findings, own_code
from fuzzfarm.targets.toolkit import resource
from fuzzfarm.targets.toolkit.explanations import InputClass
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.rules import Severity

pytestmark = pytest.mark.integration
FOLLOWED = QUERY.format("b = {} AND c = {}")
EMPTY = hiding(FOLLOWED, STRING, "''").encode()
HAVING = "SELECT a FROM t GROUP BY a HAVING a > {} AND b = 1"
Record = collections.namedtuple("Record", "size text")


def correct(sql):
    return proxy_normalizer.digest(sql).lower()


def correct_or_rejecting(sql):
    if "HAVING" in sql or "''" in sql:
        raise ValueError("not supported")
    return correct(sql).upper().replace("?", "$1")


def needs_content(sql):
    return samples._replaced(sql, "'(?:[^']|'')+'")


def skips_having(sql):
    head, keyword, rest = sql.partition(" HAVING")
    return correct(head) + keyword + rest


def no_exponents(sql):
    return samples.no_exponents(sql)


def no_doubled_quotes(sql):
    return samples.no_doubled_quotes(sql)


def keeps_layout(sql):
    return samples.keeps_layout(sql)


def eats_digits(sql):
    return samples.eats_digits(sql)


def folds_outside_having(sql):
    return samples.standard(sql) if "HAVING" in sql else correct(sql)


def drops_tables(sql):
    return re.sub(r"from \w+", "from", correct(sql))


def digest(sql):
    return samples.hashed(sql) if "WHERE" in sql else needs_content(sql)


def grows(sql):
    return samples.grows(sql)


def hashed(sql):
    return samples.hashed(sql)


def forgets_to_return(sql):
    return None if "(" in sql and "INSERT" not in sql else correct(sql)


def empties_deletions(sql):
    return "" if sql.startswith("DELETE") else correct(sql)


def adds_surrogates(sql):
    return correct(sql) + "\ud800" * sql.startswith("DELETE")


def trips_over_exponents(sql):
    return sql.split()[99] if "e+" in sql else correct(sql)


def rescans(sql):
    for index in range(0, len(sql), 2):
        re.findall(",", sql[index:])
    return correct(sql)


def backtracks(sql):
    re.match(r"(a+)+$", sql)
    return correct(sql)


def found_for(code, check, data, declarations=""):
    selected, subject = own_code.jobs("sql", code, declarations)
    run = load(next(job for job in selected if job.check_name == check).check.check)
    return findings.demonstrated(
        "sql", check, data, subject, lambda: run(data, subject), [__name__]
    )


def assert_only_fixes_pass(found, broken, fixes, request):
    assert findings.own_lines(findings.source_of(found)) <= 30
    assert not findings.passes(findings.source_of(found), request)
    for fix in fixes:
        assert findings.passes(findings.source_of(found, (broken, fix)), request), fix


def promised(name):
    return promised_pairs.PAIRS[name][0].encode()


@pytest.mark.parametrize(
    ("code", "check", "data", "declarations", "needs"),
    [
        (needs_content, "literals", EMPTY, "", ("an empty string",)),
        (no_doubled_quotes, "literals", b"SELECT 'a''b'", "", ("a doubled quote",)),
        (keeps_layout, "literals", b"SELECT 1 /* a */", "ignores=comments", ("a comment",)),
        (keeps_layout, "literals", promised("ignores:semicolon"), "ignores=semicolon", None),
        (keeps_layout, "literals", b"SELECT 1 FROM t", "ignores=case", ("the case of a keyword",)),
        (keeps_layout, "literals", b"SELECT 1 IN (2)", "ignores=list-length", ("the keyword IN",)),
        (keeps_layout, "literals", b"SELECT $$a$$", "any-text", ("a dollar-quoted string",)),
        (eats_digits, "literals", b"SELECT a1 FROM t", "keeps-names", ("digits in names",)),
        (drops_tables, "literals", b"SELECT a FROM t", "", ("the table",)),
        (drops_tables, "literals", promised("keeps:tokens"), "keeps=tokens", None),
        (folds_outside_having, "literals", None, "", None),
        (digest, "idempotent", b"SELECT a FROM t WHERE b = 1", "idempotent", ()),
        (digest, "literals", b"SELECT '', 'x'", "", ("an empty string",)),
        (grows, "bounds", b"SELECT 1", "growth=1", ()),
        (hashed, "idempotent", b"SELECT a FROM t WHERE b = 1", "idempotent", ()),
        (forgets_to_return, "total", b"SELECT f(a) FROM t", "", ("parentheses",)),
        (empties_deletions, "total", b"DELETE FROM t", "", ("the keyword DELETE",)),
        (adds_surrogates, "total", b"DELETE FROM t", "", ("the keyword DELETE",)),
        (trips_over_exponents, "total", b"SELECT a, 25e+3 FROM t", "", ("an exponent",)),
    ],
)
def test_the_test_fails_now_and_passes_after_any_fix(
    code, check, data, declarations, needs, request
):
    if data is None:
        data = next(p for p in owed_pairs.examples() if p.premise and "HAVING" in p.first).encode()
    found = found_for(code, check, data, declarations)
    fixes = ["correct", "correct_or_rejecting"]
    if declarations == "ignores=semicolon":
        fixes = ["without_semicolon"]

    assert needs is None or found.needs == needs
    assert found.function == f"{__name__}.{code.__name__}"
    assert found.expected
    assert_only_fixes_pass(found, code.__name__, fixes, request)


def without_semicolon(sql):
    return correct(sql).removesuffix(";")


def test_a_long_digest_names_the_declaration_that_allows_it():
    found = found_for(grows, "bounds", b"SELECT 1", "growth=1")
    assert "if by design, declare growth = " in found.expected


def test_a_leak_is_shown_with_a_secret_in_the_smallest_statement():
    found = found_for(needs_content, "literals", EMPTY)

    assert found.session[-1] == ("needs_content(\"SELECT '', 'secret'\")", "\"SELECT '?secret'\"")
    assert found.test.body.endswith('assert "secret" not in digest')
    assert (found.severity, found.input_class) == (Severity.SECURITY, InputClass.VALID)


def test_a_digest_that_only_depends_on_a_literal_is_no_leak():
    found = found_for(no_doubled_quotes, "literals", hiding(FOLLOWED, STRING, "'a''b'").encode())
    assert (found.rule, found.severity) == ("hides-literals", Severity.WRONG_ANSWER)


@pytest.mark.parametrize(
    ("code", "inputs", "needs"),
    [
        (needs_content, [EMPTY, b"UPDATE t SET a = '', b = 'x'"], "an empty string"),
        (
            no_exponents,
            [
                b"SELECT 1e5",
                *(hiding(FOLLOWED, NUMBER, it).encode() for it in ("73165e3", "1e+73")),
            ],
            "an exponent",
        ),
        (
            skips_having,
            [
                *(hiding(HAVING, kind).encode() for kind in (STRING, NUMBER)),
                b"SELECT a FROM t JOIN u ON a = b GROUP BY a HAVING a IN (1, 2)",
            ],
            "the keyword HAVING",
        ),
    ],
)
def test_the_crashes_of_one_cause_have_one_rule_and_the_same_needs(code, inputs, needs):
    found = [found_for(code, "literals", data) for data in inputs]
    assert {(one.rule, one.needs) for one in found} == {("hides-literals", (needs,))}


def test_a_shrunken_statement_stays_valid():
    found = found_for(skips_having, "literals", hiding(HAVING, STRING).encode())
    assert found.session[-1].code == "skips_having(\"SELECT a FROM t HAVING b = 'secret'\")"


@pytest.mark.parametrize(
    ("text", "input_class"),
    [
        ("UPDATE * FROM t SET a = 'x'", InputClass.MALFORMED),
        ("SELECT a FROM t WHERE b = 'x", InputClass.MALFORMED),
        ("SELECT a FROM t WHERE b = 1 'x'", InputClass.MALFORMED),
        ("-- why", InputClass.MALFORMED),
        ("SELECT a FROM t WHERE b = $$x$$ AND c = %s", InputClass.VALID),
        ("SELECT " + "(" * 30 + "1" + ")" * 30, InputClass.EXTREME),
    ],
)
def test_a_text_is_classified_by_its_syntax(text, input_class):
    assert validity.class_of(text, Lexer.of(Features())) == input_class


def test_every_generated_statement_counts_as_valid():
    texts = {pair.second for pair in owed_pairs.examples()}
    assert [text for text in texts if not validity.is_valid(Lexer().tokens(text))] == []


def in_shapes(normalize):
    """Return a normalizer in each shape that the adapter recognizes."""

    class Method:
        def normalize(self, sql):
            return normalize(sql)

    async def awaited(sql):
        return normalize(sql)

    def optional(sql) -> str | None:
        return normalize(sql)

    return {
        "Method": Method,
        "awaited": awaited,
        "optional": optional,
        "pair": lambda sql: (normalize(sql), []),
        "named": lambda sql: Record(len(sql), normalize(sql)),
        "mapping": lambda sql: {"size": len(sql), "text": normalize(sql)},
        "instance": lambda sql: types.SimpleNamespace(original=sql, text=normalize(sql)),
    }


@pytest.mark.parametrize("name", in_shapes(correct))
def test_each_shape_has_a_test(name, request, monkeypatch):
    for prefix, normalize in (("", needs_content), ("a_", correct), ("b_", correct_or_rejecting)):
        monkeypatch.setitem(globals(), prefix + name, in_shapes(normalize)[name])
    code = globals()[name].normalize if name == "Method" else globals()[name]
    code.__qualname__ = "Method.normalize" if name == "Method" else name

    found = found_for(code, "literals", EMPTY)

    assert_only_fixes_pass(found, name, [f"a_{name}", f"b_{name}"], request)


def test_a_new_rejection_of_valid_input_has_a_test(request, monkeypatch):
    with acceptance.collecting() as rejected:
        own_code.jobs("sql", correct_or_rejecting)[1].digest("SELECT ''")
    real = acceptance.note_rejection
    contract = types.SimpleNamespace(accepted=rejected)
    monkeypatch.setattr(acceptance, "note_rejection", lambda _, *rest: real(contract, *rest))

    found = found_for(correct_or_rejecting, "total", b"SELECT ''")

    assert found.rule == "accepts-valid-input"
    assert_only_fixes_pass(found, "correct_or_rejecting", ["correct", "hashed"], request)


@pytest.mark.alone
@pytest.mark.parametrize(
    ("code", "check", "data"), [(rescans, "linear", b"1,"), (backtracks, "total", b"a" * 40 + b"!")]
)
def test_a_slow_call_has_a_test(code, check, data, request, monkeypatch):
    monkeypatch.setattr(resource, "every", 1)
    found = found_for(code, check, data, "linear")
    assert_only_fixes_pass(found, code.__name__, ["correct", "correct_or_rejecting"], request)
