"""Reads Cargo's dependency files, and the messages that it prints with `--message-format=json…`."""

from __future__ import annotations

import json
import os
import pathlib
import re
from typing import Any


def executables(output: str) -> dict[str, pathlib.Path]:
    """Return the programs that a build has made or found up to date, by their file names.

    >>> list(executables('Finished\\n{"reason":"compiler-artifact","executable":"/t/debug/sql"}'))
    ['sql']
    """
    messages = filter(None, map(_message, output.splitlines()))
    paths = [pathlib.Path(each["executable"]) for each in messages if each.get("executable")]
    return {path.name: path for path in paths}


def sources(binary: pathlib.Path) -> list[str]:
    """Return the project's files that went into a binary, from Cargo's dependency file."""
    try:
        rule = os.fsdecode(binary.with_name(f"{binary.name}.d").read_bytes())
    except OSError:
        return []
    words = re.findall(r"(?:\\ |\S)+", rule.partition(": ")[2])
    paths = [word.replace("\\ ", " ") for word in words]
    # With the setting build.dep-info-basedir, the paths are relative to an unknown folder.
    return paths if all(path.startswith("/") for path in paths) else []


def as_text(output: str) -> str:
    """Return the output of a build as it would be without JSON."""
    lines = []
    for line in output.splitlines():
        message = _message(line)
        if message is None:
            lines.append(line)
        elif message["reason"] == "compiler-message":
            lines.append(message["message"].get("rendered") or "")
    return "\n".join(lines)


def _message(line: str) -> dict[str, Any] | None:
    if not line.startswith('{"reason":'):  # a procedural macro may print to the same stream
        return None
    try:
        return dict(json.loads(line))
    except ValueError:  # another process has written into the line
        return {"reason": ""}
