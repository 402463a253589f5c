"""The exported test of each bug of a resolver gives the verdict of the replay."""

import pytest

from fuzzfarm.targets.path.reference.resolver import resolve
from fuzzfarm.targets.path.tests import test_path_findings as samples
from fuzzfarm.targets.tests import exports

pytestmark = pytest.mark.integration
NEEDS = {
    "slashes-decode": "decodes&refuses=encoded-slashes",
    "overlong": "decodes&refuses=invalid-utf8",
    "contains-by-prefix": "links=refuse",
    "links-pass": "links=refuse",
    "blocks-the-spelling": "decodes&canonical",
    "hides-the-spelling": "refuses=hidden-links",
    "script-by-lower-case": "refuses=scripts",
    "index-of-a-file": "refuses=slashed-files",
}
SAMPLES = [
    ("compares_prefixes", "correct_by_raising", ""),
    ("joins_absolute_paths", "correct", ""),
    ("follows_links", "correct", "links=refuse"),
    ("folds_case", "correct", ""),
    ("trips_over_dots", "correct_by_raising", ""),
    ("with_status", "correct_with_status", ""),
]


@pytest.mark.nightly
def test_the_injected_bugs(tmp_path):
    bugs = exports.of_faults("path", resolve, NEEDS)
    assert exports.wrong_verdicts(tmp_path, bugs) == []


def test_the_bugs_of_the_samples(tmp_path):
    assert exports.wrong_verdicts(tmp_path, exports.of_functions("path", samples, SAMPLES)) == []
