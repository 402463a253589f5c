"""A small runtime with host functions of its own. It is correct unless `BUG` names a flaw."""

import contextlib
import dataclasses
import hashlib
import mmap
import sqlite3
import threading

import wasmtime

BUG = ""
ENTRY = "handle"
FUEL_PER_MS = 1000
_GUEST = """(module
  (import "host" "input" (func $input (result i32)))
  (import "host" "{0}" (func $use (param i32)))
  (memory (export "memory") 1)
  (func (export "handle") (call $use (call $input))))"""
_config = wasmtime.Config()
_config.consume_fuel = True
_ENGINE = wasmtime.Engine(_config)
_state = {"is_poisoned": False, "leaked": []}


class CallError(Exception):
    def __init__(self, status):
        super().__init__(status)
        self.status = status


def _compiled(module):
    try:
        wasmtime.Module.validate(_ENGINE, module)
        return wasmtime.Module(_ENGINE, module)
    except wasmtime.WasmtimeError:
        raise CallError(400) from None


def _execute(module, milliseconds, memory_bytes, payload=b"", lines=None):
    """Run a module in a new instance, and return its response."""
    response = []
    store = wasmtime.Store(_ENGINE)
    store.set_fuel(milliseconds * FUEL_PER_MS)
    store.set_limits(memory_size=_limit(memory_bytes), table_elements=10_000)

    def give(caller):
        caller["memory"].write(caller, payload, 0)
        return len(payload)

    def taking(into):
        return lambda caller, size: into.append(caller["memory"].read(caller, 0, size).decode())

    i32 = [wasmtime.ValType.i32()]
    linker = wasmtime.Linker(_ENGINE)
    linker.define_func("host", "input", wasmtime.FuncType([], i32), give, access_caller=True)
    for name, into in (("respond", response), ("log", lines)):
        kind = wasmtime.FuncType(i32, [])
        linker.define_func("host", name, kind, taking(into), access_caller=True)
    try:
        exports = linker.instantiate(store, _compiled(module)).exports(store)
        if ENTRY in exports:
            entry = exports[ENTRY]
            entry(store, *[0] * len(entry.type(store).params))
        elif BUG != "no-entry-succeeds":
            raise CallError(500)
    except wasmtime.Trap:
        is_late = store.get_fuel() == 0
        _state["is_poisoned"] = is_late and BUG == "timeout-poisons"
        if not (is_late and BUG == "timeout-succeeds"):
            raise CallError(504 if is_late and BUG != "timeout-is-500" else 500) from None
    except wasmtime.WasmtimeError:
        raise CallError(507) from None
    else:
        if _state["is_poisoned"]:
            _state["is_poisoned"] = False
            raise CallError(500)
    finally:
        store.close()
    return "".join(response)


def _limit(memory_bytes):
    return {"no-memory-limit": -1, "one-page-more": memory_bytes + 65536}.get(BUG, memory_bytes)


def run(module, milliseconds, memory_bytes):
    _execute(module, milliseconds, memory_bytes)


@dataclasses.dataclass
class _Function:
    module: bytes
    milliseconds: int = 1000
    megabytes: int = 128
    secret: str = ""
    trigger: tuple = ()
    is_enabled: bool = True
    records: list = dataclasses.field(default_factory=list)
    lines: list = dataclasses.field(default_factory=list)


class Minimal:
    """The two required operations. It replaces a function whose name is taken."""

    def __init__(self):
        self._functions = {}
        self._lock = threading.Lock()
        self._first_modules = {}
        self._lines = []
        self._payload = ""

    def deploy(self, name, module):
        self._add(name, _Function(module))

    def _add(self, name, function):
        if BUG != "accepts-anything":
            _compiled(function.module)
        if BUG == "stale-module":
            function.module = self._first_modules.setdefault(name, function.module)
        self._functions[name] = function

    def _get(self, name):
        if name not in self._functions:
            raise CallError(404)
        return self._functions[name]

    def invoke(self, name, payload):
        function = self._get(name)
        if not function.is_enabled and BUG != "disabled-runs":
            raise CallError(404)
        if BUG == "stale-payload":
            payload = self._payload = payload + self._payload[:30]
        if BUG == "first-payload":
            payload = self._payload = self._payload or payload
        if BUG == "short-payload":
            payload = payload[:256]
        if BUG == "leak":
            # Memory that an earlier test has freed would be used again, and not count as growth.
            _state["leaked"].append(mmap.mmap(-1, 100_000))
            _state["leaked"][-1].write(b"x" * 100_000)
        megabytes = 128 if BUG == "global-memory" else function.megabytes
        lines = self._lines if BUG == "shared-log" else function.lines
        has_succeeded = False
        try:
            with self._lock:  # the bindings keep their callbacks in one table
                limits = (function.milliseconds, megabytes << 20)
                response = _execute(function.module, *limits, payload.encode(), lines)
            has_succeeded = True
        finally:
            if has_succeeded or BUG != "errors-unrecorded":
                function.records.append(has_succeeded)
        return response


class Runtime(Minimal):
    """All operations."""

    def __init__(self):
        super().__init__()
        self._tables = {}

    def _add(self, name, function):
        if name in self._functions:
            raise CallError(409)
        super()._add(name, function)

    def deploy_with_limits(self, name, module, milliseconds, megabytes):
        self._add(name, _Function(module, milliseconds, megabytes))

    def deploy_with_secret(self, name, module, _key, value):
        self._add(name, _Function(module, secret=value))

    def deploy_with_trigger(self, name, module, kind, source):
        self._add(name, _Function(module, trigger=(kind, source)))

    def remove(self, name):
        self._get(name)
        if BUG == "removes-nothing":
            return
        for other in [*self._functions]:
            if other == name or (BUG == "removes-prefix" and other.startswith(name)):
                del self._functions[other]

    def names(self):
        return [*self._functions][: -1 if BUG == "list-omits-last" else None]

    def disable(self, name):
        self._get(name).is_enabled = False

    def enable(self, name):
        self._get(name).is_enabled = True

    def module_hash(self, name):
        return hashlib.sha256(self._get(name).module[BUG == "wrong-hash" :]).hexdigest()

    def status(self, name):
        try:
            self.invoke(name, "{}")
        except CallError as error:
            return error.status
        return 200

    def records(self, name):
        return self._get(name).records

    def echo_module(self):
        return _GUEST.format("respond")

    def log_module(self):
        return _GUEST.format("log")

    def logs(self, name):
        function = self._get(name)
        lines = self._lines if BUG == "shared-log" else function.lines
        if BUG == "cuts-before-redacting":
            lines = [line[:207] for line in lines]
        if BUG == "no-log":
            return []
        if function.secret:
            count = 1 if BUG == "redacts-once" else -1
            return [line.replace(function.secret, "***", count) for line in lines]
        return lines

    def trigger_kinds(self):
        return ["http", "queue"]

    def fire(self, kind, source):
        def matches(trigger):
            if BUG == "trigger-prefix":
                return trigger[0] == kind and source.startswith(trigger[1])
            return trigger == (kind, source) and (BUG, kind) != ("queue-never-fires", "queue")

        due = [
            name
            for name, function in self._functions.items()
            if function.trigger and matches(function.trigger) and function.is_enabled
        ]
        for name in due:
            self.invoke(name, "{}")
        return due

    def query(self, sql, user):
        """Run a statement on a database that has only the user's rows, and keep its changes."""

        def sees(row):
            if BUG == "owner-ignores-case":
                return user == "service_role" or str(row[3]).lower() == user.lower()
            return user in ("service_role", row[3]) and (BUG, user) != ("hides-own-rows", "alice")

        with contextlib.closing(sqlite3.connect(":memory:")) as database:
            for table, rows in self._tables.items():
                database.execute(f"CREATE TABLE {table} (id INTEGER PRIMARY KEY, c1, c2, owner_id)")
                database.executemany(f"INSERT INTO {table} VALUES (?, ?, ?, ?)", filter(sees, rows))
            try:
                result = database.execute(sql).fetchall()
                names = database.execute("SELECT name FROM sqlite_master").fetchall()
                visible = {
                    table: database.execute(f"SELECT id, c1, c2, owner_id FROM {table}").fetchall()
                    for (table,) in names
                }
            except (sqlite3.Error, sqlite3.Warning):
                raise CallError(500) from None
        for table, rows in visible.items():
            others = [row for row in self._tables.get(table, ()) if not sees(row)]
            if BUG == "deletes-all-rows" and sql.startswith("DELETE"):
                others = []
            taken = {row[0] for row in others}
            self._tables[table] = [
                *others,
                *(row for row in rows if sees(row) and row[0] not in taken),
            ]
        return result
