"""The hooks of a build: one chooses the dependencies, and one checks the source tree."""

from __future__ import annotations

import pathlib
import sys
import sysconfig
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from hatchling.metadata.plugin.interface import MetadataHookInterface
from packaging.requirements import Requirement
from packaging.tags import platform_tags


class Dependencies(MetadataHookInterface):
    """The dependencies in pyproject.toml that can be installed on the machine of the build."""

    def update(self, metadata: dict[str, Any]) -> None:
        """Set the dependencies, without those that have no wheel for this C library or build."""
        has_glibc = any(tag.startswith("manylinux") for tag in platform_tags())
        omitted = []
        if sys.platform == "linux" and not has_glibc:
            omitted += self.config["glibc-only"]
        if sysconfig.get_config_var("Py_GIL_DISABLED"):
            omitted += self.config["gil-only"]
        listed = self.config["dependencies"]
        metadata["dependencies"] = [one for one in listed if Requirement(one).name not in omitted]


class SourceCheck(BuildHookInterface):
    """The check of the source tree. Without it, hatchling silently skips whatever is missing."""

    def initialize(self, version: str, _build_data: dict[str, Any]) -> None:
        """Exit with the reason if sources are missing, or links that an editable install needs."""
        root = pathlib.Path(self.root)
        included = self.metadata.config["tool"]["hatch"]["build"]["only-include"]
        packages = [name for name in included if "/" not in name]
        files = [f"{name}/__init__.py" if name in packages else name for name in included]
        if missing := [name for name in files if not (root / name).is_file()]:
            raise SystemExit(
                f"fuzzfarm cannot be built, because {root} lacks {', '.join(missing)}: "
                "download or clone the complete source again"
            )
        links = [f"fuzzfarm/{name}" for name in packages]
        broken = [link for link in links if not (root / link / "__init__.py").is_file()]
        if version == "editable" and broken:
            raise SystemExit(
                "fuzzfarm cannot be installed as editable, because this copy lacks the symbolic "
                f"links {', '.join(broken)}: use `pip install .` or `uv run --no-editable`, "
                "or clone it with `git clone -c core.symlinks=true`"
            )
