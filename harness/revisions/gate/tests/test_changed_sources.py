"""The gate's account of changed sources in other languages, with real programs and compilers."""

import json
import os
import subprocess

import pytest

from fuzzfarm.harness.runs.provenance.changed_sources import NOT_SEEN
from fuzzfarm.harness.tests import programs
from fuzzfarm.harness.tests.programs import commit, replace

pytestmark = pytest.mark.integration

GATE = ("gate", "sql:total", "--base", "HEAD", "--executions", "20", "--jobs", "1")
SOURCE = """export function normalize(sql: string) {
  if (sql.length > 100000) throw new Error("the statement is too long");
  return sql.replace(/'(?:[^']|'')*'|\\b\\d+\\b/g, "?");
}
"""
COMPILER = """const fs = require("node:fs");
fs.mkdirSync("dist", { recursive: true });
const code = fs.readFileSync("src/digest.ts", "utf8").replaceAll(": string", "");
fs.writeFileSync("dist/digest.cjs", code.replace("export", "exports.normalize ="));
"""
PROGRAM = """import fs from "node:fs";
const replies = fs.openSync(process.env.FUZZFARM_REPLIES, "w");
const requests = fs.createReadStream(process.env.FUZZFARM_REQUESTS);
fs.writeSync(replies, "fuzzfarm 2 javascript normalize\\n");
for await (const line of (await import("node:readline")).createInterface(requests)) {
  const { normalize } = await import("./dist/digest.cjs"); // only a call loads it
  const sql = Buffer.from(line.split(" ")[2].slice(1), "hex").toString();
  fs.writeSync(replies, `ok s${Buffer.from(normalize(sql.slice(0, 9999))).toString("hex")}\\n`);
}
"""
ENTRY = '[tool.fuzzfarm.subjects.sql]\ncommand = ["node", "program.mjs"]\n'
SERVER = """import net from "node:net";
import { normalize } from "./dist/digest.cjs";
net.createServer((socket) => {
  socket.on("error", () => {});
  socket.on("data", (data) => socket.write(normalize(`${data}`.slice(0, 99))));
}).listen(process.argv[2], "127.0.0.1");
"""


def write(farm, files):
    for name, text in files.items():
        (farm.project / name).parent.mkdir(parents=True, exist_ok=True)
        (farm.project / name).write_text(text)


def compile_sources(farm):
    subprocess.run(["node", "compile.cjs"], cwd=farm.project, check=True)


def changed_files(farm, *arguments):
    """Run the gate, and return its exit code with the names of the tested and untested files."""
    done = farm.fuzz(*(arguments or GATE), "--json")
    events = map(json.loads, done.stdout.splitlines())
    items = [item for event in events for item in event.get("items", ())]
    files = [item for item in items if item["kind"] == "changed file"]
    assert files, done.stdout + done.stderr
    tested = {item["name"] for item in files if item["tested"]}
    return done.code, tested, {item["name"] for item in files if item["detail"] == NOT_SEEN}


def typescript_project(folder, settings):
    farm = programs.empty_project(folder, "javascript")
    files = {"src/digest.ts": SOURCE, "compile.cjs": COMPILER, "program.mjs": PROGRAM}
    write(farm, files | {"server.mjs": SERVER, ".gitignore": "dist/\n", "pyproject.toml": settings})
    compile_sources(farm)
    commit(farm)
    replace(farm.project / "src/digest.ts", "100000", "200000")
    return farm


@pytest.mark.parametrize(
    ("build", "fix"),
    [
        ("", "rebuild it, or give sql@program:program a `build` command in the settings"),
        ('build = "node --check compile.cjs"\n', "correct the `build` of sql@program:program,"),
    ],
)
def test_a_stale_script_gives_no_verdict(tmp_path, build, fix):
    done = typescript_project(tmp_path, ENTRY + build).fuzz(*GATE)
    assert done.code == 3, done.stdout + done.stderr
    (line,) = (line for line in done.stdout.splitlines() if "stale" in line)
    assert line.startswith(f"  not tested: src/digest.ts: a job ran a stale dist/digest.cjs: {fix}")


@pytest.mark.nightly_cases("without")
@pytest.mark.parametrize("build", ["", 'build = "node compile.cjs"\n'], ids=["without", "with"])
def test_a_fresh_script_passes_and_other_sources_are_only_listed(tmp_path, build):
    farm = typescript_project(tmp_path, ENTRY + build)
    if not build:
        compile_sources(farm)
    others = {
        "src/types.ts": "export interface Options { strict: boolean }\n",
        "test/digest.ts": 'import { normalize } from "../src/digest";\nnormalize("SELECT 1");\n',
    }
    write(farm, others)
    replace(farm.project / "program.mjs", "9999", "8888")
    assert changed_files(farm) == (0, {"src/digest.ts", "program.mjs"}, set(others))


@pytest.mark.nightly
def test_a_minified_bundle_needs_a_build_once_its_possible_sources_change(tmp_path):
    farm = typescript_project(tmp_path, ENTRY)
    replace(farm.project / "src/digest.ts", "200000", "100000")
    write(farm, {"dist/digest.cjs": "exports.normalize=e=>e.slice(0,1e5);\n"})
    write(farm, {"src/digest.test.ts": "check();\n", "src/types.ts": "export type A = 1;\n"})
    assert farm.fuzz(*GATE).code == 0
    replace(farm.project / "src/digest.ts", "100000", "300000")
    done = farm.fuzz(*GATE)
    assert (done.code, "a stale dist/digest.cjs" in done.stdout) == (3, True), done.stdout


def test_a_run_has_no_verdict_on_a_stale_script(tmp_path):
    farm = typescript_project(tmp_path, ENTRY)
    commit(farm)
    run = ("run", "sql:total", "--executions", "20", "--jobs", "1")
    done = farm.fuzz(*run)
    assert (done.code, "a stale dist/digest.cjs" in done.stdout) == (3, True), done.stdout
    compile_sources(farm)
    assert farm.fuzz(*run).code == 0


def test_a_server_behind_a_wrapper_reports_its_scripts(tmp_path):
    entry = '[tool.fuzzfarm.servers.mine]\ntarget = "wire"\n'
    farm = typescript_project(
        tmp_path, entry + 'command = ["sh", "-c", "node server.mjs {port}"]\n'
    )
    gate = ("gate", "wire@mine", *GATE[2:])
    assert changed_files(farm, *gate) == (3, set(), set())
    compile_sources(farm)
    assert changed_files(farm, *gate) == (0, {"src/digest.ts"}, set())


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("library", "unused", "text"),
    [
        (programs.SQL_IN_RUST, "tests/lib.rs", "#[test]\nfn works() {}\n"),
        (programs.SQL_IN_GO, "keel_windows.go", "package keel\n\nfunc Other() {}\n"),
        (programs.SQL_IN_C, "tools/other.c", "int main(void) { return 0; }\n"),
    ],
    ids=["rust", "go", "c"],
)
def test_only_the_compiled_sources_are_tested(tmp_path, library, unused, text):
    farm = programs.project_of(tmp_path, library)
    commit(farm)
    replace(farm.project / library.file, "a stray line", "another line")
    write(farm, {unused: text})
    assert changed_files(farm) == (0, {library.file}, {unused})
    # The next build may find that it has nothing to do.
    os.utime(farm.project / library.file)
    assert changed_files(farm) == (0, {library.file}, {unused})


@pytest.mark.nightly
def test_a_build_that_misses_a_changed_source_gives_no_verdict(tmp_path):
    farm = programs.project_of(tmp_path, programs.SQL_IN_C)
    replace(farm.project / "pyproject.toml", "&& cc", "&& test -e fuzz/bin/fuzz_sql || cc")
    commit(farm)
    assert farm.fuzz("run", "sql:total", "--executions", "1", "--jobs", "1").code == 0
    replace(farm.project / "keel.c", "a stray line", "another line")
    done = farm.fuzz(*GATE)
    assert done.code == 3, done.stdout + done.stderr
    assert "ran a stale fuzz/bin/fuzz_sql: correct the `build`" in done.stdout


@pytest.mark.parametrize("flags", ["", "-s"])
def test_a_binary_without_a_build_must_be_newer_than_its_source(tmp_path, flags):
    farm = programs.project_of(tmp_path, programs.SQL_IN_C)
    entry = '[tool.fuzzfarm.subjects.sql]\ncommand = ["fuzz/bin/fuzz_sql"]\n'
    write(farm, {"pyproject.toml": entry})
    build = f"mkdir -p fuzz/bin && cc {flags} -I. -o fuzz/bin/fuzz_sql fuzz/fuzz_sql*.c"
    subprocess.run(build, shell=True, cwd=farm.project, check=True)
    commit(farm)
    write(farm, {"tests/other.c": "int main(void) { return 0; }\n"})
    assert changed_files(farm) == (0, set(), {"tests/other.c"})
    replace(farm.project / "fuzz/fuzz_sql.c", "#include", "#define CHANGED\n#include")
    assert changed_files(farm) == (3, set(), {"tests/other.c"})
