"""Fills in the workflows of `fuzz init`, which the manual shows too."""

from __future__ import annotations

import dataclasses
import importlib.resources
import json
import re
import shlex
from collections.abc import Iterator, Sequence
from typing import Final

_PLAIN: Final = re.compile(r"[A-Za-z][\w./-]*( [\w./=,&-]+)+", re.ASCII)
"""Commands that need no quotes. A single word could be a Boolean or null in YAML."""
_NOT_IN_YAML: Final = re.compile("[\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]")
"""The characters that only YAML, but not JSON, needs to have escaped."""


@dataclasses.dataclass(frozen=True, slots=True)
class Step:
    """A shell command that prepares a runner for fuzzing."""

    command: str
    """The command, without whitespace around it."""
    folder: str = "."
    """The working directory, as a path from the repository's root."""
    is_build: bool = False
    """Whether the action repeats the command, and reports its failure for the affected jobs."""


def workflow(
    action: str,
    selections: Sequence[str] = (),
    setup: Sequence[Step] = (),
    *,
    is_matrix: bool,
    checkout: Sequence[str] = (),
) -> str:
    """Return a workflow. Each job that fuzzes or checks a change runs `setup` before the action.

    `checkout` has further inputs of actions/checkout, such as `lfs: true`.
    """
    name = "matrix.yml.txt" if is_matrix else "single.yml.txt"
    text = importlib.resources.files(__package__).joinpath(name).read_text(encoding="utf-8")
    values = {
        "<ACTION>": action,
        "<SETUP>": "".join(f"\n      {line}" for step in setup for line in _lines(step)),
        "<SELECT>": "",
        "<CHECKOUT>": "".join(f", {each}" for each in checkout),
    }
    if selections:
        values["<SELECT>"] = f", select: {_quoted(shlex.join(selections))}"
    return re.sub("|".join(values), lambda found: values[found[0]], text)


def _lines(step: Step) -> Iterator[str]:
    lines = _without_expressions(step.command).split("\n")
    if _PLAIN.fullmatch(step.command):
        yield f"- run: {step.command}"
    elif len(lines) > 1 and all(map(str.isprintable, lines)):
        yield "- run: |-"
        yield from (f"    {line}" for line in lines)
    else:
        yield f"- run: {_quoted(step.command)}"
    if step.folder != ".":
        yield f"  working-directory: {_quoted(step.folder)}"
    if step.is_build:
        if "FUZZ_PROJECT" in step.command:
            yield '  env: {FUZZ_PROJECT: "${{ github.workspace }}"}'
        yield "  continue-on-error: true # the action reports a failed build, and tests the rest"


def _quoted(text: str) -> str:
    """Return a YAML string whose value reaches a step unchanged."""
    string = json.dumps(_without_expressions(text), ensure_ascii=False)
    return _NOT_IN_YAML.sub(lambda found: f"\\u{ord(found[0]):04x}", string)


def _without_expressions(text: str) -> str:
    """Escape the start of an expression, which GitHub evaluates even in quotes."""
    return text.replace("${{", "${{ '${{' }}")
