"""Checks what every run needs: Python, atheris, uv, memory, storage and the sandbox."""

from __future__ import annotations

import os
import pathlib
import platform
import shutil
import subprocess
import sys

from fuzzfarm.harness.doctor.finding import Finding
from fuzzfarm.harness.early_start import variables
from fuzzfarm.harness.instrumentation import sys_monitoring
from fuzzfarm.harness.jobs import permissions
from fuzzfarm.harness.sandbox import landlock
from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.support import farm_packages, install_advice
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.platform import host

GIB = 1024**3
MIN_DISK_BYTES = 1 * GIB
MIN_MEMORY_BYTES = 2 * GIB
IMPORT_TIMEOUT_S = 60.0


def basics(home: pathlib.Path) -> list[Finding]:
    """Check the prerequisites that do not depend on what the project fuzzes."""
    return [_python(), _engine(), _uv(), *_machine(), *of_home(home), *of_sandbox()]


def of_home(home: pathlib.Path) -> list[Finding]:
    """Check that the state directory, which need not exist yet, is writable and has free space."""
    existing = next(folder for folder in (home, *home.absolute().parents) if folder.exists())
    writable = existing.is_dir() and os.access(existing, os.W_OK | os.X_OK)
    free = shutil.disk_usage(existing).free
    return [
        Finding(
            "home",
            "ok" if writable else "missing",
            f"the state directory {home} is {'writable' if writable else 'not writable'}",
            "" if writable else "choose another directory with --home or FUZZ_HOME",
            required=True,
        ),
        Finding(
            "disk",
            "ok" if free >= MIN_DISK_BYTES else "missing",
            f"{free / GIB:.1f} GiB free",
            "" if free >= MIN_DISK_BYTES else "free some space, or choose another disk with --home",
        ),
    ]


def of_sandbox() -> list[Finding]:
    """Report which protections of the sandbox are active on this machine."""
    try:
        mode = permissions.mode()
        permissions.project()
    except FarmError as error:
        return [Finding("sandbox", "broken", str(error), required=True)]
    unset = f"unset {permissions.VARIABLE}"
    if mode == permissions.OFF:
        return [Finding("sandbox", "missing", "turned off", unset)]
    if fix := permissions.lacks_landlock():
        detail = (
            "Python-level guard only, so native code, servers and subprocesses are not confined"
        )
        return [Finding("sandbox", "missing", detail, fix)]
    network = "seccomp filter and Python-level guard"
    if not _succeeds("from fuzzfarm.harness.sandbox import seccomp; seccomp.new_listener()"):
        network = "Python-level guard only, because seccomp notifications are not available"
    return [
        Finding("sandbox files", "ok", f"Landlock (ABI {landlock.abi()}) and Python-level guard"),
        Finding("sandbox network", "ok", network),
    ]


def _succeeds(program: str) -> bool:
    """Return whether a Python program succeeds in a child process, which it may alter freely."""
    try:
        done = subprocess.run(
            [sys.executable, "-P", "-c", program],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            env=variables(sys.executable),
            timeout=IMPORT_TIMEOUT_S,
            check=False,
        )
    except subprocess.TimeoutExpired:
        return False
    return done.returncode == 0


def _python() -> Finding:
    ours = platform.python_implementation() == "CPython"
    detail = f"{platform.python_implementation()} {platform.python_version()} on "
    detail += f"{platform.system()} {platform.machine()}, in {sys.prefix}"
    remedy = "" if ours else "fuzzfarm needs CPython"
    return Finding("python", "ok" if ours else "missing", detail, remedy, required=True)


def _engine() -> Finding:
    """Check that atheris can be imported.

    The import runs in a child process, because it loads native code and alters the process.
    """
    version = requirements.installed("atheris")
    fallback = f"coverage comes from {sys_monitoring.MECHANISM}, which is slower"
    if sys_monitoring.is_atheris_old():
        remedy = install_advice.for_project(["atheris>=3"])
        return Finding("atheris", "broken", f"{version} is too old; {fallback}", remedy)
    if version is None or not sys_monitoring.finds_atheris():
        state = "not installed" if version is None else f"{sys_monitoring.VARIABLE} is off"
        return Finding("atheris", "ok", f"{state}; {fallback}")
    origin = ""
    if "atheris" in farm_packages.conflicts():
        origin = f" from fuzzfarm, because it cannot use the project's {version}"
        version = farm_packages.own_version("atheris") or version
    try:
        done = subprocess.run(
            [sys.executable, "-P", "-c", "import fuzzfarm, atheris"],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            timeout=IMPORT_TIMEOUT_S,
            check=False,
        )
    except subprocess.TimeoutExpired:
        reason = f"the import took more than {IMPORT_TIMEOUT_S:.0f} s"
    else:
        if done.returncode == 0:
            return Finding("atheris", "ok", version + origin)
        reason = (done.stderr.strip().splitlines() or [f"exit {done.returncode}"])[-1]
    remedy = install_advice.for_repair("atheris", version)
    return Finding("atheris", "broken", f"{version}: {reason}; {fallback}", remedy)


def _uv() -> Finding:
    from fuzzfarm.targets.support.uv_program import find_uv

    try:
        return Finding("uv", "ok", find_uv())
    except MissingError as error:
        return Finding("uv", "missing", str(error))


def _machine() -> list[Finding]:
    cores = len(host.cores())
    memory = host.memory_bytes()
    enough = memory >= MIN_MEMORY_BYTES
    return [
        Finding("cores", "ok", f"{cores} available"),
        Finding(
            "memory",
            "ok" if enough else "missing",
            f"{memory / GIB:.1f} GiB",
            "" if enough else f"a worker may need up to {MIN_MEMORY_BYTES / GIB:.0f} GiB",
        ),
    ]
