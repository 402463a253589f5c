"""Tests for a proxy that fuzzfarm starts from a configured command."""

import contextlib
import dataclasses
import os
import pathlib
import signal
import sys
import tomllib

import pytest

from fuzzfarm.targets.mysql_proxy import own_statistics, statistics, subjects
from fuzzfarm.targets.mysql_proxy.tests.conftest import need
from fuzzfarm.targets.mysql_proxy.tests.test_proxy_servers import play
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.processes.python_children import python_variables
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings


def rig_of(**fields):
    return subjects.server({"server": dataclasses.asdict(ServerSettings("mine", **fields))})


@pytest.mark.integration
@pytest.mark.parametrize("has_primary", [False, True])
def test_the_example_for_haproxy_passes_and_restarts(servers, monkeypatch, has_primary):
    need("haproxy")
    text = pathlib.Path(__file__).with_name("haproxy.toml").read_text(encoding="utf-8")
    entry = tomllib.loads(text)["tool"]["fuzzfarm"]["servers"]["mine"]
    if has_primary:
        monkeypatch.setenv("PW", servers.password)
        entry |= {"primary": f"127.0.0.1:{servers.ports[0]}", "password": "PW"}
        entry |= {"user": servers.name, "schema": servers.name}
    with contextlib.closing(rig_of(**entry)) as rig:
        play(rig, "commit-stays")
        os.kill(pid := rig.stand._proxy.server.pid, signal.SIGSEGV)
        with pytest.raises(ServerFailure):
            play(rig, "commit-stays")
        play(rig, "dead-recycled")
        assert rig.stand._proxy.server.pid != pid


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"command": ("proxy", "{port}")}, "does not give the proxy a server"),
        ({"command": ("proxy", "{primary_port}"), "user": "app"}, "but no primary"),
        ({"address": "127.0.0.1:1"}, "needs a login"),
    ],
)
def test_an_incomplete_entry_is_rejected(fields, message):
    with pytest.raises(FarmError, match=message):
        rig_of(**fields)


@pytest.mark.core
@pytest.mark.parametrize(
    "counter", ["query_total", pytest.param("query_active_digests", marks=pytest.mark.nightly)]
)
@pytest.mark.integration
def test_the_statistics_of_a_proxy_are_read_from_its_second_port(servers, monkeypatch, counter):
    program = ("-P", "-m", "fuzzfarm.targets.mysql_proxy.server", "{primary_port}")
    options = ("--port", "{sql_port}", "--metrics-port", "{http_port}")
    source = {"metrics": "http://127.0.0.1:{http_port}/", "gauge": "query_active_digests"}
    rig = rig_of(
        command=(sys.executable, *program, *options, "--user", "{user}", "--schema", "{schema}"),
        environment={**python_variables(), "MYSQL_PWD": "{password}"},
        ports={"sql": "mysql_proxy", "http": "wire"},
        port="sql",
        scenarios={"statistics": {**source, "counter": counter}},
    )
    if counter == "query_total":
        assert "1,000 statements over 100 digests" in statistics.check(b"metrics 0.01", rig)
        assert "max_digests" in statistics.check(b"cap 1", rig)
    else:
        monkeypatch.setattr(own_statistics, "SETTLE_S", 0.1)
        with pytest.raises(Violation, match="wrong counts"):
            statistics.check(b"threads 0.01", rig)
