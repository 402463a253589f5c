"""Tests for a runtime that fuzzfarm starts from a configured command."""

import dataclasses
import os
import signal
import sys

import pytest

from fuzzfarm.targets.functions import configured, deploy
from fuzzfarm.targets.functions.machine.steps import machine
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests import findings
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings

COMMAND = (sys.executable, "-m", "fuzzfarm.targets.functions.server", "--port", "{port}")


@pytest.fixture
def started(request, monkeypatch):
    monkeypatch.delenv("FUNCTIONS_KEY", raising=False)
    variables = {"FUNCTIONS_KEY": request.param}
    settings = ServerSettings("mine", command=(*COMMAND, "--folder={dir}"), environment=variables)
    runtime = configured.server({"server": dataclasses.asdict(settings)})
    yield runtime
    runtime.close()
    runtime._server.stop()


@pytest.mark.integration
@pytest.mark.parametrize("started", ["{key}"], indirect=True)
def test_a_process_crash_is_reported_and_the_runtime_restarts(started):
    state = machine(started)()
    state.begin("echo", "http")
    state.refuse("rights")  # tokens use the real clock here
    os.kill(pid := started._server.pid, signal.SIGABRT)
    with pytest.raises(ServerFailure):
        state.invoke("a", ["alice", "bob"], 0)
    state.teardown()
    deploy.check(b"(module)", started)
    assert started._server.pid != pid


@pytest.mark.integration
@pytest.mark.parametrize("started", ["another key" * 4], indirect=True)
def test_a_runtime_with_the_wrong_key_is_a_configuration_error(started):
    with pytest.raises(FarmError, match=r"rejects fuzzfarm's token.*\{key\}"):
        deploy.check(b"(module)", started)


@pytest.mark.integration
def test_a_finding_shows_the_requests_of_its_function(monkeypatch):
    monkeypatch.delenv("FUNCTIONS_KEY", raising=False)
    command = (*COMMAND, "--folder={dir}", "--fault=disabled-is-500")
    settings = ServerSettings("mine", command=command, environment={"FUNCTIONS_KEY": "{key}"})
    runtime = configured.server({"server": dataclasses.asdict(settings)})

    def play():
        state = machine(runtime)()
        try:
            state.begin("hello", "http")
            state.deploy("b", "panic", "http", small=True)
            state.switch("a")
            state.is_as_expected()
            state.invoke("a", ["alice"], 0)
        finally:
            state.teardown()

    try:
        found = findings.demonstrated("functions", "machine", b"", runtime, play, [])
    finally:
        runtime.close()
        runtime._server.stop()
    methods = [step.code.split()[:2] for step in found.session]
    assert methods == [["mine>", "POST"], ["mine>", "PATCH"], ["mine>", "POST"]]
    assert '"wasm": "<hello>"' in found.session[0].code
    assert (found.session[-1].outcome[:3], found.expected) == ("500", "404")
