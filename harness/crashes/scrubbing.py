"""Masks the secrets and escapes the logs that another process, or an older version, has written."""

from __future__ import annotations

import contextlib
import os
import pathlib
import re
import stat
from typing import Final

from fuzzfarm.harness.support.home import write_atomic
from fuzzfarm.targets.support.secrets import masking

_LOG_NAME: Final = r"(log|trace)\.txt|log-\d+-.*|.*\.log"


def scrub(path: pathlib.Path) -> None:
    """Mask a file, and escape it if it is a log. Links and read-only files are left alone."""
    masker = masking.current()
    is_log = re.fullmatch(_LOG_NAME, path.name) is not None
    with contextlib.suppress(OSError):
        if (masker or is_log) and stat.S_ISREG(path.lstat().st_mode):
            data = path.read_bytes()
            shown = masking.for_log(data) if is_log else masker.data(data)
            if shown != data:
                write_atomic(path, shown, durable=False)


def scrub_folder(folder: pathlib.Path, but: pathlib.Path) -> None:
    """Scrub all files below a folder except `but`.

    No process may still be using the folder.
    """
    for parent, _, names in os.walk(folder):
        for path in {pathlib.Path(parent, name) for name in names} - {but}:
            scrub(path)
