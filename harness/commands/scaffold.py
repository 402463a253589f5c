"""Generates a sample target in the user's project: `fuzz new`."""

from __future__ import annotations

import importlib.resources
import json
import keyword
import pathlib
import re
import string
import sys

from fuzzfarm.targets.discovery.registry import FARM, Registry
from fuzzfarm.targets.support import settings_editing
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import find_project

NAME = re.compile(r"[a-z][a-z0-9_]*")
TEMPLATES = {
    "__init__.py": "target.py.txt",
    "sample.py": "sample.py.txt",
    "subjects.py": "subjects.py.txt",
    "parse.py": "parse.py.txt",
    "corpus/dictionary.txt": "dictionary.txt",
    "tests/test_{name}_contract.py": "test_contract.py.txt",
}
"""The template for each file of a new target. `$name` and `$module` are substituted in it."""
SEEDS = {"one": b"3:abc,", "two": b"0:,5:hello,"}
PACKAGE = '"""The fuzzfarm targets of this project. Each subpackage is one target."""\n'


def check_name(name: str, registry: Registry) -> None:
    """Raise FarmError if `name` is not a valid target name or is already taken."""
    if NAME.fullmatch(name) is None or keyword.iskeyword(name) or name in ("tests", "corpus"):
        raise FarmError(
            f"{name!r} is not a valid target name: use a-z, 0-9 and _, start with a letter, and "
            "avoid Python keywords, 'tests' and 'corpus', e.g. 'fuzz new cron'"
        )
    taken = registry.found.get(name)
    if taken is not None and not taken.is_replaceable:
        raise FarmError(
            f"the target {name!r} already exists in {taken.folder}: choose another name"
        )


def project_file(start: pathlib.Path) -> pathlib.Path:
    """Return the `pyproject.toml` in which to register a new target.

    This is the file with `[tool.fuzzfarm]`, or else the nearest one, or else a new one in `start`.
    """
    configured = find_project(start)
    if configured is not None:
        return configured[0]
    start = start.resolve()
    files = (folder / "pyproject.toml" for folder in (start, *start.parents))
    return next((file for file in files if file.is_file()), start / "pyproject.toml")


def module_of(package: str, project: pathlib.Path) -> str:
    """Return the dotted module name of the folder `package` in `project`.

    Raise FarmError if that folder cannot be used for targets.
    """
    path = pathlib.PurePosixPath(package)
    parts = path.parts[1:] if path.parts[:1] == ("src",) else path.parts
    fine = all(part.isidentifier() and not keyword.iskeyword(part) for part in parts)
    if not parts or not fine or parts[0] == FARM or parts[0] in sys.stdlib_module_names:
        raise FarmError(
            f"--package {package!r} cannot be used for targets: name an importable folder in "
            f"{project} that does not shadow fuzzfarm or a standard module, e.g. fuzz_targets"
        )
    for parent in path.parents:
        if (project / parent / "__init__.py").is_file():
            raise FarmError(
                f"--package {package!r} is inside the package {parent}, which would be imported "
                "before it can be instrumented: choose a folder outside it, e.g. fuzz_targets"
            )
    if (project / path).exists() and not (project / path).is_dir():
        raise FarmError(f"--package {package!r} is a file: name a folder, e.g. fuzz_targets")
    return ".".join(parts)


def write(name: str, package: pathlib.Path, module: str) -> pathlib.Path:
    """Create the target `name` in the folder `package`, and return the target's folder.

    `module` is the import name of `package`. Raise FarmError if the target's folder already exists,
    so that nothing is overwritten.
    """
    folder = package / name
    if folder.exists():
        raise FarmError(f"{folder} already exists: choose another name, or remove it")
    if _defines_target(package / "__init__.py"):
        raise FarmError(f"{package} is itself a target: choose another folder with --package")
    substitutions = {"name": name, "module": f"{module}.{name}"}
    templates = importlib.resources.files("fuzzfarm.harness.commands") / "templates"
    for path, template in TEMPLATES.items():
        text = (templates / template).read_text(encoding="utf-8")
        file = folder / path.format(name=name)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(string.Template(text).substitute(substitutions), encoding="utf-8")
    for seed, content in SEEDS.items():
        file = folder / "corpus" / "seeds" / seed
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content)
    if not (package / "__init__.py").exists():
        (package / "__init__.py").write_text(PACKAGE, encoding="utf-8")
    return folder


def _defines_target(file: pathlib.Path) -> bool:
    return file.is_file() and re.search(r"^TARGET\b", file.read_text("utf-8"), re.M) is not None


def register(file: pathlib.Path, module: str) -> str | None:
    """Add `module` to the targets in the project file, and return None once it is listed there.

    A missing `[tool.fuzzfarm]` table is appended. An existing table is never edited; the function
    then returns the line that the user has to add.
    """
    with settings_editing.editing(file) as draft:
        table = draft.data.get("tool", {}).get("fuzzfarm")
        named = table.get("targets", []) if table is not None else []
        if module in named:
            return None
        line = f"targets = {json.dumps([*named, module])}"
        if table is None and draft.append(f"[tool.fuzzfarm]\n{line}\n"):
            return None
    return line
