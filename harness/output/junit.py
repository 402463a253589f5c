"""Writes a run as JUnit XML, with a test suite for each job and a test case for each test."""

from __future__ import annotations

import pathlib
import re
import xml.etree.ElementTree as ET
from typing import Final

from fuzzfarm.harness.events.events import (
    CrashFound,
    Envelope,
    JobFinished,
    JobNotTested,
    JobRefused,
    RunFinished,
    SuiteTestFinished,
)
from fuzzfarm.targets.support.escaping import for_markup
from fuzzfarm.targets.support.secrets.masking import mask

_FORBIDDEN: Final = re.compile(r"[^\t\n\r\x20-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")
"""Characters that are not allowed in an XML document."""


class Junit:
    """An event sink that writes the file when the run ends. A job without tests is one case."""

    def __init__(self, path: pathlib.Path) -> None:
        self._path = path
        self._jobs: dict[str, list[ET.Element]] = {}
        self._crashes: dict[str, list[CrashFound]] = {}

    def receive(self, envelope: Envelope) -> None:
        """Add an event of the run to the JUnit report, and write the file when the run finishes."""
        job = envelope.job or ""
        match envelope.event:
            case CrashFound() as found if found.failed_again and not (
                found.accepted or found.is_optional
            ):
                self._crashes.setdefault(job, []).append(found)
            case SuiteTestFinished() as test:
                case = _case(job, test.test, test.active_s)
                failures = [f"distinct failures: {len(test.failures)}"] if test.failures else []
                self._add(job, case, failures, test.note, skipped=not test.executions)
            case JobFinished() as end if job not in self._jobs:
                case = _case(job, job, end.active_s)
                titles = [f"{one.crash}: {one.title}" for one in self._crashes.get(job, ())]
                self._add(job, case, titles, f"{end.executions} executions", skipped=False)
            case JobRefused(message=message):
                self._add(job, _case(job, job, 0.0), [], message, skipped=True)
            case JobNotTested() as problem:
                case = _case(job, "tested its subject", 0.0)
                ET.SubElement(
                    case, "error", type=_safe(problem.reason), message=_safe(problem.text)
                )
                self._jobs.setdefault(job, []).append(case)
            case RunFinished():
                self._write()

    def _add(
        self, job: str, case: ET.Element, failures: list[str], note: str, *, skipped: bool
    ) -> None:
        if failures:
            failure = ET.SubElement(case, "failure", type="crash", message=_safe(failures[0]))
            shown = [f"{one.title}\n{one.replay}" for one in self._crashes.get(job, ())]
            failure.text = _safe("\n\n".join([*failures, *shown]))
        elif skipped:
            ET.SubElement(case, "skipped", message=_safe(note or "did not start in time"))
        if note:
            ET.SubElement(case, "system-out").text = _safe(note)
        self._jobs.setdefault(job, []).append(case)

    def _write(self) -> None:
        top = ET.Element("testsuites", name="fuzzfarm")
        for job, cases in self._jobs.items():
            suite = ET.SubElement(top, "testsuite", name=_safe(job), tests=str(len(cases)))
            for plural, kind in (
                ("errors", "error"),
                ("failures", "failure"),
                ("skipped", "skipped"),
            ):
                suite.set(plural, str(sum(case.find(kind) is not None for case in cases)))
            suite.set("time", f"{sum(float(case.get('time', 0)) for case in cases):.3f}")
            suite.extend(cases)
        ET.indent(top, " ")
        text = for_markup(ET.tostring(top, encoding="unicode"))
        self._path.parent.mkdir(parents=True, exist_ok=True)
        self._path.write_text(f'<?xml version="1.0" encoding="UTF-8"?>\n{text}\n', encoding="utf-8")


def _case(job: str, name: str, time_s: float) -> ET.Element:
    return ET.Element(
        "testcase", classname=_safe(job.replace(":", ".")), name=_safe(name), time=f"{time_s:.3f}"
    )


def _safe(text: str) -> str:
    return _FORBIDDEN.sub("\ufffd", mask(text))
