"""Dummy secrets, and commands that run with them in their environment."""

from __future__ import annotations

import contextlib
import os
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator

import pytest

from fuzzfarm.harness.tests.farm import COMMAND, LIMIT_S
from fuzzfarm.targets.support.secrets import masking

TOKEN = "dUmmyQx7Lr2Vn8Zk4Wj9Hs3Tb6"


@contextlib.contextmanager
def environment(**variables: str) -> Iterator[None]:
    """Set the variables inside the block, for this process and for its children."""
    try:
        with pytest.MonkeyPatch.context() as patch:
            for name, value in variables.items():
                patch.setenv(name, value)
            masking.current.cache_clear()
            yield
    finally:
        masking.current.cache_clear()


def printed(project: pathlib.Path, *arguments: str, **variables: str) -> tuple[int, str]:
    """Run `fuzz` in a project, and return its exit code and all that it printed, unchanged."""
    done = subprocess.run(
        [sys.executable, "-P", "-c", COMMAND.format("harness"), *arguments],
        cwd=project,
        env={**os.environ, "FUZZ_HOME": str(project / ".fuzz"), **variables},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        timeout=LIMIT_S,
        check=False,
    )
    return done.returncode, done.stdout.decode()


def leaks(text: str) -> bool:
    """Return whether the text has six characters of the token in a row, in any case."""
    return any(TOKEN[at : at + 6].lower() in text.lower() for at in range(len(TOKEN) - 5))


def leaking_files(folder: pathlib.Path) -> list[str]:
    """Return the files below a folder that have a part of the token. Seeds are only linked."""
    files = (path for path in sorted(folder.rglob("*")) if path.is_file() and not path.is_symlink())
    return [
        str(path.relative_to(folder))
        for path in files
        if leaks(path.read_bytes().decode("latin-1"))
    ]


def live_parts(text: str) -> list[str]:
    """Return the workflow commands and the control characters in printed text."""
    commands = [line for line in text.splitlines() if line.lstrip().startswith("::")]
    controls = "[\x00-\x08\x0b-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]"
    return commands + re.findall(rf"##\[|{controls}", text)
