"""Descriptions of crashes for the tests of summaries."""

from fuzzfarm.harness.engines.reproducers import Line, of_values
from fuzzfarm.harness.events.events import CrashTold
from fuzzfarm.harness.events.finding import Finding


def event_of(finding):
    texts = (finding.crash, finding.title, "", "", "")
    return CrashTold(*texts, (), 1, finding.command, findings=(finding,))


def description_of(crash, title="t", **fields):
    usual = {
        "reproducer": of_values((Line("input of 1 byte", "'x'"),)),
        "command": f"fuzz replay {crash}",
    }
    return event_of(Finding(crash=crash, kind="exception", title=title, **usual | fields))
