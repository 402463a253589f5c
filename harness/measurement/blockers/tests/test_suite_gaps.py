"""`fuzz coverage` reports what Hypothesis tests leave untested in their library."""

import json
import pathlib

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.measurement.blockers import listing, results, suite_library
from fuzzfarm.harness.measurement.blockers.suite_trace import weakness_of
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.frontends.pytest.stored import stored
from fuzzfarm.targets.support.inventory.package_files import Package
from fuzzfarm.targets.support.stored_choices import choices_to_bytes

LIBRARY = """
import os

def _hide(function):
    return lambda *values, **named: function(*values, **named)

class Cart:
    def __init__(self, currency="EUR", limit=None):
        self.currency = currency

    def __add__(self, other):
        return self

    @_hide
    def prices(self, count, step=1.5, *, tax=0, **options):
        step += 1
        yield count
        yield step

def pay(amount):
    if amount == 7 ** 9:
        os.abort()
    if amount == 7 ** 10:
        raise KeyError
    if amount == 7 ** 11:
        return "stored"
    if amount == 7 ** 12:
        return "never"

def refund(amount):
    if amount is None:
        raise TypeError
    raise ValueError

def audit():
    return 1

Basket = Cart
"""
TESTS = """
import pytest
from hypothesis import assume, example, given, strategies as st
import shop

CART = shop.Cart("USD")
set_up = []

@pytest.fixture(autouse=True)
def opened(request):
    set_up.append(request.node.name)
    assert set_up.count("test_pay") <= 1
    shop.Cart()

@given(st.integers())
def test_pay(amount):
    shop.pay(amount)

@given(st.integers())
def test_nothing(number):
    assert number == number

@given(st.integers(0, 9))
def test_assume(count):
    assume(count == 3)
    list(CART.prices(count, float("1.5"), tax=2))

@given(st.integers(0, 19).filter(lambda number: str(number) == "7"))
def test_filter(amount):
    shop.pay(amount)

@example(None)
@given(st.integers())
def test_always_fails(amount):
    shop.refund(amount)

@pytest.mark.skip("later")
@given(st.none())
def test_skipped(value):
    shop.Cart(limit=1)

def test_inner():
    with pytest.raises(ZeroDivisionError):
        given(st.just(0))(lambda number: 1 / number)()

    @given(st.none())
    def audits(value):
        shop.audit()

    audits()
"""


def write(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


def payment(amount):
    return stored("test_shop.py::test_pay", choices_to_bytes([amount]))


@pytest.mark.nightly
def test_the_gaps_in_an_installed_library_are_listed(tmp_path):
    files = {
        "site-packages/shop/__init__.py": LIBRARY,
        "site-packages/shop/cold.py": "def thaw():\n    print()\n    print()\n",
        "conftest.py": f"import sys\nsys.path.append('{tmp_path}/site-packages')\n",
        "test_shop.py": TESTS,
    }
    write(tmp_path, files)
    farm, home = Farm(tmp_path / "home", tmp_path), open_home(tmp_path / "home")
    corpus = home.corpus("pytest", "tests")
    corpus.mkdir(parents=True)
    for number, amount in enumerate((1, 7**9, 7**11)):
        (corpus / str(number)).write_bytes(payment(amount))
    check = ("pytest", "tests", "suite://test_shop.py", "suite", None)
    failure = Failure("exception", "KeyError")
    store.record(home, store.Occurrence(*check, failure, (), payment(7**10), "run", 1.0))

    done = farm.fuzz("coverage", "test_shop.py", "--json")
    assert done.code == 0, done.stderr
    record = json.loads(done.stdout)
    suite = record["suite"]
    assert [pathlib.Path(file["name"]).stem for file in record["files"]] == ["__init__", "cold"]
    assert {test["name"].split("::test_")[1]: test["weakness"] for test in suite["tests"]} == {
        "pay": "none",
        "nothing": "no_library",
        "assume": "discards",
        "filter": "discards",
        "always_fails": "none",
        "skipped": "not_run",
        "inner": "none",
    }
    assert [entry["name"] for entry in record["uncalled"]] == [
        "shop.Cart.__add__",
        "shop.cold.thaw",
    ]
    assert [module["name"] for module in suite["unimported"]] == ["shop.cold"]
    assert {function["name"]: function["parameters"] for function in suite["unvaried"]} == {
        "shop.Cart.__init__": ["limit=None"],
        "shop.Cart.prices": ["step=1.5", "**options"],
    }
    assert [blocker["code"] for blocker in record["blockers"]] == ["if amount == 7 ** 12:"]
    assert [(branch["line"], branch["to_line"]) for branch in suite["unreached"]] == [(27, 28)]
    assert record["inputs"] == 4
    assert "test_pay killed its process" in done.stderr

    (saved,) = map(results.read, results.stored(home))
    text = "\n".join(listing.lines(saved, None))
    page, _ = farm.launch("build", "--format", "html", room="reports").communicate(timeout=300)
    for output in (text, page):
        for words in ("reaches no Python code", "skipped: later", "step=1.5", "never imported"):
            assert words in output


@pytest.mark.integration
@pytest.mark.core
def test_a_test_file_is_never_taken_for_the_library(tmp_path):
    test = "from hypothesis import *\n@given(strategies.none())\ndef test_it(value):\n    pass\n"
    write(tmp_path, {"properties.py": test})
    done = Farm(tmp_path / "home", tmp_path).fuzz("coverage", "--pytest", "properties.py")
    assert (done.code, done.stdout) == (2, "")
    assert "no test reaches Python code of a library" in done.stderr


@pytest.mark.parametrize("folder", ["src", "site-packages"])
def test_the_library_of_a_project_has_no_tests_and_no_second_copy(tmp_path, folder):
    library = ("shop/__init__.py", "shop/cold.py", "shop/t_test.py")
    files = {f"{top}/{name}": "X = 1\n" for top in ("src", folder) for name in library}
    tests = {
        f"{folder}/shop/tests/test_cart.py": "def test_it():\n    assert 1\n",
        "tests/helpers.py": "X = 1\n",
        "strategies.py": "import hypothesis\n",
        "conftest.py": "X = 1\n",
    }
    write(tmp_path, files | tests | {"setup.py": "print()\n"})
    installed = [] if folder == "src" else [Package("shop", tmp_path / folder / "shop")]
    found = suite_library.project_files(tmp_path, installed, {tmp_path / name for name in tests})
    assert found == {tmp_path / folder / name: "shop" for name in library}


@pytest.mark.parametrize(
    ("shop", "other", "tests_of_other", "expected"),
    [
        pytest.param("import other", "", "abcde", ["other"], id="dependency"),
        pytest.param("", "", "a", ["other"], id="occasional helper"),
        pytest.param("", "", "z", [], id="second library"),
        pytest.param("", "import shop", "a", [], id="built on the library"),
    ],
)
def test_helpers_are_not_measured(tmp_path, shop, other, tests_of_other, expected):
    write(tmp_path, {"shop.py": shop, "other.py": other})
    tests = {"shop": set("abcde"), "other": set(tests_of_other)}
    packages = [Package(name, tmp_path / f"{name}.py") for name in tests]
    assert list(suite_library.helpers(packages, tests)) == expected


@pytest.mark.parametrize(
    ("generated", "discarded", "reaches", "expected"),
    [
        (100, 55, True, "none"),
        (100, 61, True, "discards"),
        (500, 500, False, "discards"),
        (500, 450, False, "no_library"),
        (0, 0, False, "not_run"),
        (0, 0, True, "none"),
    ],
)
def test_a_weakness_needs_evidence(generated, discarded, reaches, expected):
    assert weakness_of(generated, discarded, reaches_library=reaches) == expected
