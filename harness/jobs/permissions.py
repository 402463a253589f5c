"""Builds the sandbox of a job from its `access`: resolves the paths, and creates missing ones."""

from __future__ import annotations

import atexit
import contextlib
import dataclasses
import json
import os
import pathlib
import re
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.harness.engines.registry import engine_of
from fuzzfarm.harness.jobs import access
from fuzzfarm.harness.jobs.access import SandboxSettings
from fuzzfarm.harness.sandbox import addresses, advice, landlock
from fuzzfarm.harness.sandbox.attempts import TABLE
from fuzzfarm.harness.sandbox.policy import Policy, is_within
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.discovery.server_subjects import entry_of
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.platform import IS_LINUX, lack_of_linux
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.settings_tables import read
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings

VARIABLE: Final = "FUZZ_SANDBOX"
"""Environment variable that holds the mode, so that commands started by this one share it."""
CLOSED: Final = "FUZZ_CLOSED_ADDRESSES"
"""Internal variable with the addresses that no job may reach, as JSON pairs of host and port."""
ON, PYTHON_ONLY, OFF = "on", "python", "off"
CONSENT: Final = "FUZZ_CONSENT"
"""Internal variable that is set by `--yes`, so that commands started by this one share it."""
_BUILDS: Final = {
    "cargo": ("$CARGO_TARGET_DIR", "target"),
    "go": ("$GOCACHE", "$XDG_CACHE_HOME/go-build", "~/.cache/go-build"),
    "uv": ("$UV_CACHE_DIR", "$XDG_CACHE_HOME/uv", "~/.cache/uv"),
}
"""The candidates for the folder that a tool writes to before it runs a server, the best first."""
_VARIABLE: Final = re.compile(r"\$\{?(\w+)")
_TEMPORARY: Final = ("/tmp", "/var/tmp", "$TMPDIR", "$XDG_RUNTIME_DIR")
_CACHES: Final = ("~/.cache", "$XDG_CACHE_HOME")

_placeholders: Final[set[str]] = set()
"""The allowed files that this command has created."""


@dataclasses.dataclass(frozen=True, slots=True)
class ProjectPermissions:
    """The folder that relative paths in permissions start from, and its settings."""

    folder: pathlib.Path
    settings: SandboxSettings = dataclasses.field(default_factory=SandboxSettings)


def mode() -> str:
    """Return `ON`, `PYTHON_ONLY` or `OFF`; raise FarmError if the variable holds anything else."""
    given = os.environ.get(VARIABLE) or ON
    if given not in (ON, PYTHON_ONLY, OFF):
        raise FarmError(f"{VARIABLE}={given} is not a mode: use {ON}, {PYTHON_ONLY} or {OFF}")
    return given


def has_consent() -> bool:
    """Return whether this command, or the one that has started it, was given `--yes`."""
    return bool(os.environ.get(CONSENT))


def lacks_landlock() -> str:
    """Return how to get the kernel's protection if the sandbox is on without it, or else ""."""
    if mode() == PYTHON_ONLY:
        return f"unset {VARIABLE}"
    if mode() == ON and not IS_LINUX:
        return lack_of_linux("Landlock")
    is_missing = mode() == ON and landlock.abi() < landlock.MINIMUM_ABI
    return "use Linux 5.19 or later with Landlock enabled" if is_missing else ""


def closed_addresses() -> frozenset[tuple[str, int]]:
    """Return the numeric addresses that no job may reach, such as a cluster's scheduler."""
    return frozenset((host, port) for host, port in json.loads(os.environ.get(CLOSED) or "[]"))


def project() -> ProjectPermissions:
    """Return the project of the working directory; raise FarmError if its table is malformed."""
    start = pathlib.Path.cwd()
    try:
        found = find_project(start)
    except FarmError:  # the registry reports the unreadable file, and built-in targets still run
        found = None
    if found is None:
        folders = (one for one in (start, *start.parents) if (one / "pyproject.toml").is_file())
        return ProjectPermissions(next(folders, start))
    file, table = found[0], found[1].get("sandbox", {})
    settings = read(SandboxSettings, table, f"{file}: [{TABLE}]")
    if any("\0" in path for path in settings.write):
        raise FarmError(f"{file}: [{TABLE}]: a path in write has a NUL character: remove it")
    for address in settings.connect:
        if not addresses.is_address(address):
            raise FarmError(
                f"{file}: [{TABLE}]: connect has {address!r}: write HOST:PORT, such as "
                '"localhost:5432", or the absolute path of a Unix socket'
            )
    return ProjectPermissions(file.parent, settings)


def lifted_isolation() -> bool:
    """Return whether the project's settings let its subjects reach the user's servers."""
    settings = project().settings
    return settings.lifts_isolation or bool(settings.connect)


def _builds(server: ServerSettings | None, project: ProjectPermissions) -> list[str]:
    """Return the build folder of a server's command such as `cargo run`, and create it."""
    tool = pathlib.PurePath(server.command[0]).name if server and server.command else ""
    paths = list(_paths(_BUILDS.get(tool, ()), project.folder))[:1]
    _make_folders(paths, f"the build folder of {tool}")
    return paths


def policy_of(
    selected: Selected,
    home: pathlib.Path | None,
    root: pathlib.Path,
    *,
    confines_tests: bool = False,
    is_unchosen: bool = False,
) -> Policy:
    """Return the sandbox of a check. `home` is the state directory, `root` the command's folder.

    With `confines_tests`, Hypothesis tests are confined whatever the setting `tests` is.
    With `is_unchosen`, the settings do not apply, because they are for code that the user knows.
    """
    here, start = project(), pathlib.Path.cwd()
    if is_unchosen:
        here = ProjectPermissions(here.folder)
    settings = dataclasses.replace(here.settings, tests=here.settings.tests or confines_tests)
    permissions = access.access_of(selected, settings, has_consent=has_consent())
    writable = [*permissions.write, *_builds(entry_of(selected.subject), here)]
    is_suite = engine_of(selected.check).capabilities.tests_project
    if is_suite and here.settings.tests:
        _make_folders([_hypothesis_storage()], "the example database of Hypothesis")
        writable.append(_hypothesis_storage())
    # A variable names a folder that the user wants to be used, whether or not it exists yet.
    variables = filter(_VARIABLE.fullmatch, permissions.write)
    _make_folders(_paths(variables, here.folder), selected.name)
    named = [*_paths(writable, here.folder), *_allowed_by_settings(here)]
    system = _system_folders() if permissions.system_folders else []
    # These folders stay protected even if they are inside a temporary folder.
    repository = [folder for folder in start.parents if (folder / ".git").exists()][:1]
    owned = [str(path.resolve()) for path in (start, here.folder, *repository, home) if path]
    owned += [path for path in _paths(("~",), start) if path not in system]
    return Policy(
        root=str(root),
        start=str(start),
        project=str(here.folder),
        write=(*named, *system),
        protect=tuple(path for path in owned if not any(is_within(path, it) for it in named)),
        network=permissions.network,
        kernel=mode() != PYTHON_ONLY and IS_LINUX,
        is_isolated=permissions.is_isolated,
        has_isolating_option=access.ignores_settings(selected),
        addresses=addresses.resolved(access.addresses_of(selected, settings)),
        has_servers=access.has_servers(selected),
        needs_monitor=permissions.is_isolated and bool(selected.command) and IS_LINUX,
        is_application=selected.subject.is_application,
        has_closed_addresses=bool(closed_addresses()),
        loads_in_start=is_suite,  # pytest finds its root folder and settings from there
        placeholders=tuple(path for path in named if path in _placeholders),
    )


def _hypothesis_storage() -> str:
    """Return the folder of the example database, in which failing test cases are stored."""
    given = os.environ.get("HYPOTHESIS_STORAGE_DIRECTORY") or ".hypothesis"
    return str(pathlib.Path(given).absolute())


def _allowed_by_settings(project: ProjectPermissions) -> list[str]:
    paths = []
    for entry in project.settings.write:
        for path in _paths([entry.removeprefix(advice.FILE)], project.folder):
            (_make_files if advice.names_file(entry) else _make_folders)([path], f"[{TABLE}] write")
            paths.append(path)
    return paths


def _make_files(paths: Iterable[str], source: str) -> None:
    """Create the files that do not exist, and remove them at the end if they are still empty."""
    for path in map(pathlib.Path, paths):
        _make_folders([str(path.parent)], source)
        try:
            if not path.exists():
                path.touch()
                _placeholders.add(str(path))
                atexit.register(_remove_if_empty, path, os.getpid())
        except OSError as error:
            raise _uncreatable(path, source, error) from error


def _remove_if_empty(path: pathlib.Path, owner: int) -> None:
    with contextlib.suppress(OSError):
        if os.getpid() == owner and not path.stat().st_size:
            path.unlink()


def _uncreatable(path: pathlib.Path, source: str, error: OSError) -> FarmError:
    return FarmError(f"{source}: {path} cannot be created: {error.strerror}; name an existing path")


def _make_folders(paths: Iterable[str], source: str) -> None:
    """Create the paths that do not exist, because the kernel can only allow those that do."""
    for path in map(pathlib.Path, paths):
        try:
            if not path.exists():
                path.mkdir(parents=True, exist_ok=True)
        except OSError as error:
            raise _uncreatable(path, source, error) from error


def _system_folders() -> list[str]:
    caches = list(_paths(_CACHES, pathlib.Path("/")))
    with contextlib.suppress(FarmError):  # a user without a home directory has no cache
        _make_folders(caches, "cache")
    return [path for path in (*_paths(_TEMPORARY, pathlib.Path.cwd()), *caches) if path != "/"]


def _paths(texts: Iterable[str], folder: pathlib.Path) -> Iterator[str]:
    """Yield the resolved paths, skipping those with a variable that is unset or empty."""
    for text in texts:
        if all(os.environ.get(name) for name in _VARIABLE.findall(text)):
            expanded = os.path.expanduser(os.path.expandvars(text))  # noqa: PTH111 - never raises
            if not expanded.startswith("~"):
                yield os.path.realpath(folder / expanded)
