"""The exported test of each bug of a normalizer gives the verdict of the replay."""

import pytest

from fuzzfarm.targets.sql.tests import test_sql_findings as samples
from fuzzfarm.targets.sql.tests.test_sql_rules import SLOW_FAULTS, reference
from fuzzfarm.targets.tests import exports, findings
from fuzzfarm.targets.toolkit import faults

pytestmark = pytest.mark.integration
NEEDS = {
    **dict.fromkeys(("open-comment-leaks", "escape-ends-text", "hexadecimal-leaks"), "any-text"),
    "list-marker-grows": "never-grows",
    "tight-list-stays": "ignores=list-length",
    "quoted-names-vanish": "keeps=backtick-names",
    "nesting-recurses": exports.SEPARATE,
    **dict.fromkeys(SLOW_FAULTS, exports.SEPARATE),
}
# The growth of the check `linear` finds these, which the quick search of the others leaves out.
GROWN = {
    **{name: ("linear", repeated + b"\0\0\0", "linear") for name, repeated in SLOW_FAULTS.items()},
    "nesting-recurses": ("total", b"SELECT " + b"(" * 3000, ""),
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


@pytest.mark.nightly
def test_the_injected_bugs(tmp_path):
    bugs = exports.of_faults("sql", reference, NEEDS)
    for name, case in GROWN.items():
        with faults.planted(name):
            found = samples.found_for(reference, *case)
        source = findings.source_of(found)
        bugs.append(exports.Bug(name, source, [reference.__module__], exports.planted(name)))

    assert exports.wrong_verdicts(tmp_path, bugs) == []


@pytest.mark.parametrize(
    "some", [SAMPLES[:2], pytest.param(SAMPLES[2:], marks=pytest.mark.nightly)]
)
def test_the_bugs_of_the_samples(tmp_path, some):
    listed = [(name, "correct", declarations) for name, declarations in some]
    assert exports.wrong_verdicts(tmp_path, exports.of_functions("sql", samples, listed)) == []
