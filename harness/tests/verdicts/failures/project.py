"""A project with a harness, whose seeds reach a bug of each form."""

from __future__ import annotations

import dataclasses
import enum
import pathlib

HARNESS = "fuzz_lab.py"


class Bug(enum.Enum):
    """The forms of a failure. The value is a part of the crash's title."""

    ERROR = "KeyError"
    HANG = "hang"
    RARE = "IndexError"


class Harness(enum.Enum):
    """The body of the harness."""

    STRICT = "lab.read(data)"
    SWALLOWING = "try:\n        lab.read(data)\n    except Exception:\n        pass"
    SKIPPING = "lab.read(data[:3])"


@dataclasses.dataclass(frozen=True)
class Version:
    bugs: frozenset[Bug] = frozenset()
    harness: Harness = Harness.STRICT

    @property
    def reachable(self) -> frozenset[Bug]:
        """The bugs that fail the harness."""
        if self.harness is Harness.SKIPPING:
            return frozenset()
        return self.bugs & {Bug.HANG} if self.harness is Harness.SWALLOWING else self.bugs


_FUNCTIONS = {
    Bug.ERROR: "def error():\n    return {}['bug']\n",
    Bug.HANG: "def hang():\n    while True:\n        pass\n",
    Bug.RARE: "def rare():\n    return ([1] * 7)[secrets.randbelow(8)]\n",
}
_READ = """import secrets


{functions}

def read(data):
    for function in (error, hang, rare):
        if data == function.__name__.encode():
            function()
"""
_HARNESS = """import sys

import atheris

with atheris.instrument_imports():
    import lab


def test(data):
    {body}


atheris.Setup(sys.argv, test)
atheris.Fuzz()
"""


def create(folder: pathlib.Path) -> None:
    """Write the files that no step edits."""
    # The gate would also call the package, which would hide a wrong verdict on the harness.
    settings = '[project]\nname = "lab"\nversion = "1"\n\n[tool.fuzzfarm]\nignore = ["lab"]\n'
    (folder / "pyproject.toml").write_text(settings)
    (folder / "fuzz_lab.options").write_text("[libfuzzer]\ntimeout = 1\n")
    seeds = folder / "fuzz_lab_seed_corpus"
    seeds.mkdir()
    for bug in Bug:
        (seeds / bug.name).write_text(bug.name.lower())


def write(version: Version, folder: pathlib.Path) -> None:
    """Write the code and the harness."""
    functions = (
        source if bug in version.bugs else f"def {bug.name.lower()}():\n    pass\n"
        for bug, source in _FUNCTIONS.items()
    )
    (folder / "lab.py").write_text(_READ.format(functions="\n\n".join(functions)))
    (folder / HARNESS).write_text(_HARNESS.format(body=version.harness.value))
