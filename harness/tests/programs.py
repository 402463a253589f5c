"""Small libraries in other languages, and the glue of `fuzz new` filled in for each of them.

Each library is correct until a test replaces a piece of its text.
"""

import dataclasses
import os
import pathlib
import re
import shutil
import subprocess
import tomllib
from typing import NamedTuple

from fuzzfarm.harness.tests.farm import Farm, git
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require
from fuzzfarm.targets.tests.own_code import interfaces_of
from fuzzfarm.targets.toolkit.binaries import cargo_messages
from fuzzfarm.targets.toolkit.program import settings
from fuzzfarm.targets.toolkit.program.glue import generated

TOOLS = {"rust": "cargo", "go": "go", "c": "cc", "javascript": "node"}
MANIFESTS = {
    "rust": {
        "Cargo.toml": '[package]\nname = "keel"\nversion = "0.1.0"\nedition = "2021"\n',
        "src/lib.rs": "",
        ".gitignore": "/target\n/Cargo.lock\n",
    },
    "go": {"go.mod": "module example.invalid/keel\n\ngo 1.22\n"},
    "c": {},
    "javascript": {},
}
SOURCES = pathlib.Path(__file__).with_name("program_sources")
_UNFILLED = re.compile(r"(?m)^(\s+)(?:return )?(?:fuzz_)?unfilled\(\);?$")


class Library(NamedTuple):
    """One library, and what its user has to write."""

    target: str
    language: str
    file: str
    """The path in the project. `SOURCES` has the content as `TARGET.LANGUAGE.txt`."""
    calls: tuple[str, ...]
    """The replacements for the first `unfilled()` of the glue, the second, and so on."""
    edits: tuple[tuple[str, str], ...] = ()
    """Further replacements in the glue, such as imports and the fields of an object."""
    operation: str = ""
    methods: str = ""
    """The optional methods, which take the place of the comment that lists them."""

    @property
    def source(self):
        return (SOURCES / f"{self.target}.{self.language}.txt").read_text()


def _javascript(target, calls, *edits, **more):
    importing = ("// const mylib = await", "const mylib = await")
    file = ("../index.js", "../index.mjs")
    return Library(target, "javascript", "index.mjs", calls, (importing, file, *edits), **more)


_GO_IMPORT = ('\t"strings"\n', '\t"strings"\n\n\t"example.invalid/keel"\n')
SQL_IN_RUST = Library("sql", "rust", "src/lib.rs", ("ok(keel::normalize(sql))",))
SQL_IN_GO = Library("sql", "go", "keel.go", ("return keel.Normalize(sql), nil",), (_GO_IMPORT,))
SQL_IN_C = Library(
    "sql",
    "c",
    "keel.c",
    ("size_t size = normalize(sql.data, sql.size);\n    return fuzz_text(sql.data, size);",),
    (("#include <string.h>\n", '#include <string.h>\n#include "keel.c"\n'),),
)
SQL_IN_JAVASCRIPT = _javascript("sql", ("return mylib.normalize(sql);",))
NORMALIZERS = (SQL_IN_RUST, SQL_IN_GO, SQL_IN_C, SQL_IN_JAVASCRIPT)
RESP = Library(
    "resp",
    "go",
    "keel.go",
    (
        "value, used, err := keel.Parse(data)\n\tif used == 0 {\n\t\treturn nil, err\n\t}\n"
        "\treturn []any{value, used}, nil",
    ),
    (_GO_IMPORT,),
)
RESP_PARSER = _javascript(
    "resp",
    ("return this.parser.feed(chunk);",),
    ("constructor() {}", "parser = new mylib.Parser();"),
    operation="parser",
)
PATH = _javascript("path", ("return mylib.resolve(root, urlPath);",))
MYSQL = Library(
    "mysql",
    "c",
    "keel.c",
    (
        "size_t size;\n    if (!payload_size(data.data, data.size, &size)) return fuzz_null();\n"
        "    return fuzz_pair(fuzz_bytes(data.data + 4, size), fuzz_number(4 + size));",
    ),
    SQL_IN_C.edits,
)
WASM = Library("wasm", "rust", "src/lib.rs", ("keel::check(data)?;\n    ok(true)",))
KV_IN_RUST = Library(
    "kv",
    "rust",
    "src/lib.rs",
    (
        "ok(self.0.get(key))",
        "ok(self.0.set(key, value, None))",
        "ok(self.0.delete(key))",
    ),
    (
        ("struct Store {}", "struct Store(keel::Store);"),
        ("        Store {}", "        Store(Default::default())"),
    ),
    methods="fn set_with_ttl(&mut self, key: &str, value: &[u8], ttl_ms: i64) -> Reply {\n"
    "ok(self.0.set(key, value, Some(ttl_ms as u64))) }",
)
KV_IN_GO = Library(
    "kv",
    "go",
    "keel.go",
    (
        "if value, found := s.Get(key); found {\n\t\treturn value, nil\n\t}\n\treturn nil, nil",
        "s.Set(key, value, 0)\n\treturn nil, nil",
        "return s.Delete(key), nil",
    ),
    (
        _GO_IMPORT,
        ("type Store struct{}", "type Store struct{ keel.Store }"),
    ),
    methods="func (s *Store) setWithTtl(key string, value []byte, ttlMs int64) (any, error) {\n"
    "\ts.Set(key, value, ttlMs)\n\treturn nil, nil\n}",
)
KV_IN_C = Library(
    "kv",
    "c",
    "keel.c",
    (
        "struct entry *found = find(&store->first, key.data, key.size);\n"
        "    return found ? fuzz_bytes(found->value, found->size) : fuzz_null();",
        "put(&store->first, key.data, key.size, value.data, value.size, 0);\n"
        "    return fuzz_null();",
        "return fuzz_bool(drop(&store->first, key.data, key.size));",
    ),
    (
        *SQL_IN_C.edits,
        ("int unused;", "struct entry *first;"),
    ),
    methods="fuzz_value fuzz_store_set_with_ttl(\n"
    "struct fuzz_store *store, fuzz_data key, fuzz_data value, int64_t ttl_ms) {\n"
    "put(&store->first, key.data, key.size, value.data, value.size, ttl_ms);\n"
    "return fuzz_null(); }",
)
KV_IN_JAVASCRIPT = _javascript(
    "kv",
    (
        "return this.store.get(key);",
        "this.store.set(key, value);",
        "return this.store.delete(key);",
    ),
    ("constructor() {}", "store = new mylib.Store();"),
    methods="setWithTtl = (key, value, ttlMs) => { this.store.set(key, value, ttlMs); };",
)
STORES = (KV_IN_RUST, KV_IN_GO, KV_IN_C, KV_IN_JAVASCRIPT)
GOSSIP = _javascript(
    "gossip",
    ("return this.node.tick();", "return this.node.receive(data);", "return this.node.members();"),
    ("secret, peers) {}", "secret, peers) { this.node = new mylib.Node(name, peers); }"),
)
SCHEDULER = _javascript(
    "scheduler",
    ("this.jobs.add(name, expression);", "this.jobs.remove(name);", "return this.jobs.runDue();"),
    ("constructor() {}", "jobs = new mylib.Scheduler();"),
)
TIMERS_IN_JAVASCRIPT = _javascript(
    "scheduler",
    SCHEDULER.calls[:2],
    (
        "constructor() {}",
        "made = [];\n  jobs = new mylib.Poller((name) => this.made.push([name, nowMs()]));",
    ),
    methods="runs() { return this.made.splice(0); }",
)
TIMERS_IN_GO = Library(
    "scheduler",
    "go",
    "keel.go",
    (
        "return unfilled()",
        "s.Remove(name)\n\treturn nil, nil",
    ),
    (
        _GO_IMPORT,
        ('\t"strings"\n', '\t"strings"\n\t"sync"\n'),
        ("Scheduler struct{}", "Scheduler struct{ keel.Scheduler; sync.Mutex; made []any }"),
        ("&Scheduler{}", "&Scheduler{Scheduler: keel.Scheduler{}}"),
        (") add(", ") unused("),
    ),
    methods="func (s *Scheduler) runs() (any, error) {\n"
    "\tmade := s.made\n\ts.made = nil\n\treturn made, nil\n}\n"
    "func (s *Scheduler) addInterval(name string, intervalMs int64) (any, error) {\n"
    "\ts.Every(name, intervalMs, func() {\n\t\ts.Lock()\n\t\tdefer s.Unlock()\n"
    "\t\ts.made = append(s.made, []any{name, nowMs()})\n\t})\n\treturn nil, nil\n}",
)
NEXT_TIME = _javascript(
    "scheduler", ("return mylib.nextTime(expression, afterMs);",), operation="next_time"
)


def empty_project(folder, language):
    """Return a farm in a new repository without any Python, and without settings."""
    require(TOOLS[language])
    project = folder / "keel"
    for name, text in MANIFESTS[language].items():
        (project / name).parent.mkdir(parents=True, exist_ok=True)
        (project / name).write_text(text)
    project.mkdir(exist_ok=True)
    git(project, "init", "--initial-branch", "main")
    return Farm(folder / "home", project, variables=toolchain_variables())


def toolchain_variables():
    """Return the variables with which the compilers work offline."""
    # rustup and Go's cache live in the home folder.
    kept = ("HOME", "RUSTUP_HOME", "CARGO_HOME", "GOCACHE", "GOROOT")
    variables = {name: os.environ[name] for name in kept if name in os.environ}
    return {**variables, "GOPROXY": "off"}


def with_registries(farm):
    """Return a farm whose package managers can download, with the settings of this machine."""
    settings = re.compile(r"(?i)npm_|cargo_|go[a-z]+$|.*_proxy$|.*cert|.*ca_bundle")
    variables = {name: value for name, value in os.environ.items() if settings.match(name)}
    offline = {name: value for name, value in farm.variables.items() if name != "GOPROXY"}
    return dataclasses.replace(farm, variables=offline | variables)


def shell(farm, command):
    """Run a shell command in the project, which must succeed, and return its output."""
    options = {"cwd": farm.project, "env": farm.environment(), "capture_output": True, "text": True}
    done = subprocess.run(command, shell=True, check=False, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def project_of(folder, library):
    """Return a farm whose project has a library, and its glue as a user would fill it in."""
    farm = empty_project(folder, library.language)
    (farm.project / library.file).write_text(library.source)
    add_glue(farm, library)
    return farm


def add_glue(farm, library):
    """Write the glue and the setting with `fuzz new`, fill the glue in, and return its path."""
    operation = ("--operation", library.operation) if library.operation else ()
    done = farm.fuzz("new", library.target, "--language", library.language, *operation)
    assert done.code == 0, done.stderr
    glue = farm.project / re.search(r"wrote (\S+)", done.stderr)[1]
    calls = iter(library.calls)
    glue.write_text(
        _UNFILLED.sub(lambda found: found[1] + next(calls), glue.read_text(), len(library.calls))
    )
    for old, new in library.edits:
        replace(glue, old, new)
    if library.methods:
        replace(glue, "// Add those", f"{library.methods}\n// Add those")
    return glue


def replace(file, old, new):
    """Replace the first occurrence of a text, which must be there."""
    text = file.read_text()
    assert old in text, f"{file} lacks {old!r}"
    file.write_text(text.replace(old, new, 1))


def entries(farm):
    """Yield the target and the settings of each program."""
    table = tomllib.loads((farm.project / "pyproject.toml").read_text())["tool"]["fuzzfarm"]
    for target, value in table["subjects"].items():
        for entry in value if isinstance(value, list) else [value]:
            yield target, entry


def built(farm, entry, target):
    """Build a program as a run would, and return its settings. Any warning fails the test."""
    program = settings.read(entry, farm.project, "")
    generated.refresh(program, interfaces_of(target))
    options = {"cwd": farm.project, "env": farm.environment(), "capture_output": True, "text": True}
    command = program.build.replace("cc -g", "cc -Wall -g") or "true"
    done = subprocess.run(command, shell=True, check=False, **options)
    assert (done.returncode, "warning" in done.stderr) == (0, False), done.stderr
    for made in cargo_messages.executables(done.stdout).values():
        (farm.project / program.file).parent.mkdir(exist_ok=True)
        (farm.project / program.file).unlink(missing_ok=True)
        shutil.copy(made, farm.project / program.file)
    return program


def run_pasted(farm, library, statements, functions=""):
    """Put statements and functions into the glue, and return the process that has run them."""
    ((_, entry),) = entries(farm)
    glue = farm.project / entry["glue"]
    body = "\n".join(statements)
    if library.language == "rust":
        replace(glue, "    serve();", f"{body}\nif false {{ serve() }}")
    elif library.language == "javascript":
        replace(glue, "await serve(", f"{body}\nprocess.exit(0);\nawait serve(")
    elif library.language == "go":
        replace(glue, '\t"strings"\n', '\t"os"\n\t"strings"\n')
        functions += f"\nfunc init() {{\n{body}\nos.Exit(0)\n}}"
    else:
        functions += f"\n__attribute__((constructor)) void pasted(void) {{\n{body}\n"
        functions += "fflush(stdout); _Exit(0); }"
    glue.write_text(f"{glue.read_text()}\n{functions}\n")
    built(farm, entry, library.target)
    options = {"cwd": farm.project, "capture_output": True, "text": True}
    variables = {**farm.environment(), "RUST_BACKTRACE": "1"}
    return subprocess.run(entry["command"], check=False, env=variables, **options)


def commit(farm, message="a change"):
    """Commit all files, and return the commit."""
    git(farm.project, "add", "--all")
    git(farm.project, "commit", "--message", message)
    return git(farm.project, "rev-parse", "HEAD").strip()
