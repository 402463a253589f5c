"""One environment variable scales the farm's own deadlines."""

import os
import subprocess
import sys

import pytest

from fuzzfarm.harness.tests.farm import PATIENCE_S, Farm, finish
from fuzzfarm.reports.nightly import limits
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.secrets import credentials
from fuzzfarm.targets.toolkit.servers import launcher, settings

FAILS_WITH_FACTOR = """
import os

def read(data: bytes):
    if "FUZZ_DEADLINE_FACTOR" in os.environ:
        return 1 / 0
"""
SLOW_SERVER = """
import signal, socket, sys, time
time.sleep(float(sys.argv[2]))
listener = socket.create_server(("127.0.0.1", int(sys.argv[1])))
signal.pause()
"""


@pytest.mark.parametrize(
    ("value", "limit_s"), [(None, 10), ("", 10), ("1", 10), ("2.5", 25), (" 3 ", 30), ("100", 1000)]
)
def test_a_valid_factor_multiplies_a_deadline(monkeypatch, value, limit_s):
    monkeypatch.delenv(deadlines.VARIABLE)
    if value is not None:
        monkeypatch.setenv(deadlines.VARIABLE, value)
    assert (deadlines.scaled(10.0), deadlines.problem()) == (limit_s, None)


@pytest.mark.parametrize("value", ["0", "0.5", "-3", "101", "inf", "nan", "3x", "1,5"])
def test_an_invalid_factor_is_named_and_scales_nothing(monkeypatch, value):
    monkeypatch.setenv(deadlines.VARIABLE, value)
    assert deadlines.scaled(10.0) == 10
    assert repr(value) in deadlines.problem()


@pytest.mark.integration
@pytest.mark.parametrize(
    ("package", "name"), [("harness", "fuzz"), ("triage", "triage"), ("reports", "reports")]
)
def test_each_command_rejects_an_invalid_factor(tmp_path, package, name):
    farm = Farm(tmp_path / "home", tmp_path, variables={deadlines.VARIABLE: "slow"})
    done = finish(farm.start("--help", room=package), 0.0)
    assert (done.code, done.stdout) == (2, "")
    assert done.line == f"{name}: FUZZ_DEADLINE_FACTOR is 'slow': set it to a number from 1 to 100"


@pytest.mark.integration
def test_a_slow_server_starts_only_with_a_higher_factor(monkeypatch):
    def start(factor, delay_s):
        monkeypatch.setenv(deadlines.VARIABLE, factor)
        command = (sys.executable, "-I", "-S", "-c", SLOW_SERVER, "{port}", str(delay_s))
        entry = settings.ServerSettings("slow", command=command, start_seconds=0.5)
        server = launcher.open_server(entry)
        try:
            return server.pid
        finally:
            server.stop()

    monkeypatch.setattr(settings, "_DEFAULT_START_S", 0.5)
    # This server is never ready, so that a pause of the test cannot let it start in time.
    with pytest.raises(MissingError, match=r"not ready after 0\.5 s"):
        start("1", delay_s=3600)
    assert start("100", delay_s=1)


def test_settings_and_generated_workflows_are_not_scaled(monkeypatch):
    monkeypatch.setenv(deadlines.VARIABLE, "3")
    usual = settings.ServerSettings("mine")
    assert (usual.start_seconds, usual.start_limit_s()) == (20, 60)
    assert settings.ServerSettings("mine", start_seconds=5).start_limit_s() == 5
    assert limits.margin_minutes(builds=True) == limits.MARGIN_MINUTES + 60


def test_the_factor_is_no_secret():
    assert not credentials.is_secret_variable(deadlines.VARIABLE)


@pytest.mark.integration
def test_the_code_under_test_inherits_the_factor_and_the_crash_id_stays(tmp_path):
    (tmp_path / "broken.py").write_text(FAILS_WITH_FACTOR)
    farm = Farm(tmp_path / "home", tmp_path)
    unscaled = Farm(tmp_path / "other", tmp_path, variables={deadlines.VARIABLE: "1"})
    for it in (farm, unscaled):
        assert it.fuzz("run", "broken:read", "--executions", "5", "--jobs", "1").code == 1
    assert farm.crashes.keys() == unscaled.crashes.keys()


@pytest.mark.integration
def test_the_tests_raise_the_factor_before_any_deadline_is_scaled():
    code = f"""
import os, sys
from fuzzfarm.harness.tests import tiers, lean
print(os.environ["{deadlines.VARIABLE}"], "{deadlines.__name__}" in sys.modules)
"""
    variables = {name: it for name, it in os.environ.items() if name != deadlines.VARIABLE}
    command = [sys.executable, "-c", code]
    assert subprocess.check_output(command, env=variables, timeout=PATIENCE_S) == b"3 False\n"
