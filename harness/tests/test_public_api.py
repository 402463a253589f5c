"""The public API is lazy and documented, and documents and templates import nothing else."""

from __future__ import annotations

import ast
import importlib
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator

import pytest

import fuzzfarm
from fuzzfarm.harness.revisions.import_graph import ImportGraph
from fuzzfarm.harness.tests.test_tidy import ROOT, own_files

PAGE = (ROOT / "docs/reference/api.md").read_text(encoding="utf-8")
MODULES = {
    module: re.findall(r"\w+", names)
    for module, names in re.findall(r"^\| `(fuzzfarm\.[\w.]+)` \| (.+?) \|", PAGE, re.MULTILINE)
}
PUBLIC = {
    "fuzzfarm",
    *(f"fuzzfarm.{name}" for name in fuzzfarm.__all__),
    *MODULES,
    *(f"{module}.{name}" for module, names in MODULES.items() for name in names),
}
FARM = r"(?:fuzzfarm|targets|harness|triage|reports|corpus)\b[\w.]*"
IMPORT = re.compile(rf"(?:^ *|`)(?:from ({FARM}) )?import (\([^)]*\)|[\w., *]+)", re.MULTILINE)


def imported(text: str) -> Iterator[str]:
    """Yield the full name of everything that a text imports from the farm."""
    for module, names in IMPORT.findall(text):
        for name in re.findall(r"([\w.*]+)(?: as \w+)?", names):
            if module or re.fullmatch(FARM, name):
                yield f"{module}.{name}".lstrip(".")


@pytest.mark.integration
@pytest.mark.core
def test_documents_and_templates_import_only_public_names() -> None:
    used = {
        (file.path, name)
        for file in own_files()
        if file.path.endswith(".md") or file.path.startswith("harness/commands/templates/")
        for name in imported(file.text)
    }
    assert ("harness/commands/templates/parse.py.txt", "fuzzfarm.Violation") in used
    assert {(path, name) for path, name in used if name not in PUBLIC} == set()


def test_every_form_of_import_is_seen() -> None:
    text = "import os, fuzzfarm.harness as h\n  from targets.kinds import (\n A,\n B as C)\n"
    assert list(imported(text)) == ["fuzzfarm.harness", "targets.kinds.A", "targets.kinds.B"]


def test_the_page_the_types_and_the_table_list_the_same_names() -> None:
    tree = ast.parse(pathlib.Path(fuzzfarm.__file__).read_text(encoding="utf-8"))
    imports = [node for node in ast.walk(tree) if isinstance(node, ast.ImportFrom)]
    typed = {alias.name: node.module for node in imports for alias in node.names}
    assert typed == fuzzfarm._EXPORTS
    documented = re.findall(r"^\| `(\w+)` \|", PAGE, re.MULTILINE)
    assert sorted(documented) == sorted(fuzzfarm.__all__) == sorted(typed)
    assert set(typed) <= set(dir(fuzzfarm))


def test_every_documented_name_exists() -> None:
    for module, names in {**MODULES, "fuzzfarm": fuzzfarm.__all__}.items():
        assert [name for name in names if not hasattr(importlib.import_module(module), name)] == []
    assert not hasattr(fuzzfarm, "Targte")


def newly_loaded(statement: str) -> set[str]:
    code = f"import os, sys; old = {{*sys.modules}}; {statement}; print(*sys.modules.keys() - old)"
    command = [sys.executable, "-S", "-c", code]
    return set(subprocess.check_output(command, cwd=ROOT, text=True, timeout=60).split())


def test_only_what_is_used_is_imported() -> None:
    assert newly_loaded("import fuzzfarm") == {"fuzzfarm"}
    loaded = newly_loaded("from fuzzfarm import Violation")
    assert {name for name in loaded if not name.startswith("fuzzfarm")} == {"__future__"}
    assert "fuzzfarm.targets.toolkit.kinds" not in loaded


@pytest.mark.nightly_cases(
    "import fuzzfarm; fuzzfarm.Violation",
    "from fuzzfarm.targets.toolkit import oracles",
    "from fuzzfarm.targets.toolkit.oracles import Violation",
)
@pytest.mark.integration
@pytest.mark.parametrize(
    "source",
    [
        "from fuzzfarm import Violation",
        "import fuzzfarm; fuzzfarm.Violation",
        "from fuzzfarm.targets.toolkit import oracles",
        "from fuzzfarm.targets.toolkit.oracles import Violation",
        "CHECK = 'fuzzfarm.targets.toolkit.oracles:Violation'",
    ],
)
def test_the_gate_follows_a_name_to_its_module_only(tmp_path: pathlib.Path, source: str) -> None:
    """This matters where the farm is part of the project, as in its own repository."""
    file = tmp_path / "check.py"
    file.write_text(source, encoding="utf-8")
    reach = ImportGraph(ROOT).reach([], [file])
    assert ROOT / "targets/toolkit/oracles.py" in reach.files
    assert ROOT / "targets/toolkit/kinds.py" not in reach.files
    assert not reach.hidden


@pytest.mark.parametrize("source", ["from fuzzfarm import *", "import fuzzfarm as farm"])
@pytest.mark.nightly
def test_the_gate_assumes_all_names_if_it_cannot_see_which(
    tmp_path: pathlib.Path, source: str
) -> None:
    file = tmp_path / "check.py"
    file.write_text(source, encoding="utf-8")
    assert ROOT / "targets/toolkit/grammar.py" in ImportGraph(ROOT).reach([], [file]).files
