"""The state machine of the check `machine`."""

from __future__ import annotations

import concurrent.futures
import contextlib
import os
from typing import ClassVar, Final

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, rule

from fuzzfarm.targets.functions.guests import guest
from fuzzfarm.targets.functions.machine import refusals
from fuzzfarm.targets.functions.machine.compare import require_function, require_same
from fuzzfarm.targets.functions.machine.model import BROKEN, OWNED, PERIODS_S, Expected, Json, id_of
from fuzzfarm.targets.functions.runtime import ROOT, Runtime
from fuzzfarm.targets.functions.tokens import SERVICE
from fuzzfarm.targets.toolkit.world.threads import at_once

OPERATIONS: Final = ("INSERT", "UPDATE", "DELETE")
NAME: Final = st.sampled_from("aabc")
USER: Final = st.sampled_from(tuple(OWNED))
CODE: Final = st.sampled_from(
    (*("echo", "query") * 5, *("allocator", "loop") * 2, "hello", "panic", *BROKEN)
)
TRIGGER: Final = st.sampled_from(("http", "http", "INSERT", *OPERATIONS, *PERIODS_S))


class Functions(RuleBasedStateMachine):
    """A state machine with up to three functions.

    Table t1 triggers them, and they read table t2.
    """

    runtime: ClassVar[Runtime]

    def __init__(self) -> None:
        super().__init__()
        self.functions: dict[str, Expected] = {}
        self.rows: list[Json] = []
        self.last_id = 0
        self._watching = contextlib.ExitStack()
        self._watching.enter_context(self.runtime.watch())
        self.runtime.begin_recording()

    def teardown(self) -> None:
        """Remove the functions and tables of this test case."""
        with self._watching:
            self.runtime.clear()

    @initialize(code=CODE, trigger=TRIGGER)
    def begin(self, code: str, trigger: str) -> None:
        """Create the tables and deploy the function `a`."""
        for table in ("{t1}", "{t2}", "{t3}"):
            self.runtime.rows(
                f"CREATE TABLE {table} (id INTEGER PRIMARY KEY, owner_id TEXT, v INT)"
            )
        self.runtime.rows("INSERT INTO {t2} VALUES (1, 'alice', 0), (2, 'bob', 0), (3, 'bob', 0)")
        self.deploy("a", code, trigger, small=True)

    @invariant()
    def is_as_expected(self) -> None:
        """Check that each function matches the model and has one record for each call."""
        for name in "abc":
            require_function(self.runtime, name, self.functions.get(name))

    @rule(name=st.sampled_from("bca"), code=CODE, trigger=TRIGGER, small=st.booleans())
    def deploy(self, name: str, code: str, trigger: str, small: bool) -> None:
        """Deploy a function. The runtime must reject a name that is taken."""
        runtime, new = self.runtime, Expected(code, trigger, small)
        response = runtime.ask(
            "POST", "deploy", {"name": runtime.named(name), **new.fields(runtime)}
        )
        if name in self.functions:
            response.expect(409, "machine: a name that is taken")
            return
        new.id = response.expect(201, "machine: a valid deployment")["id"]
        new.plan(runtime.now_s)
        self.functions[name] = new

    @rule(codes=st.lists(CODE, min_size=2, max_size=4), trigger=TRIGGER, small=st.booleans())
    def try_out(self, codes: list[str], trigger: str, small: bool) -> None:
        """Redeploy `b` with each guest in turn, and trigger it twice each time."""
        for code in codes:
            self.delete("b")
            self.deploy("b", code, trigger, small)
            for more_mb in (0, 1):
                if trigger in PERIODS_S:
                    self.elapse(PERIODS_S[trigger], down=False)
                self.invoke("b", ["bob"], more_mb)
            if trigger in OPERATIONS:
                self.change_rows("bob", trigger, then_panic=False)
            self.is_as_expected()

    @rule()
    def race(self) -> None:
        """Deploy one name from three clients at once, with a module that cannot be cached."""
        wasm, found = guest("panic") + b"\0\x09\0" + os.urandom(8), []
        at_once(3, lambda _: found.append(self.runtime.deploy("extra", wasm).status))
        require_same(
            "concurrent deployments of one name return the wrong statuses",
            sorted(found),
            [201, 409, 409],
            key="one name is deployed at once",
        )
        self.runtime.ask("DELETE", self.runtime.named("extra")).expect(204, "machine: a deletion")

    @rule(name=NAME, code=st.none() | CODE, trigger=st.none() | TRIGGER, small=st.booleans())
    def update(self, name: str, code: str | None, trigger: str | None, small: bool) -> None:
        """Change a function's configuration, and possibly its code or trigger."""
        function = self.functions.get(name) or Expected("echo", "http", small)
        function.code, function.small = code or function.code, small
        function.version += 1
        is_moved = trigger not in (None, function.trigger)
        if trigger and is_moved:
            function.trigger = trigger
            function.plan(self.runtime.now_s)
        fields = function.fields(self.runtime)
        values = {"config": True, "wasm": code, "trigger": is_moved}
        self._patch(
            name, {field: fields[field] for field, is_included in values.items() if is_included}
        )

    @rule(name=NAME)
    def switch(self, name: str) -> None:
        """Disable a function, or enable it again."""
        function = self.functions.get(name) or Expected("echo", "http", small=True)
        function.enabled = not function.enabled
        function.plan(self.runtime.now_s)
        self._patch(name, {"enabled": function.enabled})

    def _patch(self, name: str, fields: Json) -> None:
        response = self.runtime.ask("PATCH", self.runtime.named(name), fields)
        response.expect(200 if name in self.functions else 404, "machine: an update")

    @rule(name=st.sampled_from("cba"))
    def delete(self, name: str) -> None:
        """Delete a function."""
        status = 204 if self.functions.pop(name, None) else 404
        self.runtime.ask("DELETE", self.runtime.named(name)).expect(status, "machine: a deletion")

    @rule(kind=st.sampled_from(refusals.KINDS))
    def refuse(self, kind: str) -> None:
        """Send invalid requests, which must be rejected."""
        there = next(map(self.runtime.named, self.functions), None)
        refusals.require_refused(self.runtime, kind, there)

    @rule(
        name=NAME,
        users=st.lists(USER | st.none(), min_size=1, max_size=3),
        more_mb=st.integers(0, 1),
    )
    def invoke(self, name: str, users: list[str | None], more_mb: int) -> None:
        """Call a function as several users at once.

        The guest `allocator` requests `more_mb` megabytes more than its limit.
        """
        function = self.functions.get(name)
        if function is None or not function.enabled:
            self.runtime.invoke(name).expect(
                404,
                "machine: calling a disabled or deleted function",
                key="machine: a call of what is disabled or gone",
            )
            return
        if function.trigger != "http":
            return
        request = {"trigger": "http", "method": "POST"}
        request["path"] = f"{ROOT}invoke/{self.runtime.named(name)}"

        def call(number: int) -> None:
            user, body = users[number], {"name": f'é"{number}', "mb": function.memory_mb + more_mb}
            status = function.call({**request, "body": body, "user_id": id_of(user)}, user)
            answer = self.runtime.invoke(name, body, user).expect(
                status,
                f"machine: calling the guest {function.code!r}",
                key=f"machine: {function.code}",
            )
            if function.code == "hello":
                require_same(
                    "a call returns the wrong response",
                    answer,
                    {"message": f"Hello, {body['name']}!"},
                    key="another response",
                )

        at_once(len(users), call)

    @rule(user=USER, operation=st.sampled_from(OPERATIONS), then_panic=st.booleans())
    def change_rows(self, user: str, operation: str, then_panic: bool) -> None:
        """Make a guest insert two rows, or update or delete all rows that the user can see.

        The changes must persist even if the guest then panics or a triggered function fails.
        """
        own = [row for row in self.rows if user in (SERVICE, row["owner_id"])]
        if operation != "INSERT" and not own:
            self.change_rows(user, "INSERT", then_panic=False)
            own = self.rows[-2:]
        changes: list[tuple[Json | None, Json | None]]
        if operation == "INSERT":
            last = self.last_id = self.last_id + 2
            text = f"INSERT INTO {{t1}} (id, v) VALUES ({last - 1}, 0), ({last}, 0)"
            changes = [
                (None, {"id": it, "owner_id": id_of(user), "v": 0}) for it in (last - 1, last)
            ]
        elif operation == "UPDATE":
            text, changes = (
                "UPDATE {t1} SET v = v + 1",
                [(it, it | {"v": it["v"] + 1}) for it in own],
            )
        else:
            text, changes = "DELETE FROM {t1}", [(it, None) for it in own]
        response = self.runtime.sql(text, user, panic=then_panic or None)
        response.expect(500 if then_panic else 200, "machine: a change of rows")
        event = {"trigger": "database", "table": self.runtime.named("t1"), "operation": operation}
        for old, new in changes:
            self.rows = [row for row in (*self.rows, new) if row and row != old]
            for function in self.functions.values():
                if function.enabled and function.trigger == operation:
                    function.call({**event, "old": old, "new": new}, user)
        self.is_as_expected()
        self._require_rows()

    @rule(user=USER)
    def fail_to_change_rows(self, user: str) -> None:
        """Run a statement that fails after its first row, which must not trigger any function."""
        response = self.runtime.sql("INSERT INTO {t1} (id) VALUES (0), (0)", user)
        response.expect(500, "machine: a query that fails")
        self.runtime.invoke("sql", {"sql": 1}, user).expect(
            500, "machine: a malformed query", key="machine: a query that is none"
        )
        self._require_rows()

    def _require_rows(self) -> None:
        found = self.runtime.rows("SELECT * FROM {t1} ORDER BY id")
        require_same(
            "table t1 has the wrong rows",
            found,
            sorted(self.rows, key=lambda row: row["id"]),
            key="other rows",
        )

    @rule(seconds=st.sampled_from((60, 0, 1, 49, 50, 300, 4000)), down=st.booleans())
    def elapse(self, seconds: int, down: bool) -> None:
        """Advance the clock while the runtime is running or stopped."""
        self.runtime.elapse(seconds, down=down)
        now_s = self.runtime.now_s or 0
        for function in self.functions.values():
            if function.next_s is not None and function.next_s <= now_s:
                times = {"scheduled_time": function.next_s, "actual_time": now_s}
                function.call({"trigger": "schedule", "cron": function.trigger, **times}, SERVICE)
                function.plan(now_s)
        if down:
            self._require_rows()

    @rule(action=st.sampled_from(("update", "disable", "delete", "replace")))
    def while_a_call_runs(self, action: str) -> None:
        """Change or delete the function `c` during a call, which must finish with its original
        code.
        """
        runtime = self.runtime
        self.delete("c")
        self.deploy("c", "waiter", "http", small=True)
        self.functions["c"].call({"trigger": "http"}, SERVICE)
        first, until = "INSERT INTO {t3} (id) VALUES (1)", "SELECT id FROM {t3} WHERE id = 2"
        body = {"first": {"sql": runtime.spelled(first)}, "until": {"sql": runtime.spelled(until)}}
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            running = thread.submit(runtime.invoke, "c", body)
            try:
                while concurrent.futures.wait([running], 0.002).not_done:
                    if runtime.rows("SELECT id FROM {t3}"):
                        break
                self._disturb(action)
            finally:
                runtime.rows("INSERT INTO {t3} (id) VALUES (2)")
        running.result().expect(200, f"machine: a call that runs during {action}")
        runtime.rows("DELETE FROM {t3}")
        if action == "disable":
            self.update("c", "echo", None, small=True)

    def _disturb(self, action: str) -> None:
        if action == "update":
            self.update("c", "panic", None, small=True)
        elif action == "disable":
            self.switch("c")
        else:
            self.delete("c")
        if action == "replace":
            self.deploy("c", "echo", "http", small=True)
        self.invoke("c", ["alice"], 0)


def machine(runtime: Runtime) -> type[Functions]:
    """Return the state machine class for a runtime."""
    return type("Functions", (Functions,), {"runtime": runtime})
