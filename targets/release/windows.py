"""The check `windows`, which builds `.exe` launchers for the console scripts on any system."""

from __future__ import annotations

import io
import struct
import zipfile
from collections.abc import Iterable
from typing import Final

from fuzzfarm.targets.release.project import Project
from fuzzfarm.targets.release.scenarios import play
from fuzzfarm.targets.toolkit.oracles import Violation

PE32_PLUS: Final = 0x20B
X86_64: Final = 0x8664
DEVICES: Final = frozenset(
    ["con", "prn", "aux", "nul", *(f"{port}{n}" for port in ("com", "lpt") for n in range(1, 10))]
)
"""The device names, which Windows does not allow as file names with any extension."""
INVALID: Final = "release: a Windows launcher is invalid"
NONE: Final = "release: a program for Windows is none"
"""The crash key of the violation `INVALID`."""
MAIN: Final = """import sys
from {module} import {function}
sys.exit({call}())
"""


def check(data: bytes, project: Project) -> str:
    """Run the scenario that `data` names. Return its summary or raise a violation."""
    return play(data, project, {"launchers": _launchers})


def _launchers(project: Project) -> str:
    """Write and validate a launcher for each console script and Python version."""
    scripts = project.metadata.get("scripts", {})
    if not scripts:
        return "skipped: the project has no console scripts"
    _require_names(scripts)
    out = project.files("windows")
    sizes = []
    for version in project.release.pythons:
        for name, entry in scripts.items():
            made = launcher(str(entry), version)
            why = defect(made)
            if why:
                raise Violation(INVALID, f"{name}: {why}", key=NONE)
            (out / f"{name}-{version}.exe").write_bytes(made)
            sizes.append(len(made))
    return f"{len(sizes)} launchers of {min(sizes):,} to {max(sizes):,} bytes"


def _require_names(scripts: Iterable[str]) -> None:
    """Raise a violation if a script name is reserved on Windows or differs from another only in
    case.
    """
    taken: dict[str, str] = {}
    for name in scripts:
        plain = name.lower()
        if plain.partition(".")[0] in DEVICES:
            raise Violation(INVALID, f"{name}: on Windows this is a device name", key=NONE)
        if plain in taken:
            raise Violation(
                INVALID, f"{name}: on Windows this is the same file as {taken[plain]}", key=NONE
            )
        taken[plain] = name


def launcher(entry: str, version: str) -> bytes:
    """Return a console program that runs `module:function` with an installed Python version.

    The program consists of distlib's launcher, a shebang line and a zip archive with the code.
    """
    from distlib.resources import finder

    module, _, function = entry.partition(":")
    code = MAIN.format(module=module, function=function.partition(".")[0], call=function)
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as archive:
        archive.writestr(zipfile.ZipInfo("__main__.py"), code)
    program: bytes = finder("distlib").find("t64.exe").bytes
    return program + f"#!py.exe -{version}\r\n".encode() + packed.getvalue()


def defect(program: bytes) -> str:
    """Return why a file is not a valid 64-bit Windows console launcher, or an empty string."""
    if program[:2] != b"MZ":
        return "the file does not begin with MZ"
    (start,) = struct.unpack_from("<I", program, 0x3C)
    if program[start : start + 4] != b"PE\0\0":
        return "the file has no PE header"
    (machine,) = struct.unpack_from("<H", program, start + 4)
    (magic,) = struct.unpack_from("<H", program, start + 24)
    (subsystem,) = struct.unpack_from("<H", program, start + 24 + 68)
    if (machine, magic) != (X86_64, PE32_PLUS):
        return f"the file is not PE32+ for x86-64: machine {machine:#x}, format {magic:#x}"
    if subsystem != 3:
        return f"the file is not a console program: subsystem {subsystem}"
    return "" if zipfile.is_zipfile(io.BytesIO(program)) else "the appended zip archive is missing"
