"""Code that has lost its saved shape gets the call on its sample, and a short test."""

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.tests.findings import pytest_code

PARSE = """
def parse(data):
    head, _, rest = data.partition(b"\\r\\n")
    words = []
    for _ in range(int(head[1:])):
        _, word, rest = rest.split(b"\\r\\n", 2)
        words.append(word)
    return words, len(data) - len(rest)
"""
READER = f"""{PARSE}

class Reader:
    def __init__(self):
        self.data = b""

    def feed(self, data):
        self.data += data

    def gets(self):
        if not self.data:
            return None
        words, used = parse(self.data)
        self.data = self.data[used:]
        return words
"""
NORMALIZE = "import re\n\ndef normalize(sql):\n    return re.sub(r'\\d', '?', sql)\n"
LOAD = "def load(data):\n    if data[:4] != b'\\0asm':\n        raise ValueError\n    return [1]\n"
STORE = """
class Store(dict):
    def set(self, key, value):
        self[key] = value

    def delete(self, key):
        self.pop(key, None)
"""
SCHEDULER = """
class Scheduler:
    def __init__(self):
        self.names = set()

    def add(self, name, expression, now):
        self.names.add(name)

    def remove(self, name):
        self.names.discard(name)

    def run_due(self, now):
        return list(self.names)
"""
COUNTING = 'shape = "parse(bytes) -> value, count"'
CASES = {
    "count": ("resp", "parse", COUNTING, PARSE, "return words,", "return [],"),
    "last command": (
        *("resp", "parse", COUNTING, PARSE),
        *("    return words,", "    if not rest:\n        return None\n    return words,"),
    ),
    "import": ("resp", "parse", COUNTING, f"{PARSE}\nLIMIT = 1\n", "LIMIT = 1", "LIMIT = UNKNOWN"),
    "getter": (
        *("resp", "Reader", 'shape = "feed(bytes); gets() -> value"', READER),
        *("        return words\n", "        return []\n"),
    ),
    "digest": ("sql", "normalize", 'shape = "normalize(str) -> str"', NORMALIZE, "return ", ""),
    "module": (
        *("wasm", "load", 'shape = "load(bytes)"\nprovides = ["small-modules"]', LOAD),
        *("!=", "=="),
    ),
    "scheduler": (
        *("scheduler", "Scheduler", 'shape = "add, run_due with naive datetimes"', SCHEDULER),
        *("list(self.names)", "[]"),
    ),
    "store": (
        *("kv", "Store", 'shape = "set(str, bytes), get, delete"', STORE),
        *("self[key] = value", "pass"),
    ),
}


@pytest.mark.nightly_cases(
    "count", "last command", "import", "getter", "module", "scheduler", "store"
)
@pytest.mark.integration
@pytest.mark.parametrize("case", CASES)
def test_the_test_fails_now_and_passes_after_the_fix(case, tmp_path):
    target, name, contract, source, right, wrong = CASES[case]
    settings = f'[tool.fuzzfarm.subjects.{target}]\ncode = "edge:{name}"\n{contract}\n'
    (tmp_path / "pyproject.toml").write_text(settings)
    (tmp_path / "edge.py").write_text(source.replace(right, wrong))
    farm, test = Farm(tmp_path / "home", tmp_path), tmp_path / "test_sample.py"

    done = farm.fuzz("run", target, "--executions", "5", "--jobs", "1")
    (crash,) = farm.crashes
    exported = farm.triage("export", crash, "--format", "pytest", "-o", str(test))

    assert "  >>> " in done.stdout
    assert "  expected: " in done.stdout
    assert (exported.code, exported.stderr) == (0, "")
    assert len(test.read_text().splitlines()) <= 40
    assert pytest_code(test, tmp_path) == 1
    (tmp_path / "edge.py").write_text(f"{source}\n# fixed\n")
    assert pytest_code(test, tmp_path) == 0, test.read_text()
