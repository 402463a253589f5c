"""Words of the action to GitHub: outputs for later steps, and a summary for people."""

from __future__ import annotations

import pathlib
import secrets
import sys
from collections.abc import Mapping
from typing import Final

from fuzzfarm.harness.runs.summary import counted
from fuzzfarm.reports.action.asked import Asked
from fuzzfarm.reports.action.step import Outcome
from fuzzfarm.targets.support.escaping import for_terminal
from fuzzfarm.targets.support.masking import mask
from fuzzfarm.targets.support.output_streams import unguarded
from fuzzfarm.triage.markup import fence

MOST_BYTES: Final = 900_000
"""Room for the text in the summary of a step, which takes 1 MiB."""
_CORPUS: Final = {
    "lost": "**The corpus of earlier runs was not restored**: this run began from the seeds.",
    "shrunk": "**The corpus has lost inputs** since the last run; what was left is kept anew.",
}


def outputs(asked: Asked, outcome: Outcome) -> dict[str, str]:
    """Name of each output → its value."""
    return {
        "new-crashes": str(len(new_crashes(outcome))),
        "corpus": outcome.corpus,
        "code": str(outcome.code),
        "home": str(asked.home),
        "mode": asked.mode,
        "changed": str(outcome.changed).lower(),
    }


def new_crashes(outcome: Outcome) -> tuple[str, ...]:
    """Ids of the crashes that the run did not know, or that are back."""
    ended = outcome.finished
    return (*ended.new_crashes, *ended.regressed_crashes) if ended else ()


def page(asked: Asked, outcome: Outcome) -> str:
    """The summary as Markdown: whatever a subject said is shown as text."""
    crashes = counted(len(new_crashes(outcome)), "new crash", "es")
    title = crashes if outcome.finished else "it did not run"
    text = (
        mask(outcome.told)
        .encode("utf-8", "backslashreplace")[:MOST_BYTES]
        .decode("utf-8", "ignore")
    )
    corpus = [_CORPUS[outcome.corpus], ""] if outcome.corpus in _CORPUS else []
    return "\n".join([f"### fuzzfarm, {asked.mode}: {title}", "", *corpus, fence(text), ""])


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
    """Append text to the file that a variable names; without it, nobody asked."""
    name = environment.get(variable)
    if name:
        with pathlib.Path(name).open("a", encoding="utf-8") as file:
            file.write(text)
