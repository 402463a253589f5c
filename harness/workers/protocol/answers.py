"""The result of a child process that does one task and exits, as a file in the job's folder."""

from __future__ import annotations

import json
import pathlib
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.support.errors import FarmError, MissingError

_FILE: Final = "answer.json"


def write(folder: pathlib.Path, result: Mapping[str, object] | FarmError) -> None:
    """Write the result or the error. The code under test may print anything, so it is a file."""
    if isinstance(result, FarmError):
        result = {"refused": str(result), "exit_code": result.exit_code}
    draft = folder / f"{_FILE}.new"  # the child may be killed while it replaces an answer
    draft.write_text(json.dumps(result), encoding="utf-8")
    draft.replace(folder / _FILE)


def read(folder: pathlib.Path) -> dict[str, Any] | None:
    """Return the child's result, or None if it wrote none. Raise the error that it wrote."""
    try:
        answer: dict[str, Any] = json.loads((folder / _FILE).read_bytes())
    except (OSError, ValueError):
        return None
    if "refused" in answer:
        kind = MissingError if answer["exit_code"] == MissingError.exit_code else FarmError
        raise kind(answer["refused"])
    return answer
