"""A user's project that shows a test what each machine executes, and lets it decide who finds what.

The subject reacts only to inputs that it recognizes by their SHA-256, which no fuzzer can guess. A
machine finds such an input once the test has put it into that machine's folder of traces, where the
target's mutator reads it. The subject records there when it first executed each of them.
"""

import hashlib

from fuzzfarm.harness.tests.farm import Example, git, write_project

KEYS = tuple(f"key{number}" for number in range(12))
"""The names of inputs that each reach a branch of their own."""
CRASHES = ("crash0", "crash1", "crash2")
"""The names of inputs that all fail in the same way."""
ESCAPE = "escape"
"""The name of an input that writes to the home directory."""
SECRET = "kept-on-the-users-machine"

SUBJECT = """
import hashlib, os, pathlib, time

NAMES = {names!r}

def trace(name):
    path = pathlib.Path(os.environ["TRACES"], name)
    if not path.exists():
        path.write_text(repr(time.time()))

def make():
    trace("started")
    return read

def read(data):
    name = NAMES.get(hashlib.sha256(data).hexdigest())
    if name is None:
        return None
    trace(name)
    if name.startswith("crash"):
        return 1 // 0
    if name == "escape":
        pathlib.Path(os.environ["TRACES"]).with_name("escaped").touch()
"""
MUTATOR = """
import os, pathlib, time

def mutate(data, max_size, rng):
    time.sleep(0.005)  # the nodes of a test share few cores
    hint = pathlib.Path(os.environ["TRACES"], "hint")
    hint.with_name("latest").touch()
    return hint.read_bytes() if hint.exists() else rng.randbytes(8)
"""


def content(name):
    """Return the input that has this name."""
    return hashlib.sha256(name.encode()).digest()[:24]


def digest(name):
    return hashlib.sha256(content(name)).hexdigest()


def write_traced_project(folder):
    """Write a repository with the targets `plain` and `tool`, which needs the program `mytool`."""
    code = SUBJECT.format(names={digest(name): name for name in (*KEYS, *CRASHES, ESCAPE)})
    code += "".join(f"    if name == {key!r}:\n        return {key!r}\n" for key in KEYS)
    plain = Example(code, (b"seed",), mutate="examples.{name}.mutator:mutate", mutator=MUTATOR)
    tool = Example(code.replace('"started"', '"started-tool"'), (b"seed",))
    write_project(folder, {"plain": plain, "tool": tool}, writable="$TRACES")
    target = folder / "examples" / "tool" / "__init__.py"
    requirement = 'requires=("program:mytool",), instrument='
    target.write_text(target.read_text().replace("instrument=", requirement))
    (folder / ".gitignore").write_text("notes.txt\n.fuzz\n")
    git(folder, "init")
    git(folder, "add", ".")
    for private in ("notes.txt", ".env"):
        (folder / private).write_text(f"PASSWORD={SECRET}\n")


def hint(machine, name):
    """Let this machine, and no other, find an input."""
    (machine.folder / "hint").write_bytes(content(name))
    (machine.folder / "hint").rename(machine.folder / "traces" / "hint")


def last_fuzzed(machine):
    """Return the time of this machine's latest mutation."""
    return (machine.folder / "traces" / "latest").stat().st_mtime


def executed(machine, name):
    """Return the time at which this machine first executed an input, or None."""
    path = machine.folder / "traces" / name
    return float(text) if path.exists() and (text := path.read_text()) else None
