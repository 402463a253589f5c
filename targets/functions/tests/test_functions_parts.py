"""Registry, sandbox, invoker, scheduler, triggers and host functions of the reference."""

import hashlib
import json

import pytest

from fuzzfarm.targets.functions.embedded import BEGIN_S
from fuzzfarm.targets.functions.guests import guest
from fuzzfarm.targets.toolkit.world.threads import at_once

ON_USERS = {"type": "database", "table": "users", "operation": "INSERT"}


def deploy(runtime, name, code=None, **fields):
    return runtime.deploy(name, guest(code or name), **fields).expect(201, name)


def every(cron):
    return {"type": "schedule", "cron": cron}


def recorded(runtime, name, field="status"):
    return [record[field] for record in runtime.records(name)]


def seen(runtime, text, user, **more):
    return runtime.sql(text, user, **more).expect(200, text)


@pytest.fixture
def users(runtime):
    runtime.rows("CREATE TABLE users (id TEXT PRIMARY KEY, owner_id TEXT)")
    runtime.rows("INSERT INTO users VALUES ('a', 'a'), ('b', 'b')")


def test_register_function(runtime):
    shown = deploy(runtime, "hello")
    assert shown["enabled"]
    assert shown["config"] == {"timeout_s": 10, "memory_mb": 128, "environment": {}}


def test_duplicate_name_errors(runtime):
    assert [runtime.deploy("a", guest(it)).status for it in ("hello", "panic")] == [201, 409]
    assert runtime.invoke("a").status == 200


def test_get_by_name(runtime):
    assert deploy(runtime, "hello") == runtime.ask("GET", "hello").expect(200, "it")


def test_get_by_trigger(runtime):
    deploy(runtime, "hello", trigger=ON_USERS)
    deploy(runtime, "echo", trigger=ON_USERS, enabled=False)
    deploy(runtime, "panic", trigger=ON_USERS | {"operation": "DELETE"})
    assert [it.name for it in runtime.service.registry.triggered("users", "INSERT")] == ["hello"]


def test_unregister(runtime):
    deploy(runtime, "hello", trigger=every("* * * * *"))
    assert [runtime.ask("DELETE", "hello").status for _ in range(2)] == [204, 404]
    assert not runtime.service.schedules.scheduler.jobs()


def test_concurrent_registration(runtime):
    found = []
    at_once(12, lambda n: found.append(runtime.deploy(f"f{n % 3}", guest("hello")).status))
    assert sorted(found) == [201] * 3 + [409] * 9


def test_load_valid_wasm(runtime):
    assert deploy(runtime, "hello")["wasm_hash"] == hashlib.sha256(guest("hello")).hexdigest()


@pytest.mark.parametrize("wasm", [b"", b"\0asm", b"\0asm\2\0\0\0", b"\0asm\1\0\0\0x", b"(module)"])
def test_invalid_wasm_rejected(runtime, wasm):
    assert runtime.deploy("a", wasm).status == 400


def test_invoke_http_function(runtime):
    deploy(runtime, "hello")
    assert runtime.invoke("hello", user=None).body == b'{"message": "Hello, World!"}'


def test_invoke_with_rls_context(runtime, users):
    assert seen(runtime, "SELECT id FROM users", "b") == [{"id": "b"}]
    assert runtime.sql("SELECT id FROM users", None).status == 401


def test_disabled_function_returns_error(runtime):
    deploy(runtime, "hello", enabled=False)
    assert runtime.invoke("hello").status == 404


def test_timeout_kills_function(runtime):
    deploy(runtime, "loop", config={"timeout_s": 2})
    assert runtime.invoke("loop").status == 504
    assert (recorded(runtime, "loop"), recorded(runtime, "loop", "duration_ms")) == (
        ["timeout"],
        [2000],
    )


def test_memory_exceeded_error(runtime):
    deploy(runtime, "allocator", config={"memory_mb": 16})
    assert [runtime.invoke("allocator", {"mb": mb}).status for mb in (17, 16)] == [507, 200]
    assert recorded(runtime, "allocator", "memory_peak")[1] == 16 << 20


def test_invocation_logged(runtime):
    deploy(runtime, "panic")
    runtime.invoke("panic", user="a")
    (record,) = runtime.records("panic")
    assert (record["status"], record["user_id"]) == ("error", "a")
    assert "unreachable" in record["error_message"]
    labels = {"name": "panic", "error_type": "500"}
    assert runtime.service.invoker.metrics.get_sample_value("functions_errors_total", labels) == 1


@pytest.mark.parametrize("cron", ["*/15 9-17 * * mon-fri", "@daily", "0 0 L * *"])
def test_parse_cron_expression(runtime, cron):
    deploy(runtime, "hello", trigger=every(cron))
    assert runtime.service.schedules.scheduler.jobs()["hello"].text == cron


def test_calculate_next_run(runtime):
    deploy(runtime, "hello", trigger=every("7 * * * *"))
    assert runtime.service.schedules.scheduler.jobs()["hello"].next_s == BEGIN_S - 10 + 7 * 60


def test_get_due_jobs(runtime):
    deploy(runtime, "hello", trigger=every("* * * * *"))
    deploy(runtime, "echo", trigger=every("0 * * * *"))
    runtime.elapse(600)
    assert (recorded(runtime, "hello"), recorded(runtime, "echo")) == (["success"], [])


@pytest.mark.parametrize("cron", ["", "61 * * * *", "0 0 30 2 *"])
def test_invalid_cron_rejected(runtime, cron):
    assert runtime.deploy("a", guest("hello"), trigger=every(cron)).status == 400


def test_job_invocation(runtime, users):
    config = {"environment": {"SQL": "DELETE FROM users WHERE ?1 NOT NULL"}}
    deploy(runtime, "query", trigger=every("* * * * *"), config=config)
    runtime.elapse(60)
    assert runtime.rows("SELECT * FROM users") == []


def test_concurrent_jobs(runtime):
    for name in ("loop", "panic", "hello"):
        deploy(runtime, name, trigger=every("* * * * *"))
    runtime.elapse(60)
    assert [*recorded(runtime, "loop"), *recorded(runtime, "panic")] == ["timeout", "error"]
    assert recorded(runtime, "hello") == ["success"]


def test_a_function_that_triggers_itself_ends(runtime, users):
    config = {"environment": {"SQL": "INSERT INTO users (id) SELECT random() WHERE ?1 NOT NULL"}}
    deploy(runtime, "query", trigger=ON_USERS, config=config)
    seen(runtime, "INSERT INTO users (id) VALUES ('c')", "c")
    assert recorded(runtime, "query", "user_id") == ["c"] * 4
    assert "too many triggers" in runtime.output()


def test_db_query_respects_rls(runtime, users):
    text = "SELECT * FROM users WHERE id = ?"
    assert [len(seen(runtime, text, "a", params=[it])) for it in "ab"] == [1, 0]


def test_db_query_service_role_bypass(runtime, users):
    assert len(runtime.rows("SELECT * FROM users")) == 2


def test_cannot_bypass_rls_without_service_role(runtime, users):
    assert runtime.sql("INSERT INTO policies VALUES ('users', 'none')", "a").status == 403
    assert seen(runtime, "SELECT owner_id FROM main.users", "a") == [{"owner_id": "a"}]


@pytest.mark.parametrize(("policy", "status"), [("public-read", 403), ("none", 200)])
def test_other_policies(runtime, users, policy, status):
    runtime.rows(f"INSERT INTO policies VALUES ('users', '{policy}')")
    assert len(seen(runtime, "SELECT * FROM users", None)) == 2
    assert runtime.sql("DELETE FROM users", "a").status == status
    assert len(runtime.rows("SELECT * FROM users")) == (2 if status == 403 else 0)


@pytest.mark.parametrize("user", ["a", "service_role"])
def test_no_query_makes_a_file(runtime, tmp_path, user):
    for text in ("ATTACH ? AS x", "VACUUM INTO ?"):
        assert runtime.sql(text, user, params=[str(tmp_path / "x")]).status == 500
    assert not list(tmp_path.iterdir())


def test_a_database_that_is_down_is_a_recorded_500(runtime, users):
    runtime.service.database.close()
    assert runtime.sql("SELECT 1").status == 500
    assert recorded(runtime, "sql")[-1] == "error"


def test_log_host_function(runtime):
    deploy(runtime, "secrets")
    runtime.invoke("secrets", {"log": "Test message"})
    assert "[Function] Test message" in runtime.output()


def test_secrets_redacted_in_logs(runtime):
    deploy(runtime, "secrets", config={"environment": {"API_KEY": "secret123"}})
    runtime.invoke("secrets")
    logs = json.dumps(runtime.records("secrets"))
    assert "secret123" not in logs
    assert "***REDACTED***" in logs
