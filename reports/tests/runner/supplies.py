"""Downloads the packages that jobs install offline, and keeps them between test runs."""

from __future__ import annotations

import dataclasses
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys
import tomllib

from fuzzfarm.harness.support import locks

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]
LOCK = ROOT / "requirements.lock"
NODE_PACKAGES = HERE / "actions" / "package.json"
BUILD_BACKENDS = ("hatchling", "editables", "setuptools", "wheel")
LIMIT_S = 900


@dataclasses.dataclass(frozen=True, slots=True)
class Supplies:
    """A folder with everything that a job would download."""

    folder: pathlib.Path

    @property
    def wheels(self) -> pathlib.Path:
        return self.folder / "wheels"

    @property
    def node_modules(self) -> pathlib.Path:
        return self.folder / "node_modules"

    @property
    def uv(self) -> pathlib.Path:
        return self.folder / "tools" / "bin" / "uv"

    @property
    def uv_cache(self) -> pathlib.Path:
        return self.folder / "uv-cache"


def prepared() -> Supplies:
    """Return the supplies for the current dependencies, and download them if they are missing."""
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))
    core = settings["tool"]["hatch"]["metadata"]["hooks"]["custom"]["dependencies"]
    extras = settings["project"]["optional-dependencies"]
    wanted = [*core, *BUILD_BACKENDS]
    for requirements in extras.values():
        wanted += [line for line in requirements if not line.startswith("fuzzfarm[")]

    digest = hashlib.sha256(repr((sys.version, wanted)).encode())
    for file in (LOCK, NODE_PACKAGES, pathlib.Path(__file__)):
        digest.update(file.read_bytes())
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
    supplies = Supplies(cache.resolve() / "fuzzfarm-tests" / digest.hexdigest()[:16])
    supplies.folder.parent.mkdir(parents=True, exist_ok=True)
    complete = supplies.folder / "complete"
    with supplies.folder.with_suffix(".lock").open("w") as lock:
        assert locks.acquire(lock.fileno(), LIMIT_S), f"another process holds {lock.name}"
        if not complete.exists():
            shutil.rmtree(supplies.folder, ignore_errors=True)
            supplies.folder.mkdir()
            _download(supplies, wanted)
            _fill_uv_cache(supplies, [*core, *BUILD_BACKENDS, *extras["triage"]])
            complete.touch()
    return supplies


def _download(supplies: Supplies, requirements: list[str]) -> None:
    shutil.copy(NODE_PACKAGES, supplies.folder)
    _run(supplies, "npm", "install", "--ignore-scripts", "--no-audit", "--no-fund")
    # With hashes in the constraints, pip would require them of the build backends too.
    lines = LOCK.read_text("utf-8").splitlines()
    pins = [line.removesuffix("\\") for line in lines if line[:1].isalnum()]
    (supplies.folder / "pins.txt").write_text("\n".join(pins), "utf-8")
    uv = (sys.executable, "-m", "uv")
    _run(supplies, *uv, "venv", "--no-project", "--python", sys.executable, "tools")
    _run(supplies, *uv, "pip", "install", "--python", "tools", "-c", "pins.txt", "pip", "uv")
    download = ("tools/bin/pip", "download", "--quiet", "--dest", supplies.wheels)
    _run(supplies, *download, "-c", "pins.txt", *requirements)


def _fill_uv_cache(supplies: Supplies, requirements: list[str]) -> None:
    """Unpack and compile the packages that every job installs.

    uv links the bytecode into each environment. PYTHONPYCACHEPREFIX would not help, because act
    gives each job a random folder.
    """
    install = (supplies.uv, "pip", "install", "--python", "tools", "--target", "unpacked")
    offline = ("--no-index", "--find-links", supplies.wheels, "--cache-dir", supplies.uv_cache)
    _run(supplies, *install, *offline, "--quiet", "-c", LOCK, *requirements)
    shutil.rmtree(supplies.folder / "unpacked")
    skipped = ("-x", r"\.data/scripts/")  # uv rejects a wheel with a folder among its scripts
    _run(supplies, sys.executable, "-I", "-m", "compileall", "-q", *skipped, supplies.uv_cache)


def _run(supplies: Supplies, *command: str | pathlib.Path) -> None:
    subprocess.run(command, cwd=supplies.folder, check=True, timeout=LIMIT_S)
