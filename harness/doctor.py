"""Checks the prerequisites of a run: Python, atheris, tools, machine, storage and subjects."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import platform
import shutil
import subprocess
import sys

from fuzzfarm.harness.early_start import variables
from fuzzfarm.harness.instrumentation import sys_monitoring
from fuzzfarm.harness.jobs import permissions
from fuzzfarm.harness.sandbox import landlock
from fuzzfarm.targets.discovery import attached_servers, requirements
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.farm_packages import command_for
from fuzzfarm.targets.toolkit.servers.coverage import build_flags, programs
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings, filled

GIB = 1024**3
MIN_DISK_BYTES = 1 * GIB
MIN_MEMORY_BYTES = 2 * GIB
IMPORT_TIMEOUT_S = 60.0


@dataclasses.dataclass(frozen=True, slots=True)
class Finding:
    """The result of one `fuzz doctor` check.

    `state` is `ok`, `missing` or `broken`. An item is `required` if the built-in targets cannot run
    on their default subjects without it.
    """

    what: str
    state: str
    detail: str
    remedy: str = ""
    required: bool = False


def examine(home: pathlib.Path, registry: Registry) -> list[Finding]:
    """Run all checks of `fuzz doctor`, and return their results in the order of the output."""
    return [
        _python(),
        _engine(),
        _uv(),
        *_machine(),
        *of_home(home),
        *of_sandbox(),
        of_partitions(),
        of_cluster_extra(),
        *of_toolchains(),
        *of_subjects(registry),
        *of_servers(),
        *(Finding(item.name, "broken", str(item.error)) for item in registry.broken),
    ]


def of_subjects(registry: Registry) -> list[Finding]:
    """Check whether the requirements of each subject are met.

    Only the default subject of a built-in target counts as required.
    """
    findings = []
    for found in registry.found.values():
        for number, (name, subject) in enumerate(found.target.subjects.items()):
            what = f"{found.name}@{name}"
            required = number == 0 and found.built_in
            missing = requirements.check_requirements(subject)
            if missing:
                detail = requirements.line_of(name, found.name, missing)
                findings.append(Finding(what, "missing", detail, required=required))
                continue
            version = requirements.installed(subject.package) if subject.package else None
            detail = f"{subject.package} {version}" if version else "no package needed"
            findings.append(Finding(what, "ok", detail, required=required))
    return findings


def of_servers() -> list[Finding]:
    """Report whether each of the project's servers offers coverage, and list the build flags."""
    try:
        findings = [_server(entry) for entry in attached_servers.entries().values()]
    except FarmError as error:
        findings = [Finding("servers", "broken", str(error))]
    flags = build_flags.COMMANDS.items()
    return [*findings, *(Finding(f"server flags for {name}", "ok", it) for name, it in flags)]


def _server(entry: ServerSettings) -> Finding:
    what = f"server {entry.name}"
    if not entry.command:
        return Finding(what, "ok", "unguided at its address", "give it a `command` for coverage")
    words = [filled(word, {"project": entry.project}) for word in entry.command]
    found = [shutil.which(pathlib.Path(entry.project, it) if "/" in it else it) for it in words]
    if found[0] is None:
        return Finding(what, "missing", f"{words[0]} was not found", "build or install it")
    libraries = str(entry.environment.get("LD_LIBRARY_PATH", os.environ.get("LD_LIBRARY_PATH", "")))
    libraries = filled(libraries, {"project": entry.project})
    # A wrapper such as `env` has the real program among its arguments.
    for path in filter(None, found):
        if file := programs.instrumented_with_libraries(path, libraries):
            return Finding(what, "ok", f"{file.path} is instrumented ({file.kind})")
    detail = f"{found[0]} is not instrumented (a program that it starts may be)"
    return Finding(what, "ok", detail, "build the server with the flags below")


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
    abi = landlock.abi() if mode == permissions.ON else 0
    if abi < landlock.MINIMUM_ABI:
        detail = "Python-level guard only, so native code and subprocesses are not confined"
        update = "use Linux 5.19 or later with Landlock enabled"
        return [Finding("sandbox", "ok", detail, update if mode == permissions.ON else unset)]
    network = "seccomp filter and Python-level guard"
    if not _succeeds("from fuzzfarm.harness.sandbox import seccomp; seccomp.new_listener()"):
        network = "Python-level guard only, because seccomp notifications are not available"
    return [
        Finding("sandbox files", "ok", f"Landlock (ABI {abi}) and Python-level guard"),
        Finding("sandbox network", "ok", network),
    ]


def of_partitions() -> Finding:
    """Report whether the nodes of a cluster get network namespaces, which partitions need."""
    from fuzzfarm.targets.toolkit.world import lans

    if obstacle := lans.obstacle():
        detail = f"not available, because {obstacle}; clusters get process faults only"
        return Finding("partitions", "ok", detail, "see docs/clusters/network.md")
    return Finding("partitions", "ok", "available; each node of a cluster gets a network namespace")


def of_cluster_extra() -> Finding:
    """Report whether the extra `cluster` is installed, without the slow import of dask."""
    version = requirements.installed("distributed")
    detail = version and f"dask.distributed {version}"
    return _tool("--cluster", detail, "runs on many machines need dask", command_for("cluster"))


def of_toolchains() -> list[Finding]:
    """Report the tools that build native fuzz targets and symbolize their reports."""
    symbolizers = ("llvm-symbolizer", *(f"llvm-symbolizer-{it}" for it in range(30, 10, -1)))
    symbolizer = next(filter(None, map(shutil.which, symbolizers)), None)
    go = _output("go", "version").removeprefix("go version ")
    return [
        _clang(),
        _tool("symbolizer", symbolizer, "native stack traces need it", "apt install llvm"),
        _rust(),
        _tool("go", go, "Go packages need it", "install Go, and add it to PATH"),
    ]


def _tool(what: str, detail: str | None, purpose: str, remedy: str) -> Finding:
    if detail:
        return Finding(what, "ok", detail)
    return Finding(what, "missing", f"not found; {purpose}", remedy)


def _clang() -> Finding:
    version = _output("clang", "--version").partition("\n")[0]
    # The driver names the libraries that it would link, without checking that they exist.
    link = _output("clang", "-###", "-fsanitize=fuzzer,address", "-x", "c", os.devnull)
    libraries = [word.strip('"') for word in link.split() if word.endswith('.a"')]
    if not all(map(os.path.exists, libraries)):
        detail = f"{version}, without libFuzzer and the sanitizers"
        return Finding("clang", "missing", detail, "apt install libclang-rt-dev")
    purpose = "building C and C++ targets needs it"
    return _tool("clang", version, purpose, "apt install clang libclang-rt-dev")


def _rust() -> Finding:
    from fuzzfarm.targets.libfuzzer import cargo_toolchain

    if not _output("cargo", "--version"):
        return _tool("rust", None, "cargo-fuzz folders need cargo", cargo_toolchain.INSTALL)
    toolchain = cargo_toolchain.examined(_output)
    sanitizer = "with" if toolchain.has_address_sanitizer else "without"
    builder = "cargo-fuzz" if cargo_toolchain.has_cargo_fuzz() else "plain cargo"
    detail = (
        f"rustc {toolchain.release}, {sanitizer} AddressSanitizer; {builder} builds the targets"
    )
    return _tool("rust", toolchain.release and detail, "cargo needs rustc", cargo_toolchain.INSTALL)


def _output(*command: str) -> str:
    """Return a program's stdout, or else its stderr. Return "" if it is missing or fails."""
    try:
        done = subprocess.run(
            command,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            # A look at the versions must not download the toolchain that a project asks for.
            env={**os.environ, "GOTOOLCHAIN": "local", "RUSTUP_AUTO_INSTALL": "0"},
            timeout=IMPORT_TIMEOUT_S,
            check=True,
        )
    except (OSError, subprocess.SubprocessError):
        return ""
    return (done.stdout or done.stderr).strip()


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
    ours = platform.python_implementation() == "CPython" and sys.platform == "linux"
    detail = f"{platform.python_implementation()} {platform.python_version()} on "
    detail += f"{platform.system()} {platform.machine()}, in {sys.prefix}"
    remedy = "" if ours else "fuzzfarm needs CPython on Linux"
    return Finding("python", "ok" if ours else "missing", detail, remedy, required=True)


def _engine() -> Finding:
    """Check that atheris can be imported.

    The import runs in a child process, because it loads native code and alters the process.
    """
    version = requirements.installed("atheris")
    fallback = f"coverage comes from {sys_monitoring.MECHANISM}, which is slower"
    if version is None or not sys_monitoring.finds_atheris():
        state = "not installed" if version is None else f"{sys_monitoring.VARIABLE} is off"
        return Finding("atheris", "ok", f"{state}; {fallback}")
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
            return Finding("atheris", "ok", version)
        reason = (done.stderr.strip().splitlines() or [f"exit {done.returncode}"])[-1]
    remedy = "pip install --force-reinstall atheris"
    return Finding("atheris", "broken", f"{version}: {reason}; {fallback}", remedy)


def _uv() -> Finding:
    from fuzzfarm.targets.support.uv_program import find_uv

    try:
        return Finding("uv", "ok", find_uv())
    except MissingError as error:
        return Finding("uv", "missing", str(error))


def _machine() -> list[Finding]:
    cores = len(os.sched_getaffinity(0))
    memory = memory_bytes()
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


def memory_bytes(
    limit_file: pathlib.Path = pathlib.Path("/sys/fs/cgroup/memory.max"),
) -> int:
    """Return the memory that this process may use: all of it, or the container's lower limit."""
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    try:
        return min(memory, int(limit_file.read_text(encoding="ascii")))
    except (OSError, ValueError):  # there is no limit: the file is absent or contains `max`
        return memory
