"""Names the commands that a project still has to run, so that its workflow tests its subjects."""

from __future__ import annotations

from collections.abc import Iterator

from fuzzfarm.harness.corpora import history_files
from fuzzfarm.harness.jobs import permissions
from fuzzfarm.harness.planning import suggested_subjects
from fuzzfarm.harness.planning.suggested_subjects import Tried
from fuzzfarm.harness.planning.suggestion_trials import Request, Trials
from fuzzfarm.harness.support.home import Home, default_root
from fuzzfarm.targets.discovery import default_subjects, patterns, saved_subjects
from fuzzfarm.targets.frontends.pyfunction.naming import FOLDER
from fuzzfarm.targets.frontends.pyfunction.suggesting import packages, subjects
from fuzzfarm.targets.frontends.pyfunction.suggesting.subjects import Candidate
from fuzzfarm.targets.support import user_code


def lines() -> Iterator[str]:
    """Yield a command for each subject that runs, unless it is saved with its contract."""
    # Code that the user has not chosen is offered only if it runs in isolation.
    found = [] if permissions.lifted_isolation() else subjects.candidates(packages.sources_of(None))
    chosen = _wanted(_already_run())
    known = {(candidate.target, _setting(candidate)) for candidate in chosen}
    found = [it for it in _wanted(found) if (it.target, _setting(it)) not in known]
    candidates = suggested_subjects.in_order_of_trial(found)
    incomplete = _without_shape()
    own = [*(candidate.selection for candidate in chosen), *incomplete]
    results = Trials().run([*map(Request, (*own, *(it.selection for it in candidates)))])
    # A run has taken the user's word for what the code does, and has tested it.
    unsaved = [it for it in chosen if not results[it.selection].is_rejected]
    running = suggested_subjects.running([Tried(it, results[it.selection]) for it in candidates])
    unsaved += (tried.candidate for tried in running)
    if unsaved:
        yield "these subjects are not in pyproject.toml yet; to test them in CI, run:"
        for selection in dict.fromkeys(map(_spelled, unsaved)):
            yield f"  {default_subjects.save_command(selection)}"
    failing = {text: results[text] for text in incomplete if results[text].is_rejected}
    for selection, result in failing.items():
        yield f"{selection} does not run, so correct or remove its entry: {result.reason}"
    targets = dict.fromkeys(incomplete.values())
    if ready := [it for it in targets if it not in map(incomplete.get, failing)]:
        yield "to save the promises that your subjects keep, run:"
        yield from (f"  {default_subjects.save_command(target)}" for target in ready)


def _wanted(candidates: list[Candidate]) -> list[Candidate]:
    unsaved = suggested_subjects.unsaved(candidates)
    return [it for it in unsaved if not saved_subjects.is_rejected(it.code)]


def _already_run() -> list[Candidate]:
    jobs = filter(patterns.is_code, history_files.read_all(Home(default_root())))
    return [Candidate(pattern.target, pattern.argument) for pattern in map(patterns.parse, jobs)]


def _without_shape() -> dict[str, str]:
    """Return the selections of the entries without a shape, each with its target."""
    return {
        f"{target}@{entry.subject}": target
        for target, entries in default_subjects.entries().items()
        for entry in entries
        if entry.is_code and saved_subjects.SHAPE not in entry.declarations
    }


def _setting(candidate: Candidate) -> str:
    return saved_subjects.as_setting(candidate.code, user_code.project_root())


def _spelled(candidate: Candidate) -> str:
    """Return a selection as users write it, with the options without which it may not run."""
    options = user_code.split_options(candidate.selection)[1]
    options.pop(FOLDER, None)
    return f"{candidate.target}@{user_code.with_options(_setting(candidate), options)}"
