"""Synthetic crashes and issues for the tests of filing decisions."""

from __future__ import annotations

import dataclasses
from typing import Any

from fuzzfarm.harness.crashes.crash import Crash, of, tried
from fuzzfarm.harness.crashes.lifecycle import Trial
from fuzzfarm.triage.github import body, markers
from fuzzfarm.triage.github.actions import FilingRules
from fuzzfarm.triage.github.body import TargetContent
from fuzzfarm.triage.github.threads import LABEL, Comment, KnownIssues, Thread
from fuzzfarm.triage.tests.filing import occurrence

NOW_S = 2_000_000_000.0
REPO = "octo/hello"
BOT = "farm-bot"
RULES = FilingRules(NOW_S)
OLD = "crash-0123456789ab"


def crash(bug: int = 0, *trials: tuple[str, int, float], **changes: object) -> Crash:
    """Return a confirmed crash with trials given as (version, failures of three, time)."""
    made = of(occurrence(bug, time_s=1_900_000_000.0))
    for version, failed, time_s in trials:
        made = tried(made, Trial(version, time_s, failed, 3))
    return dataclasses.replace(made, **changes)  # type: ignore[arg-type]


FIXED = (("5.0.2", 0, 1_950_000_000.0),)
BACK = (*FIXED, ("5.0.3", 3, 1_990_000_000.0))


def thread(number: int, *owners: str, **changes: object) -> Thread:
    """Return one of our issues, which records the first occurrence of bug 0."""
    text = body.issue(crash(), TargetContent())
    if owners != (crash().id,):
        text = "\n".join(map(markers.owner, owners)) + "\n\ntext"
    made = Thread(
        number=number,
        url=f"https://example.invalid/{number}",
        title="t",
        body=text,
        author=BOT,
        labels=frozenset({LABEL}),
        is_open=True,
        reason="",
        created_s=1_900_000_100.0,
        comments=(),
    )
    return dataclasses.replace(made, **changes)  # type: ignore[arg-type]


def comments_with(*texts: str, author: str = BOT, association: str = "NONE") -> tuple[Comment, ...]:
    """Return comments, in order."""
    return tuple(
        Comment(at, text, author, association, 1_960_000_000.0) for at, text in enumerate(texts)
    )


def view(*threads: Thread) -> KnownIssues:
    """Return a repository with these issues."""
    return KnownIssues(REPO, {one.number: one for one in threads})


CLOSED: dict[str, Any] = {"is_open": False, "closed_s": 1_960_000_000.0, "reason": "completed"}
