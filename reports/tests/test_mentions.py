"""No Markdown that fuzzfarm writes mentions a user, whatever a title, job or message contains."""

from __future__ import annotations

import re
import types

import pytest
from markdown_it import MarkdownIt

from fuzzfarm.harness.crashes.crash import Crash, of
from fuzzfarm.harness.events import events
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.reports.action import workflow_output
from fuzzfarm.reports.action.step import ActionOutcome
from fuzzfarm.reports.fold import fold
from fuzzfarm.reports.markdown import markdown
from fuzzfarm.reports.nightly import table
from fuzzfarm.reports.nightly.jobs import NightlyJob
from fuzzfarm.reports.nightly.results import FAILED, JobResult, ThresholdRow
from fuzzfarm.reports.tests.test_fold import journal
from fuzzfarm.triage.crash_entry import CrashEntry
from fuzzfarm.triage.export.markdown import document
from fuzzfarm.triage.github import body, occurrences, roster
from fuzzfarm.triage.tests.filing import occurrence

TEXTS = ["@octocat", "a` @octocat | (@octo/team) `", "\\@octocat &#64;octocat", "\r```\n@octocat"]


def crash_with(text: str) -> Crash:
    failure = Failure("oracle", text, text, text, text=text)
    return of(occurrence(failure=failure, package=text, subject_version=text, data=text.encode()))


def run_report(text: str) -> str:
    found = events.CrashFound("crash-1", True, text, text, text, text, 9, text)
    logged = [events.RunStarted((text,), (text,), 60.0, 7, 2, text), events.JobStarted(1, 0, text)]
    logged += [found, events.Noticed(text), events.JobRefused(text, 3)]
    logged += [events.WorkerDied(1, text, None), events.RunFinished(text, 1, (), (), (), 1.0)]
    return markdown(fold(text, journal([(text, it) for it in logged])), {})


def comments(text: str) -> str:
    crash = crash_with(text)
    [trial] = crash.trials.values()
    pages = (body.tally(crash, occurrences.of(crash)), body.joined([crash], 1))
    return "\n\n".join((*pages, body.closed(crash, trial), body.reopened(crash, trial)))


WRITERS = {
    "issue": lambda it: body.issue(crash_with(it), body.TargetContent(((it, it),), no_test=it)),
    "private report": lambda it: body.private(crash_with(it), body.TargetContent(), it),
    "group": lambda it: roster.section([crash_with(it)]),
    "comments": comments,
    "export": lambda it: document([CrashEntry(crash_with(it), None, it, it)]),
    "run report": run_report,
    "job summary": lambda it: workflow_output.page(
        types.SimpleNamespace(mode="run"), ActionOutcome(1, "new", it)
    ),
    "nightly table": lambda it: table.markdown(
        [JobResult(NightlyJob(it, (it,), 1.0), FAILED, it, 1.0, (ThresholdRow(it, it, it),), (it,))]
    ),
}


@pytest.mark.parametrize("text", TEXTS)
@pytest.mark.parametrize("writer", WRITERS)
def test_the_rendered_page_mentions_no_user(writer, text):
    page = MarkdownIt("commonmark").enable("table").render(WRITERS[writer](text))
    assert "octocat" in page
    assert not re.findall(r"@\w+", re.sub(r"(?s)<code.*?</code>|<!--.*?-->", "", page))


@pytest.mark.parametrize("text", TEXTS)
def test_the_title_of_an_issue_mentions_no_user(text):
    assert not re.search(r"@\w", body.title(crash_with(text)))
