"""Finds and runs the programs that turn a binary's counters into source lines."""

from __future__ import annotations

import os
import pathlib
import re
import shutil
import subprocess
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.hit_counts import FileHits, from_lcov
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.binaries.builds import first_error

LIMIT_S: Final = deadlines.scaled(1800.0)
"""The time limit of each tool, in wall-clock seconds."""


class ToolError(FarmError):
    """A tool has failed, or has exceeded its time limit."""


def output_of(*command: str, stdin: str = "") -> str:
    """Run a tool, and return its output. Raise ToolError if it fails."""
    # LLVM's tools would download debug information.
    variables = {name: it for name, it in os.environ.items() if name != "DEBUGINFOD_URLS"}
    try:
        ended = subprocess.run(
            command,
            input=os.fsencode(stdin),
            capture_output=True,
            env=variables | {"LC_ALL": "C"},
            timeout=LIMIT_S,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise ToolError(f"{command[0]} failed: {error}") from error
    if ended.returncode:
        raise ToolError(f"{command[0]} failed: {first_error(os.fsdecode(ended.stderr))}")
    return os.fsdecode(ended.stdout)


class LlvmTools(NamedTuple):
    """The paths of llvm-profdata and llvm-cov from one release of LLVM."""

    profdata: str
    cov: str

    def has_version(self, major: str) -> bool:
        """Return whether the tools belong to a major version of LLVM."""
        try:
            return f"LLVM version {major}." in output_of(self.cov, "--version")
        except ToolError:
            return False

    def read(self, folder: pathlib.Path, modules: Sequence[str]) -> list[FileHits]:
        """Return the coverage in a folder's raw profiles. Raise ToolError if they do not fit."""
        profile = str(folder / "merged.profdata")
        raw = map(str, folder.glob("*.profraw"))
        output_of(self.profdata, "merge", "-sparse", "-o", profile, *raw)
        objects = [modules[0], *(f"-object={it}" for it in modules[1:])]
        text = output_of(self.cov, "export", "-format=lcov", f"-instr-profile={profile}", *objects)
        return [*from_lcov(text)]


def installed(*first: pathlib.Path) -> Iterator[LlvmTools]:
    """Yield the tools in these folders, on PATH, and next to clang, with or without a version."""
    clang = shutil.which("clang")
    folders = [*first, *map(pathlib.Path, os.get_exec_path())]
    folders += [pathlib.Path(clang).resolve().parent] if clang else []
    seen = set()
    for path in (it for folder in folders for it in sorted(folder.glob("llvm-profdata*"))):
        cov = path.with_name(path.name.replace("profdata", "cov"))
        if os.access(cov, os.X_OK) and cov.resolve() not in seen:
            seen.add(cov.resolve())
            yield LlvmTools(str(path), str(cov))


def demangled(names: Sequence[str]) -> dict[str, str]:
    """Return the source form of the function names in a profile."""
    # The name of a static function starts with its file.
    plain = [re.split(r"[:;]", name)[-1] for name in names]
    if tool := shutil.which("c++filt") or shutil.which("llvm-cxxfilt"):
        plain = output_of(tool, stdin="".join(f"{it}\n" for it in plain)).splitlines()
    return dict(zip(names, map(without_hashes, plain), strict=True))


def without_hashes(name: str) -> str:
    """Return a demangled name without the hashes that Rust adds.

    >>> without_hashes("json[5f1c03a9]::parse"), without_hashes("json::parse::h0123456789abcdef")
    ('json::parse', 'json::parse')
    """
    return re.sub(r"(?<=\w)\[[0-9a-f]{6,16}\]|::h[0-9a-f]{16}\b| \(\.llvm\.\d+\)", "", name)
