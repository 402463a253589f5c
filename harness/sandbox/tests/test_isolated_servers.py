"""A server that a run starts cannot reach a server of the developer."""

import json
import re
import sys

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.harness.tests.local_redis import local_redis

pytestmark = pytest.mark.integration

RELAY = """
import asyncio, sys

async def copy(reader, writer):
    while data := await reader.read(1 << 16):
        writer.write(data)
    writer.close()

async def relay(reader, writer):
    try:
        replies, requests = await asyncio.open_connection("127.0.0.1", sys.argv[2])
        await asyncio.gather(copy(reader, requests), copy(replies, writer))
    except OSError:
        writer.close()

async def main():
    await (await asyncio.start_server(relay, "127.0.0.1", sys.argv[1])).serve_forever()

asyncio.run(main())
"""
BACKEND = 'backend = ["redis-server", "--port", "{backend_port}", "--dir", "{dir}", "--save", ""]'
SHORT = ("--jobs", "1", "--executions", "2")


@pytest.fixture
def store(tmp_path):
    with local_redis(tmp_path) as (port, client):
        yield str(port), client


def farm_with(folder, command, more=""):
    project = folder / "project"
    project.mkdir(exist_ok=True)
    (project / "relay.py").write_text(RELAY)
    entry = f'[tool.fuzzfarm.servers.mine]\ntarget = "kv"\ncommand = {json.dumps(command)}\n'
    (project / "pyproject.toml").write_text(f"{entry}{more}\n")
    return Farm(folder / "home", project)


def relay_to(port):
    return [sys.executable, "relay.py", "{port}", port]


@pytest.mark.core
def test_a_proxy_reaches_another_server_only_with_the_advised_setting(tmp_path, store):
    port, client = store
    farm = farm_with(tmp_path, relay_to(port))
    done = farm.fuzz("run", "kv:machine@mine", *SHORT)
    assert (done.code, list(farm.crashes), client.get("precious")) == (3, [], b"data")
    setting = re.search(r"set (connect = .*) under", done.stdout + done.stderr)[1]
    farm = farm_with(tmp_path, relay_to(port), f"[tool.fuzzfarm.sandbox]\n{setting}")
    assert (farm.fuzz("run", "kv:machine@mine", *SHORT).code, client.get("precious")) == (0, None)


def test_a_native_server_that_hides_a_blocked_connection_does_not_pass(tmp_path, store):
    port, client = store
    command = ["redis-server", "--port", "{port}", "--dir", "{dir}", "--bind", "127.0.0.1"]
    farm = farm_with(tmp_path, [*command, "--replicaof", "127.0.0.1", port])
    done = farm.fuzz("run", "wire@server://mine", "--jobs", "1", "--executions", "30")
    assert (done.code, list(farm.crashes)) == (3, [])
    assert f'set connect = ["localhost:{port}"]' in done.stdout + done.stderr
    assert client.info()["total_connections_received"] == 1


@pytest.mark.usefixtures("store")  # it requires the program
def test_a_proxy_reaches_its_backend(tmp_path):
    farm = farm_with(tmp_path, relay_to("{backend_port}"), BACKEND)
    assert farm.fuzz("run", "kv:machine@mine", *SHORT).code == 0
    assert not farm.said("AttemptBlocked")


@pytest.mark.core
def test_a_server_that_cannot_be_isolated_is_not_started(tmp_path, store):
    port, client = store
    farm = farm_with(tmp_path, relay_to(port))
    farm.variables["FUZZ_SANDBOX"] = "python"
    done = farm.fuzz("run", "kv:machine@mine", *SHORT)
    assert (done.code, client.get("precious")) == (3, b"data")
    assert "set isolated = false" in done.stdout + done.stderr
