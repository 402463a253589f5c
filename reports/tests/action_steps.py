"""Runs the action's main step in a small project, and collects what would leave the machine."""

from __future__ import annotations

import base64
import contextlib
import dataclasses
import os
import pathlib
import re
import shutil
import subprocess
import sys
import zlib
from collections.abc import Iterator

from fuzzfarm.reports.action.dispatch import SWITCHED

PROJECT = """[project]
name = "images"
version = "1.0"

[tool.fuzzfarm]
targets = ["fuzz_targets"]
"""
FOREIGN = ("GITHUB", "FUZZ", "AWS", "PYTEST")
"""The prefixes of variables that must not reach the step from the test's own environment."""


@dataclasses.dataclass
class Step:
    """One run of the step, with `folder` as the runner's temporary folder."""

    folder: pathlib.Path
    process: subprocess.Popen
    log: str = ""

    @property
    def farm(self) -> pathlib.Path:
        return self.folder / "fuzzfarm"

    @property
    def kept(self) -> pathlib.Path:
        return self.farm / "kept"

    @property
    def outputs(self) -> dict[str, str]:
        lines = (self.folder / "output").read_text(encoding="utf-8").splitlines()
        return dict(line.split("=", 1) for line in lines)

    @property
    def summary(self) -> str:
        path = self.folder / "summary"
        return path.read_text(encoding="utf-8") if path.exists() else ""

    def wait(self) -> Step:
        with self.process:
            self.log += self.process.stdout.read()
        assert self.process.returncode == 0, self.log
        return self

    def published(self) -> dict[str, bytes]:
        """Return the log, the summary, the outputs, and each file of the cache and the artifact."""
        found = {"log": self.log, "summary": self.summary, "outputs": str(self.outputs)}
        texts = {name: text.encode() for name, text in found.items()}
        return texts | files(self.kept) | files(self.farm / "reports")


def write_project(folder: pathlib.Path, sources: dict[str, str]) -> pathlib.Path:
    """Create a project with these files in one commit."""
    for name, text in {
        "pyproject.toml": PROJECT,
        "fuzz_targets/__init__.py": "",
        **sources,
    }.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")
    git = ["git", "-C", str(folder), "-c", "user.name=x", "-c", "user.email=x@x.example"]
    for words in (["init", "-q", "-b", "main"], ["add", "-A"], ["commit", "-qm", "Start"]):
        subprocess.run([*git, *words], check=True)
    return folder


def start(
    project: pathlib.Path,
    folder: pathlib.Path,
    after: Step | None = None,
    argument: str = SWITCHED,
    module: str = "fuzzfarm.reports.action",
    **variables: str,
) -> Step:
    """Start the step with the cache of `after`. Lower-case names are inputs of the action."""
    folder.mkdir(parents=True, exist_ok=True)
    if after is not None:
        shutil.copytree(after.kept, folder / "fuzzfarm" / "kept")
    environment = {
        **{name: text for name, text in os.environ.items() if not name.startswith(FOREIGN)},
        "RUNNER_TEMP": str(folder),
        "GITHUB_API_URL": "http://127.0.0.1:9",
        "GITHUB_OUTPUT": str(folder / "output"),
        "GITHUB_STEP_SUMMARY": str(folder / "summary"),
        **{
            f"FUZZFARM_{name.upper()}" if name.islower() else name: text
            for name, text in variables.items()
        },
    }
    process = subprocess.Popen(
        [sys.executable, "-m", module, argument],
        cwd=project,
        env=environment,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    return Step(folder, process)


def files(folder: pathlib.Path) -> dict[str, bytes]:
    return {str(path): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def leaks(published: dict[str, bytes], *markers: str) -> set[str]:
    """Return the names of the texts that contain a marker, however it is encoded or packed."""
    forms = [form for marker in markers for form in _forms(marker.encode())]
    return {
        name
        for name, data in published.items()
        for layer in (name.encode(), *_layers(data))
        if any(form in layer for form in forms)
    }


def _forms(marker: bytes) -> Iterator[bytes]:
    """Yield a marker of letters and digits, whose repr is itself, and its encodings."""
    yield from (marker, marker.hex().encode(), marker.hex().upper().encode())
    yield marker.hex(" ").encode()
    yield "".join(f"\\x{byte:02x}" for byte in marker).encode()
    for skipped in range(3):
        yield base64.b64encode(marker[skipped:])[:-4]


def _layers(data: bytes, depth: int = 2) -> Iterator[bytes]:
    """Yield the data, and the content of every zlib stream and base64 text inside it."""
    yield data
    if not depth:
        return
    for found in re.finditer(rb"\x78[\x01\x5e\x9c\xda]", data):
        with contextlib.suppress(zlib.error):
            yield from _layers(zlib.decompressobj().decompress(data[found.start() :]), depth - 1)
    for text in re.findall(rb"[A-Za-z0-9+/]{24,}", data):
        yield from _layers(base64.b64decode(text[: len(text) // 4 * 4]), depth - 1)
