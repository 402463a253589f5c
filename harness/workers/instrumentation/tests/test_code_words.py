"""Constants in the subject's code automatically become a dictionary."""

from __future__ import annotations

import re
import sys
import types
from typing import Any

import pytest

from fuzzfarm.harness.workers.instrumentation.code_words import to_dictionary, words_of
from fuzzfarm.targets.toolkit.dictionaries import entries

SOURCE = '''
"""A module of no importance."""
import re
KEYWORDS = {"SELECT": 1, "FROM": 2}
RULES = [(r"UNION\\s+ALL\\b", 1), ("LIKE", 2)]
PATTERN = re.compile(rb"magic[0-9]+(tail|end)")

def parse(data):
    """The docstring is no word."""
    if data.startswith(b"%PDF"):
        raise ValueError("this is a message")
    return data in ("zip", "tar")

def marks(lines):
    return (line == "mark" for line in lines)

class Reader:
    LIMIT = "max"
    def read(self, line):
        def inner():
            return line == "deep"
        return inner
    @property
    def state(self):
        return "open"
'''


def _words(monkeypatch: Any) -> set[bytes]:
    module = types.ModuleType("wordy.parser")
    exec(SOURCE, vars(module))
    monkeypatch.setitem(sys.modules, "wordy.parser", module)
    return set(words_of(["wordy"]))


@pytest.mark.integration
def test_constants_that_the_code_compares_with_are_found(monkeypatch: Any) -> None:
    """Constants of functions and methods, tables and pattern literals are collected.

    Prose is not.
    """
    words = _words(monkeypatch)
    wanted = {b"SELECT", b"FROM", b"UNION", b"ALL", b"LIKE", b"magic", b"tail", b"end"}
    assert wanted | {b"%PDF", b"zip", b"tar", b"max", b"deep", b"open", b"mark"} <= words
    assert not any(b"message" in word or b"docstring" in word for word in words)


def test_a_dictionary_of_words_reads_back(monkeypatch: Any) -> None:
    """Every byte survives, including quotes and backslashes."""
    words = [*_words(monkeypatch), bytes(range(20)), b'a"b\\c', "ü".encode()]
    assert entries(to_dictionary(words)) == words


def test_modules_that_are_not_the_subjects_give_no_words(monkeypatch: Any) -> None:
    """A prefix matches a module and its submodules, not every name that starts with it."""
    _words(monkeypatch)
    assert words_of(["word"]) == ()
    assert re.compile in vars(sys.modules["wordy.parser"])["re"].__dict__.values()


ODD = """
import sys, types
touched = []

def touch(*_):
    touched.append(1)
    raise SystemExit

class Proxy:
    __getattribute__ = touch

class Meta(type):
    __getattribute__ = __hash__ = __eq__ = touch

class Guarded(metaclass=Meta):
    WORD = "guarded"

class Table(dict):
    __iter__ = __len__ = values = touch

class Text(str):
    encode = startswith = touch

class Lazy(types.ModuleType):
    __getattribute__ = touch

class Node:
    WORD = "cyclic"
    state = property(touch)

Node.child = Node
proxy, table, text = Proxy(), Table(key=[Proxy()], row=(Proxy(), "cell")), Text("text")
globals()[7] = "no name"

Deep = type("Deep", (), {"WORD": "deepest"})
wrapped = touch
for _ in range(3000):
    Deep = type("Deep", (), {"inner": Deep})
    wrapped = staticmethod(wrapped)
LAST = "last"
"""


def test_odd_objects_are_read_without_running_their_code(monkeypatch: Any) -> None:
    """The cases are cycles, proxies, metaclasses, deep nesting and non-modules in `sys.modules`."""
    module: Any = types.ModuleType("wordy")
    exec(ODD, vars(module))
    with monkeypatch.context() as patch:
        odd = {"": module, ".a": None, ".b": module.proxy, ".c": module.Lazy("c"), ".d": 7}
        for name, entry in odd.items():
            patch.setitem(sys.modules, f"wordy{name}", entry)
        words = set(words_of(["wordy"]))
    assert {b"guarded", b"cyclic", b"key", b"cell", b"text", b"deepest", b"last"} <= words
    assert module.touched == []
    vars(module).clear()  # other tests inspect this process's classes


def test_a_path_in_the_checkout_is_a_word_only_if_the_source_has_it(monkeypatch, tmp_path):
    source = tmp_path / "routes.py"
    source.write_text('ROUTE = "/app/login"\nDATA = ROOT + "/data"\n')
    module = types.ModuleType("routes")
    module.__file__ = str(source)
    exec(source.read_text(), {"ROOT": "/app"}, vars(module))
    monkeypatch.setitem(sys.modules, "routes", module)
    monkeypatch.syspath_prepend("/app")
    assert words_of(["routes"]) == (b"/app/login",)
