"""`fuzz gate` in fuzzfarm's own repository, where it selects the built-in targets."""

import types

from fuzzfarm.harness.revisions.gate import planning
from fuzzfarm.harness.tests.farm import ROOT
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select


def test_each_default_selection_has_a_check_to_run():
    registry = discover(ROOT)
    names = planning._built_in_targets(registry, types.SimpleNamespace(root=ROOT))
    assert "resp" in names
    assert {selected.found.name for selected in select(names, registry)} == set(names)


def test_a_project_whose_environment_has_fuzzfarm_selects_no_built_in_target(tmp_path):
    target = discover(ROOT).found["resp"].target
    folder = tmp_path / ".venv/lib/python3.12/site-packages/fuzzfarm/targets/resp"
    found = types.SimpleNamespace(name="resp", built_in=True, folder=folder, target=target)
    registry = types.SimpleNamespace(found={"resp": found})
    assert planning._built_in_targets(registry, types.SimpleNamespace(root=tmp_path)) == ()
