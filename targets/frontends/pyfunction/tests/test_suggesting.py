"""Functions are ranked, paired and saved without importing their package."""

import pathlib
import sys
import textwrap
import tomllib

import pytest

from fuzzfarm.targets.discovery.project_functions import Entry, entries_in
from fuzzfarm.targets.frontends.pyfunction.suggesting import oracles, packages, ranking, saving
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import formats


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    (tmp_path / "pyproject.toml").touch()
    monkeypatch.chdir(tmp_path)


def write(files):
    for name, text in files.items():
        pathlib.Path(name).parent.mkdir(parents=True, exist_ok=True)
        pathlib.Path(name).write_text(textwrap.dedent(text))


def ranked(files, package=None):
    write(files)
    return {it.entry.name: it for it in ranking.rank(packages.sources_of(package))}


def test_the_entry_point_comes_first_under_its_public_name():
    found = ranked(
        {
            "src/shop/__init__.py": "from ._reader import *\nfrom .model import Cart\n1 / 0",
            "src/shop/_reader.py": """
                __all__ = ["loads", "dumps"]
                def loads(text: str): ...
                def dumps(value, indent=0): ...
                def parse_hidden(text: str): ...
            """,
            "src/shop/model.py": """
                class Base:
                    @classmethod
                    def from_wire(cls, data: bytes): ...
                    def to_wire(self): ...
                class Cart(Base):
                    def __init__(self, size: int): ...
                    def parse_more(self, text: str): ...
                class ParseError(ValueError):
                    def __init__(self, text: str): ...
                def get_total(prices: list[str]): ...
            """,
            "src/shop/broken.py": "def parse((",
            "src/shop/tests/test_it.py": "def parse_fixture(text: str): ...",
            "setup.py": "def parse_requirements(text: str): ...",
        }
    )
    assert [it.entry for it in found.values()] == [
        Entry("shop:loads", inverse="shop:dumps"),
        Entry("shop:Cart.from_wire", inverse="shop:Cart.to_wire"),
    ]
    assert "shop" not in sys.modules


def test_stubs_aliases_and_circular_imports_are_followed():
    files = {
        "lib_a/__init__.py": "from ._native import decode\nfrom .inner import *",
        "lib_a/_native.pyi": "def decode(data: bytes) -> int: ...",
        "lib_a/inner.py": """
            from lib_a import *
            from lib_a import loop
            class _Reader:
                def run(self, text: str): ...
            parse = _Reader().run
        """,
    }
    assert set(ranked(files)) == {"lib_a:decode", "lib_a:parse"}


@pytest.mark.parametrize(
    ("body", "effect"),
    [
        ("import socket; socket.gethostbyname(text)", "uses the network"),
        ("return _ask()", "reads from the terminal"),
        ("from subprocess import run as go; go(['true'])", "starts a process"),
        ("os.remove('x')", "changes files"),
        ("name = text.strip(); _Source(name)", "file name"),
        ("pathlib.Path(text).read_text()", "file name"),
        ("open('table.txt'); _Source('table.txt')", None),
        ("input = str; input(text)", None),
    ],
)
def test_side_effects_are_found_through_calls(body, effect):
    source = f"""
        import os, pathlib
        def _ask(): return input()
        class _Source:
            def __init__(self, name):
                self.name = name
                self._open()
            def _open(self): open(self.name)
        def parse(text: str): {body}
    """
    unsafe = ranked({"toy.py": source})["toy:parse"].unsafe
    assert unsafe is None if effect is None else effect in unsafe


def test_formats_references_and_lossy_pairs():
    source = '''
        def loads(text: str): ...
        def load(fp): ...
        def dump(value, fp): ...
        def parse_key(text: str): ...
        def format_key(key): """Return a human readable key."""
    '''
    found = ranked({"mytoml.py": source})
    assert found["mytoml:loads"].entry == Entry("mytoml:loads", "", "toml", "tomllib:loads")
    assert found["mytoml:load"].entry == Entry("mytoml:load", format="toml")
    assert found["mytoml:parse_key"].entry == Entry("mytoml:parse_key")


def test_every_suggested_format_exists():
    assert oracles.FORMATS.keys() <= formats.FORMATS.keys()


def test_a_path_is_used_where_the_module_name_would_not_work():
    source = "def parse(text: str): ..."
    assert list(ranked({"vendor/x/far.py": source}, "vendor/x")) == ["vendor/x/far.py:parse"]
    assert list(ranked({"resp.py": source}, "resp.py")) == ["resp.py:parse"]  # a built-in target


@pytest.mark.integration
@pytest.mark.parametrize("name", ["sqlparse", "SQLParse"])
def test_an_installed_package_is_found_by_import_or_distribution_name(name):
    assert next(iter(ranked({}, name))) == "sqlparse:parse"


@pytest.mark.parametrize("name", ["no-such-package", "json.nothing", "", "pyproject.toml"])
def test_an_unknown_package_is_an_error(name):
    with pytest.raises(FarmError):
        ranked({}, name)


def test_saving_only_appends_and_is_idempotent():
    file = pathlib.Path("pyproject.toml")
    before = (
        b'[[tool.fuzzfarm.functions]]  # mine\r\nname = "a:loads"\r\nallow = "KeyError"\r\n'
        b'# name = "a:rejected"\r\n[tool.other]\r\nx   = 1'
    )
    file.write_bytes(before)
    new = Entry("a:parse", same_as="b:parse")
    entries = [Entry("a:loads", inverse="a:dumps"), Entry("a:rejected"), new]
    assert saving.add(file, entries) == ["a:parse"]
    after = file.read_bytes()
    assert after.startswith(before)
    assert b"\n" not in after.replace(b"\r\n", b"")
    saved = entries_in(file, tomllib.loads(after.decode())["tool"]["fuzzfarm"])
    assert saved == [Entry("a:loads", allow=("KeyError",)), new]
    assert (saving.add(file, entries), file.read_bytes()) == ([], after)


def test_an_inline_list_is_left_alone():
    file, text = pathlib.Path("pyproject.toml"), '[tool.fuzzfarm]\nfunctions = ["a:loads"]\n'
    file.write_text(text)
    with pytest.raises(FarmError, match=r'yourself: \{name = "a:parse"\}'):
        saving.add(file, [Entry("a:parse")])
    assert file.read_text() == text


@pytest.mark.parametrize("key", ["only-allow", "only_allow"])
def test_a_key_may_have_dashes_or_underscores(key):
    functions = [{"name": "a:b", key: "KeyError"}]
    (entry,) = entries_in(pathlib.Path("pyproject.toml"), {"functions": functions})
    assert entry.only_allow == ("KeyError",)


@pytest.mark.parametrize(
    ("functions", "message"),
    [
        ({"name": "a:b"}, "two pairs of brackets"),
        ([{"inverse": "a:b"}], "lacks the key name"),
        ([{"name": "a"}], "write MODULE:FUNCTION"),
        (["a:b", {"name": "a:b", "sameas": "c:d"}], "entry 2 .* unknown key 'sameas'.*same-as"),
        ([{"name": "a:b", "same_as": "c:d", "same-as": "c:e"}], "same-as in two spellings"),
        ([{"name": "a:b", "allow": 1}], "wrong type"),
    ],
)
def test_malformed_entries_are_explained(functions, message):
    with pytest.raises(FarmError, match=message):
        entries_in(pathlib.Path("pyproject.toml"), {"functions": functions})
