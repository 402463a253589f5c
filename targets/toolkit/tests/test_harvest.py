"""Seeds for a function come from its package's tests, examples and data files."""

import pathlib
import subprocess
import sys

import pytest

from fuzzfarm.targets.support import user_cache
from fuzzfarm.targets.support.secrets import masking
from fuzzfarm.targets.toolkit import harvest
from fuzzfarm.targets.toolkit.harvest import mining
from fuzzfarm.targets.toolkit.harvest.files import locate
from fuzzfarm.targets.toolkit.kinds import Described, Subject

LIBRARY = '''
raise SystemExit("the package must not be imported")

def parse(text):
    """Read a span such as "1h 30m".

    >>> parse("from a doctest")
    """
'''
TESTS = """
import io, pytest
from spans import parse as read

TABLE = {"from a table": 1}

@pytest.mark.parametrize("expected, text", [("a result", "row 1"), pytest.param(2, "row 2")])
def test_rows(expected, text):
    assert read(text) == expected

def test_calls():
    twice = "ab" * 2 + "c"
    read(twice), read(io.StringIO("in a stream")), read(bytes.fromhex("00ff")), read("\\ud800")
    for text, number in TABLE.items():
        read(text)

def test_other():
    assert "elsewhere in a test"
"""


def write(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


def collect(root, package=None):
    settings = {"module": "spans", "qualname": "parse"}
    described = Described(project="spans", settings=settings, folders=(str(root),))
    return harvest.of(Subject("", "", package, ("spans",), described=described))


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.setattr(user_cache, "folder", lambda: tmp_path / "cache")
    root = tmp_path / "project"
    write(root, {"pyproject.toml": "", "spans/__init__.py": LIBRARY, "tests/test_it.py": TESTS})
    monkeypatch.chdir(root)
    return root


def test_arguments_come_before_other_literals_and_data_files(project):
    write(project, {"tests/data/one.span": "a file", "README.md": "```py\nparse('shown')\n```\n"})
    found = collect(project)
    assert set(found[:9]) == {
        b"row 1",
        b"row 2",
        b"ababc",
        b"in a stream",
        b"\0\xff",
        b"\xed\xa0\x80",
        b"from a table",
        b"from a doctest",
        b"shown",
    }
    order = [found.index(it) for it in (b"1h 30m", b"a file", b"elsewhere in a test")]
    assert order == sorted(order)
    assert "spans" not in sys.modules


def test_an_installed_package_gives_its_readme_but_not_the_tests_around_it(project, monkeypatch):
    site = project.parent / "site-packages"
    metadata = "Name: spans\nVersion: 1\n\n>>> spans.parse('from the index')\n"
    write(site, {"spans-1.dist-info/METADATA": metadata})
    (project / "spans").rename(site / "spans")
    monkeypatch.syspath_prepend(site)
    assert set(collect(site, "spans")) == {b"from the index", b"from a doctest", b"1h 30m"}


@pytest.mark.parametrize("has_git", [True, False])
def test_secret_hidden_ignored_and_linked_files_are_no_seeds(project, monkeypatch, has_git):
    write(
        project,
        {
            ".gitignore": "local/\n*.dump\n",
            "notes.json": "private: outside the tests",
            "tests/.hidden": "private: hidden",
            "tests/local/one.txt": "private: ignored folder",
            "tests/users.dump": "private: ignored name",
            "tests/server.pem": "private: key file",
            "tests/login.ini": "private = 1\npassword = dummy-4711",
            "tests/mail.txt": "private: dummy-from-the-environment",
            "tests/test_login.py": "import spans\nAPI_KEY = 'private 1'\nf(password='private 2')",
            "tests/fine.txt": "harmless",
        },
    )
    (project / "tests/link.txt").symlink_to(project / "notes.json")
    if has_git:
        subprocess.run(["git", "init", "-q"], check=True)
    else:
        monkeypatch.setenv("PATH", "")
    masker = masking.Masker({"TOKEN": ("dummy-from-the-environment",)})
    monkeypatch.setattr(masking, "current", lambda: masker)
    found = collect(project)
    assert b"harmless" in found
    assert [it for it in found if b"private" in it] == []


def test_the_number_and_size_of_seeds_are_bounded(project):
    calls = "".join(f"parse('input {number}')\n" for number in range(1000))
    large = "parse('a' * 10**12), parse('a' * 999999999999)"
    write(project, {"tests/test_many.py": calls + large, "tests/big.txt": "x" * 10_000})
    write(project, {"tests/huge.txt": "x" * (mining.SAMPLE_BYTES + 1)})
    write(project, {"tests/test_broken.py": "parse(("})
    found = collect(project)
    assert 250 <= len(found) <= mining.MOST_SEEDS + 1
    assert [len(it) for it in found if len(it) >= 100] == [10_000]


def test_files_are_read_again_only_after_a_change(project, monkeypatch):
    first = collect(project)
    with monkeypatch.context() as patch:
        patch.delattr(mining.Miner, "seeds")
        assert collect(project) == first
    for file in pathlib.Path(user_cache.folder(), user_cache.SEEDS).iterdir():
        file.write_text("damaged")
    assert collect(project) == first
    write(project, {"tests/test_it.py": "parse('edited')"})
    assert b"edited" in collect(project)
    write(project, {"tests/test_new.py": "parse('added')"})
    assert b"added" in collect(project)


def test_the_projects_version_of_a_library_wins_over_an_imported_one(tmp_path, monkeypatch):
    (tmp_path / "pluggy").mkdir()
    (tmp_path / "pluggy/__init__.py").touch()
    monkeypatch.syspath_prepend(tmp_path)
    assert "pluggy" in sys.modules
    assert locate("pluggy") == tmp_path / "pluggy"
