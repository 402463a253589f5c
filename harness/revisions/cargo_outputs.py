"""Lends the dependencies that Cargo has compiled for the working tree to another revision.

The two never share a target folder. Cargo names the results for a workspace's members alike in all
checkouts, and decides by modification times whether they are fresh, so either version could get
the other's code. The revision has folders of its own, which begin without the repository's crates.
"""

from __future__ import annotations

import contextlib
import functools
import os
import pathlib
import re
import shutil
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.support.home import DEFAULT
from fuzzfarm.targets.frontends.libfuzzer import cargo_toolchain
from fuzzfarm.targets.frontends.libfuzzer.cargo_folders import MANIFEST
from fuzzfarm.targets.support import foreign_folders, git
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.foreign_folders import Foreign
from fuzzfarm.targets.support.project import content_of

FINGERPRINTS: Final = ".fingerprint"
"""The folder that marks the results of one profile. It has `PACKAGE-HASH` for each build step."""
_SETTINGS: Final = {
    "target-dir": ("CARGO_TARGET_DIR", "CARGO_BUILD_TARGET_DIR"),
    "build-dir": ("CARGO_BUILD_BUILD_DIR",),
}
"""The keys of Cargo's table `build` that move its results, and the variables that override them."""
_TAG: Final = "CACHEDIR.TAG"
_HASH: Final = re.compile(r"-([0-9a-f]{16})(?:\.\w+)?$")
_LIBRARIES: Final = (".rlib", ".rmeta", ".so", ".dylib")


@functools.cache  # it is first called for `variables`, whose values then hide the user's
def _shared_folders(tree: pathlib.Path) -> dict[str, pathlib.Path]:
    """Return the folders that the user's settings give to every checkout, by their variables."""
    found: dict[str, pathlib.Path] = {}
    for manifest in _manifests(tree):
        for key, variables in _SETTINGS.items():
            if value := next(filter(None, map(os.environ.get, variables)), None):
                folder = pathlib.Path(os.path.normpath(manifest.parent / value))
                is_shared = value.startswith(("/", ".."))
            else:
                folder = cargo_toolchain.configured_folder(manifest.parent, key) or tree
                is_shared = not folder.is_relative_to(tree)
            if is_shared:
                found.setdefault(variables[0], folder)
    return found


def variables(tree: pathlib.Path, checkout: pathlib.Path) -> dict[str, str]:
    """Return the environment variables that keep a revision out of the shared folders."""
    shared = _shared_folders(tree).items()
    return {name: str(_counterpart(folder, tree, checkout)) for name, folder in shared}


def lend(tree: pathlib.Path, checkout: pathlib.Path) -> None:
    """Give a revision the compiled dependencies in the working tree and in the shared folders."""
    manifests = _manifests(checkout)
    if not manifests:
        return
    own = set()
    for manifest in (*manifests, *_manifests(tree)):
        with contextlib.suppress(FarmError, LookupError, TypeError):  # such as a bare workspace
            own.add(content_of(manifest)["package"]["name"])
    for top in (tree, *_shared_folders(tree).values()):
        for profile in _profiles(top):
            copy = _counterpart(top, tree, checkout) / profile.relative_to(top)
            if copy.resolve().is_relative_to(checkout.resolve()):
                with contextlib.suppress(OSError):  # Cargo compiles whatever is missing
                    _lend_profile(profile, copy, own)


def _manifests(top: pathlib.Path) -> list[pathlib.Path]:
    options = ("-z", "--cached", "--others", "--exclude-standard", f":(glob)**/{MANIFEST}")
    names = git.output_or_empty(top, "ls-files", *options).split("\0")[:-1]
    return [top / name for name in sorted(names, key=len)]


def _counterpart(folder: pathlib.Path, tree: pathlib.Path, checkout: pathlib.Path) -> pathlib.Path:
    return checkout / (folder.relative_to(tree) if folder.is_relative_to(tree) else "target")


def _profiles(top: pathlib.Path) -> Iterator[pathlib.Path]:
    """Yield the folders like `target/debug`, wherever a build command has put them."""
    for folder, below, _ in foreign_folders.walk(top, Foreign.INSTALLED | Foreign.VENDORED):
        if FINGERPRINTS in below:
            yield folder
        if FINGERPRINTS in below or (folder != top and (folder / ".git").exists()):
            below.clear()
        below[:] = set(below) - {".git", DEFAULT}
        if "target" in below and (folder / "target").is_symlink():
            yield from _profiles(folder / "target")


def _lend_profile(profile: pathlib.Path, copy: pathlib.Path, own: set[str]) -> None:
    """Add the results for all packages apart from those in `own`, unless the copy has them."""
    steps = {
        step.name.rpartition("-")[2]: step.name
        for step in (profile / FINGERPRINTS).iterdir()
        if step.name.rpartition("-")[0] not in own
        and not (copy / FINGERPRINTS / step.name).exists()
    }
    for name in ("deps", FINGERPRINTS):
        (copy / name).mkdir(parents=True, exist_ok=True)
    if (profile.parent / _TAG).is_file():  # Cargo marks only a folder that it creates
        shutil.copyfile(profile.parent / _TAG, copy.parent / _TAG)
    for file in (profile / "deps").iterdir():
        if (found := _HASH.search(file.name)) and found[1] in steps:
            _lend_file(file, copy / "deps" / file.name)
    for step in steps.values():
        script, lent = profile / "build" / step, copy / "build" / step
        if (script / "out").is_dir():  # a build script that runs again writes to these files
            shutil.copytree(script, lent, symlinks=True)
        elif script.is_dir():
            shutil.copytree(script, lent, copy_function=_lend_file)
        # This comes last, because it declares the other files complete.
        shutil.copytree(profile / FINGERPRINTS / step, copy / FINGERPRINTS / step)


def _lend_file(file: str | pathlib.Path, copy: str | pathlib.Path) -> None:
    """Link a library or a program, which rustc replaces and never writes to. Copy other files."""
    if str(file).endswith(_LIBRARIES) or os.access(file, os.X_OK):
        pathlib.Path(copy).symlink_to(file)
    else:
        shutil.copy2(file, copy)
