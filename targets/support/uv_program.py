"""Locates and runs uv, the program that creates environments and installs packages."""

from __future__ import annotations

import os
import shutil
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.processes.running import Finished, run

VARIABLES: Final = {"UV_PYTHON_DOWNLOADS": "never", "NO_COLOR": "1"}
"""The environment variables with which uv downloads no Python and prints plain text."""


def uv(
    arguments: Sequence[str],
    timeout_s: float | None,
    *,
    folder: str | None = None,
    environment: Mapping[str, str] | None = None,
    own_group: bool = False,
) -> Finished:
    """Run uv with `VARIABLES`, as `running.run` does. Raise MissingError if it is not installed."""
    variables = {**(os.environ if environment is None else environment), **VARIABLES}
    command = [find_uv(), *arguments]
    return run(command, timeout_s, folder=folder, environment=variables, own_group=own_group)


def find_uv() -> str:
    """Return the path of the uv program. Raise MissingError if it is not installed."""
    try:
        from uv import find_uv_bin

        return str(find_uv_bin())
    except (ImportError, FileNotFoundError) as error:
        if (found := shutil.which("uv")) is not None:
            return found
        raise MissingError(
            "this command needs uv, which is not installed: install it from "
            "https://docs.astral.sh/uv/, or install fuzzfarm again"
        ) from error
