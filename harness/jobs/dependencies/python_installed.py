"""The Python packages that the working tree runs with."""

from __future__ import annotations

import contextlib
import importlib.metadata
import importlib.util
import pathlib
import shutil
import sys
from collections.abc import Collection, Iterable, Iterator
from typing import Final

from packaging.utils import canonicalize_name

_INSTALLER: Final = "fuzzfarm"


class Installed:
    """The distributions in some folders. The first of each name counts, as for an import."""

    def __init__(self, folders: Iterable[object]) -> None:
        self._found: dict[str, importlib.metadata.Distribution] = {}
        for distribution in importlib.metadata.distributions(path=[*map(str, folders)]):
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
