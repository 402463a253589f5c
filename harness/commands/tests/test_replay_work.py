"""A replay of many files starts few processes, and still gives each file its own verdict."""

import collections
import json

import pytest

from fuzzfarm.harness.jobs.input_files import FIRST_ALONE
from fuzzfarm.harness.tests.farm import Farm

pytestmark = pytest.mark.integration

LOG = """
import os, sys

def log(*words):
    with open(os.environ["LOG"], "a") as file:
        print(*words, file=file)
"""
HARNESS = """
import os, sys, threading, atheris
from logs import log

{}
seen = []

def run(data):
    log(os.getpid(), data.decode())
    seen.append(data)
    if data == b"raises" or (data == b"second" and b"first" in seen):
        raise KeyError
    if data == b"dies":
        os.abort()
    while data == b"hangs":
        pass

atheris.Setup(sys.argv, run)
atheris.Fuzz()
"""
THREAD = "threading.Thread(target=threading.Event().wait, daemon=True).start()"
DIGEST = """
import re, sys
from logs import log

def normalize(sql: str) -> str:
    log("fuzzfarm.harness.workers.demonstrating.stages" in sys.modules, ascii(sql))
    if "boom" in sql:
        return [][0]
    return re.sub(r"'[^']*'|\\d+", "?", sql)
"""
SERVER = """
import os, socket, sys, time
from logs import log

log(os.getpid())
with socket.create_server(("127.0.0.1", int(sys.argv[1]))) as server:
    while True:
        with server.accept()[0] as client:
            data = client.recv(100)
            if data:
                client.sendall(b"ok\\n")
        if b"poison" in data:
            time.sleep(0.05)
            os.abort()
"""
SETTINGS = """
[tool.fuzzfarm.servers.mine]
target = "wire"
command = ["python", "server.py", "{port}"]
"""


def replay(tmp_path, files, inputs, *arguments):
    """Return the result for each input, and the words of each line that the code has logged."""
    project = tmp_path / "project"
    (project / "old").mkdir(parents=True)
    for name, text in {"pyproject.toml": "", "logs.py": LOG, **files}.items():
        (project / name).write_text(text)
    for number, text in enumerate(inputs):
        (project / f"old/{number:04}").write_text(text)
    farm = Farm(tmp_path / "home", project, variables={"LOG": str(tmp_path / "log")})
    done = farm.fuzz("replay", "old", "--json", "--no-sandbox", *arguments)
    results = [it["result"] for it in json.loads(done.stdout)["inputs"]]
    lines = [line.split(" ", 1) for line in (tmp_path / "log").read_text().splitlines()]
    return dict(zip(inputs, results, strict=True)), lines


def failed(results):
    assert "not-run" not in results.values()
    return [text for text, result in results.items() if result == "failed"]


@pytest.mark.parametrize("start", ["", THREAD], ids=["forks", "cannot fork"])
def test_files_that_pass_share_processes(tmp_path, start):
    inputs = [*map(str, range(600))]
    results, lines = replay(tmp_path, {"fuzz_it.py": HARNESS.format(start)}, inputs, "fuzz_it.py")
    assert not failed(results)
    assert [text for _, text in lines] == inputs
    assert len({pid for pid, _ in lines[:FIRST_ALONE]}) == FIRST_ALONE
    assert len({pid for pid, _ in lines[FIRST_ALONE:]}) <= 4


def test_a_clean_process_decides_and_no_file_hides_another(tmp_path):
    inputs = [*map(str, range(300))]
    for at, text in {50: "first", 51: "second", 99: "dies", 150: "hangs", 299: "raises"}.items():
        inputs[at] = text
    files = {"fuzz_it.py": HARNESS.format("")}
    results, lines = replay(tmp_path, files, inputs, "fuzz_it.py", "--", "-timeout=1")
    assert failed(results) == ["dies", "hangs", "raises"]
    assert {text for _, text in lines} == set(inputs)
    by_process = collections.defaultdict(list)
    for pid, text in lines:
        by_process[pid].append(text)
    assert all([text] in by_process.values() for text in ("second", "dies", "hangs", "raises"))
    assert len(by_process) < 35


def test_each_of_several_times_has_a_new_process(tmp_path):
    inputs, files = [*map(str, range(12))], {"fuzz_it.py": HARNESS.format("")}
    _, lines = replay(tmp_path, files, inputs, "fuzz_it.py", "--times", "2")
    assert len({pid for pid, _ in lines}) == 24


def test_only_the_first_file_of_a_crash_is_reduced_and_imports_the_reports(tmp_path):
    inputs = [f"SELECT boom, {number}" for number in range(3)]
    results, lines = replay(tmp_path, {"edge.py": DIGEST}, inputs, "sql:total@edge:normalize")
    assert failed(results) == inputs
    calls = [(is_loaded, text) for is_loaded, text in lines if "boom" in text]
    assert calls[0] == ("False", ascii(inputs[0]))
    assert calls[-2:] == [("True", ascii(text)) for text in inputs[1:]]


@pytest.mark.nightly
def test_a_server_that_dies_after_its_reply_is_blamed_on_the_right_file(tmp_path):
    inputs = [json.dumps({"send": str(it)}) for it in (*range(30), "poison", *range(30, 60))]
    files = {"server.py": SERVER, "pyproject.toml": SETTINGS}
    results, starts = replay(tmp_path, files, inputs, "wire@mine")
    assert failed(results) == [inputs[30]]
    assert len(starts) < 35
