"""Runtimes in other languages as the subjects of `functions` and `wasm:limits`."""

import re

import pytest

from fuzzfarm.harness.tests import programs

pytestmark = pytest.mark.integration

IN_JAVASCRIPT = programs._javascript(
    "functions",
    ("return this.registry.add(name, module);", "return this.registry.call(name);"),
    ("constructor() {}", "registry = new mylib.Registry();"),
    methods="deployWithLimits(...given) { return this.registry.add(...given); }",
)
LIMITS = programs._javascript(
    "wasm", ("return mylib.run(module, milliseconds, memoryBytes);",), operation="run"
)
IN_RUST = programs.Library(
    "functions",
    "rust",
    "src/lib.rs",
    ("ok(self.0.add(name, module)?)", "ok(self.0.call(name)?)"),
    (
        ("struct Runtime {}", "struct Runtime(keel::Registry);"),
        ("        Runtime {}", "        Runtime(Default::default())"),
        ("fn deploy(&mut self", "fn deploy(&self"),
        ("fn invoke(&mut self", "fn invoke(&self"),
    ),
)
NO_TIMEOUT = ("{ timeout: milliseconds }", "{}")
NO_MEMORY_LIMIT = ("size > memoryBytes", "false")
SHORT = ("--jobs", "1", "--seed", "1", "--executions")


@pytest.fixture
def farm(tmp_path):
    farm = programs.project_of(tmp_path, IN_JAVASCRIPT)
    programs.add_glue(farm, LIMITS)
    return farm


@pytest.mark.nightly
def test_a_runtime_passes_until_it_loses_its_memory_limit(farm):
    done = farm.fuzz("run", "functions:machine", *SHORT, "10")
    assert done.code == 0, done.stdout + done.stderr
    assert "row security (query)" in " ".join(done.stdout.split())
    programs.replace(farm.project / "index.mjs", *NO_MEMORY_LIMIT)
    done = farm.fuzz("run", "functions:machine", *SHORT, "10")
    assert done.code == 1
    assert "a function exceeds its memory limit, given a module that" in done.stdout
    assert "await runtime.deployWithLimits(" in done.stdout


@pytest.mark.nightly
def test_an_open_bug_of_one_limit_hides_no_other(farm):
    for edit in (NO_TIMEOUT, NO_MEMORY_LIMIT):
        programs.replace(farm.project / "index.mjs", *edit)
    done = farm.fuzz("run", "wasm", *SHORT, "10")
    assert done.code == 1
    assert farm.said("RunStarted")[0]["jobs"] == ["wasm:limits@code://program:fuzz_run"]
    listed = farm.triage("list", "--all").stdout
    for symptom in ("outlasts its time limit", "gets more memory than its limit"):
        assert symptom in " ".join((done.stdout + listed).split())


@pytest.mark.nightly
def test_the_suites_run_on_a_program(farm):
    done = farm.fuzz("run", "functions:stress", "--jobs", "1", "--scale", "0.1")
    assert "100 calls from 100 threads" in done.stdout, done.stdout + done.stderr
    assert "128 MB fail, 32 MB run" in done.stdout
    programs.replace(farm.project / "index.mjs", *NO_TIMEOUT)
    done = farm.fuzz("run", "functions:stress", "--jobs", "1", "--scale", "0.1")
    assert (done.code, "it is still running" in done.stdout) == (1, True)


def test_concurrent_calls_that_hang_miss_their_threshold(farm):
    stalling = "call(name) {\n    this.calls = (this.calls ?? 0) + 1;\n    while (this.calls > 5);"
    programs.replace(farm.project / "index.mjs", "call(name) {", stalling)
    (farm.project / "input").write_text("concurrent 0.01")
    done = farm.fuzz("replay", "input", "functions:stress")
    assert done.code == 1, done.stdout + done.stderr
    assert "10 calls are still running" in " ".join(done.stdout.split())


@pytest.mark.nightly
@pytest.mark.parametrize("target", ["functions", "wasm"])
def test_the_gate_stops_a_lost_limit_and_passes_a_comment(farm, target):
    programs.git(farm.project, "add", ".")
    programs.git(farm.project, "commit", "-m", "base")
    programs.git(farm.project, "switch", "-c", "change")
    library = farm.project / "index.mjs"
    programs.replace(library, "const PAGE_BYTES", "// A comment.\nconst PAGE_BYTES")
    gate = ("gate", target, "--base", "main", "--jobs", "1", "--executions", "20")
    done = farm.fuzz(*gate)
    assert done.code == 0, done.stdout + done.stderr
    programs.replace(library, *NO_MEMORY_LIMIT)
    done = farm.fuzz(*gate)
    assert done.code == 1, done.stdout + done.stderr


@pytest.mark.nightly
@pytest.mark.alone
def test_a_name_that_registers_twice_is_a_race(tmp_path):
    farm = programs.project_of(tmp_path, IN_RUST)
    done = farm.fuzz("run", "functions:concurrent", *SHORT, "12")
    assert done.code == 0, done.stdout + done.stderr
    unlocked = "drop(functions);\nlet mut functions = self.0.lock().unwrap();\nfunctions.insert"
    programs.replace(farm.project / "src/lib.rs", "functions.insert", unlocked)
    done = farm.fuzz("run", "functions:concurrent", *SHORT, "40")
    assert done.code == 1, done.stdout + done.stderr
    assert re.search(r"// in [\d,]+ of [\d,]+ rounds:", done.stdout)
