"""The program uv, which makes environments and installs packages."""

from __future__ import annotations

import shutil

from fuzzfarm.targets.support.errors import MissingError


def find_uv() -> str:
    """Path of the uv program; MissingError when there is none."""
    try:
        import uv

        return str(uv.find_uv_bin())
    except (ImportError, FileNotFoundError) as error:
        if (found := shutil.which("uv")) is not None:
            return found
        raise MissingError("this needs uv: pip install uv") from error
