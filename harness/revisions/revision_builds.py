"""Keeps the builds of other revisions away from the working tree.

The gate, `fuzz diff` and `triage bisect` all prepare their checkouts here.
"""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import sys
from collections.abc import Iterator, Mapping

from fuzzfarm.harness.jobs import permissions
from fuzzfarm.harness.sandbox import revision_build
from fuzzfarm.harness.support import early_start
from fuzzfarm.targets.support.checkouts import link_dependencies
from fuzzfarm.targets.toolkit.binaries import builds

_MAIN = (
    f"import sys; sys.path.insert(0, sys.argv[1]); from {revision_build.__name__} import main; "
    "sys.exit(main(sys.argv[2:]))"
)


@contextlib.contextmanager
def entered(root: pathlib.Path, checkout: pathlib.Path) -> Iterator[None]:
    """Give a checkout the installed packages of the project `root`, and confine its builds."""
    link_dependencies(root, checkout)
    with environment(variables(root, checkout)):
        yield


def variables(root: pathlib.Path, checkout: pathlib.Path) -> dict[str, str]:
    """Return the environment variables with which a process confines each of its builds."""
    tree = next((folder for folder in (root, *root.parents) if (folder / ".git").exists()), root)
    folders = (str(folder.resolve()) for folder in (tree, checkout))
    use_kernel = "yes" if permissions.mode() == permissions.ON else ""
    # Without -I, a module of the revision on PYTHONPATH could hide one of ours.
    python = (sys.executable, "-I", "-B", "-c", _MAIN, early_start.ROOT)
    return {builds.WRAPPER: json.dumps([*python, *folders, use_kernel])}


@contextlib.contextmanager
def environment(changed: Mapping[str, str]) -> Iterator[None]:
    """Set environment variables for the duration of a block."""
    before = {name: os.environ[name] for name in changed if name in os.environ}
    os.environ.update(changed)
    try:
        yield
    finally:
        for name in changed:
            del os.environ[name]
        os.environ.update(before)
