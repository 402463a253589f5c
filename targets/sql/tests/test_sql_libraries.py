"""The adapters of the built-in libraries are normalizers, which get the user's checks."""

import pytest

from fuzzfarm.targets.sql.checks import literals, total
from fuzzfarm.targets.sql.inputs.owed_pairs import NUMBER, QUERY, STRING, hiding
from fuzzfarm.targets.sql.tests.subjects import shipped


@pytest.mark.parametrize(
    "name", ["sqlparse", pytest.param("sqlglot", marks=pytest.mark.integration)]
)
def test_a_library_hides_plain_values(name):
    pytest.importorskip(name)
    subject = shipped(name)
    assert subject.digest("SELECT a /* why */ FROM t").split() == ["SELECT", "a", "FROM", "t"]
    for kind in (STRING, NUMBER):
        literals.check(hiding(QUERY.format("b = {}"), kind).encode(), subject)
    total.check(b"SELECT (", subject)
