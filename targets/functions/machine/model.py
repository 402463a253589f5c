"""The model of a deployed function and of the records that its calls must leave."""

from __future__ import annotations

import dataclasses
import functools
import hashlib
import json
from typing import Any, Final

import wasmtime

from fuzzfarm.targets.functions.guests import guest
from fuzzfarm.targets.functions.runtime import Runtime, encoded
from fuzzfarm.targets.functions.tokens import SERVICE
from fuzzfarm.targets.toolkit import custom_coverage

Json = dict[str, Any]
_LOG: Final = '(import "env" "log" (func (param i32 i32 i32))) (memory (export "memory") 1)'
BROKEN: Final = {
    "no handler": '(func (export "handle"))',
    "endless start": '(func (loop (br 0))) (start 0) (func (export "handler"))',
    "endless recursion": '(func (export "handler") (call 0))',
    "large memory": '(memory 2048) (func (export "handler"))',
    "wild text": f'{_LOG} (func (export "handler") i32.const 1 i32.const -4 i32.const 8 call 0)',
    "wild store": '(memory 1) (func (export "handler") i32.const 65533 i32.const 1 i32.store)',
    "files": '(import "wasi_snapshot_preview1" "fd_sync" (func (param i32) (result i32)))'
    '(func (export "handler"))',
}
"""Valid modules whose calls fail, which are used in addition to the sample guests."""
STATUS: Final = {
    **dict.fromkeys((*BROKEN, "panic"), 500),
    **dict.fromkeys(("loop", "endless start"), 504),
    "large memory": 507,
}
"""The HTTP status of each guest whose calls fail."""
PERIODS_S: Final = {"* * * * *": 60, "*/5 * * * *": 300}
"""The cron expressions in use, each with its period in seconds."""
OWNED: Final = {"alice": 1, "bob": 2, SERVICE: 3}
"""The number of rows of the table t2 that each user can see."""
_COUNT: Final = "SELECT count(*) AS n FROM {t2} WHERE ?1 IS NOT NULL"


@functools.cache
def module_of(code: str) -> bytes:
    """Return the compiled module of a sample guest or of an entry of `BROKEN`."""
    return bytes(wasmtime.wat2wasm(f"(module {BROKEN[code]})")) if code in BROKEN else guest(code)


@dataclasses.dataclass(frozen=True, slots=True)
class Call:
    """The fields of a call's record that are compared with the model."""

    trigger: str
    status: str
    user_id: str | None
    logs: tuple[str, ...]
    """The log messages, without the parts that vary from run to run."""
    timeout_s: int | None = None
    """The duration in whole seconds, for a call that timed out."""


@dataclasses.dataclass(slots=True)
class Expected:
    """The model of one function.

    `trigger` is `http`, an operation on table t1, or a cron expression.
    """

    code: str
    trigger: str
    small: bool
    """Whether the function has the minimum time and memory limits, rather than higher ones."""
    version: int = 0
    enabled: bool = True
    id: str = ""
    next_s: int | None = None
    """The time at which the function's schedule is next due, or None if it is never due."""
    calls: list[Call] = dataclasses.field(default_factory=list)

    @property
    def timeout_s(self) -> int:
        """The time limit in seconds.

        It is short only for endless code, as the machine may be busy.
        """
        return 30 if STATUS.get(self.code) != 504 else 1 if self.small else 2

    @property
    def memory_mb(self) -> int:
        """The memory limit of a call in megabytes."""
        return 16 if self.small else 64

    def fields(self, runtime: Runtime) -> Json:
        """Return the request fields that deploy this function."""
        trigger: Json = {"type": "http"}
        if self.trigger in PERIODS_S:  # on a real clock, it must not become due during a test case
            trigger = {"type": "schedule", "cron": self.trigger if runtime.now_s else "7 3 29 2 *"}
        elif self.trigger != "http":
            trigger = {"type": "database", "table": runtime.named("t1"), "operation": self.trigger}
        variables = {"VERSION": f"v{self.version}", "SQL": runtime.spelled(_COUNT)}
        limits = {"timeout_s": self.timeout_s, "memory_mb": self.memory_mb}
        return {
            "wasm": encoded(module_of(self.code)),
            "trigger": trigger,
            "config": {**limits, "environment": variables},
            "enabled": self.enabled,
        }

    def shown(self, runtime: Runtime) -> Json:
        """Return the fields that the runtime must report, with a hash in place of the module."""
        digest = hashlib.sha256(module_of(self.code)).hexdigest()
        return self.fields(runtime) | {"id": self.id, "wasm": None, "wasm_hash": digest}

    def plan(self, now_s: int | None) -> None:
        """Set `next_s` to the first scheduled time after `now_s`."""
        period_s = PERIODS_S.get(self.trigger)
        self.next_s = None
        if period_s and now_s and self.enabled:
            self.next_s = (now_s // period_s + 1) * period_s

    def call(self, event: Json, user: str | None) -> int:
        """Add a call to the expected records, and return its expected HTTP status."""
        status, lines = STATUS.get(self.code, 200), list[str]()
        if self.code == "allocator" and event.get("body", {}).get("mb", 128) > self.memory_mb:
            status = 507
        elif self.code == "query":
            status, lines = (200, [f'[{{"n": {OWNED[user]}}}]']) if user else (401, [])
        elif self.code == "echo":
            lines = [json.dumps(event), f"v{self.version}", "11"]
        elif self.code == "waiter":
            lines = [f"v{self.version}"]
        custom_coverage.reach(self.code, event["trigger"], status)
        word = {200: "success", 504: "timeout"}.get(status, "error")
        logs = tuple(normalized(f"[Function] {line}") for line in lines)
        took_s = self.timeout_s if status == 504 else None
        self.calls.append(Call(event["trigger"], word, id_of(user), logs, took_s))
        return status


def id_of(user: str | None) -> str | None:
    """Return the `user_id` of a user, or None for the service role."""
    return None if user == SERVICE else user


def normalized(message: str) -> str:
    """Normalize the JSON in a log message, and remove the event fields that vary between runs."""
    prefix, _, text = message.partition(" ")
    try:
        value = json.loads(text)
    except ValueError:
        return message
    if isinstance(value, dict):
        value = {key: value[key] for key in value.keys() - {"headers", "request_id", "timestamp"}}
    return f"{prefix} {json.dumps(value, sort_keys=True)}"
