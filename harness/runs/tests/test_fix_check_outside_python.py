"""Partial fixes and wider bugs in compiled code and in a server."""

import json
import subprocess

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.revisions.gate.tests import test_old_crashes_in_builds as builds
from fuzzfarm.harness.revisions.gate.tests.test_old_crashes import (
    SERVED,
    assert_new,
    committed,
    gate,
)
from fuzzfarm.harness.runs.tests.test_fix_check import LIBRARY, forget_witnesses
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import commit, edit, require

C = """\
#include <stdlib.h>
int LLVMFuzzerTestOneInput(const unsigned char *data, size_t size) {
  if (!size || data[size - 1] % 2 == 0) return 0;
  if (0 > 1) return 0;
  abort();
}
"""
GO = """\
package m

func Last(data []byte) {
	if len(data) == 0 || data[len(data)-1]%2 == 1 || 0 > 1 {
		return
	}
	panic("even")
}
"""


def check(farm, name, partial_fix, executions):
    """Fix the bug for the reported input, which `partial_fix` receives, and then undo that."""
    farm.fuzz("run", "--executions", executions, "--jobs", "1")
    (crash,) = store.crashes(Home(farm.home))
    assert crash.witnesses
    forget_witnesses(farm, crash.id)
    edit(farm.project / name, "0 > 1", partial_fix(crash.data))
    done = farm.triage("verify", crash.id, "--times", "1")
    assert "confirmed (incomplete fix)" in done.stdout, done
    commit(farm.project, "Fix a part")
    edit(farm.project / name, partial_fix(crash.data), "0 > 1")
    assert_new(gate(farm, "--executions", executions), "an input that passes on the base")


@pytest.mark.nightly
def test_a_binary(tmp_path):
    require("clang")
    farm = committed(tmp_path, builds.C | {"src/parse.c": C})
    check(farm, "src/parse.c", lambda data: f"data[size - 1] == {data[-1]}", "100")


@pytest.mark.nightly
def test_go(tmp_path):
    require("go")
    caches = json.loads(subprocess.check_output(["go", "env", "-json", "GOCACHE", "GOPATH"]))
    farm = committed(tmp_path, builds.GO | {"m.go": GO}, **caches)
    check(farm, "m.go", lambda _: "len(data) < 4", "2000")


@pytest.mark.nightly
def test_a_server(tmp_path):
    farm = committed(tmp_path, SERVED | {"rows.py": LIBRARY.format("0 > 1")})
    check(farm, "rows.py", lambda _: "len(text) < 8", "40")
