"""The rows of the journey: one small project for each kind of target, with a bug and its fix."""

from __future__ import annotations

import dataclasses
import json

from fuzzfarm.harness.tests.programs import MANIFESTS, SQL_IN_RUST, Library
from fuzzfarm.reports.tests.journey import subjects
from fuzzfarm.reports.tests.journey.servers import (
    APPLICATION_SERVER,
    DOCUMENT,
    LINE_SERVER,
    SERVER,
    WEB_APPLICATION,
    WEB_SERVER,
)
from fuzzfarm.targets.frontends.libfuzzer.tests import rust_server
from fuzzfarm.targets.kit.api.tests.samples import OF_GUIDE


@dataclasses.dataclass(frozen=True)
class Row:
    """A project. Its files are correct until `bug` replaces `correct` in the file `source`."""

    files: dict[str, str]
    source: str
    selection: str
    listed: str
    """Text that `fuzz list` must print."""
    title: str
    """Text that the crash's title must contain."""
    correct: str = "fields[1]"
    bug: str = "fields[2]"
    executions: int = 3000
    minimal_bytes: int = 1
    """The size that a minimized input may have."""
    has_line: bool = True
    """Whether the crash has a stack that leads to the line of the bug."""
    assertion: str = ""
    """The text with which a short test fails. Other tests fail with the title's first word."""
    programs: tuple[str, ...] = ()
    packages: tuple[str, ...] = ()
    exceptions: dict[str, str] = dataclasses.field(default_factory=dict)
    """The columns that cannot apply, each with the reason that the command gives in one line."""
    server: tuple[str, ...] = ()
    """The arguments of Python, apart from a port, that start a server for suggested requests."""
    glue: Library | None = None
    """The calls with which the user fills in the program that `fuzz new` writes."""
    is_portable: bool = False
    """Whether the commands run without atheris and without the features of Linux."""


PROJECT = '[project]\nname = "pairs"\nversion = "1.0"\n'
PAIRS = """\
def value_of(text: str) -> str:
    if text.startswith("#"):
        return ""
    fields = text.split(":")
    if len(fields) != 2:
        return ""
    return fields[1]
"""
TABLE = """\
class Table:
    def __init__(self) -> None:
        self._rows: list[list[str]] = []

    def add(self, key: str, value: str) -> None:
        self._rows.append([key, value])

    def values(self) -> list[str]:
        found = []
        for fields in self._rows:
            found.append(fields[1])
        return found
"""
HARNESS = """\
import sys

import atheris

with atheris.instrument_imports():
    import pairs


def test_one_input(data):
    pairs.value_of(data.decode("latin-1"))


atheris.Setup(sys.argv, test_one_input)
atheris.Fuzz()
"""
PROPERTY = """\
from hypothesis import given
from hypothesis import strategies as st

import pairs


@given(st.text("ab:"))
def test_the_value_is_part_of_the_text(text):
    assert pairs.value_of(text) in text
"""
EXAMPLES = """\
import pairs


def test_text_without_a_pair_has_no_value():
    assert pairs.value_of("#key:value") == pairs.value_of("key") == ""
"""
TARGET = '''\
"""The parser of pairs."""

from fuzzfarm import Fuzz, Subject, Target

TARGET = Target(
    subjects={"mine": Subject("fuzz_pairs:adapter", "my parser", instrument=("pairs",))},
    checks={"parse": Fuzz("fuzz_pairs:check", "parsing raises nothing")},
)


def adapter():
    import pairs

    return pairs.value_of


def check(data, value_of):
    value_of(data.decode("latin-1"))
'''
SUBJECT = f'{PROJECT}\n[tool.fuzzfarm.subjects]\nsql = "pairs:normalize"\n'
MACHINE = f'{PROJECT}\n[tool.fuzzfarm.subjects]\nkv = "pairs:Store"\n'
C_SOURCE = """\
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

__attribute__((noinline)) size_t value_of(const char *text, size_t size) {
  static volatile int comments;
  if (size && *text == '#') return comments++;
  const char *colon = memchr(text, ':', size);
  if (!colon) return 0;
  volatile size_t *fields = malloc(2 * sizeof(size_t));
  *fields = colon - text, *(fields + 1) = size - *fields;
  size_t length = fields[1];
  free((void *)fields);
  return length;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  value_of((const char *)data, size);
  return 0;
}
"""
C_SETTINGS = """\
[[tool.fuzzfarm.builds]]
command = "make -s build/fuzz_pairs"
binaries = ["build/fuzz_pairs"]
"""
MAKEFILE = """\
build/fuzz_pairs: pairs.c
\tmkdir -p build && clang -g -fsanitize=fuzzer,address $(CFLAGS) pairs.c -o $@
"""
GO_SOURCE = """\
package pairs

import "strings"

func ValueOf(text string) string {
\tfields := strings.Split(text, ":")
\tif len(fields) != 2 {
\t\treturn ""
\t}
\treturn fields[1]
}
"""
GO_TEST = """\
package pairs

import "testing"

func FuzzValueOf(f *testing.F) {
\tf.Add("key:value:more")
\tf.Fuzz(func(t *testing.T, text string) { ValueOf(text) })
}
"""
CLUSTER = """\
[tool.fuzzfarm.clusters.mine]
nodes = 1
command = ["redis-server", "{project}/node.conf", "--bind", "{address}", "--dir", "{dir}"]
client = "resp://{address}:6379"
promises = ["durable"]
faults = ["kill"]
"""
APPLICATION = """\
def application(environ, start_response):
    fields = environ["PATH_INFO"].split("/")
    name = fields[1] if len(fields) == 2 else ""
    if fields[-1].startswith("@"):  # no seed takes this branch, so the corpus gets an input
        name = ""
    status = "403 Forbidden" if name.startswith(".") else "404 Not Found"
    start_response(status, [("Content-Length", "0")])
    return [b""]
"""

_NATIVE = "is a crash of native code, which has no pytest test"


def _function(name):
    return f'{PROJECT}\n[[tool.fuzzfarm.functions]]\nname = "pairs:{name}"\n'


def _python(files, selection, listed, **others):
    files = {"pyproject.toml": PROJECT, "pairs.py": PAIRS, **files}
    return Row(files, "pairs.py", selection, listed, "IndexError in pairs.", **others)


def _kit(name, code):
    """Return the files that test some code with one of the guide's kits."""
    file = f"fuzz_targets/{name}/__init__.py"
    settings = f'{PROJECT}\n{OF_GUIDE["pyproject.toml"]}subjects.{name} = "{code}"\n'
    return {"pyproject.toml": settings, file: OF_GUIDE[file]}


def _rust():
    files = rust_server.files(("header",))
    files["src/lib.rs"] = files["src/lib.rs"].replace(rust_server.BUG, rust_server.FIX)
    return files


ROWS = {
    "function": _python({"pyproject.toml": _function("value_of")}, "pairs:value_of", "value_of"),
    "class": _python(
        {"pyproject.toml": _function("Table"), "pairs.py": TABLE},
        "pairs:Table",
        "Table",
        executions=500,
        minimal_bytes=200,
    ),
    "package": _python(
        {"tests/test_pairs.py": EXAMPLES}, "pairs", "fuzz run pairs", minimal_bytes=70
    ),
    "harness": _python({"fuzz/fuzz_pairs.py": HARNESS}, "fuzz/fuzz_pairs.py", "fuzz_pairs.py"),
    "hypothesis": _python(
        {"tests/test_pairs.py": PROPERTY, "conftest.py": ""},
        "tests/test_pairs.py",
        "test_pairs.py",
        executions=300,
        minimal_bytes=200,
    ),
    "target": _python(
        {
            "pyproject.toml": f'{PROJECT}\n[tool.fuzzfarm]\ntargets = ["fuzz_pairs"]\n',
            "fuzz_pairs/__init__.py": TARGET,
            "fuzz_pairs/corpus/seeds/three": "key:value:more",
        },
        "fuzz_pairs",
        "fuzz_pairs",
    ),
    "libfuzzer": Row(
        {"pyproject.toml": C_SETTINGS, "Makefile": MAKEFILE, "pairs.c": C_SOURCE},
        "pairs.c",
        "build/fuzz_pairs",
        "fuzz_pairs",
        "heap-buffer-overflow in value_of",
        executions=20000,
        programs=("clang", "make"),
        exceptions={"export_pytest": _NATIVE},
    ),
    "cargo": Row(
        _rust(),
        "src/lib.rs",
        "fuzz/",
        "header",
        "index out of bounds",
        programs=("cargo", "clang"),
        exceptions={"export_pytest": _NATIVE},
    ),
    "go": Row(
        {
            "go.mod": "module example.test/pairs\n\ngo 1.22\n",
            "pairs.go": GO_SOURCE,
            "pairs_test.go": GO_TEST,
        },
        "pairs.go",
        ".",
        "FuzzValueOf",
        "index out of range",
        minimal_bytes=30,
        programs=("go",),
        exceptions={"export_pytest": _NATIVE},
    ),
    "wire": Row(
        {
            "pyproject.toml": f'{SERVER}target = "wire"\n',
            "server.py": LINE_SERVER,
            ".fuzzfarm/wire/seeds/mine/three.jsonl": '{"send": "a:b:c\\n"}\n',
        },
        "server.py",
        "wire@mine",
        "mine",
        "IndexError",
        executions=300,
        minimal_bytes=20,
    ),
    "api": Row(
        {
            "pyproject.toml": f'{SERVER}target = "api"\nschema = "openapi.json"\n',
            "server.py": WEB_SERVER,
            "openapi.json": json.dumps(DOCUMENT),
        },
        "server.py",
        "api@mine",
        "mine",
        "IndexError",
        executions=30,
        minimal_bytes=100,
        packages=("schemathesis",),
        server=("server.py",),
    ),
    "application": Row(
        {
            "pyproject.toml": f'{PROJECT}\n[tool.fuzzfarm.servers.web]\napp = "web:app"\n',
            "web.py": WEB_APPLICATION,
        },
        "web.py",
        "web:app",
        "web",
        "IndexError",
        executions=30,
        minimal_bytes=100,
        packages=("schemathesis",),
        server=("-c", APPLICATION_SERVER),
    ),
    "cluster": Row(
        {
            "pyproject.toml": CLUSTER,
            "node.conf": 'protected-mode no\nsave ""\nappendonly yes\nappendfsync always\n',
        },
        "node.conf",
        "cluster@mine",
        "mine",
        "durable",
        correct="appendonly yes",
        bug="appendonly no",
        executions=1,
        minimal_bytes=200,
        has_line=False,
        programs=("redis-server",),
        exceptions={
            "coverage": "cluster",
            "export_pytest": "is a fault schedule for a cluster",
            "corpus": "none for a cluster",
        },
    ),
    "subject": Row(
        {"pyproject.toml": SUBJECT, "pairs.py": subjects.NORMALIZER},
        "pairs.py",
        "sql:literals",
        "sql",
        "the digest depends on a string",
        assertion="assert first == second",
        bug="fields[0]",
        executions=300,
        minimal_bytes=8,
        has_line=False,
    ),
    "machine": Row(
        {"pyproject.toml": MACHINE, "pairs.py": subjects.STORE},
        "pairs.py",
        "kv:machine",
        "kv",
        "loses a key",
        assertion="assert store.get(",
        bug="fields[0]",
        executions=400,
        minimal_bytes=120,
        has_line=False,
    ),
    "function-kit": Row(
        {**_kit("header", "pairs:parse_header"), "pairs.py": subjects.HEADER_PARSER},
        "pairs.py",
        "header",
        "header",
        "breaks the promise values",
        assertion="assert parse_header(",
        bug="fields[0]",
        executions=300,
        minimal_bytes=4,
        has_line=False,
    ),
    "object-kit": Row(
        {**_kit("limiter", "pairs:Limiter"), "pairs.py": subjects.LIMITER},
        "pairs.py",
        "limiter",
        "limiter",
        "breaks the promise allows",
        assertion="assert limiter.allow(",
        bug="fields[0]",
        executions=200,
        minimal_bytes=70,
        has_line=False,
    ),
    "rust": Row(
        {**MANIFESTS["rust"], "src/lib.rs": subjects.RUST_NORMALIZER},
        "src/lib.rs",
        "sql",
        "sql",
        "index out of bounds",
        executions=300,
        minimal_bytes=12,
        programs=("cargo",),
        exceptions={
            "export_pytest": "is a crash of a program, which has no pytest test",
            "coverage": "the code under test is a separate program",
            "corpus": "a run keeps only the inputs that reach new code",
        },
        glue=SQL_IN_RUST,
    ),
    "built-in": Row(
        {"pyproject.toml": PROJECT, "files.py": APPLICATION},
        "files.py",
        "path:total@wsgi://files:application",
        "path",
        "IndexError",
        minimal_bytes=40,
        exceptions={
            "bare_run": "the application files:application has no entry",
            "listed_commands": "check `schema`",  # only a run can see that it has no OpenAPI
        },
    ),
}
ROWS |= {
    f"portable-{name}": dataclasses.replace(ROWS[name], is_portable=True)
    for name in ("function", "class", "package", "harness", "hypothesis", "target", "built-in")
}
ADVICE_ROWS = {"function", "libfuzzer"}
"""CI runs the commands that these rows suggest, and parses those of the rest.

The nightly tier runs them for every row.
"""
