"""A job that skips fails the gate only if the change has made it skip."""

import dataclasses
import json
import subprocess

import pytest

from fuzzfarm.harness.tests.farm import Farm, git
from fuzzfarm.harness.tests.programs import commit
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require

GO = """package shop
import "testing"
func FuzzName(f *testing.F) {{
	{0}
	f.Fuzz(func(t *testing.T, name string) {{ {1} }})
}}
"""
PYTEST = """import pytest, shop
from hypothesis import given, strategies as st
{0}
@given(st.text())
def test_name(name):
    {1}
    shop.title(name)
"""
HARNESS = """import atheris, sys
with atheris.instrument_imports():
    import shop
def TestOneInput(data):
    {1}
    shop.title(data)
atheris.Setup(sys.argv, TestOneInput)
atheris.Fuzz()
"""
SKIPS = {
    "go inputs": ("shop_test.go", GO, "", 't.Skip("it needs a peer")', "it needs a peer"),
    "go function": ("shop_test.go", GO, 'f.Skip("it needs a peer")', "", "it needs a peer"),
    "mark": ("test_shop.py", PYTEST, '@pytest.mark.skip(reason="no peer")', "", "no peer"),
    "call": ("test_shop.py", PYTEST, "", 'pytest.skip("no peer")', "no peer"),
    "module": ("test_shop.py", PYTEST, 'pytest.importorskip("a_peer")', "", "a_peer"),
    "harness": ("fuzz_shop.py", HARNESS, "", "if len(data) >= 0: return -1", "called shop"),
}


@pytest.mark.integration
@pytest.mark.nightly_cases(
    *(f"old-{name}" for name in SKIPS if name != "harness"), *(f"new-{name}" for name in SKIPS)
)
@pytest.mark.parametrize("name", SKIPS)
@pytest.mark.parametrize("is_old", [True, False], ids=["old", "new"])
def test_only_a_new_skip_leaves_the_gate_without_a_verdict(tmp_path, name, is_old):
    file, template, *skip, message = SKIPS[name]
    farm = Farm(tmp_path / "home", tmp_path / "shop")
    farm.project.mkdir()
    if template is GO:
        require("go")
        (farm.project / "go.mod").write_text("module example.invalid/shop\n\ngo 1.22\n")
        caches = json.loads(subprocess.check_output(["go", "env", "-json", "GOCACHE", "GOPATH"]))
        farm = dataclasses.replace(farm, variables=caches)
    else:
        (farm.project / "shop.py").write_text("def title(name):\n    return name.title()\n")
    (farm.project / file).write_text(template.format(*(skip if is_old else ("", ""))))
    git(farm.project, "init", "--quiet")
    commit(farm)
    (farm.project / file).write_text(f"\n{template.format(*skip)}")
    selection = "./..." if template is GO else file
    done = farm.fuzz("gate", selection, "--base", "HEAD", "--jobs", "1", "--executions", "200")
    assert (done.code == 0, message in done.stdout) == (is_old, True), done
    assert done.code != 1
