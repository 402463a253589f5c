"""Records the executables, libraries and Node.js scripts that the user's processes have loaded."""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.targets.support.platform import procfs
from fuzzfarm.targets.support.processes.tree import ProcessTree

_VARIABLE: Final = "FUZZ_LOADED_FILES"
_RESTRICTIONS: Final = ("--permission", "--experimental-permission")
"""The options with which Node.js would refuse to load `preload`."""

log = ""
"""The file to which this worker's processes append paths, or "" if nobody needs them."""
preload = ""
"""The script with which Node.js does that. The worker sets it."""


def variables(command: Sequence[str], others: Mapping[str, str]) -> dict[str, str]:
    """Return the variables with which each Node.js process of a command reports its scripts."""
    options = others.get("NODE_OPTIONS", "")
    if not log or any(word in _RESTRICTIONS for word in (*command, *options.split())):
        return {}
    quoted = json.dumps(preload, ensure_ascii=False)
    return {_VARIABLE: log, "NODE_OPTIONS": f"--require {quoted} {options}"}


def note_executables(tree: ProcessTree) -> None:
    """Record the machine code of running processes, which a wrapper's command does not show."""
    if not log:
        return
    rows = (line.split(maxsplit=5) for pid in tree.members() for line in procfs.mappings(pid))
    paths = {row[5] for row in rows if len(row) == 6 and "x" in row[1]}
    with contextlib.suppress(OSError), pathlib.Path(log).open("ab", buffering=0) as file:
        file.write(os.fsencode("".join(f"{path}\0" for path in paths)))


def read(file: pathlib.Path) -> list[pathlib.Path]:
    """Return the files in a log that still exist, without symbolic links."""
    names = set(os.fsdecode(file.read_bytes()).split("\0"))
    return sorted({path.resolve() for path in map(pathlib.Path, names) if path.is_file()})
