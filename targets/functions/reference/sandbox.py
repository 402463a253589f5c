"""Compiles each module once, and runs each call in a fresh instance with time and memory limits."""

from __future__ import annotations

import dataclasses
import functools
import threading
import time
from typing import Any, Final

import wasmtime

from fuzzfarm.targets.functions.reference.host import SIGNATURES, Host
from fuzzfarm.targets.functions.reference.model import MB, Failure, require
from fuzzfarm.targets.toolkit import faults

TICK_S: Final = 0.02
"""The length of a wasmtime epoch in seconds."""
GAP_S: Final = 0.5
"""The longest gap between ticks, in seconds, that is charged to guests.

A longer gap means that the process was paused.
"""
STACK_BYTES: Final = MB
_SETTINGS: Final = {
    **dict.fromkeys(("wasm_threads", "wasm_multi_memory", "wasm_memory64", "wasm_gc"), False),
    **dict.fromkeys(("wasm_function_references", "wasm_exceptions", "wasm_relaxed_simd"), False),
    "parallel_compilation": False,
    "epoch_interruption": True,
    "max_wasm_stack": STACK_BYTES,
    # By default an instance reserves 4 GB of address space, and hundreds run at once.
    **dict.fromkeys(("memory_reservation", "memory_reservation_for_growth"), MB),
    "memory_guard_size": 1 << 16,
}


@dataclasses.dataclass(frozen=True, slots=True)
class SandboxOutcome:
    """The result of a call, with its duration and memory use."""

    failure: Failure | None
    duration_s: float
    memory_bytes: int


class _Stop(Exception):
    """The exception that unwinds a guest.

    It carries no data, because wasmtime keeps the last exception of a host function in one variable
    for all threads and may raise it in another call.
    """


class Sandbox:
    """A wasmtime engine. If `fuel_per_s` is set, that many instructions count as one second."""

    def __init__(self, fuel_per_s: int = 0) -> None:
        config = wasmtime.Config()
        for name, value in {**_SETTINGS, "consume_fuel": bool(fuel_per_s)}.items():
            setattr(config, name, value)
        self.engine = wasmtime.Engine(config)
        self.compiled = functools.lru_cache(maxsize=128)(self._compile)
        """The cached function that compiles a module, or raises Failure if the module is
        invalid."""
        self._fuel_per_s = fuel_per_s
        self._linker = wasmtime.Linker(self.engine)
        self._calls = threading.local()
        for name, counts in SIGNATURES.items():
            kind = wasmtime.FuncType(*([wasmtime.ValType.i32() for _ in range(n)] for n in counts))
            called = functools.partial(self._called, name)
            self._linker.define_func("env", name, kind, called, access_caller=True)
        self._epoch, self._epoch_s, self._lock = 0, time.monotonic(), threading.Lock()
        self._kept: dict[str, tuple[Any, Any]] = {}
        """The stores and instances that the injected bug `instance-reused` keeps."""

    def tick(self) -> int:
        """Advance the epoch to the current time and return it.

        Unless fuel is used, a thread must call this every `TICK_S` seconds.
        """
        with self._lock:
            now_s = time.monotonic()
            self._epoch_s = max(self._epoch_s, now_s - GAP_S)
            while self._epoch_s + TICK_S <= now_s:
                self._epoch, self._epoch_s = self._epoch + 1, self._epoch_s + TICK_S
                self.engine.increment_epoch()
            return self._epoch

    def run(self, host: Host) -> SandboxOutcome:
        """Call the `handler` export of the host's function, and return the outcome."""
        function, began_s = host.function, time.monotonic()
        module = self.compiled(function.wasm)
        store, instance = self._kept.get(function.id) or (wasmtime.Store(self.engine), None)
        fuel = self._limit(store, host)
        self._calls.host, failure = host, None
        try:
            instance = instance or self._linker.instantiate(store, module)
            handler = instance.exports(store).get(
                "handle" if faults.on("other-export") else "handler"
            )
            require(handler or faults.on("no-handler-succeeds"), "it exports no handler", 500)
            if handler:
                is_plain = isinstance(handler, wasmtime.Func) and not handler.type(store).params
                require(is_plain, "handler is no function without parameters", 500)
                handler(store)
        except (wasmtime.Trap, wasmtime.WasmtimeError, _Stop, Failure) as error:
            is_late = host.is_late() or bool(fuel and not store.get_fuel())
            failure = _failure(host.failure or error, is_late=is_late)
        took_s = (
            (fuel - store.get_fuel()) / self._fuel_per_s if fuel else time.monotonic() - began_s
        )
        memory = instance and instance.exports(store).get("memory")
        size = memory.data_len(store) if isinstance(memory, wasmtime.Memory) else 0
        if faults.on("instance-reused"):
            self._kept[function.id] = store, instance
        else:
            store.close()
        return SandboxOutcome(failure, took_s, size)

    def _limit(self, store: Any, host: Host) -> int:
        """Apply the limits of a call to a store, and return the fuel that the store was given."""
        config = host.function.config
        timeout_s: int = 30 if faults.on("global-timeout") else config["timeout_s"]
        memory_mb = 128 if faults.on("global-memory") else config["memory_mb"]
        store.set_limits(memory_size=memory_mb * MB, table_elements=100_000)
        ticks = round(timeout_s / TICK_S) + 1
        # With fuel, the deadline only stops sleeping guests. Load must not time out the others.
        ticks += round(30 / TICK_S) if self._fuel_per_s else 0
        last = self.tick() + ticks
        store.set_epoch_deadline(ticks)
        host.is_late = lambda: self.tick() >= last
        if self._fuel_per_s:
            store.set_fuel(timeout_s * self._fuel_per_s)
        return timeout_s * self._fuel_per_s

    def _compile(self, wasm: bytes) -> Any:
        # wasmtime would also accept the text format.
        require(wasm[:4] == b"\0asm" or faults.on("text-accepted"), "wasm: no binary module")
        try:
            return wasmtime.Module(self.engine, wasm)
        except wasmtime.WasmtimeError as error:
            raise Failure(400, f"wasm: {_cause(error)}") from None

    def _called(self, name: str, guest: Any, *numbers: int) -> object:
        host: Host = self._calls.host
        try:
            memory = guest.get("memory")
            has_any = isinstance(memory, wasmtime.Memory) and memory.data_len(guest)
            with memoryview(memory.get_buffer_ptr(guest) if has_any else bytearray()).cast(
                "B"
            ) as view:
                host.memory = view
                return getattr(host, name)(*(number & 0xFFFFFFFF for number in numbers))
        except Exception as error:  # must not pass through wasmtime (see _Stop); `run` handles it
            host.failure = error
            raise _Stop from None


def _failure(error: Exception, *, is_late: bool) -> Failure:
    """Convert an error to a documented Failure. Re-raise it if it is a bug in the host."""
    if isinstance(error, Failure):
        return error.with_traceback(None)
    if not isinstance(error, wasmtime.Trap | wasmtime.WasmtimeError | _Stop):
        raise error
    if is_late:
        return Failure(504, "timeout")
    return Failure(507 if "exceeds memory limits" in str(error) else 500, _cause(error))


def _cause(error: Exception) -> str:
    return str(error).strip().rpartition("\n")[2].strip() or "wasm trap"
