"""The action keeps the compiled and instrumented code from one night to the next."""

import pytest

from fuzzfarm.harness.tests.farm import git
from fuzzfarm.reports.tests.player import Github
from fuzzfarm.triage.tests.github_server import TOKEN, serving

WORKFLOW = """
jobs:
  fuzz:
    steps:
      - uses: actions/checkout@COMMIT
      - uses: OWNER/fuzzfarm@COMMIT
        with: {select: "prices:cents --executions 50 --seed 1 --jobs 1"}
"""
PRICES = "def cents(text: str) -> int:\n    return 1 if text == 'confidential' else 0\n"


@pytest.mark.nightly
def test_the_second_night_reuses_the_code_of_the_first(tmp_path):
    pytest.importorskip("atheris")
    project = tmp_path / "prices"
    project.mkdir()
    (project / "prices.py").write_text(PRICES)
    (project / "requirements.txt").touch()
    for words in (("init", "-b", "main"), ("add", "-A"), ("commit", "-m", "Begin")):
        git(project, *words)
    with serving(repo="me/prices") as github:
        hub = Github(tmp_path / "hub", github.url, TOKEN, github.repo, starts_cold=True)
        first = hub.play(project, WORKFLOW)["fuzz"]
        assert not first.failed, first.log
        (entry,) = hub.cache("", "fuzzfarm/code-cache").iterdir()
        kept = {path.relative_to(entry): path.read_bytes() for path in entry.glob("*/*/*")}
        assert {path.parts[0] for path in kept} >= {"compiled", "instrumented"}
        assert not any(b"confidential" in data for data in kept.values())
        second = hub.play(project, WORKFLOW)["fuzz"]
    assert (second.failed, "Failed to save" in second.log) == (False, False), second.log
    restored = second.temporary / "fuzzfarm/code-cache"
    added = {path.relative_to(restored) for path in restored.glob("*/*/*")} - kept.keys()
    assert "instrumented" not in {path.parts[0] for path in added}
    assert len(added) < len(kept) / 4, "only the modules that restore a corpus are new"
    for path in kept:  # a miss would write the file again
        assert (restored / path).stat().st_mtime_ns == (entry / path).stat().st_mtime_ns
