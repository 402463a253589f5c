"""The environment in which commands run as on a system other than Linux."""

import os
import pathlib

SITE = pathlib.Path(__file__).with_name("without_linux")


def variables(folder):
    """Return the variables for such commands. They keep their temporary files in `folder`."""
    # As on macOS, the temporary folder has a long name that leads through a link.
    real = folder / "private" / "var" / "folders" / "zz" / "zyxvpxvq6csfxvn_n0000000000000" / "T"
    real.mkdir(parents=True, exist_ok=True)
    if not (folder / "var").is_symlink():
        (folder / "var").symlink_to("private/var")
    return {
        "FUZZ_PLATFORM": "portable",
        "PYTHONPATH": str(SITE),
        "LINUX_CALLS": str(folder / "linux-calls.txt"),
        "TMPDIR": os.fspath(folder / real.relative_to(folder / "private")),
    }


def linux_calls(folder):
    """Return the features of Linux that the farm has tried to use under `variables(folder)`."""
    log = folder / "linux-calls.txt"
    return sorted(set(log.read_text().splitlines())) if log.exists() else []
