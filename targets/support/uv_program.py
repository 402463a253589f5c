"""Locates uv, the program that creates environments and installs packages."""

from __future__ import annotations

import shutil

from fuzzfarm.targets.support.errors import MissingError


def find_uv() -> str:
    """Return the path of the uv program. Raise MissingError if it is not installed."""
    try:
        import uv

        return str(uv.find_uv_bin())
    except (ImportError, FileNotFoundError) as error:
        if (found := shutil.which("uv")) is not None:
            return found
        raise MissingError(
            "this command needs uv, which is not installed: install it from "
            "https://docs.astral.sh/uv/, or install fuzzfarm again"
        ) from error
