"""The exported test of each bug of a normalizer gives the verdict of the replay."""

import pytest

from fuzzfarm.targets.sql.tests import test_sql_findings as samples
from fuzzfarm.targets.sql.tests.test_sql_rules import SLOW_FAULTS, reference
from fuzzfarm.targets.tests import exports, findings
from fuzzfarm.targets.toolkit import faults

pytestmark = pytest.mark.integration
NEEDS = {
    **dict.fromkeys(SLOW_FAULTS, exports.SEPARATE),
}
SAMPLES = [
    ("needs_content", ""),
    ("skips_having", ""),
    ("no_exponents", ""),
    ("no_doubled_quotes", ""),
    ("folds_outside_having", ""),
    ("drops_tables", ""),
    ("digest", ""),
    ("forgets_to_return", ""),
    ("empties_deletions", ""),
    ("adds_surrogates", ""),
    ("trips_over_exponents", ""),
    ("keeps_layout", "ignores=comments"),
    ("eats_digits", "keeps-names"),
    ("grows", "growth=1"),
    ("hashed", "idempotent"),
]


def test_the_injected_bugs(tmp_path):
    bugs = exports.of_faults("sql", reference, NEEDS)
    for name, repeated in SLOW_FAULTS.items():
        with faults.planted(name):
            found = samples.found_for(reference, "linear", repeated + b"\0\0\0", "linear")
        source = findings.source_of(found)
        bugs.append(exports.Bug(name, source, [reference.__module__], exports.planted(name)))

    assert exports.wrong_verdicts(tmp_path, bugs) == []


def test_the_bugs_of_the_samples(tmp_path):
    listed = [(name, "correct", declarations) for name, declarations in SAMPLES]
    assert exports.wrong_verdicts(tmp_path, exports.of_functions("sql", samples, listed)) == []
