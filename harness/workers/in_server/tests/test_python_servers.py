"""A Python server gives coverage, operands, words and injections without a change or a setting."""

from __future__ import annotations

import contextlib
import json
import socket
import subprocess
import sys
import types

import pytest

from fuzzfarm.harness.tests.farm import Farm, named
from fuzzfarm.harness.workers import server_probes, servers
from fuzzfarm.harness.workers.injection import canaries
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.targets.toolkit.servers import python_probe
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.servers.launcher import Launched
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

LOGIC = """\
import os


def answer(line):
    word, _, rest = line.strip().partition(b" ")
    if word == b"open" + b"sesame":
        if rest.isdigit() and len(rest) < 9 and int(rest) == 31337:
            raise LookupError("the vault is open")
        return b"ajar"
    if word == b"echo":
        os.system("true " + rest.decode("latin-1").replace("\\0", ""))
    if word == b"less":
        return rest < 1
    return b"closed"
"""
THREADS = """\
import socketserver
import sys


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.write(answer(self.rfile.readline()))


socketserver.{}TCPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""
ASYNCIO = """\
import asyncio
import sys

from logic import answer


async def handle(reader, writer):
    try:
        writer.write(answer(await reader.readline()))
    finally:
        writer.close()


async def main():
    server = await asyncio.start_server(handle, "127.0.0.1", int(sys.argv[1]))
    await server.serve_forever()


asyncio.run(main())
"""
LOOP = """\
import socket
import sys

with socket.create_server(("127.0.0.1", int(sys.argv[1]))) as listener:
    while True:
        with listener.accept()[0] as client:
            word, _, rest = client.recv(100).strip().partition(b" ")
            if word == b"open" + b"sesame":
                client.sendall(b"open" if int(rest) == 31337 else b"ajar")
"""
SERVERS = {
    "loop": (LOOP, "server.py"),
    "loop in a module": (LOOP, "-m server"),
    "script": (LOGIC + THREADS.format("Threading"), "server.py"),
    "forks": ("from logic import answer\n" + THREADS.format("Forking"), "server.py"),
    "asyncio": (ASYNCIO, "-m server"),
}


def write_server(folder, kind):
    source, start = SERVERS[kind]
    (folder / "logic.py").write_text(LOGIC)
    (folder / "server.py").write_text(source)
    return (sys.executable, *start.split(), "{port}")


@pytest.fixture
def started(tmp_path, monkeypatch):
    monkeypatch.setenv(python_probe.REQUEST, "")  # so that it is removed after the test
    server_probes.request(types.SimpleNamespace(subject="server://a"), tmp_path, is_guided=True)
    memory = last_input.create(tmp_path, 100)

    def ask(server, line):
        last_input.write(memory, line)
        address = server.address
        server.coverage.begin()
        with server.watch(), socket.create_connection(address, 60) as client:
            client.sendall(line + b"\n")
            client.makefile("rb").read()
        return set(server.coverage.reached())

    with contextlib.ExitStack() as stack:

        def start(kind, **settings):
            command = write_server(tmp_path, kind)
            server = Launched(
                ServerSettings("a", project=str(tmp_path), command=command, **settings)
            )
            stack.callback(server.stop)
            return server, lambda line: ask(server, line)

        yield start


@pytest.mark.integration
@pytest.mark.parametrize(
    ("kind", "atheris"), [*((kind, "on") for kind in SERVERS), ("script", "off"), ("loop", "off")]
)
def test_edges_operands_and_words_arrive_and_last_across_restarts(started, kind, atheris):
    server, ask = started(kind, environment={"FUZZ_ATHERIS": atheris})
    closed = ask(b"hello")
    assert server.coverage.kind == "Python"
    assert any({*it} == {b"hello", b"opensesame"} for it in server.coverage.comparisons())
    assert b"opensesame" in server.coverage.words()
    ajar = ask(b"opensesame 4711")
    assert any((31337).to_bytes(2, "little") in it for it in server.coverage.comparisons())
    server.stop()
    assert ajar - closed
    assert ajar - closed <= ask(b"opensesame 4711")


def test_a_traceback_has_no_frame_of_the_probe(started):
    _, ask = started("script")
    with pytest.raises(ServerFailure) as caught:
        ask(b"less 1")
    assert "in_server" not in caught.value.output
    assert servers.failure_of(caught.value).frames[-1].function == "answer"


def test_the_detectors_offer_canaries_and_stop_the_call(started):
    server, ask = started("asyncio")
    ask(b"echo qwertz")
    assert (b"qwertz", canaries.SHELL[0]) in server.coverage.comparisons()
    pid = server.pid
    with pytest.raises(ServerFailure) as caught:
        ask(b"echo " + canaries.SHELL[0])
    assert servers.failure_of(caught.value).about == "command injection in logic.answer"
    with pytest.raises(Undecided):
        ask(b"echo ;nosuchprogram")
    assert server.pid == pid


@pytest.mark.integration
def test_a_detector_can_be_turned_off(started):
    _, ask = started("asyncio", no_detect=("shell",))
    assert ask(b"echo " + canaries.SHELL[0])


@pytest.mark.parametrize(
    ("command", "is_python"),
    [(["python3", "-m", "a"], True), (["python3", "-S", "a.py"], False), (["sh", "a"], False)],
)
def test_a_command_shows_whether_it_runs_python(command, is_python):
    assert python_probe.is_python(ServerSettings("a", command=tuple(command))) == is_python


@pytest.mark.nightly
def test_wire_finds_what_only_guidance_reaches_and_coverage_shows_the_lines(tmp_path):
    command = json.dumps(write_server(tmp_path, "asyncio"))
    entry = f'[tool.fuzzfarm.servers.vault]\ntarget = "wire"\ncommand = {command}\n'
    (tmp_path / "pyproject.toml").write_text(entry)
    (tmp_path / ".fuzzfarm/wire/seeds/vault").mkdir(parents=True)
    (tmp_path / ".fuzzfarm/wire/seeds/vault/hello.jsonl").write_text('{"send": "hello world\\n"}')
    farm = Farm(tmp_path / "home", tmp_path)
    done = farm.fuzz("run", "wire@vault", "--executions", "8000", "--jobs", "1")
    assert "unguided" not in done.stdout
    for title in ("LookupError", "command injection", "TypeError"):
        assert title in done.stdout
    assert {farm.fuzz("replay", it).code for it in named(done)} == {1}
    (injection,) = [key for key, it in farm.crashes.items() if "injection" in it["title"]]
    exported = farm.triage("export", injection, "--format", "pytest").stdout
    (tmp_path / "test_crash.py").write_text(exported)
    test = [sys.executable, "-m", "pytest", "-q", "test_crash.py"]
    result = subprocess.run(test, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (result.returncode, "not executed: os.system" in result.stdout) == (1, True)
    files = json.loads(farm.fuzz("coverage", "wire@vault", "--json").stdout)["files"]
    (logic,) = [it for it in files if it["name"].endswith("logic.py")]
    assert logic["lines"] == logic["all_lines"]
