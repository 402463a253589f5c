"""Gives a workspace its Python environment.

Dependencies are installed once for each content of the files that declare them, and are then
copied with hard links. The project's own packages are installed anew from each workspace, so that
no run imports the code of another.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import pathlib
import re
import shutil
import sys
import urllib.parse
from typing import Final

from fuzzfarm.harness.distributed.project.cache import shared_folder
from fuzzfarm.harness.distributed.project.manifest import Manifest
from fuzzfarm.harness.distributed.project.workspace import mirrored
from fuzzfarm.harness.distributed.settings import NODE_PYTHON, TABLE
from fuzzfarm.harness.planning.project_python import installer
from fuzzfarm.harness.planning.project_python.interpreter import PROBE_LIMIT_S, probe
from fuzzfarm.harness.support import locks, python_layout
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.processes import python_children
from fuzzfarm.targets.support.removal import remove_tree
from fuzzfarm.targets.support.uv_program import uv

KEPT: Final = 8
"""The number of environments that a node keeps."""
FIX: Final = f"fix that, or name an environment of the nodes with `python` in [{TABLE}]"
_RECORD: Final = "made.json"
_DECLARATIONS: Final = re.compile(
    r"(pyproject|uv|poetry)\.toml|setup\.(py|cfg)|\.python-version|.*\.(lock|whl|in)"
    r"|.*(requirements|constraints).*\.txt|.*\.tar\.gz"
)
_INCLUDED: Final = re.compile(r"(?m)^\s*(?:-[rc]|--requirement|--constraint)[ =]*(\S+)")
_SITE_FOLDERS: Final = "import json, site; print(); print(json.dumps(site.getsitepackages()))"


def named_python(setting: str) -> str:
    """Return the interpreter that the setting `python` names. Raise FarmError if there is none."""
    if setting in ("", NODE_PYTHON):
        return sys.executable
    try:
        return probe(str(pathlib.Path(setting).expanduser())).executable
    except (FarmError, RuntimeError) as error:
        cause = str(error).partition(": ")[0]
        raise FarmError(f"{cause}: install it there, or correct `python` in [{TABLE}]") from error


def provide(manifest: Manifest, workspace: pathlib.Path) -> str | None:
    """Return the interpreter for a workspace, or None for the node's own.

    Raise FarmError if an installation fails. The installers write to stderr.
    """
    if not manifest.project:
        return named_python(manifest.python) if manifest.python else None
    found = python_layout.read(mirrored(workspace, manifest.project))
    own = python_layout.read(mirrored(workspace, manifest.root))
    variables = {**os.environ, "NO_COLOR": "1"}
    if manifest.project_version:
        for name in ("SETUPTOOLS_SCM_PRETEND_VERSION", "PDM_BUILD_SCM_VERSION"):
            variables.setdefault(name, manifest.project_version)
    prefix = workspace / "env"
    python = str(prefix / "bin" / "python")
    tools = shared_folder("installers")
    sets = (*installer.TEST_SETS, *manifest.sets)
    # The node has its own fuzzfarm, and the user's may have come from a folder that is not sent.
    commands = installer.Installer(
        found, prefix, python, tools, variables, FIX, print, sets, omitted=["fuzzfarm"]
    )
    if manifest.python:
        _extend(commands, own, named_python(manifest.python))
        return python
    base = _base_python(found, manifest.python_version)
    entry = shared_folder("environments") / _key(manifest, workspace, base)
    with entry.with_suffix(".lock").open("w") as lock:
        # Another worker of this machine may be building the same environment.
        locks.acquire(lock.fileno(), installer.LIMIT_S)
        if not _restore(entry, commands, workspace):
            commands.create(base, FIX)
            commands.install_project()
            if manifest.pins:
                commands.add(manifest.pins)
            _keep(entry, prefix, workspace)
    if own.is_package and own.root not in _local_packages(prefix, workspace):
        _add_path(prefix, own.source_folders)
    _trim(entry.parent)
    return python


def _extend(
    commands: installer.Installer, project: python_layout.ProjectLayout, python: str
) -> None:
    """Create an environment that has the project's sources first, and then another's packages."""
    commands.create(python, FIX)
    listed = python_children.run([python, "-I", "-c", _SITE_FOLDERS], PROBE_LIMIT_S)
    listed.check_returncode(python)
    others = json.loads(listed.stdout.splitlines()[-1])
    lines = [f"import site; site.addsitedir({folder!r})" for folder in others]
    _add_path(commands.prefix, (*project.source_folders, *lines))
    own = pathlib.Path(python).parent
    for script in own.iterdir() if (own.parent / "pyvenv.cfg").exists() else ():
        copy = commands.prefix / "bin" / script.name
        if not os.path.lexists(copy) and script.is_file():
            with script.open("rb") as file:
                is_script = file.read(2) == b"#!"
            if is_script:  # a server's command must import the workspace's code too
                _rewrite(script, copy, own.parent, commands.prefix)
            else:
                copy.symlink_to(script)


def _add_path(prefix: pathlib.Path, lines: tuple[str, ...]) -> None:
    site = next(prefix.glob("lib/*/site-packages"))
    (site / "_fuzzfarm_workspace.pth").write_text("".join(f"{it}\n" for it in lines), "utf-8")


def _base_python(project: python_layout.ProjectLayout, wanted: str) -> str:
    """Return the user's minor version of Python if the node has it, or else one that is allowed."""
    own = ".".join(map(str, sys.version_info[:3]))
    if own.startswith(f"{wanted}."):
        return os.path.realpath(sys.executable)
    found = uv(["python", "find", "--no-project", "--system", wanted], PROBE_LIMIT_S, folder="/")
    if found.returncode == 0:
        return found.stdout.strip()
    return os.path.realpath(sys.executable) if project.allowed_pythons().contains(own) else wanted


def _key(manifest: Manifest, workspace: pathlib.Path, python: str) -> str:
    """Return a digest of everything that determines the installed dependencies."""
    names = [name for name in manifest.files if _DECLARATIONS.fullmatch(name.rpartition("/")[2])]
    for name in names:  # the list grows by the files that requirement files include
        text = mirrored(workspace, name).read_text("latin-1") if name.endswith(".txt") else ""
        paths = (os.path.normpath(f"{name}/../{it}") for it in _INCLUDED.findall(text))
        names += [path for path in paths if path in manifest.files and path not in names]
    files = {name: manifest.files[name][1] for name in names}
    facts = json.dumps([files, manifest.sets, manifest.pins, python], sort_keys=True)
    return hashlib.sha256(facts.encode()).hexdigest()[:24]


def _local_packages(prefix: pathlib.Path, workspace: pathlib.Path) -> list[pathlib.Path]:
    """Return the workspace's folders from which packages were installed."""
    urls = (
        json.loads(file.read_bytes()).get("url", "")
        for file in prefix.glob("lib/*/site-packages/*.dist-info/direct_url.json")
    )
    paths = (pathlib.Path(urllib.parse.unquote(url.removeprefix("file://"))) for url in urls)
    return sorted(path for path in paths if path.is_relative_to(workspace) and path.is_dir())


def _keep(entry: pathlib.Path, prefix: pathlib.Path, workspace: pathlib.Path) -> None:
    remove_tree(entry)
    shutil.copytree(prefix, entry / "env", symlinks=True, copy_function=_link)
    record = {
        "prefix": str(prefix),
        "project": str(workspace / "files"),
        "packages": [*map(str, _local_packages(prefix, workspace))],
    }
    (entry / _RECORD).write_text(json.dumps(record), encoding="utf-8")


def _restore(entry: pathlib.Path, commands: installer.Installer, workspace: pathlib.Path) -> bool:
    """Copy a cached environment into the workspace. Return False if there is no usable one."""
    prefix = commands.prefix
    try:
        record = json.loads((entry / _RECORD).read_bytes())
        os.utime(entry)
        shutil.copytree(entry / "env", prefix, symlinks=True, copy_function=_link)
    except (OSError, ValueError):
        remove_tree(prefix)
        return False
    old = pathlib.Path(record["project"])
    packages = [workspace / "files" / os.path.relpath(it, old) for it in record["packages"]]
    if not (prefix / "bin" / "python").exists() or not all(it.is_dir() for it in packages):
        remove_tree(prefix)
        return False
    for script in (prefix / "bin").iterdir():
        if not script.is_symlink() and script.is_file():
            _rewrite(script, script, pathlib.Path(record["prefix"]), prefix)
    try:
        if packages:
            commands.add(["--no-deps", "--reinstall", *(f"--editable={it}" for it in packages)])
    except FarmError:  # the project's own installer may succeed, or else it reports the cause
        remove_tree(prefix)
        return False
    return True


def _rewrite(
    script: pathlib.Path, copy: pathlib.Path, old: pathlib.Path, new: pathlib.Path
) -> None:
    """Write a copy of a script that starts the interpreter of another environment."""
    data = script.read_bytes()
    if data.startswith(b"#!"):
        copy.unlink(missing_ok=True)  # it may be a hard link into the cache
        copy.write_bytes(data.replace(bytes(old), bytes(new)))
        copy.chmod(0o755)


def _link(source: str, destination: str) -> None:
    try:
        os.link(source, destination)
    except OSError:  # the cache is on another file system
        shutil.copy2(source, destination)


def _trim(folder: pathlib.Path) -> None:
    """Remove the least recently used environments. Running workspaces have their own copies."""
    with contextlib.suppress(FileNotFoundError):  # another worker trims too
        entries = sorted((it.stat().st_mtime, it) for it in folder.iterdir() if it.is_dir())
        for _, entry in entries[:-KEPT]:
            with entry.with_suffix(".lock").open("w") as lock:
                if locks.acquire(lock.fileno(), 0.0):
                    (entry / _RECORD).unlink(missing_ok=True)
                    remove_tree(entry)
