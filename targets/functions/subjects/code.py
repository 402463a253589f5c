"""The adapter of the user's own runtime, which is selected as `functions@MODULE:CLASS`."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Iterator
from typing import Any

import wasmtime

from fuzzfarm.targets.functions.interface import PARTS, TABLE, Features, Trait
from fuzzfarm.targets.functions.own import guests
from fuzzfarm.targets.functions.own.guests import Guest
from fuzzfarm.targets.kit.sampling import MisfitError, Sampler, adapter
from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.kinds import Described
from fuzzfarm.targets.toolkit.program.settings import in_record
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.wasm.subjects import conventions


class Failure(str):
    """The reason why the runtime has rejected a call."""

    __slots__ = ()


class OwnRuntime:
    """The user's class, with what the samples have shown about it."""

    def __init__(self, sampler: Sampler) -> None:
        self.code = sampler.code
        self.features = self.code.features(Features)
        self.operations = {row.name for row in TABLE if hasattr(self.code.function, row.name)}
        if missing := {row.name for row in TABLE if row.is_required} - self.operations:
            raise MisfitError(f"it has no method {' or '.join(sorted(missing))}")
        self.convention = conventions.learned(sampler, self._runs)
        self.modules: dict[Guest, bytes] = {}
        self.trigger_kinds: list[str] = []
        with self.opened() as runtime:
            empty = self.module(Guest.EMPTY)
            outcomes = [self.call(runtime, "deploy", "a", empty) for _ in range(2)]
            self.answers_true = outcomes[0] is True
            is_unique = isinstance(outcomes[1], Failure)
            self.has_unique_names = sampler.owes(Trait.UNIQUE_NAMES, is_observed=is_unique)
            for guest, operation in guests.OF_USER.items():
                if operation in self.operations:
                    self.modules[guest] = self._users_module(runtime, operation)
            if self.has("triggers"):
                self.trigger_kinds = [*map(str, self._answer(runtime, "trigger_kinds"))]
        for part, needed in PARTS.items():
            if absent := [name for name in needed if name not in self.operations]:
                remarks.unchecked(part, ", ".join(absent))

    def has(self, part: str) -> bool:
        """Return whether the runtime has the operations for one of `PARTS`."""
        return self.operations.issuperset(PARTS[part])

    def module(self, guest: Guest) -> bytes:
        """Return a guest with the exports that this runtime calls."""
        if guest not in self.modules:
            self.modules[guest] = guests.module_for(guest, self.convention)
        return self.modules[guest]

    @contextlib.contextmanager
    def opened(self) -> Iterator[Any]:
        """Yield a new runtime, and close it afterwards."""
        runtime = self.code.call(self.code.function, may_reject=False)
        try:
            yield runtime
        except BaseException:
            with contextlib.suppress(Exception):  # the first failure is the one to report
                self._close(runtime)
            raise
        self._close(runtime)

    def call(self, runtime: Any, operation: str, *arguments: object) -> Any:
        """Return the result of an operation, which is a `Failure` for a rejection or for False."""
        try:
            result = self.code.call(getattr(runtime, operation), *arguments)
        except RejectionError as rejection:
            return Failure(rejection.error)
        return Failure("false") if result is False else result

    def _close(self, runtime: Any) -> None:
        if hasattr(runtime, "close"):
            self.call(runtime, "close")

    def _runs(self, module: bytes) -> bool:
        with self.opened() as runtime:
            call = functools.partial(self.call, runtime)
            if isinstance(call("deploy", "a", module), Failure):
                return False
            return not isinstance(call("invoke", "a", "{}"), Failure)

    def _answer(self, runtime: Any, operation: str) -> Any:
        result = self.call(runtime, operation)
        if isinstance(result, Failure) or not result:
            raise FarmError(f"{operation} of {self.code.name} gives {result!r}: fix or remove it")
        return result

    def _users_module(self, runtime: Any, operation: str) -> bytes:
        module = self._answer(runtime, operation)
        try:
            return bytes(wasmtime.wat2wasm(module) if isinstance(module, str) else module)
        except (wasmtime.WasmtimeError, TypeError) as error:
            reason = one_line(error)
            raise FarmError(f"{operation} of {self.code.name} gives no module: {reason}") from None


def unfit_checks(described: Described) -> dict[str, str]:
    """Return the checks that need a server or a program, each with the reason."""
    unfit = dict.fromkeys(
        ("rows", "secrets"), "for this subject, the check machine has those rules"
    )
    if in_record(described.settings) is None:
        unfit["concurrent"] = "only a program can be tested for concurrent"
    return unfit


@adapter("functions")
def adapt(sampler: Sampler) -> OwnRuntime:
    """Return the user's runtime as a subject."""
    return OwnRuntime(sampler)
