"""Fills in the workflows of `fuzz init`, which the manual shows too."""

from __future__ import annotations

import importlib.resources
import json
import shlex
from collections.abc import Sequence


def workflow(
    action: str, selections: Sequence[str] = (), setup: Sequence[str] = (), *, is_matrix: bool
) -> str:
    """Return a workflow. `setup` are the shell commands that prepare a runner for fuzzing."""
    name = "matrix.yml.txt" if is_matrix else "single.yml.txt"
    text = importlib.resources.files(__package__).joinpath(name).read_text(encoding="utf-8")
    select = ""
    if selections:  # a JSON string is a YAML string
        select = f", select: {json.dumps(shlex.join(selections), ensure_ascii=False)}"
    steps = "".join(f"\n      - run: {command}" for command in setup)
    return text.replace("<ACTION>", action).replace("<SETUP>", steps).replace("<SELECT>", select)
