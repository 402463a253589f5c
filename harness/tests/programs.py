"""Small libraries in other languages, and the glue of `fuzz new` filled in for each of them.

Each library is correct until a test replaces a piece of its text.
"""

import os
import pathlib
import re
from typing import NamedTuple

from fuzzfarm.harness.tests.farm import Farm, git
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require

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

    @property
    def source(self):
        return (SOURCES / f"{self.target}.{self.language}.txt").read_text()


def _javascript(target, calls, *edits, operation=""):
    importing = ("// const mylib = await", "const mylib = await")
    file = ("../index.js", "../index.mjs")
    return Library(target, "javascript", "index.mjs", calls, (importing, file, *edits), operation)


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
        "ok(self.0.set(key, value, Some(ttl_ms as u64)))",
    ),
    (
        ("struct Store {}", "struct Store(keel::Store);"),
        ("        Store {}", "        Store(Default::default())"),
        ('store.close"', 'store.close store.set_with_ttl"'),
    ),
)
KV_IN_GO = Library(
    "kv",
    "go",
    "keel.go",
    (
        "if value, found := s.Get(key); found {\n\t\treturn value, nil\n\t}\n\treturn nil, nil",
        "s.Set(key, value, 0)\n\treturn nil, nil",
        "return s.Delete(key), nil",
        "s.Set(key, value, ttlMs)\n\treturn nil, nil",
    ),
    (
        _GO_IMPORT,
        ("type Store struct{}", "type Store struct{ keel.Store }"),
        ('store.close"', 'store.close store.set_with_ttl"'),
    ),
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
        "put(&store->first, key.data, key.size, value.data, value.size, ttl_ms);\n"
        "    return fuzz_null();",
    ),
    (
        *SQL_IN_C.edits,
        ("int unused;", "struct entry *first;"),
        ('store.close"', 'store.close store.set_with_ttl"'),
    ),
)
KV_IN_JAVASCRIPT = _javascript(
    "kv",
    (
        "return this.store.get(key);",
        "this.store.set(key, value);",
        "return this.store.delete(key);",
        "this.store.set(key, value, ttlMs);",
    ),
    ("constructor() {}", "store = new mylib.Store();"),
    ('store.close"', 'store.close store.set_with_ttl"'),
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
_LISTING_RUNS = ('scheduler.close"', 'scheduler.close scheduler.runs"')
TIMERS_IN_JAVASCRIPT = _javascript(
    "scheduler",
    (*SCHEDULER.calls[:2], "return unfilled();", "return this.made.splice(0);"),
    (
        "constructor() {}",
        "made = [];\n  jobs = new mylib.Poller((name) => this.made.push([name, nowMs()]));",
    ),
    _LISTING_RUNS,
)
TIMERS_IN_GO = Library(
    "scheduler",
    "go",
    "keel.go",
    (
        "return unfilled()",
        "s.Remove(name)\n\treturn nil, nil",
        "return unfilled()",
        "made := s.made\n\ts.made = nil\n\treturn made, nil",
        "s.Every(name, intervalMs, func() {\n\t\ts.Lock()\n\t\tdefer s.Unlock()\n"
        "\t\ts.made = append(s.made, []any{name, nowMs()})\n\t})\n\treturn nil, nil",
    ),
    (
        _GO_IMPORT,
        ('\t"strings"\n', '\t"strings"\n\t"sync"\n'),
        ("Scheduler struct{}", "Scheduler struct{ keel.Scheduler; sync.Mutex; made []any }"),
        ("&Scheduler{}", "&Scheduler{Scheduler: keel.Scheduler{}}"),
        ("scheduler.add ", "scheduler.add_interval "),
        _LISTING_RUNS,
    ),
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
    return glue


def replace(file, old, new):
    """Replace the first occurrence of a text, which must be there."""
    text = file.read_text()
    assert old in text, f"{file} lacks {old!r}"
    file.write_text(text.replace(old, new, 1))


def commit(farm, message="a change"):
    """Commit all files, and return the commit."""
    git(farm.project, "add", "--all")
    git(farm.project, "commit", "--message", message)
    return git(farm.project, "rev-parse", "HEAD").strip()
