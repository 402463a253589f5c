"""Canary files for a folder that the user's server serves, and the command that plants them.

`python -m fuzzfarm.targets.path.inputs.canaries ROOT` plants them, and `--remove` removes them.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import pathlib
from collections.abc import Iterator

from fuzzfarm.targets.path.inputs.site import (
    CONTROL,
    CONTROL_TEXT,
    MARKERS,
    SIBLING,
    WITNESS,
    WITNESS_TEXT,
)


def files(root: pathlib.Path) -> dict[pathlib.Path, bytes]:
    """Return the control file inside `root` and the canaries around it, with their contents."""
    return {
        root / CONTROL: CONTROL_TEXT,
        root.parent / WITNESS: WITNESS_TEXT,
        **_secrets(root),
    }


def are_planted(root: pathlib.Path) -> bool:
    """Return whether a file that the grammar requests lies in or below the parent of `root`."""
    return any(_holds(path, content) for path, content in _secrets(root).items())


def plant(root: pathlib.Path) -> Iterator[str]:
    """Create the missing files, and yield a line about each. Existing files stay unchanged."""
    for path, content in files(root).items():
        try:
            if not os.path.lexists(path.parent):
                path.parent.mkdir()
                path.parent.chmod(0o755)
            with path.open("xb") as file:
                file.write(content)
                os.fchmod(file.fileno(), 0o644)  # the server may run as another user
            yield f"planted {path}"
        except (FileExistsError, NotADirectoryError):
            yield f"found {path}" if _holds(path, content) else f"skipped {path}: the name is taken"


def remove(root: pathlib.Path) -> Iterator[str]:
    """Remove the files that still have their planted content, and yield a line about each."""
    for path, content in files(root).items():
        if _holds(path, content):
            path.unlink()
            yield f"removed {path}"
            if path.parent not in (root, root.parent):
                with contextlib.suppress(OSError):  # the folder has other files
                    path.parent.rmdir()


def _secrets(root: pathlib.Path) -> dict[pathlib.Path, bytes]:
    names = ("secret.txt", "secret/secret.txt", f"{SIBLING}/secret.txt")
    sibling = f"{root.name}_private"
    return {root.parent / name.replace(SIBLING, sibling): MARKERS[name] * 40 for name in names}


def _holds(path: pathlib.Path, content: bytes) -> bool:
    try:
        return path.is_file() and path.stat().st_size < 4096 and path.read_bytes() == content
    except OSError:
        return False


def main() -> None:
    """Plant or remove the canaries of the folder on the command line."""
    parser = argparse.ArgumentParser(
        prog="python -m fuzzfarm.targets.path.inputs.canaries",
        description="Plant the files that `fuzz run path` looks for. No file is overwritten.",
    )
    parser.add_argument("root", type=pathlib.Path, help="the folder that your server serves")
    parser.add_argument("--remove", action="store_true", help="remove the planted files")
    given = parser.parse_args()
    root = given.root.resolve()
    if not root.is_dir() or root == root.parent:
        parser.exit(2, f"{root} is not a folder with a parent: name the folder that is served\n")
    try:
        for line in remove(root) if given.remove else plant(root):
            print(line)
    except OSError as error:
        parser.exit(3, f"cannot change {error.filename}: {error.strerror}; run this as its owner\n")
    if not given.remove and not are_planted(root):
        parser.exit(3, "the names of all canaries are taken: serve a copy of the folder\n")


if __name__ == "__main__":
    main()
