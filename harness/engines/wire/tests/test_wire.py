"""`Wire` checks, using the manual's example on a server that one command crashes."""

from __future__ import annotations

import os
import pathlib
import re
import signal
import sys

import pytest

from fuzzfarm.harness.support.exit_status import INTERRUPTED
from fuzzfarm.harness.tests.farm import PATIENCE_S, Farm, named
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit.wire.dialogs import read

pytest.importorskip("boofuzz")
DOCUMENT = pathlib.Path(__file__).parents[4] / "docs/guides/fuzz-servers-and-apis.md"
SERVER = """
import os, socketserver, sys

class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        user = False
        for line in self.rfile:
            user |= line.startswith(b"login ")
            if user and line.startswith(b"order ") and b"%n" in line:
                print("out of cups", flush=True)
                os._exit(3)
            self.wfile.write(b"ok\\n")

socketserver.ThreadingTCPServer.daemon_threads = True
with socketserver.ThreadingTCPServer(("127.0.0.1", int(sys.argv[1])), Handler) as server:
    print("open", flush=True)
    server.serve_forever(0.05)
"""


@pytest.fixture
def farm(tmp_path: pathlib.Path) -> Farm:
    """Create the manual's example project, with a server to run it against."""
    graph, target = re.findall(r"```python\n(.*?)```", DOCUMENT.read_text("utf-8"), re.DOTALL)
    project = tmp_path / "project"
    folder = project / "fuzz_targets" / "shop"
    folder.mkdir(parents=True)
    (project / "shop.py").write_text(SERVER, encoding="utf-8")
    command = f'["{sys.executable}", "{project}/shop.py", str(port)]'
    own = target.replace('["shop-server", "--port", str(port)]', command)
    assert own != target
    (folder / "__init__.py").write_text(own, encoding="utf-8")
    (folder / "graph.py").write_text(graph, encoding="utf-8")
    (project / "fuzz_targets" / "__init__.py").write_text('"""Ours."""\n', encoding="utf-8")
    (project / "pyproject.toml").write_text('[tool.fuzzfarm]\ntargets = ["fuzz_targets"]\n')
    return Farm(tmp_path / "home", project)


@pytest.mark.nightly
def test_a_process_crash_is_found_minimized_and_replayed(farm: Farm) -> None:
    done = farm.hunt("run", "shop", "--minutes", "4", "--jobs", "1", "--seed", "1", crashes=1)
    assert done.code == 1, done.stdout + done.stderr
    assert "exit 3 in the server: out of cups" in done.stdout
    (crash,) = named(done)
    assert farm.triage("minimize", crash, "--seconds", "8").code == 0
    dialog = read((farm.home / "crashes" / crash / "input").read_bytes())
    assert len(dialog) <= 2, "however busy the machine is"
    assert b"%n" in dialog[-1].data
    again = farm.fuzz("replay", crash)
    assert again.code == 1
    assert "out of cups" in again.stdout, "the server's last words"
    assert farm.wait_until_alone(PATIENCE_S) == []


@pytest.mark.integration
@pytest.mark.core
def test_a_file_is_replayed(farm: Farm, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "dialog"
    file.write_text('{"send": "login me\\n"}\n{"send": "order 1 cups\\n", "connection": 2}\n')
    assert farm.fuzz("replay", str(file), "shop:wire").code == 0
    file.write_text("order 1 cups\n")
    done = farm.fuzz("replay", str(file), "shop:wire")
    assert done.code == 2
    assert "the input is not a message sequence: line 1 is not a message" in done.line


@pytest.mark.integration
@pytest.mark.core
def test_a_graph_that_cannot_be_used_is_reported(farm: Farm) -> None:
    graph = farm.project / "fuzz_targets" / "shop" / "graph.py"
    graph.write_text("def define_proto(session):\n    raise ValueError('no shop')\n")
    done = farm.fuzz("run", "shop", "--minutes", "4", "--jobs", "1")
    assert done.code == 2, done.stdout
    assert "graph:define_proto raises ValueError: no shop" in done.stdout


@pytest.mark.integration
def test_a_run_continues_when_its_server_is_killed(farm: Farm) -> None:
    """The kill is not reported as a crash, and no process is left at the end."""
    (farm.project / "shop.py").write_text(SERVER.replace("os._exit(3)", "pass"), encoding="utf-8")
    killed: list[int] = []

    def kill_once() -> bool:
        servers = [pid for pid in farm.children() if b"shop.py" in command_of(pid)]
        workers = farm.home.glob("runs/*/jobs/*/0")
        if servers and not killed and any(last_input.executions(one) > 20 for one in workers):
            killed.append(servers[0])
            os.kill(servers[0], signal.SIGKILL)
        return bool(killed and servers and servers[0] != killed[0])

    done = farm.hunt("run", "shop", "--minutes", "4", "--jobs", "1", until=kill_once)
    assert done.code == INTERRUPTED, done.stdout
    assert "1 restarts of a server that was killed by another process" in done.stdout
    assert farm.crashes == {}
    assert farm.wait_until_alone(PATIENCE_S) == []


def command_of(pid: int) -> bytes:
    try:
        return pathlib.Path(f"/proc/{pid}/cmdline").read_bytes()
    except OSError:
        return b""


def test_boofuzz_is_named_when_it_is_missing(monkeypatch: pytest.MonkeyPatch) -> None:
    """Other checks of the target run without it."""
    installed = requirements.installed
    monkeypatch.setattr(
        requirements, "installed", lambda name: None if name == "boofuzz" else installed(name)
    )
    with pytest.raises(MissingError, match=r"check wire of kv needs boofuzz.*install .*\[wire\]"):
        requirements.require(select(["kv:wire@reference"], discover()))
    runnable, (line,) = requirements.require(
        select(["kv@valkeylite"], discover()), everything=False
    )
    assert "machine" in {item.check_name for item in runnable}
    assert "needs boofuzz" in line
