"""Gives a revision the vendored packages and the local settings of Go and Cargo.

Both toolchains fetch the versions that the revision's own files name. They only must not find
the working tree's versions first.
"""

from __future__ import annotations

import os
import pathlib
import re
import shutil
from typing import Final

from fuzzfarm.harness.jobs.dependencies.revision import (
    DependencyError,
    Revision,
    attempt,
    content_of,
    is_done,
)
from fuzzfarm.targets.support import checkouts, git

_RECORD: Final = ".fuzzfarm-vendor"
_VENDOR: Final = "vendor"
_VENDORING: Final = {
    "go.work": ("go", "work", "vendor"),
    "go.mod": ("go", "mod", "vendor"),
    "Cargo.lock": ("cargo", "vendor"),
    "Cargo.toml": ("cargo", "vendor"),
    "composer.lock": (),
    "Gemfile.lock": (),
}
"""The files that decide the content of `vendor`, and the command that fills it, if there is one."""
_LOCAL_FILES: Final = ("go.work", "go.work.sum", "Cargo.lock")
"""The files that projects often keep out of Git, although they select versions."""
_WITH_PATHS: Final = ("go.mod", "go.work", "Cargo.toml", ".cargo/config.toml")
_LOCAL_MODULE: Final = re.compile(rb'=>\s*"?[./]')


def provide(revision: Revision) -> None:
    """Prepare each module and crate of a revision. Raise BuildError if one cannot be vendored."""
    if is_done(record := revision.checkout / _RECORD):
        return
    with attempt(record):
        folders = revision.folders()
        for folder in folders:
            _copy_local_files(revision, folder)
            _redirect_paths(revision, folder)
        for folder in folders:
            if revision.project.is_relative_to(folder) or folder.is_relative_to(revision.project):
                _vendor(revision, folder)


def variables(revision: Revision) -> dict[str, str]:
    """Return the environment variables that would otherwise select the working tree's modules."""
    workspace = pathlib.Path(os.environ.get("GOWORK", ""))
    if not workspace.is_relative_to(revision.tree):
        return {}
    return {"GOWORK": str(revision.checkout / workspace.relative_to(revision.tree))}


def _copy_local_files(revision: Revision, folder: pathlib.Path) -> None:
    today = revision.today(folder)
    for name in _LOCAL_FILES:
        is_missing = (today / name).is_file() and not (folder / name).exists()
        if is_missing and not git.output_or_empty(today, "ls-files", name):
            shutil.copyfile(today / name, folder / name)


def _redirect_paths(revision: Revision, folder: pathlib.Path) -> None:
    """Make the absolute paths of local dependencies lead into the checkout."""
    into_tree = re.compile(rb"""(?<=[\s"'])%b(?=[/\s"'])""" % re.escape(bytes(revision.tree)))
    for file in (folder / name for name in _WITH_PATHS):
        text = content_of(file)
        is_redirected = bytes(revision.checkout) in text  # the checkout may lie in the tree
        if into_tree.search(text) and not is_redirected and not file.is_symlink():
            file.write_bytes(into_tree.sub(lambda _: bytes(revision.checkout), text))


def _vendor(revision: Revision, folder: pathlib.Path) -> None:
    """Give a folder the `vendor` that only the working tree has, or make the revision's own."""
    own = folder / _VENDOR
    source = revision.today(own)
    if not source.is_dir() or git.output_or_empty(folder, "ls-files", _VENDOR):
        return
    checkouts.remove(own)
    if git.output_or_empty(source.parent, "ls-files", _VENDOR):
        return  # a later commit has added it, so this revision did without
    files = [folder / name for name in _VENDORING if (folder / name).is_file()]
    # Go copies local modules, too, which the change may have edited.
    has_local = any(
        file.name == "go.work" or _LOCAL_MODULE.search(content_of(file)) for file in files
    )
    if not has_local and not any(map(revision.differs, files)):
        own.symlink_to(source)
    elif command := _VENDORING[files[0].name]:
        revision.run(command, files[0])
    else:
        name = revision.name_of(files[0])
        raise DependencyError(f"{name} differs, and fuzzfarm cannot install its packages")
