"""`--format` and `[tool.fuzzfarm.formats]` give harnesses in any language a format's inputs."""

from __future__ import annotations

import json
import pathlib
import random
import subprocess
import sys

import pytest

from fuzzfarm.harness.engines.libfuzzer.engine import NO_PRELOAD
from fuzzfarm.harness.jobs.plan import make_jobs
from fuzzfarm.harness.planning import code_options, unmatched_settings
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.reports.nightly import jobs
from fuzzfarm.targets.discovery.own_code import named_in, replay_form, selections_of
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.frontends.gofuzz import describing, seeds, values
from fuzzfarm.targets.frontends.libfuzzer.tests import rust_server
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import dictionaries, formats

# Each harness fails on a long WASM module, which only the grammar generates.
C = """#include <stdlib.h>
#include <string.h>
int LLVMFuzzerTestOneInput(const char *data, size_t size) {
    if (size > 800 && !memcmp(data, "\\0asm", 4)) abort();
    return 0;
}
"""
# More brackets are new coverage. It fails on an input that its flags should have prevented.
BRACKETS = """#include <stdlib.h>
static volatile int reached;
int LLVMFuzzerTestOneInput(const char *data, size_t size) {
    if (size > 300) abort();
    for (size_t at = 0; at < size; at++) {
        if (data[at] < 0) abort();
        if (data[at] == '[') reached++;
        if (data[at] == '{') reached += 2;
    }
    return 0;
}
"""
GO = """package loader

import (
	"strings"
	"testing"
)

func load(text string) {
	if len(text) > 800 && strings.HasPrefix(text, "\\x00asm") {
		panic("too long")
	}
}

func FuzzBytes(f *testing.F) { f.Fuzz(func(t *testing.T, data []byte) { load(string(data)) }) }
func FuzzText(f *testing.F) { f.Fuzz(func(t *testing.T, text string) { load(text) }) }
func FuzzPair(f *testing.F) { f.Fuzz(func(t *testing.T, text string, n int) { load(text) }) }
"""
GO_JSON = """package loader

import "testing"

var reached int

func FuzzJSON(f *testing.F) {
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, char := range data {
			if char == '[' {
				reached++
			} else if char == '{' {
				reached += 2
			}
		}
	})
}
"""
RUST = """#![no_main]
libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    assert!(data.len() <= 800 || !data.starts_with(b"\\0asm"));
});
"""
PYTHON = """import sys
import atheris

def load(data):
    assert len(data) <= 800 or not data.startswith(b"\\0asm")

atheris.Setup(sys.argv, load)
atheris.Fuzz()
"""
HARNESS = "python/fuzz_load.py"
FILES = {
    **rust_server.files(("frame", "header")),
    "fuzz/fuzz_targets/frame.rs": RUST,
    "load.c": C,
    "brackets.c": BRACKETS,
    "loader/go.mod": "module example.test/loader\n\ngo 1.22\n",
    "loader/loader_test.go": GO,
    HARNESS: PYTHON,
    "pyproject.toml": "",
}
RESP_SEEDS = [it for it in formats.FORMATS["resp"].seed_inputs() if 0 < len(it) <= 4096]
BRIEFLY = ("--jobs", "1", "--executions", "2500")


@pytest.fixture
def farm(tmp_path, monkeypatch):
    monkeypatch.chdir(rust_server.repository(tmp_path / "project", FILES))
    return Farm(tmp_path / "home", tmp_path / "project")


def configure(entries):
    pathlib.Path("pyproject.toml").write_text(f"[tool.fuzzfarm.formats]\n{entries}\n")


def formats_of(text, **options):
    return [named_in(it)[1].get("format", [""])[0] for it in selections_of(text, options)]


def job_of(farm, **options):
    (job,), _ = make_jobs(selections_of(HARNESS, options), discover(), Home(farm.home), (), 1)
    return job


def seeds_of(job):
    return {path.read_bytes() for path in job.seeds.iterdir()}


def compile_c(name="load"):
    require("clang")
    subprocess.run(
        ["clang", "-g", "-fsanitize=fuzzer,address", f"{name}.c", "-o", name], check=True
    )


def use_go(farm):
    require("go")
    farm.variables.update(
        json.loads(subprocess.check_output(["go", "env", "-json", "GOCACHE", "GOPATH"]))
    )


def generated(name):
    rng = random.Random(0)
    return [formats.FORMATS[name].mutate(b"", 4096, rng) for _ in range(200)]


@pytest.mark.nightly
def test_every_format_makes_many_inputs_which_are_the_same_in_each_process(farm):
    code = f"""import hashlib, random, {formats.__name__} as formats
for name, form in formats.FORMATS.items():
    rng = random.Random(0)
    made = [form.mutate(b"", 4096, rng) for _ in range(1000)]
    made += [form.mutate(data, 4096, rng) for data in made]
    assert len(set(made)) > 500, name
    print(name, hashlib.sha256(repr(made).encode()).hexdigest())
"""
    first, second = (
        subprocess.check_output(
            [sys.executable, "-c", code], env=farm.environment() | {"PYTHONHASHSEED": seed}
        )
        for seed in "12"
    )
    assert first == second


@pytest.mark.integration
def test_mysql_packets_are_wire_bytes_and_mysql_is_text():
    def is_framed(data):
        while len(data) >= 4 + (size := int.from_bytes(data[:3], "little")):
            data = data[4 + size :]
        return not data

    packets = generated("mysql-packets")
    assert sum(map(is_framed, packets)) > len(packets) / 2
    assert any(data[3:11].upper() == b"\x00\x03SELECT" for data in packets)
    assert not any(map(is_framed, generated("mysql")))


@pytest.mark.integration
def test_a_format_adds_to_the_own_seeds_and_words_and_keeps_the_corpus(farm):
    pathlib.Path("python/fuzz_load.dict").write_text('"mine"\n')
    pathlib.Path("python/fuzz_load_seed_corpus").mkdir()
    pathlib.Path("python/fuzz_load_seed_corpus/one").write_bytes(b"my seed")
    plain, job = job_of(farm), job_of(farm, format=["resp"])
    assert job.corpus == plain.corpus
    assert seeds_of(job) == {b"my seed", *RESP_SEEDS}
    assert set(dictionaries.read(job.dictionary)) == {b"mine", *formats.words_of("resp")}
    assert job.dictionary.is_relative_to(farm.home)
    assert job.seeds.is_relative_to(farm.home)


def test_the_samples_respect_the_flags(farm):
    job = job_of(farm, format=["resp"], max_len=["20"], only_ascii=["1"])
    assert seeds_of(job) == {it for it in RESP_SEEDS if len(it) <= 20 and it.isascii()} != set()
    assert dictionaries.read(job.dictionary) == formats.words_of("resp")


@pytest.mark.parametrize(
    ("entries", "text", "expected"),
    [
        ('"fuzz" = "resp"', "fuzz", ["resp", "resp"]),
        ('"." = "resp"\n"fuzz/fuzz_targets/header.rs" = "http1"', "fuzz", ["resp", "http"]),
        ('"./fuzz:frame" = "wasm"', "fuzz", ["wasm", ""]),
        ('"loader" = "sql"\n"./loader:FuzzText" = "path"', "loader", ["sql", "url-path", ""]),
        ('"loader/loader_test.go" = "sql"', "loader:FuzzText", ["sql"]),
        (f'"{HARNESS}" = "json"', "python", ["json"]),
    ],
)
def test_the_most_specific_setting_counts_unless_the_option_is_given(farm, entries, text, expected):
    configure(entries)
    assert formats_of(text) == expected
    assert formats_of(text, format=["toml"])[0] == "toml"
    assert unmatched_settings.notices() == []


def test_nightly_jobs_get_the_format_of_the_settings(farm):
    configure('"./fuzz:frame" = "wasm"\n"./loader:FuzzText" = "sql"')
    planned = jobs.plan(discover(), jobs.settings())
    found = [name for job in planned for text in job.select for name in formats_of(text) if name]
    assert sorted(found) == ["sql", "wasm"]


@pytest.mark.parametrize("entry", ["./loader:FuzzTxet", "./fuzz:farme", "fuzz/absent.rs"])
def test_an_entry_that_matches_nothing_is_named(farm, entry):
    configure(f'"{entry}" = "sql"')
    (notice,) = unmatched_settings.notices()
    assert notice.startswith(f"`formats` in [tool.fuzzfarm]: {entry!r} matches nothing")


@pytest.mark.parametrize(
    ("entries", "text", "given", "message"),
    [
        ("", "loader:FuzzPair", ["sql"], r"takes \(string, int\), but .* leave out --format"),
        ('"loader:FuzzPair" = "sql"', "loader", [], r"FuzzPair takes .* \[tool.fuzzfarm.formats\]"),
        ("", "fuzz", ["rsp"], "--format rsp: there is no such grammar: did you mean resp"),
        ('fuzz = "rsp"', "fuzz", [], r"formats\]: fuzz = rsp: there is no such grammar"),
        ('fuzz = ["resp"]', "fuzz", [], "must be a path with a format"),
    ],
)
def test_a_mistake_gets_one_line(farm, entries, text, given, message):
    configure(entries)
    with pytest.raises(FarmError, match=message):
        formats_of(text, format=given)


@pytest.mark.integration
@pytest.mark.parametrize(("function", "kind"), [("FuzzBytes", "[]byte"), ("FuzzText", "string")])
def test_go_gets_corpus_files_with_the_type_of_the_argument(farm, function, kind):
    subject = describing.describe(f"loader?format=resp&func={function}")
    expected = [((kind, data),) for data in RESP_SEEDS]
    assert [*map(values.read, seeds.collect(subject))] == expected


def test_an_unfit_go_function_among_others_is_named(farm):
    lines, selections = [], selections_of("loader", {"format": ["sql"]})
    code_options.warn_of_unfit(RunRequest(format="sql"), selections, lines.append)
    assert lines == ["./loader:FuzzPair runs without --format, which needs one []byte or string"]


def test_a_printed_command_has_the_option_unless_the_settings_supply_it(farm):
    (selection,) = selections_of("loader:FuzzText", {"format": ["sql"]})
    assert replay_form(selection, b"") == "./loader:FuzzText --format sql"
    configure('loader = "sql"')
    assert replay_form(selection, b"") == "./loader:FuzzText"


@pytest.mark.nightly
@pytest.mark.parametrize("name", ["./load", "./fuzz:frame", "./loader:FuzzBytes", HARNESS])
def test_a_generated_input_finds_a_crash_that_replays_and_leaves_no_file(farm, name):
    if name == "./load":
        compile_c()
    elif name == "./fuzz:frame":
        require("cargo", "clang")
    elif name != HARNESS:
        use_go(farm)
    rust_server.commit(farm.project, "start")
    done = farm.fuzz("run", name, "--format", "wasm", *BRIEFLY)
    assert done.code == 1, done.stderr
    (crash,) = farm.crashes
    assert "matches the stored crash" in farm.fuzz("replay", crash, name).stdout
    assert rust_server.git(farm.project, "status", "--short") in ("", "?? fuzz/Cargo.lock\n")


@pytest.mark.parametrize(
    "way",
    [
        pytest.param("library", marks=pytest.mark.integration),
        pytest.param("no library", marks=pytest.mark.nightly),
        pytest.param("go", marks=pytest.mark.nightly),
    ],
)
def test_the_grammar_takes_turns_that_repeat_and_keeps_only_new_coverage(farm, tmp_path, way):
    if way == "go":
        use_go(farm)
        named = ["./loader:FuzzJSON"]
        pathlib.Path("loader/json_test.go").write_text(GO_JSON)
    else:
        compile_c("brackets")
        named = ["./brackets", "-max_len=300", "-only_ascii=1"]
    if way == "no library":
        farm.variables[NO_PRELOAD] = "1"
    results = []
    for home in ("first", "second"):
        run = Farm(tmp_path / home, farm.project)
        run.variables.update(farm.variables)
        options = ("--format", "json", "--jobs", "1", "--seed", "1", "--executions", "30000")
        done = run.fuzz("run", *named, *options)
        assert done.code == 0, done.stdout + done.stderr
        (finished,) = run.said("JobFinished")
        results.append(
            {it["name"]: (it["executions"], it["inputs"]) for it in finished["strategies"]}
        )
        assert 0 < len(run.said("InputKept")) < 500
    assert results[0] == results[1]
    assert all(results[0][name][0] > 200 for name in ("native", "grammar", "generation"))
    assert results[0]["grammar"][1] + results[0]["generation"][1] > 0


@pytest.mark.nightly
def test_the_gate_uses_the_setting_and_the_crash_id_does_not_depend_on_it(farm):
    compile_c()
    rust_server.commit(farm.project, "start")
    configure('load = "wasm"')
    done = farm.fuzz("gate", "./load")
    assert done.code == 1, done.stderr
    gate = Farm(farm.home / "gate", farm.project)
    (crash,) = gate.crashes
    assert gate.triage("minimize", crash).code == 0
    configure("")
    pathlib.Path("load_seed_corpus").mkdir()
    pathlib.Path("load_seed_corpus/long").write_bytes(b"\0asm" * 300)
    assert farm.fuzz("run", "./load", *BRIEFLY).code == 1
    assert [*farm.crashes] == [crash]
