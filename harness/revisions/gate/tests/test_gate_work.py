"""A gate does no work that its verdict does not need."""

import types

import pytest

from fuzzfarm.harness.changes import hunks
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.revisions import import_graph
from fuzzfarm.harness.revisions.gate.tests.test_cut_short import edit, project
from fuzzfarm.harness.runs.early_regressions import EarlyRegressions

SERVER = """
import os, pathlib, socket, sys, time

def reads():
    text = pathlib.Path(f"/proc/{os.environ['FUZZ_COMMAND_PID']}/io").read_text()
    return int(text.partition("syscr:")[2].split()[0])

with socket.create_server(("127.0.0.1", int(sys.argv[1]))) as server:
    while not server.accept()[0].recv(100):
        pass
    before = reads()
    time.sleep(0.1)
    with open(LOG, "a") as file:
        print(reads() - before, file=file)
    os.abort()
"""
WIRE = """
[tool.fuzzfarm.servers.mine]
target = "wire"
command = ["python", "server.py", "{port}"]
"""


def counting(monkeypatch, module, name):
    """Return the list that gets the first argument of each call of a function."""
    calls, usual = [], getattr(module, name)
    monkeypatch.setattr(module, name, lambda *given: calls.append(given[0]) or usual(*given))
    return calls


def test_only_modules_that_mention_changed_code_are_parsed(tmp_path, monkeypatch):
    files = {"a": "def rate():\n    return 2\n", "b": "def total():\n    return rate()\n"}
    files |= {f"other{number}": "def rates():\n    return 3\n" for number in range(20)}
    for name, text in files.items():
        (tmp_path / f"{name}.py").write_text(text)
    parsed = counting(monkeypatch, hunks, "statements_of")
    before = {tmp_path / "a.py": b"def rate():\n    return 1\n"}
    focus = hunks.change_of(before, tmp_path.glob("*.py")).focus
    assert [(scope, distance) for _, scope, distance in focus.near] == [("rate", 0), ("total", 1)]
    assert len(parsed) == 3


@pytest.mark.parametrize(("wanted", "count"), [(["m2"], 2), (["m2", "m5"], 5), (["m2", "lone"], 9)])
def test_imports_are_followed_until_each_change_is_found(tmp_path, monkeypatch, wanted, count):
    for number in range(9):
        (tmp_path / f"m{number}.py").write_text(f"import m{number + 1}\n")
    (tmp_path / "lone.py").touch()
    parsed = counting(monkeypatch, import_graph, "imports_of")
    files = [tmp_path.resolve() / f"{name}.py" for name in wanted]
    reach = import_graph.ImportGraph(tmp_path, [str(tmp_path)]).reach(["m0"], until=files)
    assert [file in reach.files for file in files] == [name != "lone" for name in wanted]
    assert len(parsed) == count


@pytest.mark.nightly
def test_the_gate_sleeps_while_it_waits_for_a_replay(tmp_path):
    source = f"LOG = {str(tmp_path / 'log')!r}\n{SERVER}"
    farm = project(tmp_path, {"pyproject.toml": WIRE, "server.py": source})
    edit(farm.project / "server.py", "recv(100)", "recv(200)")
    farm.fuzz("gate", "wire@mine", "--base", "HEAD", "--executions", "3", "--no-sandbox")
    assert max(map(int, (tmp_path / "log").read_text().split())) < 200


@pytest.mark.parametrize(
    ("passed_s", "budget_s", "is_due"), [(4, 3600, False), (6, 3600, True), (2, 10, True)]
)
def test_a_short_gate_asks_the_base_only_at_its_end(passed_s, budget_s, is_due):
    options = types.SimpleNamespace(compare_with_base=print, supplementary=(), regressions=())
    early = EarlyRegressions(types.SimpleNamespace(smallest={}), options)
    job = types.SimpleNamespace(name="ended")
    early.note([(job, "line", Failure("exception", "KeyError"), b"", None)])
    assert early.is_due({"working"}, passed_s, budget_s) is is_due
