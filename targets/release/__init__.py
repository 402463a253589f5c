"""Release checks for your own project: packages, Windows launchers, dependencies and web apps."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import Subject, Suite, Target
from fuzzfarm.targets.toolkit.permissions import Permissions

ME: Final = "fuzzfarm.targets.release"
BUILDS: Final = Permissions(
    write=(
        *(".", "$FUZZ_FILES"),
        # The download caches of uv, pip and the compilers of extension modules.
        *("$UV_CACHE_DIR", "$UV_TOOL_DIR", "$UV_PYTHON_INSTALL_DIR", "$PIP_CACHE_DIR"),
        *("~/.local/share/uv", "$XDG_DATA_HOME/uv", "~/.npm", "~/go", "~/.ccache"),
        *("~/.cargo", "$CARGO_HOME", "$CARGO_TARGET_DIR", "~/.rustup", "$RUSTUP_HOME"),
    ),
    network=True,
    system_folders=True,
)

TARGET = Target(
    subjects={
        "project": Subject(
            adapter=f"{ME}.project:project",
            summary="the project that you are in",
        ),
    },
    checks={
        "build": Suite(
            check=f"{ME}.build:check",
            scenarios=("packages", "install", "contents", "tests"),
            summary="packages can be built, installed by each Python here, and work",
            thresholds={
                "packages": "a source archive, and a wheel made from it",
                "install": "nothing is missing, every command ends with 0",
                "contents": "a list of all that is installed with it",
                "tests": "all pass beside the wheel, not the checkout",
            },
            retries=0,
        ),
        "windows": Suite(
            check=f"{ME}.windows:check",
            scenarios=("launchers",),
            summary="a console program for Windows for each Python version, made here",
            thresholds={"launchers": "PE32+ for x86-64, with the program behind it"},
            retries=0,
        ),
        "audit": Suite(
            check=f"{ME}.audit:check",
            scenarios=("licences", "sources", "outdated", "vulnerabilities"),
            summary="what your users install beside it: known holes, licences, origins, age",
            thresholds={
                "vulnerabilities": "none that is known",
                "licences": "all among those allowed",
                "sources": "all from the index, none banned",
                "outdated": "only told",
            },
            retries=0,
        ),
        "apps": Suite(
            check=f"{ME}.apps.check:check",
            scenarios=f"{ME}.apps.settings:names",
            summary="your web applications start, their pages are right, and their logs are clean",
            # It runs the user's own commands and a browser, and gives them no fuzzed input.
            permissions=Permissions(write=("/",), network=True),
        ),
    },
    permissions=BUILDS,
)
