"""Output of the action to GitHub: step outputs, error annotations and the job summary."""

from __future__ import annotations

import pathlib
import secrets
import sys
from collections.abc import Mapping
from typing import Final

from fuzzfarm.harness.output.wording import counted
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.reports.action.step import Outcome
from fuzzfarm.targets.support.escaping import for_terminal
from fuzzfarm.targets.support.output_streams import unguarded
from fuzzfarm.targets.support.secrets.masking import mask
from fuzzfarm.triage.markup import fence

MAX_BYTES: Final = 900_000
"""Maximum size of the text in a step summary. GitHub's limit for the whole summary is 1 MiB."""
_CORPUS: Final = {
    "lost": "**The corpus of earlier runs was not restored**: this run started from the seeds.",
    "shrunk": "**The corpus has lost inputs** since the last run.",
}


def outputs(inputs: ActionInputs, outcome: Outcome) -> dict[str, str]:
    """Return the step's outputs by name."""
    return {
        "new-crashes": str(len(new_crashes(outcome))),
        "corpus": outcome.corpus,
        "code": str(outcome.code),
        "home": str(inputs.home),
        "mode": inputs.mode,
        "changed": str(outcome.changed).lower(),
        "upload": "true",
    }


def new_crashes(outcome: Outcome) -> tuple[str, ...]:
    """Return the IDs of the run's new and regressed crashes, without merely possible bugs."""
    ended = outcome.finished
    return ended.urgent_crashes if ended else ()


def page(inputs: ActionInputs, outcome: Outcome) -> str:
    """Return the step summary as Markdown.

    Output from subjects is fenced, so it is not rendered.
    """
    crashes = counted(len(new_crashes(outcome)), "new crash", "es")
    title = crashes if outcome.finished else "the run did not finish"
    whole = "\n".join([*outcome.notes, "", outcome.text]) if outcome.notes else outcome.text
    text = mask(whole).encode("utf-8", "backslashreplace")[:MAX_BYTES].decode("utf-8", "ignore")
    corpus = [_CORPUS[outcome.corpus], ""] if outcome.corpus in _CORPUS else []
    return "\n".join([f"### fuzzfarm, {inputs.mode}: {title}", "", *corpus, fence(text), ""])


def error(message: str) -> None:
    """Print the workflow command for an error annotation, with the message as its data."""
    lines = mask(message).replace("%", "%25").splitlines()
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
