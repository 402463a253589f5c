"""Runs `fuzz diff` for a pull request, and keeps one comment with its report up to date."""

from __future__ import annotations

import contextlib
import pathlib
import sys
from collections.abc import Mapping
from typing import Final, NamedTuple

from fuzzfarm.harness.events.events import (
    Accounted,
    DifferenceFound,
    DiffFinished,
    Event,
    from_json,
)
from fuzzfarm.harness.revisions.diff import report
from fuzzfarm.harness.revisions.diff.review import NOTHING
from fuzzfarm.reports.action import github
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.reports.command import follow
from fuzzfarm.targets.discovery import default_subjects
from fuzzfarm.targets.frontends.pyfunction.package_names import own_packages
from fuzzfarm.triage.markup import fence

MOST_CHARACTERS: Final = 60_000
"""The length of the report in a comment. GitHub allows 65,536 characters."""
_PAGE: Final = "differences.md"
_PRIVATE: Final = "{} is private: it may be a security bug. Run `fuzz diff` to see it."


class Differences(NamedTuple):
    """The exit code that the action takes over, and the Markdown for its summary."""

    code: int = 0
    page: str = ""
    has_any: bool = False


def compare(inputs: ActionInputs, *, is_public: bool) -> Differences:
    """Compare the project's code with the base, in a state directory that is never saved."""
    is_wanted = inputs.diff != "off" and not (inputs.diff == "auto" and inputs.select)
    if not (is_wanted and (_has_subjects() or own_packages(needs_metadata=inputs.diff == "auto"))):
        return Differences()
    events: list[Event] = []

    def receive(line: str) -> None:
        with contextlib.suppress(ValueError):  # other lines may show a private crash
            events.append(from_json(line).event)

    fail_on = NOTHING if inputs.diff in ("auto", "report") else inputs.diff
    options = ("--minutes", f"{inputs.diff_minutes:g}", "--fail-on", fail_on, "--json")
    base = filter(None, [inputs.arguments().get("base")])
    code, last = follow(
        "fuzz", "diff", *base, *options, "--home", str(inputs.folder / "diff"), show=receive
    )
    found = [event for event in events if isinstance(event, DifferenceFound)]
    extent = next((event for event in events if isinstance(event, DiffFinished)), None)
    items = next((event.items for event in events if isinstance(event, Accounted)), ())
    lines = [f"no verdict: {'the run did not finish' if events else last}"]
    if extent is not None:
        # The other differences of the same change may point to a private one.
        causes = {group.location for group in found if group.is_private and is_public}
        hidden = [group for group in found if group.location in causes]
        # The crashes of this state directory are not uploaded, so their IDs would lead nowhere.
        shown = [group._replace(crash="") for group in found if group not in hidden]
        *lines, _ = report.lines(shown, extent, items)
        lines = [*(_PRIVATE.format(group.difference) for group in hidden), *lines]
        lines.append(report.verdict(found, extent, items))
    sys.stderr.write(f"fuzz diff: {lines[-1]}\n")
    text = "\n".join(lines)
    text = text if len(text) < MOST_CHARACTERS else f"{text[:MOST_CHARACTERS]}\n…\n{lines[-1]}"
    page = f"### fuzzfarm: what this change does differently\n\n{fence(text)}\n"
    _file(inputs).write_text(page, encoding="utf-8")
    return Differences(0 if fail_on == NOTHING else code, page, bool(found))


def _has_subjects() -> bool:
    return any(entry.is_code for own in default_subjects.entries().values() for entry in own)


def comment(inputs: ActionInputs, environment: Mapping[str, str]) -> None:
    """Update this job's comment on the pull request. Add one only if there are differences."""
    number, marker = (
        environment["FUZZFARM_PULL_REQUEST"],
        f"<!-- fuzzfarm diff {inputs.artifact} -->",
    )
    body = {"body": f"{marker}\n{_file(inputs).read_text(encoding='utf-8')}"}
    try:
        comments = github.listed(environment, f"issues/{number}/comments")
        # Anybody can write the marker, and a token that may comment may edit all comments.
        ours = [posted for posted in comments if posted["user"]["login"].endswith("[bot]")]
        if earlier := next((posted for posted in ours if posted["body"].startswith(marker)), None):
            if earlier["body"].strip() != body["body"].strip():
                github.send(environment, f"issues/comments/{earlier['id']}", body, "PATCH")
        elif environment.get("FUZZFARM_DIFFERENCES") == "true":
            github.send(environment, f"issues/{number}/comments", body, "POST")
    except github.RequestError as error:
        sys.stderr.write(
            f"the differences are only in the job summary ({error}): a comment needs the "
            "permission `pull-requests: write`, which pull requests from forks do not get\n"
        )


def _file(inputs: ActionInputs) -> pathlib.Path:
    return inputs.folder / _PAGE
