"""Writes a run as JUnit XML, with a test suite for each job and a test case for each test."""

from __future__ import annotations

import contextlib
import pathlib
import re
import xml.etree.ElementTree as ET
from collections.abc import Iterator, Mapping
from typing import Final

from fuzzfarm.harness.events.events import (
    Accounted,
    CrashFound,
    CrashTold,
    Envelope,
    JobFinished,
    JobNotTested,
    JobRefused,
    RunFinished,
    SuiteTestFinished,
)
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.output.findings import OLD
from fuzzfarm.harness.output.job_names import full_name
from fuzzfarm.harness.output.presentation import layout
from fuzzfarm.harness.output.suite_counts import with_xfail_notes
from fuzzfarm.harness.support.exit_status import INTERRUPTED
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.support.escaping import for_markup
from fuzzfarm.targets.support.secrets.publishing import published

_FORBIDDEN: Final = re.compile(r"[^\t\n\r\x20-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")
"""Characters that are not allowed in an XML document."""


class Junit:
    """An event sink that writes the file when the run ends. A job without tests is one case."""

    def __init__(self, path: pathlib.Path, *, is_gate: bool = False) -> None:
        self._path = path
        self._is_gate = is_gate
        self._jobs: dict[str, list[ET.Element]] = {}
        self._crashes: dict[str, list[CrashFound]] = {}
        self._descriptions: dict[str, CrashTold] = {}
        self._results: list[tuple[str, ET.Element, SuiteTestFinished | JobFinished]] = []
        """The cases whose results depend on which crashes turn out to be old."""
        self._problems: list[tuple[str, ET.Element, JobNotTested]] = []
        self._items: tuple[Item, ...] = ()

    def receive(self, envelope: Envelope) -> None:
        """Add an event of the run to the JUnit report, and write the file when the run finishes."""
        job = envelope.job or ""
        match envelope.event:
            case CrashFound() as found:
                replaced = (found.crash, *found.former)
                earlier = self._crashes.get(job, ())
                self._crashes[job] = [other for other in earlier if other.crash not in replaced]
                if found.failed_again and not (found.accepted or found.is_optional):
                    self._crashes[job].append(found)
            case CrashTold() as description:
                self._descriptions[description.crash] = description
            case SuiteTestFinished() as test:
                self._results.append((job, self._add(job, test.test, test.active_s), test))
            case JobFinished() as end if job not in self._jobs:
                self._results.append((job, self._add(job, job, end.active_s), end))
            case JobRefused(message=message):
                _fill(self._add(job, job, 0.0), [], message, skipped=True)
            case JobNotTested() as problem:
                self._problems.append((job, self._add(job, "tested its subject", 0.0), problem))
            case Accounted(items=items):
                self._items = items
            case RunFinished() as run:
                self._add_gaps()
                self._settle_problems()
                if self._is_gate and run.stop_reason.is_cut_short:
                    case = self._add("gate", "ran to its end", run.wall_s)
                    ET.SubElement(case, "error", type="not tested", message="it was cut short")
                for result in self._results:
                    self._settle(*result, run)
                _write(self._path, [_suite(job, cases) for job, cases in self._jobs.items()])

    def _add(self, job: str, name: str, time_s: float) -> ET.Element:
        case = _case(job, name, time_s)
        self._jobs.setdefault(job, []).append(case)
        return case

    def _add_gaps(self) -> None:
        """Add an error for each item that fails the run and has no case yet."""
        tests = {end.test for _, _, end in self._results if isinstance(end, SuiteTestFinished)}
        for item in self._items:
            has_case = item["name"] in self._jobs or item["name"] in tests
            if item["exit_code"] not in (0, INTERRUPTED) and not has_case:
                case = self._add(item["job"] or item["kind"], item["name"], 0.0)
                ET.SubElement(case, "error", type="not tested", message=_safe(item["detail"]))

    def _settle_problems(self) -> None:
        """Give each untested job an error, unless the base of a gate skips it too."""
        tolerated = {it["name"] for it in self._items if it.get("is_skip") and not it["exit_code"]}
        for job, case, problem in self._problems:
            if job in tolerated:
                _fill(case, [], problem.text, skipped=True)
            else:
                ET.SubElement(
                    case, "error", type=_safe(problem.reason), message=_safe(problem.text)
                )

    def _settle(
        self, job: str, case: ET.Element, end: SuiteTestFinished | JobFinished, run: RunFinished
    ) -> None:
        """Give a case its result. With an open crash that does not count, it is skipped."""
        old = run.old_crashes
        found = [self._updated(crash) for crash in self._crashes.get(job, ())]
        reports: list[str] = []
        failing = [it for it in found if it.crash not in old]
        excused = {it.crash: it.title for it in found if it.crash in old}
        if isinstance(end, JobFinished):
            failures = [f"{it.crash}: {it.title}" for it in failing]
            skipped = bool(end.crashes or excused) or self._owes_crash(job, run)
            note = f"{end.executions} executions"
            note += "; it has an open crash" if skipped and not failures else ""
            reports = [text for crash in failing for text in self._reports(crash, "")]
        else:
            # Only a replay may have shown a crash, or another job may have reported it first.
            counted = {it.crash: it for crashes in self._crashes.values() for it in crashes}
            own = [counted[it] for it in end.open_crashes if it in counted and it not in old]
            failing = [*map(self._updated, own)] or failing
            count = len(end.failures) or len(own)
            if failing or not count:  # otherwise each failure of the test is an old crash
                excused = {it: excused[it] for it in excused if self._fails(it, end.test)}
            is_old = bool(excused) and not own and (not failing or len(excused) >= count)
            failures = [f"distinct failures: {count}"] if count and not is_old else []
            note = end.objection or end.note
            skipped = is_old or end.is_vacuous or bool(end.objection) or not end.executions
            if end.objection and not failures and self._stops_run(end.test):
                ET.SubElement(case, "error", type="not tested", message=_safe(note))
                return
            if (end.expected_failures or end.open_crashes) and not failures:  # as pytest's xfail
                note, skipped = with_xfail_notes([end])[0].note, True
            reports = [text for crash in failing for text in self._reports(crash, end.test)]
        if failures:
            failures += reports or [f"{it.title}\n{it.replay}" for it in failing]
        notes = (note, *(f"{crash} is {OLD}: {title}" for crash, title in excused.items()))
        _fill(case, failures, "\n".join(filter(None, notes)), skipped=skipped)

    def _owes_crash(self, job: str, run: RunFinished) -> bool:
        owed = (item for item in self._items if item["kind"] == Owed.OPEN_CRASH)
        return any(item["job"] == job and item["name"] not in run.fixed_crashes for item in owed)

    def _stops_run(self, test: str) -> bool:
        return any(item["name"] == test and item["exit_code"] for item in self._items)

    def _updated(self, found: CrashFound) -> CrashFound:
        description = self._descriptions.get(found.crash)
        return found if description is None else found.updated(description)

    def _fails(self, crash: str, test: str) -> bool:
        """Return whether a crash has an example for a test."""
        description = self._descriptions.get(crash)
        if description is None:
            return False
        return test in (description.test, *(case["test"] for case in description.cases))

    def _reports(self, found: CrashFound, test: str) -> Iterator[str]:
        """Yield the report of each example that a crash has for a test, or outside any test."""
        if (description := self._descriptions.get(found.crash)) is None:
            return
        for finding in description.findings:
            if finding.reproducer.test == test:
                yield "\n".join([finding.title, *layout.report(finding), finding.command])


def combine(reports: Mapping[str, pathlib.Path | None], path: pathlib.Path) -> None:
    """Write the reports of several jobs as one. A job without a readable report is an error."""
    suites: list[ET.Element] = []
    for job, report in reports.items():
        case = _case(job, job, 0.0)
        ET.SubElement(case, "error", type="not tested", message="the job left no usable report")
        own = [_suite(job, [case])]
        if report is not None:
            with contextlib.suppress(OSError, ET.ParseError):
                own = ET.parse(report).findall("testsuite")
        suites += own
    _write(path, suites)


def _suite(job: str, cases: list[ET.Element]) -> ET.Element:
    suite = ET.Element("testsuite", name=_safe(full_name(job)), tests=str(len(cases)))
    for plural, kind in (("errors", "error"), ("failures", "failure"), ("skipped", "skipped")):
        suite.set(plural, str(sum(case.find(kind) is not None for case in cases)))
    suite.set("time", f"{sum(float(case.get('time', 0)) for case in cases):.3f}")
    suite.extend(cases)
    return suite


def _write(path: pathlib.Path, suites: list[ET.Element]) -> None:
    top = ET.Element("testsuites", name="fuzzfarm")
    top.extend(suites)
    ET.indent(top, " ")
    text = for_markup(ET.tostring(top, encoding="unicode"))
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f'<?xml version="1.0" encoding="UTF-8"?>\n{text}\n', encoding="utf-8")


def _fill(case: ET.Element, failures: list[str], note: str, *, skipped: bool) -> None:
    if failures:
        failure = ET.SubElement(case, "failure", type="crash", message=_safe(failures[0]))
        failure.text = _safe("\n\n".join(failures))
    elif skipped:
        ET.SubElement(case, "skipped", message=_safe(note or "did not start in time"))
    if note:
        ET.SubElement(case, "system-out").text = _safe(note)


def _case(job: str, name: str, time_s: float) -> ET.Element:
    job, name = full_name(job), full_name(name)
    return ET.Element(
        "testcase", classname=_safe(job.replace(":", ".")), name=_safe(name), time=f"{time_s:.3f}"
    )


def _safe(text: str) -> str:
    return _FORBIDDEN.sub("\ufffd", published(text))
