"""Masks the secrets in files that another process, or an older version, has written."""

from __future__ import annotations

import contextlib
import os
import pathlib
import stat

from fuzzfarm.harness.support.home import write_atomic
from fuzzfarm.targets.support.secrets import masking


def scrub(path: pathlib.Path) -> None:
    """Mask the secrets in a file. Links and files that cannot be changed are left alone."""
    masker = masking.current()
    with contextlib.suppress(OSError):
        if masker and stat.S_ISREG(path.lstat().st_mode):
            data = path.read_bytes()
            if (shown := masker.data(data)) != data:
                write_atomic(path, shown, durable=False)


def scrub_folder(folder: pathlib.Path, but: pathlib.Path) -> None:
    """Mask the secrets in all files below a folder except `but`.

    No process may still be using the folder.
    """
    if masking.current():
        for parent, _, names in os.walk(folder):
            for path in {pathlib.Path(parent, name) for name in names} - {but}:
                scrub(path)
