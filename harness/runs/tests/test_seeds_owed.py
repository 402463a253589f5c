"""A job is tested only once the project's own seeds have all run, in every engine."""

from __future__ import annotations

import dataclasses
import json
import math
import re
import subprocess

import pytest

from fuzzfarm.harness.engines.libfuzzer.inputs import PrivateCorpus
from fuzzfarm.harness.runs import health
from fuzzfarm.harness.runs.totals import Totals
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.harness.workers.protocol.messages import SeedsRun
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require

SEEDS = [b"seed" + b"!" * number for number in range(1, 21)]
EARLY, LAST = (len(SEEDS[index]) for index in (2, -1))
CODE = {
    "python": """import os, time
def parse(data: bytes):
    time.sleep({pause_s})
    if len(data) == {early} and data.startswith(b"seed!"): {first}
    if len(data) == {last} and data.startswith(b"seed!"): [][0]
""",
    "c": """#include <stdlib.h>
#include <string.h>
#include <unistd.h>
int LLVMFuzzerTestOneInput(const char *data, size_t size) {{
  sleep({pause_s});
  if (size == {early} && !memcmp(data, "seed!", 5)) {first};
  if (size == {last} && !memcmp(data, "seed!", 5)) abort();
  return 0;
}}""",
    "go": """package lib
import ("os"; "strings"; "testing"; "time")
var _ = os.Exit
func FuzzParse(f *testing.F) {{
	for count := 1; count <= 20; count++ {{ f.Add("seed" + strings.Repeat("!", count)) }}
	f.Fuzz(func(t *testing.T, text string) {{
		time.Sleep({pause_s} * time.Second)
		if len(text) == {early} {{ {first} }}
		if len(text) == {last} {{ panic("the last seed") }}
	}})
}}""",
}
DIES = {"python": "os.abort()", "c": "_exit(7)", "go": "os.Exit(7)"}
LANGUAGES = pytest.mark.parametrize("language", CODE)


def project(tmp_path, language, first="{}", pause_s=0):
    """Return a farm and a selection with 20 seeds. The third runs `first`, and the last fails."""
    farm = Farm(tmp_path / "home", tmp_path)
    code = CODE[language].format(early=EARLY, last=LAST, first=first, pause_s=pause_s)
    if language == "go":
        require("go")
        (tmp_path / "go.mod").write_text("module example.invalid/lib\n\ngo 1.22\n")
        (tmp_path / "lib_test.go").write_text(code)
        caches = json.loads(subprocess.check_output(["go", "env", "-json", "GOCACHE", "GOPATH"]))
        return dataclasses.replace(farm, variables=caches), ("./...",)
    (tmp_path / "seeds").mkdir()
    for data in SEEDS:
        (tmp_path / "seeds" / f"{len(data):02}").write_bytes(data)
    if language == "c":
        require("clang")
        (tmp_path / "lib.c").write_text(code)
        subprocess.run(["clang", "-g", "-fsanitize=fuzzer", "lib.c"], cwd=tmp_path, check=True)
        return farm, ("./a.out", "--seeds", "seeds")
    (tmp_path / "lib.py").write_text(code)
    return farm, ("lib:parse", "--seeds", "seeds")


@pytest.mark.integration
@pytest.mark.nightly_cases("c", "go")
@LANGUAGES
def test_a_few_executions_run_all_seeds_even_after_a_fatal_one(tmp_path, language):
    farm, selection = project(tmp_path, language, DIES[language])
    done = farm.fuzz("run", *selection, "--jobs", "1", "--executions", "2")
    assert (done.code, farm.said("JobNotTested")) == (1, []), done.stdout + done.stderr
    assert any(SEEDS[-1] in it.read_bytes() for it in farm.home.glob("crashes/*/input"))


@pytest.mark.nightly
@LANGUAGES
def test_a_run_that_ends_among_its_seeds_counts_them(tmp_path, language):
    farm, selection = project(tmp_path, language, pause_s=1)
    done = farm.fuzz("run", *selection, "--jobs", "1", "--seconds", "15")
    assert done.code == 3, done.stdout + done.stderr
    assert re.search(r"it ran only \d+ of \d+ seeds; give it more time", done.stdout)


@pytest.mark.nightly
def test_explicit_examples_that_have_not_run_fail_the_run(tmp_path):
    test = "@example(1)\n@given(st.integers())\ndef test_{}(number): time.sleep(number == 1)\n"
    head = "import time\nfrom hypothesis import example, given, strategies as st\n"
    (tmp_path / "test_slow.py").write_text(head + "".join(map(test.format, range(30))))
    done = Farm(tmp_path / "home", tmp_path).fuzz(
        "run", "test_slow.py", "--jobs", "1", "--seconds", "15"
    )
    assert done.code == 3, done.stdout + done.stderr
    assert "time ended before its seeds from @example (1) had all run" in done.stdout


@pytest.mark.parametrize(
    ("lanes", "cause"),
    [
        ([[]], None),
        ([[(0, 2252), (520, 2252), (3, 2252)]], "it ran only 520 of 2,252 seeds"),
        ([[(9, 9), (0, 8)]], None),
        ([[(2, 9)], [(9, 9)]], None),
        ([[(2, 9)], []], "it ran only 2 of 9 seeds"),
    ],
)
def test_the_worker_that_came_furthest_counts(lanes, cause):
    totals = [Totals() for _ in lanes]
    for lane, reports in zip(totals, lanes, strict=True):
        for report in reports:
            lane.count_seeds(SeedsRun(*report))
    problem = health.check(health.HealthFacts(executions=600, lanes=totals))
    assert (problem and problem.cause) == cause


def test_libfuzzer_has_run_the_seeds_before_a_larger_input_of_the_corpus(tmp_path):
    (tmp_path / "seeds").mkdir()
    for data in (b"", b"a", b"bb", b"cc"):
        (tmp_path / "seeds" / f"seed{data.hex()}").write_bytes(data)
    inputs = PrivateCorpus(Spec(*"jpcs", str(tmp_path), seeds=(str(tmp_path / "seeds"),)))
    for data in (b"x", b"large", b"larger"):
        inputs.add(data, inputs.kept)
    begun = (*range(8), math.inf)
    assert [inputs.seeds_after(count).done for count in begun] == [0, 0, 0, 0, 1, 2, 3, 3, 3]
