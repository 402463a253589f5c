"""Failures that a package run must not call likely bugs, beside similar ones that it must."""

import json

import pytest

from fuzzfarm.harness.engines.programs.tests import shop
from fuzzfarm.harness.tests.farm import Farm

CODES = "".join(
    f'''
def check_{name}(code: str) -> str:
    """
    >>> check_{name}("AB-12")
    """
    return code[{index}:][-1] if code[{index}:] else code[-1]
'''
    for index, name in enumerate("abcde")
)
PARTS = '''
import collections.abc

def render(node: dict) -> str:
    """
    >>> render({"kind": "list", "children": [{"kind": "text", "raw": "a"}]})
    """
    return _render(node)

def _render(node):
    return _children(node) if node["kind"] == "list" else _leaf(node)

def _children(node):
    return "".join(_render(it) for it in node["children"])

def _leaf(node):
    return node["raw"]

class Colours(collections.abc.MutableSet):
    """
    >>> for name in ("red", "green", "blue", "red"):
    ...     colours = Colours()
    ...     colours.add(name)
    ...     colours.add("red")
    """
    def __init__(self):
        self._names = set()
    def __contains__(self, name):
        return name in self._names
    def __iter__(self):
        return iter(self._names)
    def __len__(self):
        return len(self._names)
    def discard(self, name):
        self._names.discard(name)
    def add(self, name):
        """Add a known colour."""
        if name not in ("red", "green", "blue"):
            raise ValueError("unknown colour")
        self._names.add(name)

def version(*, major=None, minor=None):
    """
    >>> version(major=1, minor=2), version(major=3, minor=0)
    """
    return int(major), int(minor)
'''


@pytest.fixture(scope="module")
def found(tmp_path_factory):
    folder = tmp_path_factory.mktemp("ranking")
    farm = Farm(folder / "home", shop.write(folder / "project", {"parts.py": CODES + PARTS}))
    farm.fuzz("run", "parts", "--jobs", "1", "--seed", "1", "--executions", "6000")
    return [json.loads(it.read_text()) for it in farm.home.glob("crashes/*/crash.json")]


@pytest.mark.integration
def test_only_three_equal_failures_on_an_empty_text_are_likely(found):
    doubts = sorted(it.get("doubt", "") for it in found if "check_" in it["title"])
    assert doubts == [""] * 3 + ["3 or more other calls fail alike on an empty text"] * 2


@pytest.mark.integration
@pytest.mark.parametrize("words", ["parts._", "Colours.add", "parts.version"])
def test_a_callers_mistake_is_only_a_possible_bug(found, words):
    doubts = [it.get("doubt") for it in found if words in it["title"]]
    assert doubts
    assert all(doubts)


TESTED = '''
def pick(items: list, index: str):
    """
    >>> pick([1, 2], "one"), pick([3, 4, 5], "two")
    """
    return items[("none", "one", "two").index(index)]

def spell(number: int) -> str:
    """
    >>> spell(100), spell(5000)
    """
    return str(1 // 0 if number == 777 else number)
''' + "".join(
    f'def same{index}(it: int):\n    """>>> same{index}(1), same{index}(2)"""\n    return it\n'
    for index in range(30)
)


@pytest.mark.nightly
def test_a_call_that_fails_for_many_variants_has_a_precondition(tmp_path):
    farm = Farm(tmp_path / "home", shop.write(tmp_path / "project", {"tested.py": TESTED}))
    farm.fuzz("run", "tested", "--jobs", "1", "--seed", "1", "--executions", "6000")
    doubts = {it["title"].partition(" in")[0]: it.get("doubt", "") for it in farm.crashes.values()}
    assert doubts["ZeroDivisionError"] == ""
    assert "variants of the tested calls fail" in doubts["IndexError"]
