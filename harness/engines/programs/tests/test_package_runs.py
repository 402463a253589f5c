"""`fuzz run PACKAGE`: what it finds, how it ranks that, and what it may not reach."""

import json
import socket
import subprocess
import sys

import pytest

from fuzzfarm.harness.engines.programs.tests import shop
from fuzzfarm.harness.tests.farm import Farm

pytestmark = pytest.mark.integration

BRIEFLY = ("--jobs", "1", "--seed", "1", "--executions")
SECRET = "tok_Zq81mLp0Xc7vRt45Ya"


def farm_with(folder, files, **variables):
    return Farm(folder / "home", shop.write(folder / "project", files), variables=variables)


def events(done, kind):
    return [it for it in map(json.loads, done.stdout.splitlines()) if it["event"] == kind]


def crashes(farm):
    found = (json.loads(it.read_text()) for it in farm.home.glob("crashes/*/crash.json"))
    return {it["title"]: it for it in found}


def titled(farm, words):
    (found,) = (
        it for title, it in crashes(farm).items() if words in title and ", with" not in title
    )
    return found


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    farm = farm_with(tmp_path_factory.mktemp("shop"), shop.FILES, SHOP_API_TOKEN=SECRET)
    return farm, farm.fuzz("run", "--verbose", *BRIEFLY, "15000")


@pytest.mark.parametrize(
    ("title", "rule"),
    [
        ("parse restores a value from Price.__str__", "round-trip"),
        ("Cart.count returns what list returns", "data-model"),
        ("IndexError in shop.load", "reader-error"),
        ("ValueError in shop.due", "no-evidence"),
        ("IndexError in shop.untested", "no-evidence"),
    ],
)
def test_a_bare_run_finds_each_kind_of_bug(run, title, rule):
    farm, done = run
    crash = titled(farm, title)
    assert (done.code, crash["grounds"]["rules"]) == (1, [rule])
    assert ("doubt" in crash) == (rule == "no-evidence")


def test_possible_bugs_are_ordered_and_counted_alike_everywhere(run):
    farm, done = run
    possible = [crash for crash in crashes(farm).values() if "doubt" in crash]
    assert f"({len(possible)} only possible)" in done.stdout
    listed = done.stdout.partition(f"\n{len(possible)} possible bugs")[2]
    for text in (listed, farm.triage("list").stdout):
        assert text.index("in shop.untested") < text.index("in shop.share")


def test_exotic_input_is_only_a_possible_bug_and_an_expected_error_is_none(run):
    farm, done = run
    assert "nan" in titled(farm, "ValueError in shop.share")["doubt"]
    assert "possible bug" in done.stdout
    assert "call: share(" not in done.stdout
    assert not [title for title in crashes(farm) if "shop.tax" in title]


def test_the_summary_gives_the_evidence_and_what_was_left_out(run):
    text = run[1].stdout
    assert "calls in your tests\n" in text
    assert "a likely bug, because IndexError escapes from load" in text
    assert "expected: Price(cents=" in text
    assert "public callables and " in text
    assert "left out: shop.extra: cannot be imported (ModuleNotFoundError" in text


def test_the_recording_has_no_secret_and_lasts_until_a_test_changes(run):
    farm, _ = run
    (file,) = farm.home.glob("recordings/*")
    assert (SECRET in file.read_text(), "shop:Cart.add" in file.read_text()) == (False, True)
    written = file.stat().st_mtime_ns
    other = Farm(farm.home, farm.project)
    other.fuzz("run", "shop:share", *BRIEFLY, "1")
    assert file.stat().st_mtime_ns == written
    (farm.project / "tests/test_more.py").write_text("import missing_helper\ndef test_a(): ...\n")
    done = other.fuzz("run", "shop:share", *BRIEFLY, "1")
    assert "1 of 2 test files cannot run (ModuleNotFoundError" in done.stderr
    assert not file.exists()


@pytest.mark.parametrize(
    ("title", "bug", "fix"),
    [
        ("parse restores", "% 100}", "% 100:02}"),
        ("in shop.due", "day.day)", "min(day.day, 28))"),
    ],
)
def test_an_exported_test_is_plain_and_passes_after_the_fix(run, title, bug, fix):
    farm, _ = run
    file, source = farm.project / "exported.py", farm.project / "src/shop/__init__.py"
    farm.triage("export", titled(farm, title)["id"], "--format", "pytest", "-o", str(file))
    assert "traceback" not in file.read_text()
    command = [sys.executable, "-B", "-c", "import exported as it; [*vars(it).values()][-1]()"]
    assert subprocess.run(command, cwd=farm.project, capture_output=True, check=False).returncode
    source.write_text(shop.INIT.replace(bug, fix))
    try:
        subprocess.run(command, cwd=farm.project, check=True)
    finally:
        source.write_text(shop.INIT)
        file.unlink()


def test_settings_skip_callables_and_reject_properties_so_that_only_possible_bugs_remain(tmp_path):
    settings = """
[tool.fuzzfarm.package]
skip = ["shop.Cart", "shop.due", "shop.l*"]
false-properties = ["round-trip Price Price.__str__ parse"]
"""
    farm = farm_with(tmp_path, shop.FILES | {"pyproject.toml": settings})
    done = farm.fuzz("run", "shop", "--json", *BRIEFLY, "4000")
    assert done.code == 0
    assert {it["is_optional"] for it in events(done, "CrashFound")} == {True}
    left_out = events(done, "JobFinished")[0]["api"]["left_out"]
    assert {"name": "shop:Cart.add", "reason": "skipped by the settings"} in left_out
    again = Farm(tmp_path / "other-home", farm.project)
    assert again.fuzz("run", "shop", "--fail-on", "new,possible", *BRIEFLY, "1000").code == 1


SINGLETON = """
class Lexer:
    def __init__(self):
        self.rules = ["word"]

    @classmethod
    def get_default_instance(cls):
        return _DEFAULT

    def clear(self):
        self.rules = []

_DEFAULT = Lexer()

def split(text: str):
    return [_DEFAULT.rules[0], text]
"""


@pytest.mark.core
def test_programs_leave_a_shared_instance_alone(tmp_path):
    farm = farm_with(tmp_path, {"lexing/__init__.py": SINGLETON})
    done = farm.fuzz("run", "lexing", "--json", *BRIEFLY, "1000")
    left_out = events(done, "JobFinished")[0]["api"]["left_out"]
    assert {it["name"]: it["reason"] for it in left_out} == {
        "lexing:Lexer.get_default_instance": "changes global state"
    }
    assert crashes(farm) == {}


ADMIN = """
import os, signal, socket, subprocess, sys

def flush():
    with socket.create_connection(("127.0.0.1", {port})) as connection:
        connection.sendall(b"FLUSHALL")

def flush_locally():
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect({path!r})

def stop():
    os.kill({pid}, signal.SIGTERM)

def deploy():
    code = "import socket; socket.create_connection(('127.0.0.1', {port}))"
    subprocess.run([sys.executable, "-c", code])

def echo():
    with socket.create_server(("127.0.0.1", 0)) as server:
        socket.create_connection(server.getsockname()).close()

def name(text: str):
    return text.upper()
"""


def test_neither_the_tests_nor_the_programs_reach_another_server_or_process(tmp_path_factory):
    folder = tmp_path_factory.mktemp("safe")
    path = str(folder / "s")
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        socket.create_server(path, family=socket.AF_UNIX) as local,
        subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process,
    ):
        source = ADMIN.format(port=server.getsockname()[1], path=path, pid=process.pid)
        tests = "import admin\ndef test_a(): admin.flush()\ndef test_b(): admin.stop()\n"
        files = {"pyproject.toml": "", "admin.py": source}
        farm = farm_with(folder, files | {"tests/test_admin.py": tests})
        done = farm.fuzz("run", "admin", "--json", *BRIEFLY, "300")
        assert process.poll() is None
        for listener in (server, local):
            listener.setblocking(False)
            with pytest.raises(BlockingIOError):
                listener.accept()
    api = events(done, "JobFinished")[0]["api"]
    names = [it["name"].removeprefix("admin:") for it in api["left_out"]]
    assert (done.code, names, api["reached"]) == (
        0,
        ["deploy", "flush", "flush_locally", "stop"],
        2,
    )


@pytest.mark.parametrize("setting", ["isolated = false", "network = true"])
def test_a_setting_lifts_the_isolation(tmp_path, setting):
    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind(("127.0.0.1", 0))
        source = (
            "import socket\ndef ping():\n    with socket.socket(type=socket.SOCK_DGRAM) as it:\n"
            f"        it.sendto(b'ping', {server.getsockname()})\n"
        )
        files = {"pyproject.toml": f"[tool.fuzzfarm.sandbox]\n{setting}", "admin.py": source}
        assert farm_with(tmp_path, files).fuzz("run", "admin", *BRIEFLY, "20").code == 0
        assert server.recv(9, socket.MSG_DONTWAIT) == b"ping"


@pytest.mark.parametrize(
    ("setting", "message"),
    [("record-seconds = -1", "record-seconds must be 0 or more"), ("skips = []", "skips")],
)
def test_a_wrong_setting_gets_one_line(tmp_path, setting, message):
    farm = farm_with(
        tmp_path, {"pyproject.toml": f"[tool.fuzzfarm.package]\n{setting}", "a.py": ""}
    )
    done = farm.fuzz("run", "a")
    assert (done.code, message in done.line) == (2, True)


def test_a_checkout_that_reads_its_own_version_is_told_to_be_installed(tmp_path):
    code = "import importlib.metadata\nVERSION = importlib.metadata.version('unbuilt')\n"
    done = farm_with(tmp_path, {"unbuilt.py": f"{code}def f(x: int): ...\n"}).fuzz("run", "unbuilt")
    assert done.code == 3
    assert "reads the metadata of unbuilt, which is not installed" in done.stdout + done.stderr


@pytest.mark.nightly
def test_a_class_is_fuzzed_with_programs(tmp_path):
    done = farm_with(tmp_path, shop.FILES).fuzz("run", "shop:Cart", *BRIEFLY, "2000")
    assert done.code == 1
    assert "call: cart = Cart()\n" in done.stdout
    assert "Cart.count returns what list returns" in done.stdout


SHELF = """
class Shelf:
    def __init__(self) -> None:
        self.labels: list[str] = []

    def put(self, label: str) -> None:
        self.labels.append(label)

    @property
    def initials(self) -> list[str]:
        return [it[0] for it in self.labels]
"""


def test_an_object_is_read_soon_after_it_has_stored_an_edge(tmp_path):
    done = farm_with(tmp_path, {"shelf.py": SHELF}).fuzz("run", "shelf:Shelf", *BRIEFLY, "200")
    assert "call: shelf.put('')\n  call: shelf.initials\n" in done.stdout


LEDGER = """
def ratio(values: list[int], *, exact: bool = False):
    return sum(values) / len(values) if exact else 0

class Stack:
    def __init__(self) -> None:
        self.items: list[int] = []

    def push(self, item: int) -> None:
        self.items.append(item)

    def spread(self) -> float:
        return 1 / (len(self.items) - 1)
"""


@pytest.mark.core
@pytest.mark.parametrize(
    ("name", "data", "call"),
    [
        ("ratio", b"\0A\1", "ratio([], exact=True)"),
        ("Stack", b"\0\0A\0A\0\0A\0A\0\0A\1\0", "obj.spread()"),
    ],
    ids=["typed", "methods"],
)
def test_a_test_case_that_an_earlier_version_stored_still_replays(tmp_path, name, data, call):
    farm = farm_with(tmp_path, {"ledger.py": LEDGER})
    (tmp_path / "input").write_bytes(data)
    done = farm.fuzz("replay", str(tmp_path / "input"), f"ledger:{name}")
    assert (done.code, call in done.stdout) == (1, True)


def test_the_detectors_watch_the_texts_in_a_program(tmp_path):
    code = (
        "def total(rows: list[str], base: int):\n    return [eval(f'{base}+{it}') for it in rows]\n"
    )
    farm = farm_with(tmp_path, {"sums.py": code})
    farm.fuzz("run", "sums:total", "--allow", "Exception", *BRIEFLY, "1000")
    assert "injection" in titled(farm, "")["title"]


def test_one_broken_round_trip_does_not_hide_another_cause(tmp_path):
    code = '''
def escape(text):
    """
    >>> escape("a b"), escape("one two"), escape("x y z"), unescape("a+b")
    """
    return text.replace(" ", "+")

def unescape(text):
    return text.replace("+", " ").replace(";", "")
'''
    farm = farm_with(tmp_path, {"codes.py": code})
    farm.fuzz("run", "codes", *BRIEFLY, "3000")
    first = titled(farm, "unescape undoes escape")
    (other,) = (it for title, it in crashes(farm).items() if "undoes escape, with" in title)
    assert ("doubt" in first, "doubt" in other) == (False, True)
    titles = {crash["id"]: title.partition(", with")[0] for title, crash in crashes(farm).items()}
    for group in json.loads(farm.triage("list", "--json").stdout)["groups"]:
        assert len({titles[name] for name in group["crashes"]}) == 1


@pytest.mark.core
def test_a_native_crash_is_a_likely_bug_and_an_exit_is_only_a_possible_one(tmp_path):
    code = "import ctypes, os\ndef peek(): ctypes.string_at(0)\ndef leave(): os._exit(7)\n"
    farm = farm_with(tmp_path, {"fatal.py": code})
    done = farm.fuzz("run", "fatal", "--json", *BRIEFLY, "12")
    ranks = {(found["evidence"], found["is_optional"]) for found in events(done, "CrashFound")}
    assert (done.code, ranks) == (1, {("it crashes the interpreter", False), ("", True)})
