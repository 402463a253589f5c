"""The calls of edited tests are compared first, however the tests have got their objects."""

import pytest

from fuzzfarm.harness.events.events import DifferenceFound, DiffFinished
from fuzzfarm.harness.revisions.diff import report
from fuzzfarm.harness.revisions.diff.tests.projects import BRIEFLY, FILES, edit, events, repository

WAYS = ("in_slot", "far_down", "yielded", "last_row")
METHOD = "    def {}(self):\n        return self.word == 'old'\n"
CODE = f"""\
def parse(text):
    return Node("", [Node(word) for word in text.split()])

class Node:
    __slots__ = ("word", "children")
    def __init__(self, word, children=()):
        self.word, self.children = word, children
    def copies(self):
        yield from (Node(child.word) for child in self.children)
{"".join(map(METHOD.format, WAYS))}"""
TESTS = """\
import threading
from shop import Node, parse

def test_slot():
    assert parse("a new").children[1].in_slot()

def test_long_list():
    assert parse("a " * 50 + "new").children[-1].far_down()

def test_generator():
    assert list(parse("a new").copies())[1].yielded()

def test_table():
    for word in [*range(130), "new"]:
        assert Node(word).last_row() == (word == "new")

def test_lock():
    assert Node(threading.Lock())
"""


@pytest.mark.integration
def test_each_change_that_a_new_test_shows_is_found_without_a_search(tmp_path):
    source = "src/shop/__init__.py"
    farm = repository(tmp_path, FILES | {source: CODE, "tests/test_shop.py": ""})
    edit(farm, source, {"'old'": "'new'"})
    (farm.project / "tests/test_shop.py").write_text(TESTS)
    done = farm.fuzz("diff", "main", *BRIEFLY, "1")
    found = events(farm.journals()[-1].read_text(), "DifferenceFound")
    intended = {group["title"] for group in found if group["status"] == "intended"}
    assert intended == {f"Node.{way} returns another result" for way in WAYS}, done.stdout
    assert "such as one of Node, are not compared" in done.stderr


def test_unexamined_candidates_make_the_verdict_inconclusive():
    extent = DiffFinished("main", 1, 0, compared=9, unconfirmed=2)
    intended = DifferenceFound("diff-1", "result", "", "name differs", "intended", "", (), ())
    assert report.verdict([], extent, []) == "inconclusive, 2 possible differences not examined"
    assert report.verdict([intended], extent, []).startswith("inconclusive, 1 intended, 2 poss")
    assert report.verdict([], extent._replace(unconfirmed=0), []) == "no difference"
