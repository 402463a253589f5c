"""A start that fails is explained by the line with its error, whatever the runtime prints later."""

import subprocess
import sys

import pytest

from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require
from fuzzfarm.targets.toolkit.servers.starting import last_words

GO = "package main\n\nfunc main() {{ {} }}\n"
FAILURES = {
    "missing module": ("a.cjs", "require('x')", "Error: Cannot find module 'x'"),
    "missing package": ("a.mjs", "import 'x'", "Error [ERR_MODULE_NOT_FOUND]: Cannot find package"),
    "missing export": ("a.mjs", "import {x} from 'fs'", "SyntaxError: The requested module 'fs'"),
    "own class": ("a.mjs", "class Bad extends Error {}\nthrow new Bad('no key')", "Bad [Error]"),
    "thrown text": ("a.cjs", "throw 'no key'", "no key"),
    "printed error": ("a.cjs", "console.error(Error('no key'))", "Error: no key"),
    "after a warning": ("a.cjs", "console.error(Error('slow'));\nnull.x", "TypeError: Cannot read"),
    "go panic": ("a.go", GO.format('panic("no key")'), "panic: no key"),
    "go deadlock": ("a.go", GO.format("select {}"), "fatal error: all goroutines are asleep"),
    "go compiler": ("a.go", GO.format("a(); b(); c(); d()"), "./a.go:3:15: undefined: a"),
    "rust panic": ("a.rs", 'fn main() { panic!("no key") }', "panicked at a.rs:1:13: no key"),
    "rust compiler": ("a.rs", "fn main() { a() }", "error[E0425]: cannot find function `a`"),
    "python import": ("a.py", "import x", "ModuleNotFoundError: No module named 'x'"),
    "python syntax": ("a.py", "def", "SyntaxError: invalid syntax"),
}
COMMANDS = {
    "cjs": "node a.cjs",
    "mjs": "node a.mjs",
    "go": "go run a.go",
    "rs": "rustc a.rs && RUST_BACKTRACE=1 ./a",
    "py": f"{sys.executable} a.py",
}


@pytest.mark.integration
@pytest.mark.parametrize(("name", "source", "expected"), FAILURES.values(), ids=FAILURES)
def test_the_error_is_quoted_without_its_stack(tmp_path, name, source, expected):
    command = COMMANDS[name.partition(".")[2]]
    require(command.split()[0])
    (tmp_path / name).write_text(source)
    done = subprocess.run(["sh", "-c", command], cwd=tmp_path, capture_output=True, check=False)
    assert last_words(done.stderr.decode()).startswith(expected), done.stderr


def test_other_output_is_quoted_from_its_end():
    assert last_words("starting\none\ntwo\nthree\n") == "one two three"
