"""The eight main targets have the one shape that `targets/README.md` describes."""

import collections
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
    "inputs",
    "subjects",
    "reference",
    "tests",
}
COMMON_FILES = (
    "inputs/grammar.py",
    "reference/faults.py",
    "subjects/code.py",
    "subjects/reference.py",
)
VAGUE_NAMES = {
    "Call",
    "Case",
    "Entry",
    "Finding",
    "Kind",
    "Outcome",
    "Result",
    "Settings",
    "Source",
}

pytestmark = pytest.mark.parametrize(
    "name", ["resp", "sql", "path", "mysql", "wasm", "kv", "gossip", "scheduler"]
)


def public_classes(path):
    return re.findall(r"^class ([A-Z]\w*)", path.read_text(encoding="utf-8"), re.MULTILINE)


def test_a_target_has_exactly_the_common_parts(name):
    folder = TARGETS / name
    files = [*folder.rglob("*.py"), *folder.rglob("*.md")]
    assert {file.relative_to(folder).parts[0] for file in files} == PARTS
    assert [file for file in COMMON_FILES if not (folder / file).is_file()] == []


def test_each_class_of_a_target_has_a_name_of_its_own(name):
    counts = collections.Counter()
    for path in (TARGETS / name).rglob("*.py"):
        if path.parent.name != "tests":
            counts.update(public_classes(path))
    assert [kind for kind, count in counts.items() if count > 1] == []
    reserved = {*VAGUE_NAMES, *public_classes(TARGETS / "toolkit/kinds.py")}
    assert counts.keys() & reserved == set()


def test_a_declaration_names_modules_by_their_current_names(name):
    """A former name would still be imported, but `instrument` would match no frame."""
    target = importlib.import_module(f"fuzzfarm.targets.{name}").TARGET
    modules = set(re.findall(r"'(fuzzfarm\.targets\.[\w.]+)", repr(target)))
    assert f"fuzzfarm.targets.{name}.subjects.reference" in modules
    for module in modules:
        assert current_name(module) == module
        assert importlib.util.find_spec(module), module
