"""Exports crashes as JUnit XML, with a suite for each target and a test case for each crash."""

from __future__ import annotations

import collections
import datetime
import pathlib
import xml.etree.ElementTree as ET
from collections.abc import Sequence

from fuzzfarm.harness.output.job_names import target_name
from fuzzfarm.harness.output.presentation import presenting, stacks
from fuzzfarm.harness.support.home import home_option
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.support.escaping import for_markup
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.triage.crash_entry import CrashEntry
from fuzzfarm.triage.text import literal, safe


def document(entries: Sequence[CrashEntry], home: pathlib.Path | None = None) -> str:
    """Return the XML report. `home` is the value of `--home`, for the replay commands.

    A violation is a `failure` and any other crash an `error`. An accepted crash is skipped, and a
    fixed crash passes.
    """
    top = ET.Element("testsuites", name="fuzzfarm")
    suites = collections.defaultdict(list)
    for entry in entries:
        suites[target_name(entry.crash.example.selection)].append(entry)
    for target, chosen in sorted(suites.items()):
        suite = ET.SubElement(top, "testsuite", name=_safe(target))
        for name, value in _totals(chosen).items():
            suite.set(name, value)
        latest_s = max(entry.crash.last_s for entry in chosen)
        suite.set("timestamp", _moment(latest_s))
        for entry in chosen:
            _case(suite, entry, home)
    for name, value in _totals(entries).items():
        if name != "skipped":  # the Jenkins schema allows this attribute only on suites
            top.set(name, value)
    ET.indent(top, " ")
    text = for_markup(ET.tostring(top, encoding="unicode"))
    return f'<?xml version="1.0" encoding="UTF-8"?>\n{text}\n'


def _outcome(entry: CrashEntry) -> str:
    if entry.accepted is not None or entry.crash.state == "allowed":
        return "skipped"
    if entry.crash.state == "fixed":
        return "passed"
    return "failure" if entry.crash.kind == "oracle" else "error"


def _totals(entries: Sequence[CrashEntry]) -> dict[str, str]:
    outcomes = [_outcome(entry) for entry in entries]
    return {
        "tests": str(len(entries)),
        "failures": str(outcomes.count("failure")),
        "errors": str(outcomes.count("error")),
        "skipped": str(outcomes.count("skipped")),
        "time": "0",
    }


def _case(suite: ET.Element, entry: CrashEntry, home: pathlib.Path | None) -> None:
    crash, finding = entry.crash, presenting.of_crash(entry.crash, home_option(home))
    case = ET.SubElement(
        suite,
        "testcase",
        classname=_safe(finding.fuzzed.partition("@")[0].replace(":", ".")),
        name=_safe(f"{crash.title} [{crash.id}]"),
        time="0",
    )
    outcome = _outcome(entry)
    if outcome == "skipped" and entry.accepted is not None:
        upstream = f" ({entry.accepted.upstream})" if entry.accepted.upstream else ""
        ET.SubElement(
            case, "skipped", message=_safe(f"accepted: {entry.accepted.reason}{upstream}")
        )
    elif outcome == "skipped":
        ET.SubElement(case, "skipped", message="allowed by the settings")
    elif outcome != "passed":
        kind = _safe(crash.example.failure.type or crash.kind)
        element = ET.SubElement(case, outcome, type=kind, message=_safe(crash.title))
        element.text = _safe("\n".join([*entry.report(finding), "", stacks.of_crash(crash)]))
    facts = [
        f"state: {crash.state}" + (f", failed {crash.reproduced}" if crash.reproduced else ""),
        f"seen: {crash.count} times, {crash.package} {', '.join(crash.versions)}".rstrip(),
        f"failed on: {short_form(crash.example.selection)}",
        f"fingerprint: {crash.fingerprint}",
    ]
    if not finding.reproducer.is_encoded:
        facts.append(f"input: {literal(crash.example.shown, crash.target)}")
    facts.append(f"replay: {finding.command}")
    ET.SubElement(case, "system-out").text = _safe("\n".join(facts))


def _safe(text: str) -> str:
    """Return the text with secrets masked, and with invisible and non-XML characters escaped."""
    return safe(published(text), keep="\n\t")


def _moment(time_s: float) -> str:
    try:
        return f"{datetime.datetime.fromtimestamp(time_s, datetime.UTC):%Y-%m-%dT%H:%M:%S}"
    except (ValueError, OverflowError, OSError):  # the stored time may be out of range
        return "1970-01-01T00:00:00"
