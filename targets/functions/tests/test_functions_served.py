"""Tests for the reference as a server: HTTP flows, the suites, and the commands in its manual."""

import os
import pathlib
import re
import shutil
import subprocess
import sys

import pytest

from fuzzfarm.targets.functions import bench, remote, stress
from fuzzfarm.targets.functions.machine.steps import machine
from fuzzfarm.targets.functions.tests.test_functions_parts import ON_USERS, deploy, every, recorded
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.world.process import free_port


@pytest.fixture(scope="module")
def embedded():
    with remote.program("--virtual-clock") as served:
        yield served


@pytest.mark.integration
def test_http_function_e2e(runtime):
    deploy(runtime, "a", "hello")
    assert runtime.invoke("a", {"name": "World"}).expect(200, "it") == {"message": "Hello, World!"}
    assert recorded(runtime, "a") == ["success"]


def test_database_trigger_e2e(runtime):
    for table in ("users", "profiles"):
        runtime.rows(f"CREATE TABLE {table} (id, owner_id)")
    sql = "INSERT INTO profiles (id) VALUES (json_extract(?1, '$.new.id'))"
    deploy(runtime, "a", "query", trigger=ON_USERS, config={"environment": {"SQL": sql}})
    runtime.sql("INSERT INTO users (id) VALUES (7)", "alice")
    runtime.send("POST", "/clock/0", {}, b"")
    assert runtime.rows("SELECT * FROM profiles") == [{"id": 7, "owner_id": "alice"}]
    assert recorded(runtime, "a", "trigger") == ["database"]


def test_schedule_trigger_e2e(runtime):
    deploy(runtime, "a", "hello", trigger=every("* * * * *"))
    runtime.send("POST", "/clock/61", {}, b"")
    assert recorded(runtime, "a", "trigger") == ["schedule"]


@pytest.mark.integration
def test_timeout_enforcement(runtime):
    """The suite checks the upper limit of 3 s, because a busy machine may take longer."""
    deploy(runtime, "a", "loop", config={"timeout_s": 2})
    assert runtime.invoke("a").status == 504
    assert recorded(runtime, "a", "duration_ms")[0] >= 2000


def test_memory_limit_enforcement(runtime):
    assert stress.check(b"memory", runtime).startswith("507 for 128 MB")


@pytest.mark.integration
def test_no_memory_leak_after_1000_invocations(runtime):
    assert stress.check(b"leak", runtime).endswith("after 1,000 calls")


@pytest.mark.integration
def test_1000_concurrent_invocations(runtime):
    assert stress.check(b"concurrent", runtime).endswith("1,000 records")


@pytest.mark.integration
def test_cold_start_performance(runtime):
    """Only the ratio is checked here. The suite checks the absolute times."""
    _, figures = bench.SCENARIOS["cold"](runtime, 0.2)
    assert float(re.search(r"([\d.]+) times", figures)[1]) < 50


@pytest.mark.nightly
@pytest.mark.alone
@pytest.mark.parametrize(
    "name", ["cold", "overhead"], ids=["bench_cold_start", "bench_invoke_simple_function"]
)
def test_benchmarks(runtime, name):
    assert bench.check(name.encode(), runtime).startswith("p95")


@pytest.mark.integration
@pytest.mark.core
def test_the_machine_runs_by_address(runtime, monkeypatch):
    monkeypatch.setenv("FUNCTIONS_KEY", "wrong" * 8)
    with pytest.raises(FarmError, match="rejects fuzzfarm's token"):
        remote.at_address(runtime._address)
    state = machine(runtime)()
    state.begin("echo", "UPDATE")
    state.change_rows("bob", "UPDATE", then_panic=True)
    state.while_a_call_runs("update")
    state.is_as_expected()
    assert recorded(runtime, "a", "user_id") == ["bob", "bob"]


@pytest.mark.integration
def test_the_commands_of_the_manual_work():
    if not all(map(shutil.which, ("curl", "openssl"))) and os.environ.get("FUZZ_REQUIRE") != "all":
        pytest.skip("the program curl or openssl is missing")
    page = (pathlib.Path(__file__).resolve().parents[1] / "README.md").read_text()
    page = page.partition("## Trying the reference with curl")[2]
    script = re.search(r"```sh\n(.*?)```", page, re.DOTALL)[1].replace("8000", str(free_port()))
    script = "export no_proxy=127.0.0.1\n" + script.replace("python", sys.executable)
    output = subprocess.check_output(["bash", "-c", script], text=True, timeout=300)
    assert '{"message": "Hello, World!"}' in output
    assert '"trigger": "schedule", "status": "success"' in output
    assert '[{"profiles": 1}]' in output
