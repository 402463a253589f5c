"""The findings that this repository accepts for its nightly run."""

import pytest

from fuzzfarm.harness.crashes import rulings
from fuzzfarm.harness.tests.farm import ROOT

ACCEPTED = ROOT / ".fuzzfarm"


@pytest.mark.parametrize("target", ["mysql", "resp", "sql", "wasm"])
def test_each_acceptance_points_to_the_page_of_its_target(target):
    reasons = {accepted.reason for accepted in rulings.read(ACCEPTED / target).accepted}
    page = f"reports/findings/{target}.md"
    assert {reason.rpartition("; see ")[2] for reason in reasons} == {page}
    assert (ROOT / page).is_file()


def test_no_decision_ships_with_the_seeds():
    """An editable installation writes them there; see reports/findings/README.md."""
    assert list(ROOT.glob(f"corpus/*/{rulings.FILE}")) == []
