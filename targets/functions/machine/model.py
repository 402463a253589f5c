"""What a function is expected to be, and the records that its calls are expected to leave."""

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
"""Valid modules whose calls fail, beside the samples."""
_STATUS: Final = {
    **dict.fromkeys((*BROKEN, "panic"), 500),
    **dict.fromkeys(("loop", "endless start"), 504),
    "large memory": 507,
}
PERIODS_S: Final = {"* * * * *": 60, "*/5 * * * *": 300}
"""Schedules, with the seconds between their times."""
OWNED: Final = {"alice": 1, "bob": 2, SERVICE: 3}
"""User → rows of the table t2 that they see."""
_COUNT: Final = "SELECT count(*) AS n FROM {t2} WHERE ?1 IS NOT NULL"


@functools.cache
def module_of(code: str) -> bytes:
    """The module of a sample, or of one of `BROKEN`."""
    return bytes(wasmtime.wat2wasm(f"(module {BROKEN[code]})")) if code in BROKEN else guest(code)


@dataclasses.dataclass(frozen=True, slots=True)
class Call:
    """One call, as its record has to tell it."""

    trigger: str
    status: str
    user_id: str | None
    logs: tuple[str, ...]
    """Messages, each without what differs from run to run."""
    timeout_s: int | None = None
    """Whole seconds that a call took which ran out of time."""


@dataclasses.dataclass(slots=True)
class Expected:
    """One function. `trigger` is `http`, an operation on the table t1, or a schedule."""

    code: str
    trigger: str
    small: bool
    """Whether it has the least time and memory, instead of some more."""
    version: int = 0
    enabled: bool = True
    id: str = ""
    next_s: int | None = None
    """Time at which its schedule is due; None: never."""
    calls: list[Call] = dataclasses.field(default_factory=list)

    @property
    def timeout_s(self) -> int:
        """Seconds that a call may take: few only for what never ends, as machines may be busy."""
        return 30 if _STATUS.get(self.code) != 504 else 1 if self.small else 2

    @property
    def memory_mb(self) -> int:
        """Megabytes that a call may take."""
        return 16 if self.small else 64

    def fields(self, runtime: Runtime) -> Json:
        """What a request says of it."""
        trigger: Json = {"type": "http"}
        if self.trigger in PERIODS_S:  # on a real clock it must not become due within a test case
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
        """What a response says of it: the module only by its hash."""
        digest = hashlib.sha256(module_of(self.code)).hexdigest()
        return self.fields(runtime) | {"id": self.id, "wasm": None, "wasm_hash": digest}

    def plan(self, now_s: int | None) -> None:
        """Make it due at the first time of its schedule after now."""
        period_s = PERIODS_S.get(self.trigger)
        self.next_s = None
        if period_s and now_s and self.enabled:
            self.next_s = (now_s // period_s + 1) * period_s

    def call(self, event: Json, user: str | None) -> int:
        """Note a call; returns its HTTP status."""
        status, lines = _STATUS.get(self.code, 200), list[str]()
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
        logs = tuple(steady(f"[Function] {line}") for line in lines)
        took_s = self.timeout_s if status == 504 else None
        self.calls.append(Call(event["trigger"], word, id_of(user), logs, took_s))
        return status


def id_of(user: str | None) -> str | None:
    """The `user_id` of a user; the service role has none."""
    return None if user == SERVICE else user


def steady(message: str) -> str:
    """A message with its JSON in one spelling, and without the parts of an event that vary."""
    prefix, _, text = message.partition(" ")
    try:
        value = json.loads(text)
    except ValueError:
        return message
    if isinstance(value, dict):
        value = {key: value[key] for key in value.keys() - {"headers", "request_id", "timestamp"}}
    return f"{prefix} {json.dumps(value, sort_keys=True)}"
