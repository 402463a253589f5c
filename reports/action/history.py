"""The HTML report of a nightly run, and the event logs of earlier runs that it is built from."""

from __future__ import annotations

import shutil
from typing import Final

from fuzzfarm.harness.support.home import Home
from fuzzfarm.reports.action import artifacts, github
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.reports.changes import comparing, layout
from fuzzfarm.reports.changes.records import NightChanges, Tonight
from fuzzfarm.reports.journals import journals, thinned
from fuzzfarm.reports.pages.facts import POINTS, PageFacts
from fuzzfarm.reports.pages.page import Page, PageOptions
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


def announce(home: Home, tonight: Tonight) -> NightChanges | None:
    """Return the changes of this night, and print a warning annotation for each collapsed job."""
    changes = comparing.latest(home, tonight)
    for job in changes.collapsed if changes else ():
        github.warn(layout.sentence(layout.of_collapse(job)))
    return changes


def write_pages(inputs: ActionInputs, home: Home, tonight: Tonight) -> None:
    """Write `index.html`, and `public/index.html` without sensitive crashes."""
    for folder, public in ((inputs.shown, False), (inputs.shown / "public", True)):
        folder.mkdir(parents=True, exist_ok=True)
        page = Page(PageFacts(home), discover(), PageOptions(public=public, tonight=tonight))
        (folder / "index.html").write_text(page.whole(), encoding="utf-8")
