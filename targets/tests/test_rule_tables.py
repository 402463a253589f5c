"""The manual shows the rules that each parser target applies."""

import pytest

from fuzzfarm.targets.tests.rule_tables import PARSER_TARGETS, page_of, table_of


@pytest.mark.parametrize("target", PARSER_TARGETS)
def test_the_page_of_a_target_has_its_current_rules(target):
    advice = "run python -m fuzzfarm.targets.tests.rule_tables"
    assert table_of(target) in page_of(target).read_text("utf-8"), advice
