"""A crash key stands for one bug of a normalizer, and the default rules accuse no usual design."""

import re

import pytest

from fuzzfarm.targets.sql.checks import literals, rules
from fuzzfarm.targets.sql.inputs.owed_pairs import NUMBER, QUERY, STRING, hiding
from fuzzfarm.targets.sql.reference import proxy_normalizer
from fuzzfarm.targets.tests import own_code
from fuzzfarm.targets.toolkit.oracles import Violation

CONDITION = QUERY.format("b = {} AND a = {}")


def with_two_number_bugs(sql):
    return re.sub(r"'(?:[^']|'')*'|(?<![\w.])(?<![eE][-+])\d+\.?\d*", "?", sql)


def with_two_string_bugs(sql):
    return re.sub(r"'[^'\n]+'|\.?\d[\d.]*(?:[eE][-+]?\d+)?", "?", sql)


def without_numbers(sql):
    return re.sub(r"'(?:[^']|'')*'", "?", sql)


def only_in_queries(sql):
    return proxy_normalizer.digest(sql) if sql.startswith("SELECT") else sql


def keeps_definitions(sql):
    return sql if sql.startswith(("CREATE", "ALTER")) else proxy_normalizer.digest(sql)


def spaces_its_tokens(sql):
    return re.sub(r"\w+", r" `\g<0>` ", proxy_normalizer.digest(sql))


def key_of(code, data, declarations=""):
    with pytest.raises(Violation) as caught:
        literals.check(data, own_code.jobs("sql", code, declarations)[1])
    return caught.value.oracle


def pairs_with(kind, *values):
    return [hiding(CONDITION, kind, value).encode() for value in values]


@pytest.mark.parametrize(
    ("code", "cause", "inputs"),
    [
        (with_two_number_bugs, "an exponent", [*pairs_with(NUMBER, "1e5", "1E-7"), b"SELECT 2e+9"]),
        (with_two_number_bugs, "a leading decimal point", [*pairs_with(NUMBER, ".5", ".73165")]),
        (with_two_string_bugs, "an empty string", pairs_with(STRING, "''")),
        (with_two_string_bugs, "a line break", pairs_with(STRING, "'a\nb'", "'zqvjx\r\n'")),
    ],
)  # fmt: skip
def test_all_symptoms_of_one_bug_have_one_key_that_names_it(code, cause, inputs):
    (key,) = {key_of(code, data) for data in inputs}
    assert cause in key


def test_a_bug_with_every_number_has_the_plain_key():
    inputs = pairs_with(NUMBER, "1e5", ".5", "73165")
    assert {key_of(without_numbers, data) for data in inputs} == {
        "literals: the digest reveals a number"
    }


def test_skipping_all_other_statements_is_one_bug():
    frames = ("CALL p({})", "DELETE FROM t WHERE b = {}", "/* why */ SELECT {}")
    assert len({key_of(only_in_queries, hiding(frame, NUMBER).encode()) for frame in frames}) == 1


def test_the_values_of_data_definitions_are_owed_only_if_declared():
    stored = hiding("ALTER TABLE t ADD COLUMN d TEXT DEFAULT {}", STRING).encode()
    literals.check(stored, own_code.jobs("sql", keeps_definitions)[1])
    assert "reveals" in key_of(keeps_definitions, stored, "hides-in=mysql-statements")


@pytest.mark.integration
def test_a_digest_may_grow_unless_a_factor_is_declared():
    assert own_code.failures("sql", spaces_its_tokens, executions=50) == {}
    assert own_code.breaks("sql", spaces_its_tokens, "growth=1", rules.BOUNDED)
