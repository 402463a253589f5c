"""Release checks for your own project: packages, Windows launchers, dependencies and web apps."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import Subject, Suite, Target
from fuzzfarm.targets.toolkit.permissions import Exemption

ME: Final = "fuzzfarm.targets.release"
BUILDS: Final = Exemption(
    code="`release`",
    reason="It builds and installs your project.",
    write=(
        ".",
        "$FUZZ_FILES",
        # The download caches of uv, pip and the compilers of extension modules.
        "$UV_CACHE_DIR",
        "$UV_TOOL_DIR",
        "$UV_PYTHON_INSTALL_DIR",
        "$PIP_CACHE_DIR",
        "~/.local/share/uv",
        "$XDG_DATA_HOME/uv",
        "~/.npm",
        "~/go",
        "~/.ccache",
        "~/.cargo",
        "$CARGO_HOME",
        "$CARGO_TARGET_DIR",
        "~/.rustup",
        "$RUSTUP_HOME",
    ),
    network=True,
    system_folders=True,
)

TARGET = Target(
    subjects={
        "project": Subject(
            adapter=f"{ME}.project:project",
            summary="the project that contains the current directory",
        ),
    },
    checks={
        "build": Suite(
            check=f"{ME}.build:check",
            scenarios=("packages", "install", "contents", "tests"),
            summary="the packages build, install on each available Python version, and work",
            thresholds={
                "packages": "the sdist builds, and a wheel builds from the sdist",
                "install": "all dependencies install, and every command exits with code 0",
                "contents": "an SBOM of the installed distributions can be written",
                "tests": "the tests pass against the installed wheel, outside the checkout",
            },
            retries=0,
        ),
        "windows": Suite(
            check=f"{ME}.windows:check",
            scenarios=("launchers",),
            summary="a Windows launcher builds for each console script and Python version",
            thresholds={"launchers": "each is a PE32+ file for x86-64 with the script appended"},
            retries=0,
        ),
        "audit": Suite(
            check=f"{ME}.audit:check",
            scenarios=("licences", "sources", "outdated", "vulnerabilities"),
            summary="audits your dependencies for vulnerabilities, licences, origins and updates",
            thresholds={
                "vulnerabilities": "no dependency has a known vulnerability",
                "licences": "every dependency has an allowed licence",
                "sources": "every dependency comes from the index, and none is banned",
                "outdated": "outdated dependencies are listed but do not fail the check",
            },
            retries=0,
        ),
        "apps": Suite(
            check=f"{ME}.apps.check:check",
            scenarios=f"{ME}.apps.settings:names",
            summary="your web applications start, serve the expected pages and log no errors",
            # It runs the user's own commands and a browser, and gives them no fuzzed input.
            permissions=Exemption(
                code="`release:apps`",
                reason="It runs your own commands and a browser.",
                write=("/",),
                network=True,
            ),
        ),
    },
    permissions=BUILDS,
)
