"""Tests that need no server: digests, the classifier, statistics and missing requirements."""

import random

import pytest

from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.mysql.tests.dialogs import ROWS, dialog, table
from fuzzfarm.targets.mysql_proxy import parts, statistics
from fuzzfarm.targets.mysql_proxy.reference.classify import effect_of
from fuzzfarm.targets.toolkit import faults, notes
from fuzzfarm.targets.toolkit.oracles import Violation

PIECES = (
    "in",
    "IN (",
    "values(",
    "Values ",
    "(",
    ")",
    ",",
    ", ",
    "),(",
    " ",
    " ",
    "\n",
    "1",
    "1",
    ".",
    "e",
    "x",
    "-",
    "+",
    "'",
    "'a'",
    '"',
    "`",
    "\\",
    "/*",
    "*/",
    "--",
    "$",
    "$a$",
    "?",
    "null",
    "é",
    "٣",
    "İn",
    "_",
    "/",
    "=",
    "\xa0",
)


@pytest.mark.integration
def test_digests_match_those_of_the_sql_target():
    rng = random.Random(1)
    for _ in range(10_000):
        pieces = rng.sample(PIECES, 8)
        parts.digests("".join(rng.choices(pieces, k=rng.randrange(12))).encode(), None)


def test_a_backslash_hides_a_statement_only_where_it_escapes():
    text = b"SELECT 'a\\'; DROP TABLE t -- '"
    assert effect_of(text).reads
    assert effect_of(text, escapes=False).several


@pytest.mark.integration
@pytest.mark.parametrize(
    ("fault", "check", "given"),
    [
        ("first-counts-lost", statistics.check, b"threads 0.05"),
        ("first-counts-lost", statistics.check, b"metrics 0.1"),
        ("cap-overshoots", statistics.check, b"cap"),
        ("cap-overshoots", statistics.counts, (0, 0, [statistics.Record("DO ?", 1.5, False, 2)])),
        ("first-statement-decides", parts.classify, ("SELECT 1; DROP TABLE t", "pins")),
    ],
)
def test_an_injected_bug_is_detected(fault, check, given):
    check(given, None)
    with faults.planted(fault), pytest.raises(Violation):
        check(given, None)


def test_a_finding_notes_the_packets_of_the_reply():
    packets, lines = [*table(*ROWS)], []
    notes.record_with(lines.append)
    try:
        with faults.planted("ends-at-columns"), pytest.raises(Violation) as raised:
            parts.packets(dialog(*packets), None)
    finally:
        notes.record_with(None)
    assert lines == [f"sent: {packets!r}"]
    assert raised.value.oracle == "packets: a reply ends elsewhere"
    assert str(raised.value).endswith(f"expected: {len(packets)}\n  actual:   4")


def test_without_mariadb_the_rest_runs(monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", str(tmp_path))
    jobs, (line,) = requirements.require(select(["mysql_proxy"], discover()), everything=False)
    assert [job.check_name for job in jobs] == ["packets", "classify", "digests", "counts"]
    assert line.endswith("(apt install mariadb-server)")
