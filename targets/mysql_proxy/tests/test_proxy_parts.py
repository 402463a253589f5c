"""Tests that need no server: the classifier, the end of a reply, and statistics."""

import pytest
from prometheus_client import CollectorRegistry

from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.mysql.checks.servers.well_behaved import column, eof, error, ok
from fuzzfarm.targets.mysql_proxy import statistics
from fuzzfarm.targets.mysql_proxy.line import QUERY
from fuzzfarm.targets.mysql_proxy.reference.classify import effect_of
from fuzzfarm.targets.mysql_proxy.reference.replies import Reply
from fuzzfarm.targets.mysql_proxy.reference.statistics import Statistics
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.oracles import Violation

COLUMNS = (b"\1", column(b"a"), eof())


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("SELECT a FROM t WHERE b = 'FOR UPDATE'", "reads"),
        ("( SELECT '; DELETE' , @@port )", "reads"),
        ("with w as ( select 1 ) /* @a */ select * from w ;", "reads"),
        ("SHOW TABLES -- ; DELETE\n LIKE 'a'", "reads"),
        ("SELECT '#' FROM t FOR /* ' */ UPDATE", "writes"),
        ("SELECT a FROM t LOCK IN SHARE MODE", "writes"),
        ("SELECT a FROM t INTO OUTFILE 'a'", "writes"),
        ("WITH w AS ( SELECT 1 ) DELETE FROM t", "writes"),
        ("SELECT 5--1 ; DROP TABLE t", "pins"),
        ("SELECT GET_LOCK ( 'a' , 0 )", "pins"),
        ("SELECT LAST_INSERT_ID ( 5 )", "pins"),
        ("CREATE TEMPORARY TABLE t SELECT 1", "pins"),
        ("SELECT 1 /*!,@a:=1*/", "pins"),
        ("LOCK TABLES t READ", "pins"),
        ("CALL p ( 1 )", "pins"),
    ],
)
def test_a_statement_is_classified_by_its_effect(text, expected):
    effect = effect_of(text.encode())
    assert next(it for it in ("reads", "pins", "writes") if getattr(effect, it)) == expected


def test_a_backslash_hides_a_statement_only_where_it_escapes():
    text = b"SELECT 'a\\'; DROP TABLE t -- '"
    assert effect_of(text).reads
    assert effect_of(text, escapes=False).several


@pytest.mark.parametrize(
    "payloads",
    [
        [ok()],
        [error(b"No")],
        [*COLUMNS, b"\1x", b"\0", eof()],
        [*COLUMNS, b"\1x", error(b"No")],
        [*COLUMNS, eof(status=10), ok()],
    ],
)
def test_a_reply_ends_with_its_last_packet(payloads):
    reply = Reply(QUERY)
    for payload in payloads:
        assert not reply.is_over
        reply.feed(payload)
    assert reply.is_over


def test_statistics_sum_up_each_digest_within_their_limits():
    recorded = Statistics(2, 1)
    recorded.record("DO 1", 0.25, ok=False, rows=1)
    recorded.record("DO 2", 1.5, rows=2)
    recorded.record("SHOW " + "é" * 40, 16.0)
    recorded.record("USE a", 0.0)
    (_, slowest), (digest, entry) = recorded.top(5)
    assert (slowest.total_s, digest, recorded.refused) == (16.0, "DO ?", 1)
    assert (entry.count, entry.errors, entry.rows, entry.min_s, entry.max_s) == (2, 1, 3, 0.25, 1.5)
    registry = CollectorRegistry()
    registry.register(recorded)
    samples = [sample for family in registry.collect() for sample in family.samples]
    assert sum(it.value for it in samples if it.name == "query_slow_total") == 2
    assert {it.labels["digest"] for it in samples if "digest" in it.labels} == {"DO ?", "__other__"}
    recorded.reset()
    assert recorded.top(5) == []


@pytest.mark.integration
@pytest.mark.parametrize(
    ("fault", "scenario"),
    [
        ("first-counts-lost", b"threads 0.05"),
        ("first-counts-lost", b"metrics 0.1"),
        ("cap-overshoots", b"cap"),
    ],
)
def test_an_injected_bug_is_detected(fault, scenario):
    statistics.check(scenario, None)
    with faults.planted(fault), pytest.raises(Violation):
        statistics.check(scenario, None)


def test_without_mariadb_the_statistics_run(monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", str(tmp_path))
    selected = select(["mysql_proxy", "mysql_proxy:statistics"], discover())
    jobs, (line,) = requirements.require(selected, everything=False)
    assert [job.check_name for job in jobs] == ["statistics"]
    assert line.endswith("(apt install mariadb-server)")
