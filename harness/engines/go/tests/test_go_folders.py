"""The inputs of a folder share processes, and each still gets its own result."""

from __future__ import annotations

import json
import subprocess

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.frontends.gofuzz import values
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import repository, require

TESTS = """package p

import (
	"os"
	"testing"
)

func FuzzWord(f *testing.F) {
	f.Add("seed")
	f.Fuzz(func(t *testing.T, word string) {
		switch word {
		case "panic":
			panic(word)
		case "error":
			t.Error(word)
		case "exit":
			os.Exit(1)
		}
	})
}
"""


@pytest.mark.nightly
def test_each_failure_among_many_passing_inputs_belongs_to_its_input(tmp_path):
    require("go")
    files = {"go.mod": "module example.test/p\n\ngo 1.22\n", "p_test.go": TESTS}
    farm = Farm(tmp_path / "home", repository(tmp_path / "project", files))
    farm.variables.update(
        json.loads(subprocess.check_output(["go", "env", "-json", "GOCACHE", "GOPATH"]))
    )
    failing = {25: b"panic", 40: b"error", 41: b"panic", 60: b"exit"}
    (tmp_path / "inputs").mkdir()
    for number in range(80):
        value = values.Value("string", failing.get(number, b"word %d" % number))
        (tmp_path / "inputs" / f"{number:02}").write_bytes(values.write([value]))
    done = farm.fuzz("replay", str(tmp_path / "inputs"), ".:FuzzWord", "--json")
    results = [it["result"] for it in json.loads(done.stdout)["inputs"]]
    assert results == ["failed" if number in failing else "passed" for number in range(80)]
