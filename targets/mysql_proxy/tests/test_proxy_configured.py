"""Tests for a proxy that fuzzfarm starts from a configured command."""

import contextlib
import dataclasses
import os
import pathlib
import re
import signal
import tomllib

import pytest

from fuzzfarm.targets.mysql_proxy import subjects
from fuzzfarm.targets.mysql_proxy.tests.conftest import need
from fuzzfarm.targets.mysql_proxy.tests.test_proxy_servers import play
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings


def rig_of(**fields):
    return subjects.server({"server": dataclasses.asdict(ServerSettings("mine", **fields))})


@pytest.mark.parametrize("has_primary", [False, True])
def test_the_haproxy_of_the_manual_passes_and_restarts(servers, monkeypatch, has_primary):
    need("haproxy")
    page = (pathlib.Path(__file__).resolve().parents[3] / "docs/targets/mysql_proxy.md").read_text()
    text = re.search(r"```toml\n(.*?)```", page, re.DOTALL)[1]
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
