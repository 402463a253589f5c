"""Small projects for the tests of instrumentation: a package `toy`, and a target or a suite."""

from __future__ import annotations

import os
import pathlib
import subprocess
import sys
import textwrap
from collections.abc import Mapping

from fuzzfarm.harness.tests.farm import LIMIT_S, ROOT, Farm

TARGET = """
{imports}
from fuzzfarm.targets.toolkit.kinds import Fuzz, Subject, Target

TARGET = Target(
    subjects={{"it": Subject("own.toy:adapter", "a toy", instrument={instrument!r})}},
    checks={{"read": Fuzz("own.toy:check", "any input is read", timeout_s={timeout_s})}},
)

def adapter():
    import toy
    return toy.read

def check(data, subject):
    subject(data)
"""


def write(folder: pathlib.Path, files: Mapping[str, str]) -> Farm:
    """Write a project below `folder`, and return a farm with a new home that runs in it."""
    for name, text in files.items():
        path = folder / "project" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(textwrap.dedent(text), encoding="utf-8")
    return Farm(folder / "home", folder / "project")


def target(
    instrument: tuple[str, ...] = ("toy",), imports: str = "", timeout_s: float = 5
) -> dict[str, str]:
    """Return the files of the target `toy`, whose check calls `toy.read`."""
    return {
        "pyproject.toml": '[tool.fuzzfarm]\ntargets = ["own"]\n',
        "own/__init__.py": "",
        "own/toy/__init__.py": TARGET.format(
            imports=imports, instrument=instrument, timeout_s=timeout_s
        ),
    }


def left_out(farm: Farm) -> dict[str, str]:
    """Return the reason for each name that the last run reported, which must be reported once."""
    pairs = [(name, event["reason"]) for event in farm.said("LeftOut") for name in event["names"]]
    assert len(pairs) == len(dict(pairs)), pairs
    return dict(pairs)


def titles(farm: Farm) -> list[str]:
    """Return the titles of the crashes that the last run found."""
    # The first event for a Hypothesis test leaves out the message, which is not shrunk yet.
    events = (*farm.said("CrashFound"), *farm.said("CrashTold"))
    return sorted({*{event["crash"]: event["title"] for event in events}.values()})


def python(script: str, folder: pathlib.Path) -> str:
    """Run a script that can import the farm and the modules in `folder`, and return its output."""
    done = subprocess.run(
        [sys.executable, "-P", "-c", textwrap.dedent(script)],
        env={**os.environ, "PYTHONPATH": os.pathsep.join(map(str, (ROOT, folder)))},
        capture_output=True,
        text=True,
        timeout=LIMIT_S,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout
