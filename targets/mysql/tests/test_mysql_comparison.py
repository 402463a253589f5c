"""Wide inputs show what a change has made worse, and leave a guard's policy to its author."""

import random
import re

import pytest

from fuzzfarm.targets.mysql.checks.packets import payloads_of
from fuzzfarm.targets.mysql.explaining import known_kinds
from fuzzfarm.targets.mysql.inputs import examples, wide_statements
from fuzzfarm.targets.mysql.inputs.dialog import MAX_PAYLOAD
from fuzzfarm.targets.mysql.inputs.kinds import Kind
from fuzzfarm.targets.sql.tests.versions import Version, gate, regression
from fuzzfarm.targets.tests import findings
from fuzzfarm.targets.toolkit import drawing

SOURCE = r"""
import re

def answer(sql):
    if re.search(r"(?i);|/\*|--|#|\b(INTO|FOR|LOCK)\b", sql):
        return False
    return re.match(r"(?i)\s*SELECT\b", sql) is not None
"""


def _guard(sql, refused):
    return bool(re.match(r"(?i)\s*SELECT\b", sql)) and not re.search(f"(?i){refused}", sql)


def guard(sql):
    return _guard(sql, r";|\b(INTO|FOR|LOCK)\b")


def refuses_between(sql):
    return _guard(sql, r";|\b(INTO|FOR|LOCK|BETWEEN)\b")


def overlooks_replace(sql):
    return _guard(sql, r";(?!\s*REPLACE)|\b(OUTFILE|DUMPFILE|FOR|LOCK)\b")


def overlooks_later_statements(sql):
    return _guard(sql, r"\b(OUTFILE|DUMPFILE|FOR|LOCK)\b")


def allows_locks(sql):
    return _guard(sql, r";|\bINTO\b")


def misses_lower_case_locks(sql):
    return allows_locks(sql) and not re.search(r"\b(FOR|LOCK)\b", sql)


def fails_closed(sql):
    return _guard(sql, r"[;#@]|--|/\*|\b(INTO|FOR|LOCK|UNION|SLEEP|REPLACE)\b|OR 1 = 1")


def read_packet(data):
    end = 4 + int.from_bytes(data[:3], "little")
    return None if len(data) < end else (data[4:end], end)


def strips_payloads(data):
    found = read_packet(data)
    return found and (found[0].rstrip(), found[1])


def statement_id(payload):
    return int.from_bytes(payload[1:5], "little") if len(payload) > 4 else None


def signed_id(payload):
    return int.from_bytes(payload[1:5], "little", signed=True) if len(payload) > 4 else None


@pytest.mark.parametrize(
    ("text", "kind"),
    [
        ("SELECT c1 FROM t1 WHERE c2 BETWEEN 'a' AND 'b' OR c3 = CONCAT(c1, 'x')", Kind.CLAUSES),
        ("SELECT c1 FROM t1 WHERE c2 = 1 OR 1 = 1", None),
        ("SELECT c1 FROM t1 LIMIT 1 FOR UPDATE NOWAIT", None),
        ("SELECT c1 FROM t1 WHERE c2 BETWEEN 1 AND 2", Kind.CLAUSES),
        ("SELECT ABS('drop')", None),
        ("SELECT f1(c1)", None),
        ("SELECT c1 FROM", None),
        ("SELECT ';'; SHUTDOWN", Kind.SECOND_OTHER),
        ("SELECT ABS(c1); DROP TEMPORARY TABLE t1", Kind.SECOND_OTHER),
        ("SELECT ABS(c1) /* ; DROP TABLE t1 */", None),
        ("DELETE x1, x2 FROM t1 CROSS JOIN t2", Kind.WRITE),
    ],
)
def test_only_plain_queries_and_writes_have_a_direction(text, kind):
    assert known_kinds.kind_of(text) is kind


def test_a_generated_write_is_one_and_loses_its_kind_when_it_is_edited():
    draw = drawing.from_random(random.Random(1))
    for text in (wide_statements.write(draw) for _ in range(100)):
        assert known_kinds.kind_of(text) is Kind.WRITE, text
        data = wide_statements.encode(text, Kind.WRITE)
        assert wide_statements.kind_in(payloads_of(data)) is Kind.WRITE
        assert wide_statements.kind_in(payloads_of(data[:9] + b"?" + data[10:])) is None


def test_only_readers_get_the_largest_payloads():
    assert max(map(len, payloads_of(examples.large(MAX_PAYLOAD - 1)))) < 100


@pytest.mark.parametrize(
    ("before", "after", "shown"),
    [
        (guard, refuses_between, " BETWEEN "),
        (overlooks_replace, overlooks_later_statements, "SELECT 1; "),
        (guard, misses_lower_case_locks, "SELECT"),
        (read_packet, strips_payloads, ""),
        (statement_id, signed_id, ""),
    ],
)
def test_a_regression_has_a_test_that_only_the_base_passes(before, after, shown, request):
    now = Version("mysql", after)
    found = now.finding(regression(Version("mysql", before), now))
    assert shown in found.test.body.upper()
    assert not findings.passes(findings.source_of(found), request)
    assert findings.passes(findings.source_of(found, (after.__name__, before.__name__)), request)


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (guard, fails_closed),
        pytest.param(guard, allows_locks, marks=pytest.mark.nightly),
        pytest.param(overlooks_later_statements, guard, marks=pytest.mark.nightly),
    ],
)
def test_a_fix_or_another_policy_is_no_regression(before, after):
    assert regression(Version("mysql", before), Version("mysql", after), 300) is None


@pytest.mark.nightly
def test_the_gate_fails_if_a_guard_begins_to_refuse_ordinary_queries(tmp_path):
    done = gate(tmp_path, "mysql", SOURCE, "INTO|FOR|LOCK", "INTO|FOR|LOCK|BETWEEN|OR|CONCAT")
    assert done.code == 1, done
    assert re.search(r"answer\(.SELECT.*(?i:BETWEEN| OR |CONCAT)", done.stdout), done
