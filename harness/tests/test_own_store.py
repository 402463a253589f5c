"""A store of the user's, described as the manual shows it: its checks run, and find its bugs."""

from __future__ import annotations

import contextlib
import pathlib
import re
import sqlite3

import pytest

from fuzzfarm.harness.tests.farm import Farm, write_project

pytestmark = pytest.mark.integration

pytest.importorskip("detangle")
MANUAL = pathlib.Path(__file__).parents[2] / "targets/kv/checks/README.md"
STORE = '''"""A store in memory, shared by all clients."""

import threading
import time

DATA, LOCK = {}, threading.RLock()


class Client:
    def get(self, key):
        with LOCK:
            value, end = DATA.get(key, (None, None))
            if end is not None and time.time() >= end:
                del DATA[key]
                return None
            return value

    def put(self, key, value):
        with LOCK:
            DATA[key] = value, None

    def delete(self, key):
        with LOCK:
            DATA.pop(key, None)

    def expire(self, key, seconds):
        with LOCK:
            if self.get(key) is not None:
                DATA[key] = DATA[key][0], time.time() + seconds

    def add(self, key, more):
        with LOCK:
            total = self.number(key) + more
            if abs(total) >= 1 << 63:
                raise ValueError("too far")
            DATA[key] = b"%d" % total, DATA.get(key, (None, None))[1]
            return total

    def number(self, key):
        text = self.get(key)
        text = b"0" if text is None else text
        if b"%d" % int(text) != text:
            raise ValueError("no number")
        return int(text)
'''
ON_DISK = '''"""A correct store in a file that all processes share."""

import sqlite3
import time


class Client:
    add = expire = None

    def __init__(self):
        self.link = sqlite3.connect({path!r}, 60, isolation_level=None, check_same_thread=False)
        self.link.execute("PRAGMA synchronous = OFF")

    def get(self, key):
        rows = self.link.execute("SELECT value FROM data WHERE key = ?", (key,)).fetchall()
        time.sleep(0.0005)  # another client gets a turn
        return rows[0][0] if rows else None

    def put(self, key, value):
        self.link.execute("REPLACE INTO data VALUES (?, ?)", (key, value))

    def delete(self, key):
        self.link.execute("DELETE FROM data WHERE key = ?", (key,))
'''
TABLES = """
PRAGMA journal_mode = WAL;
CREATE TABLE data (key BLOB PRIMARY KEY, value BLOB);
CREATE TABLE written (key BLOB);
CREATE TRIGGER log AFTER INSERT ON data BEGIN INSERT INTO written VALUES (new.key); END;
"""


@pytest.fixture
def farm(tmp_path: pathlib.Path) -> Farm:
    project = write_project(tmp_path, {})
    folder = project / "fuzz_targets" / "mine"
    folder.mkdir(parents=True)
    (code,) = re.findall(r"```python\n(.+?)```", MANUAL.read_text(encoding="utf-8"), re.DOTALL)
    (folder / "__init__.py").write_text(code, encoding="utf-8")
    (project / "fuzz_targets" / "__init__.py").write_text('"""Mine."""\n', encoding="utf-8")
    (project / "mystore.py").write_text(STORE, encoding="utf-8")
    (project / "pyproject.toml").write_text('[tool.fuzzfarm]\ntargets = ["fuzz_targets"]\n')
    return Farm(tmp_path / "home", project)


@pytest.mark.core
def test_a_right_store_passes(farm: Farm) -> None:
    done = farm.fuzz("run", "mine", "--executions", "40", "--jobs", "1")
    assert done.code == 0, done.stdout + done.stderr
    done = farm.fuzz("run", "mine:stress", "--scale", "0.02")
    assert done.code == 0, done.stdout + done.stderr
    assert "400 keys" in done.stdout


def test_a_shared_store_keeps_its_data_and_passes(farm: Farm, tmp_path_factory) -> None:
    """Checks that run at once have separate keys, and DEL is not judged as one atomic step."""
    path = tmp_path_factory.mktemp("store") / "data.sqlite"
    (farm.project / "mystore.py").write_text(ON_DISK.format(path=str(path)), encoding="utf-8")
    theirs = {(key, b"precious") for key in (b"a", b"b", b"c", b"0:0", b"end:0")}
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as link:
        link.executescript(TABLES)
        link.executemany("INSERT INTO data VALUES (?, ?)", theirs)
        link.execute("DELETE FROM written")
        done = farm.fuzz(
            "run", "mine", "mine:stress", "--executions", "60", "--scale", "0.005", "--jobs", "2"
        )
        assert done.code == 0, done.stdout + done.stderr
        assert {*link.execute("SELECT * FROM data")} == theirs
        prefixes = {tuple(key.split(b":")[:2]) for (key,) in link.execute("SELECT * FROM written")}
    assert {start for start, _ in prefixes} == {b"fuzzfarm"}
    assert len(prefixes) >= 3, "each check has a prefix of its own"


@pytest.mark.nightly
def test_a_bug_of_the_store_is_found(farm: Farm) -> None:
    wrong = STORE.replace("self.number(key) + more", "self.number(key) - more")
    (farm.project / "mystore.py").write_text(wrong, encoding="utf-8")
    done = farm.fuzz("run", "mine:machine", "--executions", "300", "--jobs", "1")
    assert done.code == 1, done.stdout + done.stderr
    assert "machine: " in done.stdout


@pytest.mark.parametrize(
    ("correct", "wrong"),
    [
        ("= value, None", "= value, self.get(key) and DATA[key][1] or None"),
        ("if self.get(key) is not None:", "if key in DATA:"),
    ],
    ids=["put keeps the deadline", "expire revives a key"],
)
def test_no_read_hides_a_bug_of_expiry(farm: Farm, correct: str, wrong: str) -> None:
    (farm.project / "mystore.py").write_text(STORE.replace(correct, wrong), encoding="utf-8")
    done = farm.hunt("run", "mine:machine", "--executions", "100", "--jobs", "1", crashes=1)
    assert "machine: GET" in done.stdout
