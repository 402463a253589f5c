"""The findings that this repository accepts for its nightly run."""

import re

import pytest
import yaml

from fuzzfarm.harness.crashes import rulings
from fuzzfarm.harness.tests.farm import ROOT
from fuzzfarm.targets.discovery.registry import discover

NIGHTLY = yaml.safe_load((ROOT / ".github/workflows/nightly.yml").read_bytes())


@pytest.mark.parametrize("target", ["mysql", "resp", "sql", "wasm"])
def test_each_acceptance_points_to_the_page_of_its_target(target, monkeypatch):
    monkeypatch.setenv("FUZZ_DECISIONS", NIGHTLY["env"]["FUZZ_DECISIONS"])
    folder = rulings.place(discover().found[target], ROOT)
    reasons = {accepted.reason for accepted in rulings.read(folder).accepted}
    page = f"reports/findings/{target}.md"
    assert {reason.rpartition("; see ")[2] for reason in reasons} == {page}
    assert (ROOT / page).is_file()


def test_no_decision_ships_with_the_seeds():
    """Without FUZZ_DECISIONS, an editable installation writes them there."""
    assert list(ROOT.glob(f"corpus/*/{rulings.FILE}")) == []


def test_no_row_or_paragraph_of_a_page_has_several_crash_ids():
    """Lists of IDs belong in `accepted/`."""
    for page in (ROOT / "reports/findings").glob("*.md"):
        for part in re.split(r"\n[\n|]", page.read_text(encoding="utf-8")):
            assert len(re.findall(r"\b[0-9a-f]{12}\b", part)) <= 1, f"{page.name}: {part}"
