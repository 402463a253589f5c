"""The HTML report of a nightly run, and the event logs of earlier runs that it is built from."""

from __future__ import annotations

import shutil
from typing import Final

from fuzzfarm.harness.home import Home
from fuzzfarm.reports.action import artifacts
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.reports.journals import journals, thinned
from fuzzfarm.reports.pages.facts import POINTS, Facts
from fuzzfarm.reports.pages.page import Page, Wanted
from fuzzfarm.targets.discovery.registry import discover

RUNS: Final = 90
"""Number of recent event logs that are saved for the next run."""


def keep(inputs: ActionInputs, home: Home) -> None:
    """Save the event logs for the next run. Only the latest log keeps the data for its charts."""
    kept = Home(inputs.kept)
    shutil.rmtree(kept.runs, ignore_errors=True)
    for age, (name, journal) in enumerate(sorted(journals(home).items(), reverse=True)[:RUNS]):
        kept.run(name).mkdir(parents=True)
        events = b"".join(thinned(journal, 1 if age else POINTS))
        artifacts.write_events(kept.run(name) / journal.name, events)


def write_pages(inputs: ActionInputs, home: Home) -> None:
    """Write `index.html`, and `public/index.html` without sensitive crashes."""
    for folder, public in ((inputs.shown, False), (inputs.shown / "public", True)):
        folder.mkdir(parents=True, exist_ok=True)
        page = Page(Facts(home), discover(), Wanted(public=public))
        (folder / "index.html").write_text(page.whole(), encoding="utf-8")
