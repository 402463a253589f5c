"""Describes a machine, and compares a node's description with the user's."""

from __future__ import annotations

import dataclasses
import functools
import hashlib
import os
import pathlib
import platform
import re
import sys
from collections.abc import Iterable, Mapping
from typing import Any, Final

import fuzzfarm
from fuzzfarm.harness.distributed.messages import NodeError
from fuzzfarm.harness.jobs import permissions
from fuzzfarm.harness.sandbox import landlock
from fuzzfarm.targets.discovery.requirements import installed
from fuzzfarm.targets.toolkit.binaries import elf

_CODE: Final = (".py", ".c", ".h", ".go", ".rs")


@dataclasses.dataclass(frozen=True, slots=True)
class Machine:
    """The platform and the software of one machine."""

    system: str
    architecture: str
    libc: str
    """The C library and its version, such as `glibc 2.36`."""
    python: str
    fuzzfarm: str
    code: str
    """A digest of fuzzfarm's code, which distinguishes two builds with the same version."""
    sandbox: str
    """`kernel`, `python` or `off`."""

    @classmethod
    def from_record(cls, record: Mapping[str, Any]) -> Machine:
        """Return the description that a node sent. Raise NodeError if it is malformed."""
        values = [record.get(field.name) for field in dataclasses.fields(cls)]
        if not all(isinstance(it, str) and it.isprintable() and len(it) < 80 for it in values):
            raise NodeError("it has another version of fuzzfarm: install the same one as here")
        return cls(*map(str, values))


def this_machine() -> Machine:
    """Describe the machine and the installation that this process runs in."""
    return Machine(
        system=platform.system(),
        architecture=platform.machine(),
        libc=_libc(),
        python=platform.python_version(),
        fuzzfarm=installed("fuzzfarm") or "unknown",
        code=_code_digest(),
        sandbox=_sandbox(),
    )


def require_compatible(node: Machine, own: Machine) -> None:
    """Raise NodeError if a node cannot run any job of a coordinator."""
    if node.system != "Linux":
        raise NodeError(f"it runs {node.system}, and fuzzfarm runs only on Linux: use a Linux node")
    if (node.fuzzfarm, node.code) != (own.fuzzfarm, own.code):
        raise NodeError(
            f"it has fuzzfarm {node.fuzzfarm} (code {node.code}), and this machine has "
            f"{own.fuzzfarm} (code {own.code}): install the same one there, and restart its worker"
        )


def binary_obstacle(node: Machine, own: Machine, files: Iterable[pathlib.Path]) -> str:
    """Return why a node cannot run the binaries of this machine, or an empty string."""
    theirs, ours = (f"{it.architecture} with {it.libc.partition(' ')[0]}" for it in (node, own))
    if theirs != ours:
        return f"its binaries are for {ours}, and the node is {theirs}: use a node of the same kind"
    if node.libc != own.libc and (has := re.match(r"glibc 2\.(\d+)", node.libc)):
        needed = max(map(_newest_glibc, files), default=0)
        if needed > int(has[1]):
            return (
                f"its binaries need glibc 2.{needed}, and the node has {node.libc}: build them on "
                "a system as old as the node's"
            )
    return ""


@functools.cache
def _newest_glibc(path: pathlib.Path) -> int:
    """Return the minor version of the newest glibc whose symbols a binary uses."""
    binary = elf.read(path)
    names = binary.section(".dynstr") if binary else b""
    return max(map(int, re.findall(rb"GLIBC_2\.(\d+)", names)), default=0)


def _libc() -> str:
    try:
        return os.confstr("CS_GNU_LIBC_VERSION") or "musl"
    except (ValueError, OSError):
        return "musl" if sys.platform == "linux" else "unknown"


def _sandbox() -> str:
    mode = permissions.mode()
    if mode == permissions.OFF:
        return "off"
    has_kernel = mode == permissions.ON and landlock.abi() >= landlock.MINIMUM_ABI
    return "kernel" if has_kernel else "python"


@functools.cache
def _code_digest() -> str:
    """Return a digest of the code that runs on nodes. A checkout and its wheel have the same."""
    root, digest = pathlib.Path(fuzzfarm.__file__).parent, hashlib.sha256()
    for package in ("harness", "targets"):
        for parent, folders, names in os.walk(root / package):
            folders[:] = sorted(it for it in folders if it != "tests" and it[0] not in "._")
            for path in (pathlib.Path(parent, it) for it in sorted(names) if it.endswith(_CODE)):
                digest.update(bytes(path.relative_to(root)) + b"\0" + path.read_bytes())
    return digest.hexdigest()[:12]
