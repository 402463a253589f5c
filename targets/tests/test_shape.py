"""The eight main targets have the one shape that `targets/README.md` describes."""

import importlib
import importlib.util
import pathlib
import re

import pytest

from fuzzfarm.targets.support.moved import current_name

TARGETS = pathlib.Path(__file__).resolve().parents[1]
PARTS = {
    "__init__.py",
    "interface.py",
    "README.md",
    "checks",
    "explaining",
    "inputs",
    "subjects",
    "reference",
    "tests",
}
COMMON_FILES = ("inputs/grammar.py", "reference/faults.py", "subjects/code.py")

pytestmark = pytest.mark.parametrize(
    "name", ["resp", "sql", "path", "mysql", "wasm", "kv", "gossip", "scheduler"]
)


def test_a_target_has_exactly_the_common_parts(name):
    folder = TARGETS / name
    files = [*folder.rglob("*.py"), *folder.rglob("*.md")]
    public = {"simulation.py"} if name == "gossip" else set()  # its exported tests import that
    assert {file.relative_to(folder).parts[0] for file in files} - {"libraries"} == PARTS | public
    assert [file for file in COMMON_FILES if not (folder / file).is_file()] == []


def test_a_declaration_names_modules_by_their_current_names(name):
    target = importlib.import_module(f"fuzzfarm.targets.{name}").TARGET
    modules = set(re.findall(r"'(fuzzfarm\.targets\.[\w.]+)", repr(target)))
    assert modules
    for module in modules:
        assert current_name(module) == module
        assert importlib.util.find_spec(module), module
