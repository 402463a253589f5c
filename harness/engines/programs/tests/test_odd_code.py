"""Code that raises an error when it is looked at costs one callable, and never the run."""

import json
import sys

import pytest

from fuzzfarm.harness.engines.programs.tests.shop import write
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.frontends.project_parts import Parts
from fuzzfarm.targets.frontends.pyfunction import hints
from fuzzfarm.targets.support import signatures

PROJECT = {"pyproject.toml": '[project]\nname = "odd-shop"\nversion = "1"\n'}
HELPERS = """
def boom(*_):
    raise RuntimeError("boom")
class Lazy:
    __getattribute__ = __eq__ = __bool__ = __repr__ = boom
    __hash__ = object.__hash__
class Array:
    def __eq__(self, other): return self
    __bool__ = boom
"""
ODD = {
    "lazy_name": "__all__ = ['gone', 'plain']\n__getattr__ = boom",
    "lazy_module": "__getattr__ = __dir__ = boom",
    "lazy_object": "request = Lazy()\nclass Holder:\n    request = Lazy()\n    def get(self): ...",
    "odd_all": "__all__ = 5",
    "skipping": "class Skipped(BaseException): ...\nraise Skipped",
    "replaced": "import sys\nsys.modules[__name__] = Array()",
    "default": "def take(count: int, context=Lazy()): ...",
    "array": "def take(count=Array()):\n    return [1, 2][count]",
    "hint": "def take(count: Lazy()): ...\ndef items(counts: list[Lazy()]): ...",
    "loop": "def take(count: int): ...\ntake.__wrapped__ = take",
    "signature": "class Meta(type):\n    __signature__ = property(boom)\n"
    "class Thing(metaclass=Meta): ...",
    "documentation": "class Meta(type):\n    __getattr__ = boom\n"
    "class Thing(metaclass=Meta):\n    def get(self): ...\ndef take(thing: Thing): ...",
    "unhashable": "class Meta(type):\n    def __eq__(cls, other): return cls is other\n"
    "class Thing(metaclass=Meta): ...\ndef make(): return Thing()\ndef take(thing: Thing): ...",
    "checking": "class Meta(type):\n    __instancecheck__ = __subclasscheck__ = boom\n"
    "class Thing(metaclass=Meta): ...\ndef take(thing: Thing, other: Thing | int): ...",
    "exiting": "import sys\nclass Meta(type):\n    __signature__ = property(sys.exit)\n"
    "class Thing(metaclass=Meta): ...",
    "results": "def make(count: int): return Lazy() if count else Array()",
    "only_in_tests": "import os\nos.environ['SET_BY_TESTS']",
    "plugin": "import pytest\n@pytest.fixture\ndef cart(): ...",
    "message": "class Mute(Exception):\n    __str__ = boom\nraise Mute",
}
PLAIN = "\ndef plain(count: int):\n    return 2 if count else 0\n"
FILES = {
    **PROJECT,
    "shop/__init__.py": PLAIN,
    "shop/_helpers.py": HELPERS,
    **{f"shop/{name}.py": f"from ._helpers import *\n{code}{PLAIN}" for name, code in ODD.items()},
    "tests/test_shop.py": "import shop.only_in_tests\ndef test_it(): shop.only_in_tests.plain(1)",
    "tests/conftest.py": "from os import environ\nenviron['SET_BY_TESTS'] = '1'",
}


@pytest.fixture(scope="module")
def farm(tmp_path_factory):
    folder = tmp_path_factory.mktemp("odd")
    return Farm(folder / "home", write(folder / "project", FILES))


@pytest.mark.integration
def test_the_run_lists_what_it_cannot_inspect_and_calls_the_rest(farm):
    done = farm.fuzz("run", "--executions", "3000", "--jobs", "1")
    assert done.code == 0, done
    assert "recorded 1 test, of which 1 passed" in done.stdout
    assert "stopped early" not in done.stderr
    api = farm.said("JobFinished")[0]["api"]
    left_out = {item["name"]: item["reason"] for item in api["left_out"]}
    for name in ("lazy_name:gone", "signature:Thing", "default:take"):
        assert left_out[f"shop.{name}"] == "cannot be inspected (RuntimeError: boom)"
    assert left_out["shop.skipping"] == "cannot be imported (Skipped)"
    assert not [record for record in farm.crashes.values() if "Fixture" in str(record)]
    assert not [name for name in (*left_out, *api["unreached"]) if name.endswith(":plain")]


@pytest.mark.integration
def test_the_doctor_uses_the_same_inspection_and_tries_the_tests(farm):
    done = farm.fuzz("doctor", "--json")
    details = {item["what"]: item["detail"] for item in json.loads(done.stdout)}
    assert done.code == 0
    assert "which cannot be inspected (RuntimeError: boom)" in details["shop"]
    assert details["tests of shop"] == "1 of 1 tried tests pass: pytest"


def test_an_alias_that_cannot_be_evaluated_leaves_the_type_open():
    if sys.version_info >= (3, 12):
        namespace = {}
        exec("type Price = int | Decimal", namespace)
        alias = namespace["Price"]
    else:
        alias = type("TypeAliasType", (), {"__value__": property(lambda _: eval("Decimal"))})()
    assert hints.is_open(alias)


def test_a_lazy_annotation_may_name_what_only_type_checkers_import():
    namespace = {}
    future = "" if sys.version_info >= (3, 14) else "from __future__ import annotations\n"
    exec(f"{future}def pay(price: int | Decimal): ...", namespace)
    assert signatures.signature(namespace["pay"]).parameters["price"].annotation == "int | Decimal"
    assert signatures.annotations_of(namespace["pay"]) == {"price": "int | Decimal"}


PROPERTY = "from hypothesis import given, strategies\n@given(strategies.none())\ndef test_a(x): ..."
HARNESS = "import sys, atheris\natheris.Setup(sys.argv, print)\natheris.Fuzz()\n"


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ({"website/__init__.py": PLAIN, "website/manage.py": ""}, ["shop"]),
        ({"sample_shop/__init__.py": f"import shop{PLAIN}"}, ["shop"]),
        ({"sample_rates/__init__.py": PLAIN}, ["sample_rates", "shop"]),
        ({"examples/kiosk/test_kiosk.py": PROPERTY, "demo/fuzz_kiosk.py": HARNESS}, ["shop"]),
        ({"tests/examples/test_kiosk.py": PROPERTY}, ["tests/examples/test_kiosk.py"]),
        (
            {
                "pyproject.toml": '[tool.fuzzfarm]\ntests = ["examples/test_kiosk.py"]',
                "examples/test_kiosk.py": PROPERTY,
            },
            ["examples/test_kiosk.py"],
        ),
    ],
)
def test_a_bare_run_leaves_out_examples_and_sample_sites(tmp_path, monkeypatch, files, expected):
    monkeypatch.setattr(sys, "path", sys.path.copy())
    monkeypatch.chdir(write(tmp_path, PROJECT | {"shop/__init__.py": PLAIN} | files))
    assert [part.name for part in Parts().default()] == expected
