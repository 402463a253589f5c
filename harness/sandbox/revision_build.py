"""Runs one command of another revision's build, so that it cannot change the working tree.

The checkout has links to the working tree's installed packages, through which a command such as
`npm ci` would replace them. A shell command therefore gets copies. Where the kernel can, it also
makes the working tree read-only, and so are the user's Python environments, the programs on PATH
and those that the command names. That stops writes through absolute paths and any other link.
"""

from __future__ import annotations

import contextlib
import os
import pathlib
import re
import site
import subprocess
import sys
from typing import Final

from fuzzfarm.harness.sandbox import landlock, mounts
from fuzzfarm.harness.sandbox.policy import Rules, is_within
from fuzzfarm.targets.support import checkouts
from fuzzfarm.targets.support.platform import IS_LINUX, guardian

_CACHES: Final = (
    "CARGO_HOME", "CCACHE_DIR", "GOCACHE", "GOMODCACHE", "GOPATH", "HOME", "PIP_CACHE_DIR",
    "RUSTUP_HOME", "SCCACHE_DIR", "TMPDIR", "UV_CACHE_DIR", "XDG_CACHE_HOME", "YARN_CACHE_FOLDER",
    "NPM_CONFIG_CACHE", "npm_config_cache", "PNPM_HOME",
)  # fmt: skip
"""The variables for the folders of tools, which some CI services put inside the working tree."""
_CODE: Final = (".a", ".cjs", ".jar", ".js", ".mjs", ".py", ".so", ".wasm")
_POLL_S: Final = 0.1
_NOT_FOUND: Final = 127


def main(arguments: list[str]) -> int:
    """Run a build's command, and return its exit code. `home` is the build's state directory."""
    tree, checkout, use_kernel, home, *command = arguments
    parent = os.getppid()
    is_protected = bool(use_kernel) and _protect(tree, checkout, home, command)
    try:
        if command[0] == "sh" or not is_protected:
            checkouts.copy_dependencies(pathlib.Path(tree), pathlib.Path(checkout))
        if IS_LINUX:
            guardian.adopt_orphans()
        child = subprocess.Popen(command)
    except OSError as error:
        print(f"error: {error}", file=sys.stderr)
        return _NOT_FOUND if isinstance(error, FileNotFoundError) else 1
    try:
        while os.getppid() == parent:  # a command that is killed cannot end its build itself
            with contextlib.suppress(subprocess.TimeoutExpired):
                return child.wait(_POLL_S)
        return 1
    finally:
        child.kill()
        if IS_LINUX:  # a daemon would outlive the checkout that it works in
            guardian.end_descendants()


def _is_program(path: str) -> bool:
    """Return whether a path is a build's result, and not a log that every build may write."""
    is_code = os.access(path, os.X_OK) or path.endswith(_CODE)
    return is_code and os.path.isfile(path)  # noqa: PTH113 - never raises


def _of_user(command: list[str]) -> set[str]:
    """Return the paths outside the working tree where the change's build may have put results."""
    paths = [sys.prefix, site.getuserbase() + "/lib", *os.get_exec_path()]
    paths += (os.environ.get(name, "") for name in ("VIRTUAL_ENV", "CONDA_PREFIX", "GOBIN"))
    if command[0] == "sh":
        words = re.split(r"""[\s"'=;&|<>()]+""", os.path.expandvars(command[-1]))
        paths += filter(_is_program, map(os.path.expanduser, words))
    return {os.path.realpath(path) for path in paths if path.startswith("/")}


def _protect(tree: str, checkout: str, home: str, command: list[str]) -> bool:
    """Make the user's files read-only for this process and its descendants, if that is possible."""
    if not IS_LINUX:
        return False
    caches = [os.path.realpath(os.environ[name]) for name in _CACHES if os.environ.get(name)]
    protected = {tree}
    for path in _of_user(command) - {"/", *caches}:
        if os.access(path, os.W_OK) and not any(is_within(path, own) for own in (checkout, home)):
            protected.add(path)
    inside = [
        path
        for path in (checkout, home, *caches)
        if path != tree and any(is_within(path, each) for each in protected)
    ]
    for path in inside:
        with contextlib.suppress(OSError):  # the tool reports a folder that it cannot use
            pathlib.Path(path).mkdir(parents=True, exist_ok=True)
    rules = Rules(["/", *inside], protected)
    if mounts.protect_holes(rules):
        return True
    if landlock.abi() < landlock.MINIMUM_ABI:
        return False
    landlock.restrict(landlock.without_holes(rules))
    if is_within(tree, os.path.realpath(os.environ.get("TMPDIR") or "/tmp")):
        os.environ["TMPDIR"] = home  # nothing new can be created next to the working tree
    return True
