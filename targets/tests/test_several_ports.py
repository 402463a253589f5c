"""One entry describes a server with several ports, and the commands of its scenarios."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import shutil
import socket
import sys

import pytest

from fuzzfarm.targets.discovery import attached_servers, registry, requirements, server_subjects
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.kv.checks.stress.scenarios import check
from fuzzfarm.targets.kv.subjects import adapters as subjects
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers import launcher
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

SCRIPT = """\
import selectors, socket, sys

selector = selectors.DefaultSelector()
for name, port in zip(("http", "resp", "mysql"), sys.argv[1:]):
    selector.register(socket.create_server(("127.0.0.1", int(port))), 1, name)
while True:
    for key, _ in selector.select():
        with key.fileobj.accept()[0] as client:
            client.send(f"{key.data} {sys.argv[4:]}".encode())
"""
PLACES = ["{http_port}", "{resp_port}", "{mysql_port}", "{root}", "{primary_port}"]
ENTRY = f"""\
[tool.fuzzfarm.servers.mine]
command = {json.dumps([sys.executable, "-S", "server.py", *PLACES])}
ports.http = {{ target = "path", mount = "/static" }}
ports.resp = "kv"
ports.mysql = "mysql_proxy"
"""
REDIS = """\
[tool.fuzzfarm.servers.mine]
target = "kv"
command = ["redis-server", "--port", "{port}", "--bind", "127.0.0.1", "--dir", "{dir}"]

[tool.fuzzfarm.servers.mine.scenarios.compression]
algorithms = ["yes", "no"]
arguments = ["--rdbcompression", "{algorithm}"]

[tool.fuzzfarm.servers.mine.scenarios.tenants]
arguments = ["--requirepass", "dummy-4711"]
commands = ["ACL SETUSER {tenant} on >{password} ~PATTERN +@all"]
key = "{tenant}:{key}"
"""


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "server.py").write_text(SCRIPT)
    return (tmp_path / "pyproject.toml").write_text


@pytest.mark.integration
def test_each_target_gets_its_port_of_one_command(project):
    project(ENTRY)
    known = registry.discover()
    for target, port in (("path", "http"), ("kv", "resp"), ("mysql_proxy", "mysql")):
        item = select([f"{target}@mine"], known)[0]
        entry = server_subjects.entry_of(item.subject)
        assert (item.subject_name, bool(entry.mount)) == (f"server://mine.{port}", port == "http")
        server = launcher.Launched(entry)
        try:
            with socket.create_connection(server.address, 60) as client:
                answer = client.makefile().read()
        finally:
            server.stop()
        assert answer.startswith(port)
        assert "{" not in answer
    assert select(["wire@mine.resp"], known)[0].subject_name == "server://mine.resp"
    assert len(server_subjects.own_selections(known.found)) == 3
    with pytest.raises(FarmError, match=r"select one of wire@mine\.http, wire@mine\.resp"):
        select(["wire@mine"], known)


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ('ports.admin = "wire"', "is not used"),
        ('ports.primary = "wire"', "cannot be a placeholder"),
        ("ports.admin = 80", "must be a target or a table"),
        ('ports.admin = { command = ["a"] }', "move it to the server's own table"),
        ('address = "127.0.0.1:1"', "ports need a command"),
    ],
)
def test_a_malformed_port_gets_one_line(project, line, message):
    project(f"{ENTRY}{line}\n")
    with pytest.raises(FarmError, match=message):
        attached_servers.entries()


@pytest.mark.integration
@pytest.mark.parametrize("pattern", ["{tenant}:*", "*"])
def test_the_scenarios_run_with_the_commands_of_the_entry(project, monkeypatch, pattern):
    if not shutil.which("redis-server") and os.environ.get(requirements.EVERYTHING) != "all":
        pytest.skip("needs redis-server")
    monkeypatch.setenv("KV_PASSWORD", "dummy-4711")
    project(REDIS.replace("PATTERN", pattern))
    entry = attached_servers.entries()["mine"]

    def run(name, **changes):
        pair = subjects.of_entry(
            {"server": dataclasses.asdict(dataclasses.replace(entry, **changes))}
        )
        return check(f"{name} 0.01".encode(), pair)

    if pattern == "*":
        with pytest.raises(Violation, match="another tenant can read"):
            run("tenants", password="KV_PASSWORD")
    else:
        assert "all isolated" in run("tenants", password="KV_PASSWORD")
        assert [it.split()[0] for it in run("compression").split(", ")] == ["yes", "no"]
        assert "scenarios.tenants" in run("tenants", scenarios={})


def test_only_several_failed_restarts_in_a_row_end_the_job(tmp_path):
    (tmp_path / "server.py").write_text(SCRIPT)
    command = (sys.executable, "-S", "server.py", "{port}")
    server = launcher.Launched(ServerSettings("mine", project=str(tmp_path), command=command))
    for failures in (launcher.MOST_FAILED_STARTS - 1,) * 2:
        (tmp_path / "server.py").write_text(SCRIPT)
        assert server.pid
        server.stop()
        (tmp_path / "server.py").write_text("")
        for _ in range(failures):
            with pytest.raises(Undecided):
                _ = server.address
    with pytest.raises(MissingError), contextlib.suppress(Undecided):
        _ = server.address
