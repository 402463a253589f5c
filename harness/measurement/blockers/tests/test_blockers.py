"""The lists of blockers and of uncalled functions, for code that really ran under coverage.py."""

import dataclasses
import json
import subprocess
import sys
import textwrap

import pytest

from fuzzfarm.harness.measurement import line_coverage
from fuzzfarm.harness.measurement.blockers import listing, results
from fuzzfarm.harness.measurement.blockers.analysis import analyze
from fuzzfarm.harness.measurement.blockers.source import module_name
from fuzzfarm.harness.support.home import open_home

DRIVER = """
import coverage
tracer = coverage.Coverage("coverage.0", branch=True, source_pkgs=["shop"], config_file=False)
tracer.start()
import shop, shop.flow, shop.reach
tracer.switch_context("inputs")
for module in (shop.flow, shop.reach):
    for name, function in list(vars(module).items()):
        if name.startswith("run_"):
            try:
                function(b"a")
            except ValueError:
                pass
shop.used()
tracer.stop()
tracer.save()
"""
FLOW = """
    import sys
    from typing import TYPE_CHECKING

    if len(sys.argv) > 9:
        LIMIT = 1

    def _at_import(flag):
        if flag:
            return 1
        return 2

    _at_import(False)

    def _check(data):
        if data != b"magic":
            raise ValueError

    def run_chain(data):
        if data == b"x":
            x = 1
        elif (
            # a comment
            data == b"a"
        ):
            x = 2
        else:
            x = 3
            x += 1
        return x

    def run_guard(data):
        if len(data) < 4:
            return None
        x = 1
        if x:
            x = 2
        return x

    def run_loops(data):
        for byte in data[1:]:
            print(byte)
        while data == b"b":
            data = b""
        for byte in data:
            break
        else:
            print(data)

    def run_match(data):
        match data:
            case b"x":
                return 1
            case b"a":
                return 2
            case _:
                return 3

    def run_inline(data):
        if data == b"x": return 1
        if data == b"a": return 2
        return 3

    def run_call(data):
        _check(data)
        return 1

    def run_raising_condition(data):
        if int(data):
            return 1
        return 2

    def run_try(data):
        try:
            if data:
                return int(data)
        except KeyError:
            return 0
        finally:
            data = None
        return 1

    def run_noise(data):
        global LIMIT
        if TYPE_CHECKING:
            print(1)
        if sys.version_info < (3, 8):
            print(2)
        if __name__ == "__main__":
            print(3)
        if data == b"x":  # pragma: no cover
            print(4)
        if data == b"y":
            print(5)  # pragma: no cover
        try:
            import json
        except ImportError:
            json = None
        while True:
            if data:
                break
"""
REACH = """
    from . import _core
    from ._core import Filter

    TABLE = {1: _core.first}

    def run_shared(data):
        if data == b"small":
            _core.big()
        if data == b"large":
            data = None
            _core.big()

    def run_table(data):
        if data == b"t":
            TABLE[1]()

    def run_plug_in(data):
        filters = []
        if data == b"f":
            filters.append(Filter())
        for one in filters:
            one.apply(data)

    def run_field(data):
        if data == b"f":
            print(data.inherited)

    def run_shadowed(data):
        Filter = print
        if data == b"s":
            Filter()
"""
CORE = """
    def big():
        x = 1
        x += 1
        return deeper()

    def deeper():
        x = 1
        return big()

    def first():
        x = 1
        return x

    def exported():
        return big()

    def used(): return 1

    def short(): return 1

    class Base:
        def inherited(self):
            return 1

    class Filter:
        def apply(self, data):
            return getattr(self, "_on_" + data)()

        def _on_word(self):
            return 1

        def unrelated(self):
            return 1
"""
INIT = """
    from ._core import exported, first, short, used
    __all__ = ["exported", "used"]
    __all__ += ["short"]
"""
NEVER_IMPORTED = """
    import abc
    from typing import Protocol, overload
    from shop._core import Base, deeper

    class Reader(Protocol):
        def read(self):
            "Return the data."

    class Shape(Base, abc.ABC):
        @abc.abstractmethod
        def area(self):
            return 0

        def later(self):
            raise NotImplementedError

        def _private(self):
            return 1

    @overload
    def scale(x: int):
        pass

    def scale(x):
        x += 1
        return x

    def debug():  # pragma: no cover
        return 1
"""


@pytest.fixture(scope="module")
def lists(tmp_path_factory):
    folder = tmp_path_factory.mktemp("blockers")
    (folder / "shop" / "parts").mkdir(parents=True)
    files = {"__init__": INIT, "flow": FLOW, "reach": REACH, "_core": CORE, "cold": NEVER_IMPORTED}
    files["test_shop"] = "def test():\n    print()\n"
    files["parts/__init__"] = '__all__ = ["inner"]\ndef join():\n    print()\n'
    files["parts/inner"] = "__all__ = []\ndef hidden():\n    print()\n"
    for name, code in files.items():
        (folder / "shop" / f"{name}.py").write_text(textwrap.dedent(code))
    command = [sys.executable, "-B", "-c", DRIVER]
    subprocess.run(command, cwd=folder, env={"COVERAGE_CORE": "ctrace"}, check=True, timeout=300)
    return analyze(line_coverage.report([folder], None, None).details, ["shop"])[:2]


EXPECTED = {
    "run_chain": [
        ('elif ( data == b"a" ):', "never false", 2),
        ('if data == b"x":', "never true", 1),
    ],
    "run_guard": [("if len(data) < 4:", "never false", 4)],
    "run_loops": [
        ("for byte in data[1:]:", "never entered", 1),
        ('while data == b"b":', "never true", 1),
        ("for byte in data:", "never finished", 1),
    ],
    "run_match": [('case b"a":', "always matched", 2), ('case b"x":', "never matched", 1)],
    "run_inline": [
        ('if data == b"x": return 1', "never true", 1),
        ('if data == b"a": return 2', "never false", 1),
    ],
    "run_call": [("_check(data)", "never completed", 1)],
    "run_raising_condition": [("if int(data):", "never completed", 2)],
    "run_try": [("if data:", "never false", 1), ("except KeyError:", "never caught", 1)],
    "run_noise": [],
    "_at_import": [],
    "": [],
    "run_shared": [
        ('if data == b"large":', "never true", 7),
        ('if data == b"small":', "never true", 1),
    ],
    "run_table": [('if data == b"t":', "never true", 3)],
    "run_plug_in": [
        ('if data == b"f":', "never true", 3),
        ("for one in filters:", "never entered", 1),
    ],
    "run_field": [('if data == b"f":', "never true", 1)],
    "run_shadowed": [('if data == b"s":', "never true", 1)],
}


@pytest.mark.parametrize("function", EXPECTED)
def test_blockers_name_the_missing_outcome_and_the_code_it_guards(lists, function):
    found = [(it.code, it.outcome, it.guarded) for it in lists[0] if it.function == function]
    assert found == EXPECTED[function]


def test_blockers_are_ranked_and_shared_code_counts_once(lists):
    sizes = [it.guarded for it in lists[0]]
    assert sizes == sorted(sizes, reverse=True)
    large, small = (it for it in lists[0] if it.function == "run_shared")
    assert (large.calls, small.calls, small.reachable) == (("big", "deeper"), (), 6)


def test_only_public_functions_with_code_are_listed_as_uncalled(lists):
    assert [(it.name, it.statements, it.reachable) for it in lists[1]] == [
        ("shop.exported", 1, 6),
        ("shop.cold.scale", 2, 2),
        ("shop.cold.Shape.inherited", 1, 1),
        ("shop.parts.join", 1, 1),
        ("shop.short", 1, 1),
    ]


def test_a_module_of_a_namespace_package_has_its_full_name(tmp_path):
    assert module_name(f"{tmp_path}/google/api/http.py", ["google.api"]) == "google.api.http"
    assert module_name(f"{tmp_path}/tool.py", ["other"]) == "tool"


def measurement(lists):
    blockers, uncalled = map(tuple, lists)
    return results.Measurement(("shop",), 9, 1, 2, 3, (), blockers, 99, uncalled, 99)


def test_the_listing_is_short_and_has_no_control_characters(lists):
    hostile = dataclasses.replace(lists[0][0], code="\x1b[2J\u202e")
    text = "\n".join(listing.lines(measurement(([hostile, *lists[0]], lists[1])), 1))
    assert "\\x1b[2J\\u202e" in text
    assert f"and {len(lists[0])} more" in text
    assert "shop.cold.scale" not in text


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ({"format": 2}, "another version"),
        ({"time_s": "now"}, "damaged"),
        ({"blockers": [{"line": 1}]}, "damaged"),
        ({"selections": [[]]}, "damaged"),
    ],
)
def test_a_stored_result_is_read_back_or_rejected(lists, tmp_path, change, reason):
    home = open_home(tmp_path)
    results.save(home, measurement(lists))
    (path,) = results.stored(home)
    assert results.read(path) == measurement(lists)
    path.write_text(json.dumps(json.loads(path.read_text()) | change))
    assert reason in results.read(path)
