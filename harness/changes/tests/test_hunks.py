"""Which statements count as changed, and which lines stand for a change that no call executes."""

import runpy
import textwrap

import pytest

from fuzzfarm.harness.changes.focus import FAR, Tracer
from fuzzfarm.harness.changes.hunks import change_of

OLD = '''\
import re

WORD = re.compile("[a-z]+")
PATTERNS = [WORD]


def words(text, most=3):
    """Return the words."""
    found = PATTERNS[0].findall(text)
    if len(found) > most:
        del found[most:]
    return found


def count(text):
    return len(words(text))


def table():
    return open("rates.json").read()


class Base:
    size = 1

    def show(self):
        return "base"


class Box(Base):
    def show(self):
        return self.size


def use(box, size):
    print(size)
    return box.show()
'''


@pytest.fixture
def changed(tmp_path):
    def change(old, new):
        assert old in OLD
        (tmp_path / "lib.py").write_text(OLD.replace(old, new))
        return change_of({tmp_path / "lib.py": OLD.encode()}, ())

    return change


def lines(change):
    return [(point.scope, point.line) for point in change.focus.points]


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("Return the words.", "Split a text."),
        ("def words(text, most=3):", "def words(text: str, most: int = 3) -> list[str]:  # all"),
        ("    found = PAT", "    found: list[str] = PAT"),
        ("len(words(text))", "len(\n        words(text),\n    )"),
        ('"base"', "'base'"),
        ("import re\n", "import re\nif TYPE_CHECKING:\n    import typing\n"),
    ],
)
def test_comments_hints_and_layout_are_no_change(changed, old, new):
    assert changed(old, new).hunks == []


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("> most", ">= most", [("words", 10)]),
        ("most=3", "most=4", [("words", 9)]),
        ("[a-z]+", "[a-z_]+", [("words", 9)]),
        ("size = 1", "size = 2", [("Box.show", 32)]),
        ("    return found", "        return found", [("words", 12)]),
        ("        del found[most:]\n", "        pass\n", [("words", 10), ("words", 12)]),
        ("    def show(self):\n        return self.size\n", "    pass\n\n", [("use", 37)]),
    ],
)
def test_a_change_counts_where_it_runs_or_is_used(changed, old, new, expected):
    assert lines(changed(old, new)) == expected


def test_the_search_gets_the_values_that_a_change_adds(changed):
    assert "_" in changed("[a-z]+", "[a-z_]+").focus.texts
    assert sorted(changed("most=3", "most=4").focus.numbers) == [3, 4]


def test_a_data_file_counts_where_its_name_is_used(tmp_path):
    (tmp_path / "lib.py").write_text(OLD)
    (tmp_path / "rates.json").write_text('{\n"de": 19,\n"fr": 21\n}')
    before = {tmp_path / "rates.json": b'{\n"de": 19,\n"fr": 20\n}'}
    change = change_of(before, [tmp_path / "lib.py"])
    assert lines(change) == [("table", 20)]
    assert ("fr" in change.focus.texts, "de" in change.focus.texts) == (True, False)


def test_the_digest_of_a_hunk_survives_other_edits(changed):
    (alone,) = changed("> most", ">= most").hunks
    moved = changed(OLD, textwrap.dedent("X = 1\n\n\n") + OLD.replace("> most", ">= most"))
    assert alone.digest in [it.digest for it in moved.hunks]


def test_the_tracer_finds_changed_lines_and_their_callers(changed, tmp_path):
    tracer = Tracer(changed("del found[most:]", "del found[most + 1 :]").focus)
    code = runpy.run_path(str(tmp_path / "lib.py"))
    assert tracer.trace(lambda: code["count"]("a b c d")).points == {0}
    near = tracer.trace(lambda: code["count"]("a"))
    assert (near.points, near.distance) == (set(), 0)
    assert tracer.distance(code["count"].__code__) == 1
    assert tracer.trace(code["Base"]().show).distance == FAR
