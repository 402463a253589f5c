"""The shell commands that reproduce a crash on another machine, for issues and job summaries."""

from __future__ import annotations

import base64
import gzip
import pathlib
import shlex
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.provenance import Provenance
from fuzzfarm.targets.discovery.own_code import replay_form
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.triage.text import direct_command

MAX_PLAIN_BYTES: Final = 512
"""The size above which a command holds its input in compressed form."""
MAX_PACKED_BYTES: Final = 12 * 1024
"""The compressed size above which an input is too large for a command."""


def with_input(crash: Crash) -> list[str]:
    """Return commands that need only a checkout, or none if the input is secret or too large."""
    example = crash.example
    if example.has_secret:
        return []
    data, decode = example.file, "base64 -d"
    if len(data) > MAX_PLAIN_BYTES:
        data, decode = gzip.compress(data, mtime=0), "base64 -d | gunzip"
    if len(data) > MAX_PACKED_BYTES:
        return []
    root = project_root()
    file = f"{crash.id}.input" if (root / "input").exists() else "input"
    replay = f"fuzz replay {file} {replay_form(example.replay_selection, example.data)}"
    for requirement in example.requirements:
        replay += f" --with {shlex.quote(requirement)}"
    lines = [f"echo {base64.b64encode(data).decode()} | {decode} > {file}", replay]
    if command := direct_command(crash, pathlib.Path(file), root):
        lines += ["# or, without fuzzfarm:", command]
    return lines


def importing(provenance: Provenance) -> list[str]:
    """Return the commands that import the artifact of a CI run, or none if it has no artifact."""
    run = provenance.run_url.rpartition("/")[2]
    folder = f".fuzz/artifacts/{run}/{provenance.artifact}"
    download = provenance.download_command(folder)
    if not download:
        return []
    return [shlex.join(download), shlex.join(["triage", "import", folder])]
