"""Runs the asynchronous calls that committed row changes and schedules trigger."""

from __future__ import annotations

import concurrent.futures
import contextlib
import dataclasses
import threading
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.functions.reference.database import Change
from fuzzfarm.targets.functions.reference.invoker import Surroundings
from fuzzfarm.targets.functions.reference.model import SERVICE, Caller, Failure, Function, Json
from fuzzfarm.targets.functions.reference.registry import Registry
from fuzzfarm.targets.toolkit import faults

DEEPEST: Final = 4
"""The longest chain of triggers. The limit is needed because a function may trigger itself."""
WAITING: Final = 10_000
"""The most calls that may be queued. Further calls are dropped with a warning."""
Invoke = Callable[[Function, Json, Caller], object]


class Triggers:
    """A queue of calls, and the threads that run them."""

    def __init__(self, around: Surroundings, registry: Registry, invoke: Invoke) -> None:
        self._around, self._registry, self._invoke = around, registry, invoke
        self._threads = concurrent.futures.ThreadPoolExecutor(8)
        self._calls: set[concurrent.futures.Future[None]] = set()
        """The calls that are unfinished, or that raised an exception because of a runtime bug."""
        self._lock = threading.Lock()

    def committed(self, change: Change, caller: Caller) -> None:
        """Queue each function that this change triggers, with the rights of the change's author."""
        event = {"trigger": "database", "timestamp": self._around.clock()}
        rights = SERVICE if faults.on("triggers-as-service") else caller
        deeper = dataclasses.replace(rights, depth=caller.depth + 1)
        for function in self._registry.triggered(change.table, change.operation):
            if faults.on("trigger-fails-writer"):
                self._invoke(function, event | dataclasses.asdict(change), deeper)
            else:
                self.queue(function, event | dataclasses.asdict(change), deeper)

    def queue(self, function: Function, event: Json, caller: Caller) -> None:
        """Queue a call to a function."""
        with self._lock:
            is_full = len(self._calls) >= (1 if faults.on("queued-dropped") else WAITING)
            if is_full or caller.depth > DEEPEST:
                self._around.log(f"{function.name} warn not called: too many triggers")
                return
            call = self._threads.submit(self._call, function, event, caller)
            self._calls.add(call)
        call.add_done_callback(lambda it: None if it.exception() else self._calls.discard(it))

    def wait(self) -> None:
        """Wait until no call is left. Re-raise any unexpected exception from a call."""
        while calls := self._calls.copy():
            self._calls -= concurrent.futures.wait(calls).done
            for call in calls:
                call.result()

    def close(self) -> None:
        """Finish the queued calls and stop the threads."""
        with self._threads:
            self.wait()

    def _call(self, function: Function, event: Json, caller: Caller) -> None:
        with contextlib.suppress(Failure):  # the call's record reports the failure
            self._invoke(function, event, caller)
