"""Stored data that names a module of an earlier version keeps its meaning and its crash ID."""

import importlib
import pathlib

import pytest

from fuzzfarm.harness.engines.choices.meaning.sources import rebuilt
from fuzzfarm.harness.failures.meaning import Value
from fuzzfarm.targets.kv.reference.settings import ReferenceSettings
from fuzzfarm.targets.support import moved
from fuzzfarm.targets.toolkit.world.hosts import World


@pytest.mark.parametrize(
    ("module", "name", "expected"),
    [
        ("world.hosts", "World", World),
        ("toolkit.world.hosts", "World", World),
        ("kv.reference.settings", "Settings", ReferenceSettings),
    ],
)
def test_a_stored_value_finds_its_class_under_a_former_name(module, name, expected):
    module = f"fuzzfarm.targets.{module}"
    value = Value("stored", f"[{module}.{name}, {module!r}]", (module,))
    assert rebuilt(value, {}) == [expected, module]


@pytest.mark.parametrize(
    ("old", "current"),
    [
        ("pyfunction.calling", "frontends.pyfunction.calling"),
        ("pyfunction.cron", "scheduler.inputs.grammar"),
        ("wire_protocol", "frontends.wire"),
        ("kv.talk", "toolkit.resp_client"),
        ("path.servers.configured", "path.subjects.configured_server"),
        ("wasm.bodies", "wasm.reference.type_checker"),
        ("kv.author", "kv.agreement.author"),
        ("pyfunction.as_subject.races.check", "frontends.pyfunction.as_subject.races.check"),
        ("pyfunction.as_subject.code", "kit.code"),
    ],
)
def test_a_moved_module_keeps_its_name_in_crash_ids(old, current):
    old, current = f"fuzzfarm.targets.{old}", f"fuzzfarm.targets.{current}"
    assert importlib.import_module(moved.current_name(old)).__name__ == moved.current_name(current)
    assert moved.original_name(current) == old


@pytest.mark.parametrize(("current", "old"), moved._SPLIT_OFF.items())
def test_code_that_was_split_off_a_module_keeps_its_name_in_crash_ids(current, old):
    old, current = f"fuzzfarm.targets.{old}", f"fuzzfarm.targets.{current}"
    assert moved.original_name(current) == old
    assert moved.current_name(old) != current


def test_no_module_has_the_former_name_of_another():
    folder = pathlib.Path(moved.__file__).parents[1]
    paths = (path.relative_to(folder).with_suffix("") for path in folder.rglob("*.py"))
    modules = {".".join(path.parts).removesuffix(".__init__") for path in paths}
    assert moved._CURRENT_NAMES.keys() & modules == set()
