"""Each rule catches a wrong normalizer, and the generators' answers are right."""

import contextlib
import random
import re
import sqlite3

import pytest

from fuzzfarm.targets.sql import TARGET
from fuzzfarm.targets.sql.checks import literals, rules
from fuzzfarm.targets.sql.inputs import owed_pairs, pair_grammar, pairs
from fuzzfarm.targets.sql.inputs.examples import examples
from fuzzfarm.targets.sql.inputs.promised_pairs import PAIRS
from fuzzfarm.targets.sql.interface import IMPLIED_BY, WORDS
from fuzzfarm.targets.sql.reference.normalizer import Normalizer
from fuzzfarm.targets.sql.reference.proxy_normalizer import digest as correct
from fuzzfarm.targets.sql.tests.subjects import shipped
from fuzzfarm.targets.tests import own_code
from fuzzfarm.targets.toolkit import drawing, faults
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.rules import counts

pytestmark = pytest.mark.integration
TOKEN = re.compile(
    r"(?s)(/\*.*?\*/|--[^\n]*|[A-Za-z_]\w*)|'(?:[^']|'')*'|\.?\d[\d.]*([eE][+-]?\d+)?"
)
OF_REFERENCE = (
    "ignores=comments,whitespace,list-length&keeps=backtick-names&idempotent&any-text&never-grows"
)
SLOW_FAULTS = {"lists-reread": b"IN ", "open-comment-rescans": b"/* "}


def minimal(sql):
    return TOKEN.sub(lambda token: token[1] or "?", sql)


def loses_updates(sql):
    return "" if sql.startswith("UPDATE") else minimal(sql)


def skips_deletes(sql):
    return sql if sql.startswith("DELETE") else minimal(sql)


def forgets_carriage_returns(sql):
    return re.sub("[ \t\n]+", " ", minimal(sql))


def folds_after_where(sql):
    return re.sub(r"(WHERE \w+ IN) \([?, ]+\)", r"\1 (?)", minimal(sql))


def folds_some_strings(sql):
    return folds_after_where(sql) if "'" in sql else minimal(sql)


def folds_two_or_more(sql):
    return re.sub(r"IN \(\?(, \?)+\)", "IN (...)", minimal(sql))


def only_the_verb(sql):
    return minimal(sql)[:6]


def doubles(sql):
    return minimal(sql) * 2


def keeps_line_comments(sql):
    return " ".join(re.sub(r"(?s)/\*.*?\*/", " ", minimal(sql)).split())


def rejects_inserts_and_skips_deletes(sql):
    if "INSERT" in sql:
        raise ValueError("unsupported")
    return skips_deletes(sql)


def returns_unbalanced_text(sql):
    digest = minimal(sql)
    return digest if digest.count("(") == digest.count(")") else sql


def stops_at_an_empty_string(sql):
    head, empty, rest = sql.partition(" '' ")
    return minimal(head + empty) + rest


def reference(sql):
    return Normalizer().digest(sql)


WRONG = {
    "answers": (loses_updates, ""),
    "hides-literals": (skips_deletes, ""),
    "same-layout": (forgets_carriage_returns, ""),
    "same-folding": (folds_after_where, ""),
    "keeps-table": (only_the_verb, ""),
    "bounded": (doubles, "growth=1"),
    "never-grows": (doubles, "never-grows&growth=2"),
    "ignores-comments": (minimal, "ignores=comments"),
    "ignores-whitespace": (minimal, "ignores=whitespace"),
    "ignores-line-comments": (keeps_line_comments, "ignores=comments,whitespace"),
    "ignores-case": (minimal, "ignores=case"),
    "ignores-list-length": (minimal, "ignores=list-length"),
    "keeps-names": (only_the_verb, "keeps-names"),
    "hides-listed": (minimal, "hides=booleans"),
    "hides-in-listed": (minimal, "hides-in=unclosed-strings"),
    "placeholders-listed": (minimal, "placeholders=format"),
    "ignores-listed": (minimal, "ignores=semicolon"),
    "folds-listed": (minimal, "folds=rows"),
    "keeps-listed": (correct, "keeps=double-quoted-names"),
    "distinguishes-listed": (correct, "distinguishes=hints"),
    "any-text": (minimal, "any-text"),
    "idempotent": (doubles, "idempotent"),
}


def violations(code, declarations=""):
    """Return the violations that the examples of `literals` show."""
    subject, found = own_code.jobs("sql", code, declarations)[1], []
    for data in examples("literals"):
        try:
            literals.check(data, subject)
        except Violation as violation:
            found.append(violation)
    return found


@pytest.mark.nightly_cases("same-layout", "same-folding", "placeholders-listed")
@pytest.mark.parametrize("name", WRONG)
def test_a_wrong_normalizer_breaks_each_rule(name):
    table = {rule.name: rule for rule in own_code.rules_of("sql")}
    assert set(table) == {*WRONG, rules.LINEAR.name}  # the slow injected bugs break the last
    assert own_code.breaks("sql", *WRONG[name], table[name])


@pytest.mark.parametrize(
    ("code", "declarations"),
    [
        (minimal, "keeps=tokens&keeps-names"),
        (returns_unbalanced_text, ""),
        (folds_two_or_more, "folds=lists"),
        pytest.param(reference, OF_REFERENCE, marks=pytest.mark.nightly),
    ],
)
def test_a_correct_normalizer_passes(code, declarations):
    assert own_code.failures("sql", code, declarations, executions=150) == {}


@pytest.mark.parametrize(
    ("code", "declarations", "rule", "excuse"),
    [
        (skips_deletes, "", rules.HIDES_LITERALS, "may-be-invalid"),
        (rejects_inserts_and_skips_deletes, "", rules.HIDES_LITERALS, "rejected"),
        (folds_some_strings, "", rules.SAME_FOLDING, "never-folded"),
    ],
)
def test_an_excuse_leaves_the_bug_visible(code, declarations, rule, excuse):
    before = counts[rule.key_of(excuse)]
    literals.check(b"DELETE WHERE = 1", own_code.jobs("sql", code, declarations)[1])
    assert {violation.rule for violation in violations(code, declarations)} == {rule.name}
    assert counts[rule.key_of(excuse)] > before


@pytest.mark.parametrize(
    ("code", "key"),
    [
        (skips_deletes, "literals: the digest reveals a value"),
        (stops_at_an_empty_string, "literals: the digest reveals a value in or after a string"),
    ],
)
def test_a_leak_is_reported_as_one(code, key):
    (found,) = {violation.oracle for violation in violations(code)}
    assert found.startswith(f"{key}, given ")


def test_a_name_that_equals_a_marker_is_no_leak():
    subject = own_code.jobs("sql", correct)[1]
    literals.check(b"select 'a' zqvacjx", subject)
    literals.check(b"select 1 AS a7316502", subject)
    with pytest.raises(Violation, match="reveals"):
        literals.check(b"select 'a' b", own_code.jobs("sql", unchanged)[1])


def test_a_list_of_one_value_and_the_tokens_count_only_if_declared():
    assert violations(folds_two_or_more, "ignores=list-length")
    assert violations(doubles, "keeps=tokens")
    assert not violations(doubles)


@pytest.mark.parametrize(
    ("declarations", "needed"),
    [("folds=rows", "folds:rows"), ("ignores=case", "ignores:case"), ("dialect=mysql", "dialect")],
)
def test_a_violation_needs_only_the_declaration_that_it_breaks(declarations, needed):
    assert {violation.needs for violation in violations(minimal, declarations)} == {(needed,)}


def reads_long_operators(sql):
    """Take a run of signs for one operator, even if a comment begins within it."""
    return without_comments(re.sub(r"(?<=[+=<>])/\*", "/ *", sql))


def without_comments(sql):
    return " ".join(re.sub(r"(?s)/\*.*?\*/|--[^\n]*", " ", minimal(sql)).split())


def test_a_comment_may_follow_an_operator_directly():
    data = b"SELECT a +/* c */ 2, b -/* c */ 1"
    literals.check(data, own_code.jobs("sql", without_comments, "ignores=comments,whitespace")[1])
    with pytest.raises(Violation, match="depends on a comment"):
        literals.check(data, own_code.jobs("sql", reads_long_operators, "ignores=comments")[1])


def unchanged(sql):
    return sql


@pytest.mark.parametrize(
    ("code", "summary"), [(unchanged, "reveals a value"), (only_the_verb, "ignores the table")]
)
def test_a_stored_plain_statement_still_fails(code, summary):
    with pytest.raises(Violation, match=summary):
        literals.check(b"select x from y where z=1", own_code.jobs("sql", code)[1])


@pytest.mark.nightly
@pytest.mark.parametrize(
    "name", [name for name, fault in TARGET.faults.items() if "linear" not in fault.checks]
)
def test_an_injected_bug_is_found_in_the_users_code(name):
    with faults.planted(name):
        assert any(own_code.errors("sql", reference, OF_REFERENCE))


@pytest.mark.nightly
@pytest.mark.parametrize("name", SLOW_FAULTS)
def test_a_slow_injected_bug_is_found_in_the_users_code(name):
    check, data = load(TARGET.checks["linear"].check), SLOW_FAULTS[name] + b"\0\0\0"
    subject = own_code.jobs("sql", reference, "linear")[1]
    check(data, subject)
    with faults.planted(name), pytest.raises(Violation) as raised:
        check(data, subject)
    assert raised.value.rule == rules.LINEAR.name


@pytest.mark.parametrize(
    "normalizer", ["reference", pytest.param("proxy", marks=pytest.mark.nightly)]
)
def test_our_normalizers_pass_the_examples_and_their_mutations(normalizer):
    subject, rng = shipped(normalizer), random.Random(1)
    for name in ("total", "literals", "idempotent"):
        check = load(TARGET.checks[name].check)
        for data in examples(name):
            check(data, subject)
            check(pair_grammar.mutate(data, 1000, rng), subject)


def test_sqlite_accepts_the_statements_that_count_as_valid():
    draw = drawing.from_random(random.Random(1))
    beyond = tuple(frame.partition("{}")[0] for frame in owed_pairs.BEYOND_SQLITE)
    for pair in (*owed_pairs.examples(), *(owed_pairs.build(draw) for _ in range(500))):
        if not pair.second.startswith(beyond):
            with contextlib.closing(sqlite3.connect(":memory:")) as database:
                for table in ("t (a, b)", "tx (a, b)", "u (c)"):
                    database.execute(f"CREATE TABLE {table}")
                database.executescript(pair.second)


@pytest.mark.parametrize(
    ("word", "severity"), [("booleans", "wrong answer"), ("dollar-quotes", "security")]
)
def test_only_a_literal_that_can_hold_a_secret_is_a_matter_of_security(word, severity):
    _, subject = own_code.jobs("sql", minimal, f"hides={word}")
    with pytest.raises(Violation) as raised:
        literals.check(PAIRS[f"hides:{word}"][0].encode(), subject)
    assert raised.value.broken.severity == severity


def test_each_word_has_enough_pairs_for_a_trial():
    assert set(PAIRS) == {f"{key}:{word}" for key in WORDS for word in WORDS[key]}
    assert set(IMPLIED_BY) <= set(PAIRS)
    for promise, defining in PAIRS.items():
        assert len(set(defining)) >= 3, promise


def test_an_edited_pair_claims_nothing():
    for pair in owed_pairs.examples():
        assert pairs.decode(pair.encode()) == pair
        assert pairs.decode(pair.encode()[1:]) is None
