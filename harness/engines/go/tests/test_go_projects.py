"""Go packages in the nightly matrix, the gate and `triage bisect`."""

from __future__ import annotations

import json
import subprocess

import pytest

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.revisions.affected import choose
from fuzzfarm.harness.tests.farm import Farm, git
from fuzzfarm.reports.nightly import jobs
from fuzzfarm.targets.discovery.own_code import selections_of
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import commit, edit, repository, require

FUNCTION = """
func Fuzz{}(f *testing.F) {{
	f.Add([]byte("a"))
	f.Fuzz(func(t *testing.T, data []byte) {{ {} }})
}}
"""
FILES = {
    "go.mod": "module example.test/m\n\ngo 1.22\n",
    "m.go": 'package m\n\nimport "example.test/m/text"\n\nvar Last = text.Last\n',
    "m_test.go": 'package m\n\nimport "testing"\n' + FUNCTION.format("Last", "Last(data)"),
    "text/text.go": "package text\n\nfunc Last(data []byte) []byte { return data[len(data):] }\n",
    "other/other_test.go": 'package other\n\nimport "testing"\n'
    + "".join(FUNCTION.format(name, "") for name in "AB"),
}


@pytest.fixture
def module(tmp_path, monkeypatch):
    monkeypatch.chdir(repository(tmp_path / "m", FILES))
    return tmp_path / "m"


@pytest.mark.usefixtures("module")
def test_each_function_is_one_nightly_job():
    planned = [job.text for job in jobs.plan(discover(), jobs.settings())]
    assert planned == [".:FuzzLast", "./other:FuzzA", "./other:FuzzB"]


@pytest.mark.integration
def test_the_gate_follows_imports(module):
    require("go")
    changes = Changes(root=module, base="HEAD", files=(module / "text/text.go",))
    choices = choose(select(selections_of("./..."), discover()), (), changes)
    assert [it.name for it in choices if it.runs] == [".:FuzzLast"]


@pytest.mark.nightly
def test_bisect_reaches_revisions_that_are_older_than_the_function(module, tmp_path):
    require("go")
    (module / "m_test.go").unlink()
    commit(module, "Begin")
    edit(module / "text/text.go", "data[len(data):]", "data[len(data)+1:]")
    bad = commit(module, "Break")
    (module / "m_test.go").write_text(FILES["m_test.go"])
    commit(module, "Fuzz")
    caches = subprocess.check_output(["go", "env", "-json", "GOCACHE", "GOPATH"])
    farm = Farm(tmp_path / "home", module, variables=json.loads(caches))
    done = farm.fuzz("run", ".:FuzzLast", "--jobs", "1", "--executions", "50")
    assert done.code == 1, done.stderr
    (crash,) = farm.crashes
    done = farm.triage("bisect", crash, "--json")
    assert json.loads(done.stdout)["first_bad"] == bad, done.stderr
    assert git(module, "status", "--porcelain") == ""
