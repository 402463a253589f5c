"""The exported test of each bug fails on it, passes on its fix, and fails on an accident."""

import re

import pytest

from fuzzfarm.targets.mysql import TARGET
from fuzzfarm.targets.mysql.reference.classify import classify_mysql_query
from fuzzfarm.targets.mysql.reference.packets import PacketReader, parse_stmt_id
from fuzzfarm.targets.mysql.tests import test_mysql_findings as samples
from fuzzfarm.targets.tests import exports, first_findings, own_code
from fuzzfarm.targets.toolkit import faults

pytestmark = pytest.mark.integration
INJECTED = {
    "claimed-length": (PacketReader, "bounded-memory"),
    "short-statement": (parse_stmt_id, ""),
    "torn-header": (PacketReader, ""),
    "continuation": (PacketReader, "joins"),
    "first-word": (classify_mysql_query, ""),
    "lock-case": (classify_mysql_query, "non-reads=for-update&sees-through=case"),
}
"""For each injected bug, its code, and the declarations without which it breaks no promise."""
PLANTED = [
    (samples.reads_two_bytes, "", samples.reads),
    (samples.reads_unchecked, "", samples.reads),
    (samples.reads_past_end, "", samples.reads),
    (samples.reads_signed, "", samples.reads),
    (samples.reads_limited, "", samples.reads),
    (samples.parses_two_bytes, "", samples.parses),
    (samples.parses_stripped, "", samples.parses),
    (samples.receives_once, "", samples.receives),
    (samples.awaits_any, "", samples.awaits),
    (samples.Forgetful, "", samples.Feeder),
    (samples.reads, "max-payload-bytes=99", samples.reads_limited),
    (samples.reads, "rejects=first-number", samples.reads_first_only),
    (samples.reads_reserving, "bounded-memory", samples.reads),
    (samples.gets_signed_id, "", samples.gets_id),
    (samples.gets_short_record, "", samples.gets_record),
    (samples.gets_any_id, "", samples.gets_id_or_raises),
    (samples.indexes_id, "", samples.gets_id_or_raises),
    (samples.gets_id, "rejects=other-command", samples.gets_id_or_raises),
    (samples.denies_few, "", samples.guards),
    (samples.needs_space, "", samples.routes),
    (samples.minds_case, "", samples.routes),
    (samples.trips, "", samples.guards),
    (samples.first_word, "ignores=block-comments", samples.routes),
    (samples.first_word, "distinguishes=begin", samples.routes),
    (samples.NaiveRouter.route, "locks", samples.Router),
    (samples.judges_naively, "locks", samples.judges),
]
ONE_OF_EACH_TASK = [
    case
    for case in PLANTED
    if case[0] in (samples.reads_unchecked, samples.gets_signed_id, samples.needs_space)
]
KEYS = {samples.minds_case: "classify: the class depends on the case"}
"""The crash key of a planted bug whose sample has another bug too."""


@pytest.mark.nightly
def test_each_injected_bug_has_a_test_with_the_verdict_of_the_replay(tmp_path):
    assert set(INJECTED) == set(TARGET.faults)
    bugs = []
    for name, (code, declarations) in INJECTED.items():
        assert own_code.failures("mysql", code, declarations, executions=0) == {}
        with faults.planted(name):
            source = first_findings.exported("mysql", code, declarations)
        bugs.append(exports.Bug(name, source, [code.__module__], exports.planted(name)))

    assert exports.wrong_verdicts(tmp_path, bugs) == []


@pytest.mark.parametrize(
    "some", [ONE_OF_EACH_TASK, pytest.param(PLANTED, marks=pytest.mark.nightly)]
)
def test_each_planted_bug_has_a_test_with_the_verdict_of_the_replay(tmp_path, some):
    bugs = []
    for code, declarations, fix in some:
        source = first_findings.exported("mysql", code, declarations, key=KEYS.get(code, ""))
        name = samples.name_of(code)
        fixed = re.sub(rf"import {name}\b", f"import {fix.__name__} as {name}", source)
        bugs.append(exports.Bug(name, source, [samples.__name__], fixed_source=fixed))

    assert exports.wrong_verdicts(tmp_path, bugs) == []
