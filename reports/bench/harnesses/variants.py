"""The farms that one benchmark compares: this one, others, and this one without some strategies."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import re
import sys
from collections.abc import Sequence
from typing import Final

from fuzzfarm.reports.bench.harnesses.results import FARM
from fuzzfarm.targets.support.errors import FarmError

WITHOUT: Final = "FUZZ_WITHOUT"
"""The environment variable that names the search strategies which a worker leaves out."""


@dataclasses.dataclass(frozen=True, slots=True)
class Variant:
    """A farm to measure, and the name under which its results are saved."""

    name: str = FARM
    python: str = sys.executable
    checkout: str = ""
    """The folder from which fuzzfarm is imported, or empty for that of the interpreter."""
    without: str = ""

    def variables(self) -> dict[str, str]:
        """Return the environment variables that select this farm."""
        found = {name: value for name, value in os.environ.items() if name != WITHOUT}
        if self.without:
            found[WITHOUT] = self.without
        if self.checkout or self.python != sys.executable:
            # A farm on the caller's PYTHONPATH would take the place of the wanted one.
            paths = found.get("PYTHONPATH", "").split(os.pathsep)
            others = [path for path in paths if not _is_checkout(pathlib.Path(path))]
            found["PYTHONPATH"] = os.pathsep.join(filter(None, (self.checkout, *others)))
        # `fuzz run` would move to an activated environment, and test the packages there.
        for name in ("VIRTUAL_ENV", "CONDA_PREFIX"):
            found.pop(name, None)
        return found


def chosen(farms: Sequence[pathlib.Path], withouts: Sequence[str]) -> list[Variant]:
    """Return this farm, and a variant for each value of `--farm` and `--without`."""
    return list(dict.fromkeys([Variant(), *map(_other, farms), *map(_reduced, withouts)]))


def _other(path: pathlib.Path) -> Variant:
    folder = path.resolve()
    if _is_checkout(folder):
        return Variant(str(folder), checkout=str(folder))
    if (folder / "pyvenv.cfg").is_file() and (folder / "bin" / "python").exists():
        return Variant(str(folder), python=str(folder / "bin" / "python"))
    raise FarmError(
        f"--farm {path} is no checkout of fuzzfarm and no virtual environment: name one of those"
    )


def _reduced(names: str) -> Variant:
    if not re.fullmatch(r"\w[\w -]*(,\w[\w -]*)*", names):
        raise FarmError(f"--without {names!r} is no list of names: separate the names by commas")
    without = ",".join(sorted(set(names.split(","))))
    return Variant(f"{FARM}-without-{without}", without=without)


def _is_checkout(folder: pathlib.Path) -> bool:
    return (folder / "fuzzfarm" / "__init__.py").is_file()
