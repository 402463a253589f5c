"""Decides whether the pass of a *bare* input shows anything.

A bare input was stored as a generator's decisions alone, as versions up to 0.4.0 did for kits. It
keeps its meaning only for as long as the generator does.
"""

from __future__ import annotations

import os
import pathlib
import shlex

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.meaning import KIT, Meaning
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import ReplayOutcome
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.support import git

REASON = "it was stored as the decisions of a generator that may have changed since"


def doubt_about_crash(outcome: ReplayOutcome, job: Job, crash: Crash) -> str:
    """Return why the pass of a crash's input is no evidence of a fix, or else ""."""
    meaning = outcome.bare
    if meaning is None or _is_in_message(meaning, crash.example.failure.message):
        return ""
    if meaning.generator == KIT and _changed_s(job) <= crash.first_s:
        return ""
    return doubt_about_witness(crash)


def doubt_about_witness(crash: Crash) -> str:
    """Return the reason and the fix for a bare input of a crash whose meaning is lost."""
    return (
        f"an input was not tested, because {REASON}: if the finding's calls now give the right "
        f"result, run `triage dismiss {crash.id} --everywhere`"
    )


def doubt_about_kept(outcome: ReplayOutcome, job: Job, path: pathlib.Path) -> str:
    """Return why the pass of a regression input is no evidence, or else ""."""
    meaning = outcome.bare
    if meaning is None or not path.is_file():  # an inherited input is judged where it is kept
        return ""
    # In a shallow clone, all files seem to come from one commit.
    shallow = git.output_or_empty(path.parent, "rev-parse", "--is-shallow-repository")
    has_history = shallow.strip() != "true"
    if meaning.generator == KIT and has_history and _changed_s(job) <= _unchanged_since_s(path):
        return ""
    command = shlex.join(["fuzz", "replay", os.path.relpath(path), short_form(job.name)])
    return f"{REASON}: with the generator that found it, run `{command} --convert`"


def _is_in_message(meaning: Meaning, message: str) -> bool:
    """Return whether a failure's message shows a call with the only value of an input."""
    sources = [value.source for value in meaning.values()]
    is_one_value = meaning.generator == KIT and len(sources) == len(meaning.steps) == 1
    return is_one_value and bool(sources[0]) and f"({sources[0]})" in message


def _changed_s(job: Job) -> float:
    """Return the Unix time of the latest change of a job's kit."""
    return max(map(_unchanged_since_s, job.selected.found.folder.rglob("*.py")))


def _unchanged_since_s(path: pathlib.Path) -> float:
    """Return the earliest known Unix time at which a file had its content."""
    modified_s = path.stat().st_mtime
    if git.output_or_empty(path.parent, "status", "--porcelain", "--", path.name):
        return modified_s
    committed_s = git.output_or_empty(path.parent, "log", "-1", "--format=%ct", "--", path.name)
    return min(modified_s, float(committed_s or modified_s))
