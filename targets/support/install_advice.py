"""Composes the shell command that installs a package, for the way the farm was installed.

The farm is on no package index, so a command never asks for it by its name alone. A plain `pip`
is avoided too, because it may belong to another environment, and uv's environments have none.
"""

from __future__ import annotations

import dataclasses
import importlib.machinery
import importlib.metadata
import json
import os
import pathlib
import re
import shlex
import shutil
import sys
import sysconfig
import tomllib
import urllib.parse
from collections.abc import Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.support import farm_packages

FARM: Final = "fuzzfarm"
MOST_PACKAGES: Final = 4
"""The number of packages of one extra that a command names one by one."""
_FOR_CONTRIBUTORS: Final = "dev"
_EXTRA: Final = re.compile(r"(?:\((.*)\) and |(.*) and )?extra == ['\"]([\w.-]+)['\"]")


@dataclasses.dataclass(frozen=True, slots=True)
class Installation:
    """The farm's distribution, and the environment that holds it."""

    info: pathlib.Path
    """The `.dist-info` folder."""
    prefix: pathlib.Path
    python: str


def for_extra(extra: str, farm: Installation | None = None) -> str:
    """Return the command that adds an extra to the farm, and keeps the installed ones."""
    farm = farm or _installation()
    if farm is None:
        checkout = pathlib.Path(sys.modules[FARM].__path__[0]).parent
        return _pip(sys.executable, sys.path, [f"{checkout}[{extra}]"])
    return _into(farm, _extras(farm).get(extra, []), extra)


def for_farm(packages: Sequence[str], farm: Installation | None = None) -> str:
    """Return the command that installs packages which the farm or a built-in target imports."""
    farm = farm or _installation()
    outdated = list(filter(_is_in_project, packages))  # the project's version would win
    others = [package for package in packages if package not in outdated]
    if farm is None or not others:
        return for_project(packages)
    if outdated:
        return f"{for_farm(others, farm)} && {for_project(outdated)}"
    names = set(map(_name, packages))
    return _into(farm, packages, _extras_for(names, farm))


def _extras_for(names: set[str], farm: Installation) -> str | None:
    """Return the extras that stand for these packages, with commas between them, or None.

    An extra that installs more is chosen only in place of a long list.
    """
    extras = {extra: set(map(_name, lines)) for extra, lines in _extras(farm).items()}
    extras.pop(_FOR_CONTRIBUTORS, None)
    chosen = []
    left = set(names)
    for extra in sorted(extras, key=lambda extra: len(extras[extra])):
        wanted = extras[extra] & left
        if wanted and (extras[extra] <= names or len(wanted) > MOST_PACKAGES):
            chosen.append(extra)
            left -= wanted
    return None if left else ",".join(chosen)


def for_project(packages: Sequence[str]) -> str:
    """Return the command that installs packages which the user's code imports."""
    is_managed = pathlib.Path(sysconfig.get_path("stdlib"), "EXTERNALLY-MANAGED").exists()
    if is_managed and sys.prefix == sys.base_prefix:  # installers reject the system's Python
        return f"{_uv()} venv && {_uv()} pip install {shlex.join(packages)}"
    return _pip(sys.executable, sys.path, packages)


def for_repair(package: str, version: str) -> str:
    """Return the command that installs a damaged package again, where it is now."""
    words, farm = ["--force-reinstall", f"{package}=={version}"], _installation()
    if farm is None or _is_in_project(package):
        return _pip(sys.executable, sys.path, words)
    return _pip(farm.python, [str(farm.info.parent)], words)


def _installation() -> Installation | None:
    """Return the farm's installation, or None if it runs from a folder that is not installed."""
    lent = farm_packages.folders()
    found = (it for at in lent or sys.path for it in pathlib.Path(at).glob(f"{FARM}-*.dist-info"))
    if (info := next(found, None)) is None:
        return None
    if not lent:
        return Installation(info, pathlib.Path(sys.prefix), sys.executable)
    info = info.resolve()  # the packages for another version of Python are links
    version = info.parent.parent  # PREFIX/lib/python3.X
    prefix = version.parent.parent
    python = prefix / "bin" / version.name
    # After `pip install --user`, the interpreter is elsewhere on PATH.
    return Installation(info, prefix, str(python) if python.exists() else version.name)


def _into(farm: Installation, packages: Sequence[str], extra: str | None) -> str:
    """Return the command that installs packages next to the farm. They may make up extras."""
    if (farm.prefix / "pipx_metadata.json").exists():
        homes = (_data_home() / "pipx", os.path.expanduser("~/.local/pipx"))  # noqa: PTH111
        variable = _variable("PIPX_HOME", farm.prefix.parents[1], *homes)
        return variable + shlex.join(["pipx", "inject", farm.prefix.name, *packages])
    if (farm.prefix / "uv-receipt.toml").exists():
        if command := _uv_tool(farm, packages, extra):
            return command
    elif extra and (source := _source(farm, [extra])):
        packages = source
    # If the source is gone, the extra's own requirements do as well.
    return _pip(farm.python, [str(farm.info.parent)], packages)


def _uv_tool(farm: Installation, packages: Sequence[str], extra: str | None) -> str | None:
    """Return the tool's original command with an addition, or None if it cannot be repeated.

    uv removes whatever the new command does not name.
    """
    try:
        tool = tomllib.loads((farm.prefix / "uv-receipt.toml").read_text(encoding="utf-8"))["tool"]
        own, *others = tool["requirements"]
        programs = pathlib.Path(tool["entrypoints"][0]["install-path"]).parent
    except (OSError, ValueError, LookupError):
        return None
    source = _source(farm, sorted({*own.get("extras", ()), *(extra.split(",") if extra else ())}))
    is_plain = all(it.keys() <= {"name", "extras", "specifier"} for it in others)
    if not source or not is_plain or tool.keys() & {"constraints", "overrides"}:
        return None
    added = [] if extra else packages
    kept = [_requirement(it) for it in others if _name(it["name"]) not in map(_name, added)]
    words = [_uv(), "tool", "install", *source]
    words += [word for it in (*kept, *added) for word in ("--with", it)]
    words += ["--python", tool["python"]] if "python" in tool else []
    usual = os.environ.get("XDG_BIN_HOME") or _data_home().parent / "bin"
    variables = _variable("UV_TOOL_DIR", farm.prefix.parent, _data_home() / "uv" / "tools")
    return variables + _variable("UV_TOOL_BIN_DIR", programs, usual) + shlex.join(words)


def _requirement(entry: Mapping[str, Any]) -> str:
    extras = f"[{','.join(entry['extras'])}]" if entry.get("extras") else ""
    return f"{entry['name']}{extras}{entry.get('specifier', '')}"


def _source(farm: Installation, extras: Sequence[str]) -> list[str]:
    """Return the arguments that install the farm from where it came; none if that is gone."""
    try:
        origin = json.loads((farm.info / "direct_url.json").read_bytes())
        url = origin["url"]
    except (OSError, ValueError, LookupError):
        return []
    brackets = f"[{','.join(extras)}]" if extras else ""
    if vcs := origin.get("vcs_info"):
        revision = vcs.get("requested_revision")
        url = f"{vcs['vcs']}+{url}{f'@{revision}' if revision else ''}"
    elif url.startswith("file:"):
        path = pathlib.Path(urllib.parse.unquote(urllib.parse.urlsplit(url).path))
        if not path.exists():
            return []
        if "subdirectory" not in origin:
            editable = ["--editable"] if origin.get("dir_info", {}).get("editable") else []
            return [*editable, f"{path}{brackets}"]
    below = f"#subdirectory={origin['subdirectory']}" if "subdirectory" in origin else ""
    return [f"{FARM}{brackets} @ {url}{below}"]


def _extras(farm: Installation) -> dict[str, list[str]]:
    """Return the requirements of each extra."""
    extras: dict[str, list[str]] = {}
    for line in importlib.metadata.Distribution.at(farm.info).requires or ():
        requirement, _, marker = map(str.strip, line.partition(";"))
        if found := _EXTRA.fullmatch(marker):
            condition = found[1] or found[2]
            extras.setdefault(found[3], []).append(
                "; ".join(filter(None, (requirement, condition)))
            )
    return extras


def _pip(python: str, folders: Sequence[str], arguments: Sequence[str]) -> str:
    """Return the install command for an interpreter whose packages are in these folders."""
    if importlib.machinery.PathFinder.find_spec("pip", list(folders)):
        return shlex.join([python, "-m", "pip", "install", *arguments])
    return shlex.join([_uv(), "pip", "install", *arguments, "--python", python])


def _uv() -> str:
    """Return `uv` if the user's shell has it, or else the path of the farm's own copy."""
    farm = _installation()
    own = farm.prefix / "bin" if farm else None
    path = os.pathsep.join(it for it in os.get_exec_path() if pathlib.Path(it) != own)
    if own is None or shutil.which("uv", path=path):
        return "uv"
    return shutil.which("uv", path=own) or "uv"


def _variable(name: str, folder: pathlib.Path, *defaults: pathlib.Path | str) -> str:
    """Return the assignment that leads an installer to a folder, unless it goes there anyway."""
    usual = [os.environ[name]] if os.environ.get(name) else defaults
    is_usual = os.path.realpath(folder) in map(os.path.realpath, usual)
    return "" if is_usual else f"{name}={shlex.quote(str(folder))} "


def _data_home() -> pathlib.Path:
    usual = os.path.expanduser("~/.local/share")  # noqa: PTH111 - pathlib raises without a home
    return pathlib.Path(os.environ.get("XDG_DATA_HOME") or usual)


def _is_in_project(requirement: str) -> bool:
    """Return whether a project with its own environment has some version of a package."""
    return farm_packages.is_in_project(_name(requirement))


def _name(requirement: str) -> str:
    return re.sub(r"[-_.]+", "-", re.split(r"[^\w.-]", requirement)[0]).lower()
