"""Output of the action to GitHub: step outputs, error annotations and the job summary."""

from __future__ import annotations

import pathlib
import secrets
import sys
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.harness.crashes import provenance, store
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.output.crash_description import has_choices
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.support.home import Home
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.reports.action.step import ActionOutcome
from fuzzfarm.reports.changes import layout
from fuzzfarm.targets.support.escaping import for_terminal
from fuzzfarm.targets.support.output_streams import unguarded
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.triage import replay_commands
from fuzzfarm.triage.github.markdown import details
from fuzzfarm.triage.markup import code, fence

MAX_BYTES: Final = 700_000
"""Maximum size of the text in a step summary. GitHub's limit for the whole summary is 1 MiB."""
MOST_REPLAYS: Final = 10
"""The number of crashes whose input is in the summary, with up to 17 kB each."""
_CORPUS: Final = {
    "lost": "**The corpus of earlier runs was not restored**: this run started from the seeds.",
    "shrunk": "**The corpus has lost inputs** since the last run.",
}


def outputs(inputs: ActionInputs, outcome: ActionOutcome) -> dict[str, str]:
    """Return the step's outputs by name."""
    return {
        "new-crashes": str(len(outcome.new_crashes)),
        "corpus": outcome.corpus,
        "code": str(outcome.code),
        "home": str(inputs.home),
        "mode": inputs.mode,
        "changed": str(outcome.changed).lower(),
        "upload": "true",
    }


def page(inputs: ActionInputs, outcome: ActionOutcome) -> str:
    """Return the step summary as Markdown.

    Output from subjects is fenced, so it is not rendered.
    """
    whole = "\n".join([*outcome.notes, "", outcome.text]) if outcome.notes else outcome.text
    text = (
        published(whole).encode("utf-8", "backslashreplace")[:MAX_BYTES].decode("utf-8", "ignore")
    )
    corpus = [_CORPUS[outcome.corpus], ""] if outcome.corpus in _CORPUS else []
    news = [layout.markdown(outcome.changes), ""] if outcome.changes else []
    lines = [f"### fuzzfarm, {inputs.mode}: {_title(outcome)}", "", *corpus, *news, fence(text), ""]
    if end := outcome.finished:
        ids = (*outcome.new_crashes, *end.new_crashes, *end.known_crashes, *end.flaky_crashes)
        lines.append(reproduction(Home(inputs.run_home), ids))
    return "\n".join(lines)


def _title(outcome: ActionOutcome) -> str:
    if outcome.finished is None:
        return "the run did not finish"
    age = "new or regressed" if outcome.finished.regressed_crashes else "new"
    crashes = counted(len(outcome.new_crashes), f"{age} crash", "es")
    if outcome.new_crashes or outcome.code == 0:
        return crashes
    return f"failed with exit code {outcome.code}"


def reproduction(home: Home, ids: Sequence[str]) -> str:
    """Return Markdown with the commands that bring this job's results to the reader's machine."""
    run = provenance.current()
    stored = {crash.id: crash for crash in store.crashes(home) if isinstance(crash, Crash)}
    crashes = [stored[name] for name in dict.fromkeys(ids) if name in stored]
    parts = []
    if importing := replay_commands.importing(run):
        parts.append("Before you run a command from above, import the results in a checkout:")
        parts.append(fence("\n".join(importing), "sh"))
    if crashes and run.commit:  # no branch has the merge commit of a pull request
        command = f"git fetch origin {run.commit} && git switch --detach FETCH_HEAD"
        parts.append(f"To get the code that was tested, run {code(command)}.")
    for crash in crashes[:MOST_REPLAYS]:
        if commands := replay_commands.with_input(crash):
            parts.append(f"Reproduce {code(crash.id)} without the artifact:")
            block = fence("\n".join(commands), "sh")
            parts.append(details("commands", block) if has_choices(crash) else block)
    return "".join(f"{part}\n\n" for part in parts)


def error(message: str) -> None:
    """Print the workflow command for an error annotation, with the message as its data."""
    lines = published(message).replace("%", "%25").splitlines()
    sys.stderr.flush()
    unguarded(sys.stderr).write(f"::error::{'%0A'.join(map(for_terminal, lines))}\n")


def assignments(values: Mapping[str, str]) -> str:
    """Return the text for `GITHUB_OUTPUT`, in which no value can set another output."""
    lines = []
    for name, value in values.items():
        end = secrets.token_hex(16)
        lines.append(f"{name}={value}" if value.isprintable() else f"{name}<<{end}\n{value}\n{end}")
    return "".join(f"{line}\n" for line in lines)


def write(environment: Mapping[str, str], variable: str, text: str) -> None:
    """Append text to the file that an environment variable names. Do nothing if it is not set."""
    name = environment.get(variable)
    if name:
        with pathlib.Path(name).open("a", encoding="utf-8") as file:
            file.write(text)
