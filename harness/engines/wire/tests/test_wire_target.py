"""The target `wire` and `fuzz record`, from the command line and in their parts."""

from __future__ import annotations

import contextlib
import json
import pathlib
import random
import signal
import sys

import pytest

from fuzzfarm.harness.engines.wire.operands import Replacements
from fuzzfarm.harness.engines.wire.search import Throttle
from fuzzfarm.harness.engines.wire.words import WordList
from fuzzfarm.harness.tests.farm import PATIENCE_S, Farm, named
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.toolkit.generation import length_fields
from fuzzfarm.targets.toolkit.servers.launcher import open_server
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings
from fuzzfarm.targets.toolkit.wire.dialogs import SEND, Message, read
from fuzzfarm.targets.toolkit.world.process import free_port

DESK = pathlib.Path(__file__).parents[4] / "targets/frontends/wire/tests/desk.py"
COMMAND = (sys.executable, "-S", str(DESK), "{port}")
CLIENT = """
import os, socket, sys, time
with socket.create_connection((os.environ["FUZZ_HOST"], int(sys.argv[1]))) as server:
    for line in (f"login {os.environ.get('DESK_PASSWORD')}", "open", "store a"):
        server.sendall(line.encode() + b"\\n")
        print(server.recv(99).decode(), end="", flush=True)
    exec(sys.argv[2])
"""
GRAPH = """
from boofuzz import s_get, s_initialize, s_static, s_string

def build(session):
    s_initialize("store")
    s_static("open\\nstore ")
    s_string("a", max_len=64)
    s_static("\\n")
    session.connect(s_get("store"))
"""


def project(tmp_path, **settings):
    folder = tmp_path / "project"
    folder.mkdir()
    lines = (f"{key} = {json.dumps(value)}\n" for key, value in settings.items())
    table = f'[tool.fuzzfarm.servers.desk]\ntarget = "wire"\n{"".join(lines)}'
    (folder / "pyproject.toml").write_text(table, encoding="utf-8")
    return Farm(tmp_path / "home", folder)


def record(then="pass"):
    return "record", "desk", "--", sys.executable, "-S", "-c", CLIENT, "{port}", then


def seeds(farm):
    return [path.read_bytes() for path in farm.project.glob(".fuzzfarm/wire/seeds/desk/*")]


@pytest.mark.nightly
def test_recorded_traffic_leads_to_a_crash(tmp_path):
    farm = project(tmp_path, command=COMMAND)
    done = farm.fuzz(*record())
    assert done.code == 0, done.stderr
    assert "recorded 3 messages on 1 connection, and saved 1 seed" in done.stdout
    done = farm.hunt("run", "wire@desk", "--minutes", "4", "--jobs", "1", "--seed", "1", crashes=1)
    (crash,) = named(done)
    assert "the drawer is full" in farm.fuzz("replay", crash).stdout
    assert all(read(path.read_bytes()) for path in farm.home.glob("corpus/wire/messages-desk/*"))
    assert farm.wait_until_alone(PATIENCE_S) == []


@pytest.mark.integration
@pytest.mark.core
def test_a_failing_client_keeps_its_traffic_without_the_password(tmp_path):
    farm = project(tmp_path, command=COMMAND, password="DESK_PASSWORD")
    farm.variables["DESK_PASSWORD"] = "dummy-4711"
    done = farm.fuzz(*record("sys.exit(5)"))
    assert done.code == 1
    assert "the client exited with code 5" in done.stderr
    (seed,) = seeds(farm)
    assert read(seed)[0].data == b"login {password}\n"


@pytest.mark.integration
def test_a_fixed_port_is_used_and_named_in_the_variables_of_the_client(tmp_path):
    farm, port = project(tmp_path, command=COMMAND), free_port()
    _, *words = record("print(os.environ['FUZZ_PORT'], os.environ['FUZZ_ADDRESS'])")
    done = farm.fuzz("record", "--port", str(port), *words)
    assert (done.code, len(seeds(farm))) == (0, 1), done
    assert f"{port} 127.0.0.1:{port}" in done.stdout


@pytest.mark.integration
@pytest.mark.core
def test_a_client_that_never_connects_is_an_error(tmp_path):
    done = project(tmp_path, command=COMMAND).fuzz("record", "desk", "--", "true")
    assert done.code == 3
    assert "never connected to the proxy" in done.line


@pytest.mark.integration
def test_an_interrupted_recording_is_saved(tmp_path):
    farm = project(tmp_path, command=COMMAND)
    with farm.start(*record("time.sleep(3600)")) as running:
        assert "done store\n" in iter(running.stdout.readline, "")
        running.send_signal(signal.SIGINT)
        assert running.wait(PATIENCE_S) == 130
    assert len(seeds(farm)) == 1


@pytest.mark.integration
@pytest.mark.core
def test_an_address_needs_consent(tmp_path):
    done = project(tmp_path, command=COMMAND).fuzz("run", "wire@tcp://127.0.0.1:1")
    assert done.code == 2
    assert "sends arbitrary bytes" in done.line


@pytest.mark.integration
@pytest.mark.parametrize("by_address", [False, pytest.param(True, marks=pytest.mark.nightly)])
def test_a_graph_is_used(tmp_path, by_address):
    pytest.importorskip("boofuzz")
    server = open_server(ServerSettings("desk", command=COMMAND))
    with contextlib.ExitStack() as stack:
        stack.callback(server.stop)
        reach = {"address": f"127.0.0.1:{server.address[1]}"} if by_address else {}
        farm = project(tmp_path, graph="desk_graph:build", **(reach or {"command": COMMAND}))
        (farm.project / "desk_graph.py").write_text(GRAPH, encoding="utf-8")
        done = farm.fuzz("run", "wire@desk", "--executions", "400", "--jobs", "1", "--seed", "1")
        if by_address:
            with pytest.raises(Exception, match="exit code 3"):
                server.examine(suspect=True)
            assert "does not answer any more" in done.stdout + done.stderr
        else:
            assert "the drawer is full" in done.stdout


def test_a_target_of_the_user_wins(tmp_path):
    folder = tmp_path / "own_wire_targets" / "wire"
    folder.mkdir(parents=True)
    (folder.parent / "__init__.py").touch()
    (folder / "__init__.py").write_text("from fuzzfarm.targets.canary import TARGET\n")
    assert discover(tmp_path, ["wire"]).found["wire"].built_in
    (tmp_path / "pyproject.toml").write_text('[tool.fuzzfarm]\ntargets = ["own_wire_targets"]\n')
    registry = discover(tmp_path, ["wire"])
    assert (registry.found["wire"].module, registry.broken) == ("own_wire_targets.wire", ())


@pytest.mark.parametrize(
    ("old", "changed", "repaired"),
    [
        (b"set k 0 2\r\nab\r\n", b"set k 0 2\r\nabcd\r\n", b"set k 0 4\r\nabcd\r\n"),
        (b"set k 0 2\r\nab\r\n", b"set key 0 2\r\nab\r\n", b"set key 0 2\r\nab\r\n"),
        (b"Q\0\0\0\x06ab", b"Q\0\0\0\x06a", b"Q\0\0\0\x05a"),
        (b"3:abc,", b"3:abxxxxxxxc,", b"10:abxxxxxxxc,"),
    ],
)
def test_length_fields_follow_a_change(old, changed, repaired):
    assert length_fields.repaired(old, changed) == repaired


def test_compared_values_are_replaced_once():
    replacements = Replacements(random.Random(1), WordList())
    dialog = (Message(SEND, b"mode slow 500\n"),)
    pairs = [(b"slow", b"quick"), (b"\xe8\x03", b"\xf4\x01"), (b"\0", b"x"), (b"not", b"there")]
    for _ in range(2):
        replacements.learn(dialog, pairs)
    made = [replacements.take()[0].data for _ in range(3)]
    assert sorted(made) == [b"mode quick 500\n", b"mode slow 1000\n", b"mode slow 500x\n"]
    assert not replacements


@pytest.mark.integration
def test_only_the_word_that_stops_a_server_is_throttled():
    throttle = Throttle(random.Random(1))
    common, costly = (Message(SEND, b"get a\n"),), (Message(SEND, b"get a\nhalt\n"),)
    halts = gets = 0
    for _ in range(100):
        if throttle.admits(costly):
            throttle.charge(costly, 500)
            halts += 1
        gets += sum(throttle.admits(common) for _ in range(500))
    assert halts < 10
    assert gets > 45_000


def test_a_word_is_completed_letter_by_letter_without_new_edges():
    def compared(data):
        return [(bytes([a]), bytes([b])) for a, b in zip(data[4:], b"tea", strict=False) if a != b][
            :1
        ]

    replacements = Replacements(random.Random(1), WordList())
    replacements.learn((Message(SEND, b"ask x\n"),), compared(b"ask x\n"))
    while replacements:
        data = replacements.take()[0].data
        replacements.follow(lambda data=data: compared(data))
    assert data == b"ask tea\n"
