"""The Python packages that the working tree runs with."""

from __future__ import annotations

import contextlib
import importlib.metadata
import importlib.util
import pathlib
import re
import shutil
import sys
from collections.abc import Collection, Iterable, Iterator
from typing import Final

from packaging.utils import canonicalize_name

from fuzzfarm.harness.jobs.dependencies import python_files

_INSTALLER: Final = "fuzzfarm"
_PLUGINS: Final = frozenset(("pytest11", "hypothesis"))
"""The groups of entry points that a test's process loads."""
_MODULE: Final = re.compile(r"(?m)^(\w+)(?:/__init__)?(?:\.py|(?:\.[\w-]+)?\.so),")


class Installed:
    """The distributions in some folders. The first of each name counts, as for an import."""

    def __init__(self, folders: Iterable[object]) -> None:
        self.folders = [*map(str, folders)]
        self._found: dict[str, importlib.metadata.Distribution] = {}
        for distribution in importlib.metadata.distributions(path=self.folders):
            if name := distribution.name:
                self._found.setdefault(canonicalize_name(name), distribution)
        self.versions = {name: each.version for name, each in self._found.items()}

    @classmethod
    def of_project(cls, project: pathlib.Path) -> Installed:
        """Return this environment's packages, and those of the project's, which a server uses."""
        return cls([*sys.path, *project.glob("*venv/lib/*/site-packages")])

    def local(self) -> set[str]:
        """Return the packages that were installed from a folder, and so are a revision's code."""
        origins = {name: each.read_text("direct_url.json") for name, each in self._found.items()}
        return {name for name, origin in origins.items() if '"dir_info"' in (origin or "")}

    def plugins(self) -> set[str]:
        """Return the packages that pytest or Hypothesis loads by itself."""
        return {name for name, each in self._found.items() if each.entry_points.groups & _PLUGINS}

    def needed_by(self, words: Collection[str]) -> set[str]:
        """Return the packages that some words name, and all they need. A word may name an extra."""
        found = []
        for name in self._found.keys() & words:
            provided = self._found[name].metadata.get_all("Provides-Extra") or ()
            extras = [extra for extra in provided if canonicalize_name(extra) in words]
            found += [(name, extra) for extra in ("", *extras)]
        for name, extra in found:
            for wanted in python_files.requirements(self._found[name].requires or ()):
                other = canonicalize_name(wanted.name)
                applies = wanted.marker is None or wanted.marker.evaluate({"extra": extra})
                if applies and other in self._found:
                    pairs = [(other, each) for each in ("", *wanted.extras)]
                    found += [pair for pair in pairs if pair not in found]
        return {name for name, _ in found}

    def modules_of(self, name: str) -> set[str]:
        """Return a package's top-level modules, except for namespaces, which others may share."""
        return set(_MODULE.findall(self._found[name].read_text("RECORD") or ""))

    def uses_pip(self, names: Iterable[str]) -> bool:
        """Return whether pip, and not uv, has installed these packages."""
        installers = {(self._found[name].read_text("INSTALLER") or "").strip() for name in names}
        return installers & {"pip", "uv"} == {"pip"} and importlib.util.find_spec("pip") is not None

    @contextlib.contextmanager
    def listed_in(self, site_packages: pathlib.Path, left_out: Collection[str]) -> Iterator[None]:
        """Make an installer take these packages as present, so that it adds only what differs."""
        present = Installed([site_packages]).versions
        for name in self._found.keys() - present.keys() - set(left_out):
            read = self._found[name].read_text
            files = {each: read(each) for each in ("WHEEL", "direct_url.json")}
            files |= {"METADATA": read("METADATA") or read("PKG-INFO"), "INSTALLER": _INSTALLER}
            folder = site_packages / f"{name.replace('-', '_')}-{self.versions[name]}.dist-info"
            files["RECORD"] = "".join(f"{folder.name}/{each},,\n" for each in (*files, "RECORD"))
            folder.mkdir()
            for file, text in files.items():
                if text:
                    (folder / file).write_text(text, encoding="utf-8")
        try:
            yield
        finally:
            for installer in [*site_packages.glob("*.dist-info/INSTALLER")]:
                if installer.read_text(encoding="utf-8") == _INSTALLER:
                    shutil.rmtree(installer.parent)
