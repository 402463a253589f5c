"""Every rule in the table changes a verdict."""

import pytest

from fuzzfarm.harness.engines.programs.ranking.judge import Standard
from fuzzfarm.harness.engines.programs.rules import Rule, RuleVerdict
from fuzzfarm.harness.engines.programs.tests import (
    test_call_rules,
    test_error_rules,
    test_evidence_rules,
    test_mistake_rules,
    test_value_rules,
)
from fuzzfarm.harness.engines.programs.tests.rule_tables import Row, verdict_of

UNSHRUNK = (
    test_call_rules.CALLS,
    test_call_rules.CALLABLES,
    test_error_rules.ORIGINS,
    test_error_rules.CLASSES,
    test_mistake_rules.TYPES,
    test_mistake_rules.STATES,
    test_value_rules.TYPES,
    test_value_rules.NUMBERS,
    test_value_rules.TEXTS,
    {"a missing file": Row("def run(number: int): os.stat('')", "", "run(1)", Rule.ENVIRONMENT)},
)
REPORTED = (
    test_call_rules.TEXTS,
    test_evidence_rules.LIKELY_BUGS,
    test_evidence_rules.POSSIBLE_BUGS,
)
WITH_OWN_TEST = (Rule.NATIVE_CRASH, Rule.NOT_JUDGED, Rule.OTHER_CAUSE, Rule.UNPREPARED)
"""The rules that need more than one row can express."""


def rows_for(rule, tables):
    return [row for rows in tables for row in rows.values() if row.rule is rule]


def decisions(rule, folder):
    """Yield for each row of a rule whether its rank would be another without that rule."""
    for row in rows_for(rule, UNSHRUNK):
        verdict = verdict_of(row, folder)
        others = (reason for reason in verdict.reasons if reason.rule is not rule)
        yield RuleVerdict.of(*others).rank != verdict.rank
    for row in rows_for(rule, REPORTED):
        for standard in (Standard.CHANGE, Standard.PACKAGE):
            rules, _ = test_evidence_rules.report_of(row, folder, standard)
            yield rules in ([rule], [Rule.BROKEN_CODE, rule])


@pytest.mark.parametrize("rule", [rule for rule in Rule if rule not in WITH_OWN_TEST], ids=str)
def test_each_rule_alone_decides_the_rank_of_some_failure(rule, tmp_path):
    assert any(decisions(rule, tmp_path))
