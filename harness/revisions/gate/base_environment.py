"""The environment in which a command of fuzzfarm runs the base's own code."""

from __future__ import annotations

import contextlib
import os
import pathlib
import sys

from fuzzfarm.harness.changes.checkout import Checkout
from fuzzfarm.harness.failures.ownership import INSTALLED_FILE
from fuzzfarm.harness.jobs import strays
from fuzzfarm.harness.jobs.dependencies.revision import confinement
from fuzzfarm.harness.support import early_start
from fuzzfarm.targets.discovery.registry import FARM
from fuzzfarm.targets.support.user_code import project_root


def variables(checkout: Checkout) -> dict[str, str]:
    """Return the environment in which a copy of the base hides installations of the change."""
    strays.expect()
    found = early_start.variables(sys.executable)
    farm = early_start.ROOT
    others = [folder for folder in found["PYTHONPATH"].split(os.pathsep) if folder != farm]
    if INSTALLED_FILE.search(f"{farm}/"):
        # fuzzfarm's folder always comes first, and the project may be installed in it as well.
        farm = str(checkout.folder.parent.with_name("farm"))
        with contextlib.suppress(FileExistsError):
            pathlib.Path(farm).mkdir()
            pathlib.Path(farm, FARM).symlink_to(pathlib.Path(early_start.ROOT, FARM))
    own = checkout.import_path()
    found |= confinement(project_root(), checkout.project)
    return found | {"PYTHONPATH": os.pathsep.join((farm, *own, *others))}
