"""The exported test of each bug of a loader gives the verdict of the replay."""

import pytest

from fuzzfarm.targets.tests import exports
from fuzzfarm.targets.wasm.reference.loader import load
from fuzzfarm.targets.wasm.tests import test_wasm_findings as samples

pytestmark = pytest.mark.integration
NEEDS = {
    "text-format": "validates=all",
    **dict.fromkeys(("trailing-bytes", "leb-overlong", "section-order"), "validates=sections"),
}
SAMPLES = [
    ("any_version", "correct", ""),
    ("no_custom_sections", "correct", ""),
    ("no_padding", "correct_with_false", ""),
    ("no_empty_tables", "correct", ""),
    ("trips_over_memories", "correct", ""),
    ("endless", "finite", ""),
    ("decodes", "correct", "validates=all"),
    ("no_memories", "correct", "accepts=mvp"),
    ("latin_names", "correct", "exposes=export-names"),
    ("drops_signs", "correct", "exposes=global-integers"),
    ("forgets_globals", "correct", "distinguishes=mutability"),
]


def reference(data):
    try:
        return load(data)
    except ValueError:
        return None


def test_the_injected_bugs(tmp_path):
    assert exports.wrong_verdicts(tmp_path, exports.of_faults("wasm", reference, NEEDS)) == []


@pytest.mark.nightly
def test_the_bugs_of_the_samples(tmp_path):
    assert exports.wrong_verdicts(tmp_path, exports.of_functions("wasm", samples, SAMPLES)) == []
