"""Adds functions to `pyproject.toml`. It only appends, so nothing that the user wrote changes."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import re
from collections.abc import Sequence

from fuzzfarm.targets.discovery.project_functions import TABLE, Entry, entries_in
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.settings_editing import Draft, editing


def add(file: pathlib.Path, entries: Sequence[Entry]) -> list[str]:
    """Append a table for each function that the file lacks, and return their names.

    A function whose table the user has commented out is not added again. Raise FarmError if the
    file cannot be read or extended.
    """
    with editing(file) as draft:
        return _append(draft, file, entries)


def _append(draft: Draft, file: pathlib.Path, entries: Sequence[Entry]) -> list[str]:
    text = draft.text
    settings = draft.data.get("tool", {}).get("fuzzfarm", {})
    known = {entry.name.partition("@")[0] for entry in entries_in(file, settings)}
    known.update(re.findall(r"""(?m)^[ \t]*#[# \t]*name *= *["']([^"'@]+)""", text))
    new = [it for it in (_relative(it, file.parent) for it in entries) if it.name not in known]
    if not new:
        return []
    tables = "\n".join("\n".join([f"[[{TABLE}]]", *_pairs(entry), ""]) for entry in new)
    if not draft.append(tables):
        inline = ", ".join(f"{{{', '.join(_pairs(entry))}}}" for entry in new)
        raise FarmError(
            f"{file} has its settings in an inline list or table, which [[{TABLE}]] cannot extend: "
            f"add these to `functions` yourself: {inline}"
        )
    return [entry.name for entry in new]


def _pairs(entry: Entry) -> list[str]:
    values = {key: getattr(entry, key.replace("-", "_")) for key in entry.table()}
    return [f"{key} = {json.dumps(value, ensure_ascii=False)}" for key, value in values.items()]


def _relative(entry: Entry, folder: pathlib.Path) -> Entry:
    """Return the entry with its file paths relative to the folder of the settings."""

    def moved(name: str) -> str:
        path, _, function = name.rpartition(":")
        return f"{os.path.relpath(path, folder)}:{function}" if path.endswith(".py") else name

    return dataclasses.replace(entry, name=moved(entry.name), inverse=moved(entry.inverse))
