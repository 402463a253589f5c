"""Provides a suite's tests, and an environment with its library, pytest and Hypothesis."""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import pathlib
import shutil
import sys
import tarfile
import tempfile
from collections.abc import Iterator, Sequence
from typing import Final

import hypothesis

from fuzzfarm.harness.jobs import environments
from fuzzfarm.harness.support.home import write_atomic
from fuzzfarm.reports.bench import rivals
from fuzzfarm.reports.bench.choices.cases import Plant
from fuzzfarm.reports.bench.choices.race import change
from fuzzfarm.reports.bench.suites import mutations
from fuzzfarm.reports.bench.suites.cases import Suite
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.uv_program import uv

PYTHON: Final = f"{sys.version_info.major}.{sys.version_info.minor}"
_NEEDS: Final = (f"hypothesis=={hypothesis.__version__}", "pytest>=8.3,<10")
_FOR_HYPOFUZZ: Final = ("click>=7", "psutil>=3", "watchdog>=4")
"""The part of `hypothesis[fuzz]` that it needs without its dashboard."""
_PLUGINS: Final = pathlib.Path(__file__).with_name("plugins")


@dataclasses.dataclass(frozen=True, slots=True)
class Installed:
    """A suite that is ready to run."""

    suite: Suite
    sources: pathlib.Path
    """The folder in which the tools run."""
    environment: pathlib.Path
    tests: tuple[str, ...]
    """The paths or IDs that select the tests."""

    @property
    def python(self) -> str:
        """The environment's interpreter."""
        return str(self.environment / "bin" / "python")

    @property
    def site_packages(self) -> pathlib.Path:
        """The folder of the library."""
        return self.environment / "lib" / f"python{PYTHON}" / "site-packages"

    @contextlib.contextmanager
    def scratch(self) -> Iterator[pathlib.Path]:
        """Provide a folder for one run. Runs share only Hypothesis's costly tables of Unicode."""
        tables = self.environment.with_name(f"unicode-{hypothesis.__version__}")
        tables.mkdir(exist_ok=True)
        with tempfile.TemporaryDirectory(prefix="suites-") as folder:
            storage = pathlib.Path(folder, "hypothesis")
            shutil.copytree(tables, storage / "unicode_data", ignore=shutil.ignore_patterns(".*"))
            yield storage.parent
            for table in storage.glob("unicode_data/*/*.gz"):
                kept = tables / table.parent.name / table.name
                kept.parent.mkdir(exist_ok=True)
                _update(kept, table.read_bytes())

    def variables(self, scratch: pathlib.Path) -> dict[str, str]:
        """Return the environment variables of a run, whose example database is in `scratch`."""
        variables = rivals.surroundings(pathlib.Path(self.python)) | dict(self.suite.environ)
        # Otherwise every run would compile all of its imports again.
        variables.pop("PYTHONDONTWRITEBYTECODE", None)
        variables.pop("PYTHONPYCACHEPREFIX", None)
        return variables | {"HYPOTHESIS_STORAGE_DIRECTORY": str(scratch / "hypothesis")}


def digest(*parts: object) -> str:
    """Return a short name for values that have a stable `repr`."""
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:8]


def prepare(
    suite: Suite,
    folder: pathlib.Path,
    plant: Plant | None = None,
    faults: Sequence[mutations.Fault] = (),
) -> Installed:
    """Return a suite with these bugs injected into its library.

    The result is cached in `folder`. Raise MissingError if downloading or installing fails.
    """
    folder = folder.resolve()
    folder.mkdir(parents=True, exist_ok=True)
    # pytest searches parent folders for settings. This file keeps it out of an enclosing project.
    (folder / "pytest.ini").touch()
    sources = _sources(suite, folder) if suite.source is None else _project(suite, folder)
    library = None if suite.modules else suite.library
    wanted = (*([suite.package] if library else []), *suite.extras, *_NEEDS, *_FOR_HYPOFUZZ)

    def finish(site_packages: pathlib.Path) -> None:
        mutations.inject(faults, site_packages)
        if plant is not None:
            change(suite.package, plant, site_packages)

    environment = folder / f"suite-{suite.library}-{PYTHON}-{digest(wanted, plant, *faults)}"
    environments.keep(environment, environments.Recipe(wanted, wanted, library, finish), ())
    installed = Installed(suite, sources, environment, (suite.tests,))
    for plugin in _PLUGINS.glob("bench_*.py"):
        _update(installed.site_packages / plugin.name, plugin.read_bytes())
    return installed


def _project(suite: Suite, folder: pathlib.Path) -> pathlib.Path:
    """Return a project that has only the suite's file of tests and its modules."""
    project = folder / f"{suite.library}-{digest(suite.source, *suite.modules)}-sources"
    project.mkdir(exist_ok=True)
    for path, source in suite.modules:
        (project / path).parent.mkdir(exist_ok=True)
        _update(project / path, source)
    _update(project / suite.tests, suite.source or b"")
    _update(project / "pytest.ini", b"")
    _update(project / "pyproject.toml", b'[project]\nname = "properties"\nversion = "1"\n')
    return project


def _update(path: pathlib.Path, data: bytes) -> None:
    """Write a file unless it is unchanged, so that its compiled code stays valid."""
    if not path.exists() or path.read_bytes() != data:
        write_atomic(path, data)


def _sources(suite: Suite, folder: pathlib.Path) -> pathlib.Path:
    """Return the unpacked source distribution.

    Download it from pip's package index if necessary.
    """
    name, _, version = suite.package.partition("==")
    kept = folder / f"{name}-{version}-sources"
    if not kept.is_dir():
        with tempfile.TemporaryDirectory(prefix="sources-", dir=folder) as scratch:
            _download(suite.package, pathlib.Path(scratch))
            (archive,) = pathlib.Path(scratch).glob("*.tar.gz")
            with tarfile.open(archive) as packed:
                packed.extractall(scratch, filter="data")
            (unpacked,) = (path for path in pathlib.Path(scratch).iterdir() if path.is_dir())
            if suite.fix is not None:
                change(suite.package, suite.fix, unpacked)
            if not kept.is_dir():  # otherwise another command was faster
                unpacked.rename(kept)
    return kept


def _download(package: str, folder: pathlib.Path) -> None:
    command = ["run", "--quiet", "--no-project", "--with", "pip"]
    command += ["python", "-m", "pip", "download", "--quiet", "--no-deps", "--no-binary", ":all:"]
    done = uv([*command, "--dest", str(folder), package], environments.INSTALL_TIMEOUT_S)
    if done.returncode:
        lines = done.stderr.strip().splitlines()
        raise MissingError(
            f"cannot download the sources of {package}: {lines[-1] if lines else ''}"
        )
