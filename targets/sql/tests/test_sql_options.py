"""Rare clauses are generated, and sqlglot's options are checked in combination with them."""

import random

import pytest

from fuzzfarm.targets.sql.checks import total
from fuzzfarm.targets.sql.inputs.grammar_files import read
from fuzzfarm.targets.sql.interface import write
from fuzzfarm.targets.sql.subjects.sqlglot_parse import sqlglot_parse
from fuzzfarm.targets.toolkit.drawing import from_random
from fuzzfarm.targets.toolkit.oracles import Violation


def test_two_deeply_nested_optional_parts_are_generated_together():
    text = "statement =\n    GO [[A [[B [[C [[D [[E [[LEFT]] [[RIGHT]]]]]]]]]]]]\n"
    rules, draw = read((text,), {}), from_random(random.Random(1))
    assert not any("LEFT RIGHT" in rules.write(draw) for _ in range(100))
    assert sum("LEFT RIGHT" in rules.write_rare(draw, 20) for _ in range(100)) >= 5


@pytest.mark.integration
@pytest.mark.parametrize("operation", [b"\0\1\0", b"\1\1\2"], ids=["roundtrip", "transpile"])
def test_a_clause_that_an_option_loses_is_named_by_that_option(monkeypatch, operation):
    generator = pytest.importorskip("sqlglot.generator").Generator
    subject, usual = sqlglot_parse(), generator.having_sql
    text = "SELECT c1 FROM t1 GROUP BY c1 HAVING c1 > 1"
    total.check(write(text, operation + b"\0\xff"), subject)
    monkeypatch.setattr(
        generator, "having_sql", lambda self, node: "" if self.leading_comma else usual(self, node)
    )
    monkeypatch.setattr("sqlglot.generator._DISPATCH_CACHE", {}, raising=False)
    total.check(write(text, operation + b"\0"), subject)
    with pytest.raises(Violation, match="with leading_comma, pretty, a Select changes"):
        total.check(write(text, operation + b"\0\xff"), subject)
