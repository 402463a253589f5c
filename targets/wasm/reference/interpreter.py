"""A small interpreter for validated modules, with which every engine is compared.

It raises Undetermined where the specification leaves the result to the engine, so that the
comparison stops there. Examples are the bits of a NaN, whether memory can grow, and the maximum
call depth.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, Final

from fuzzfarm.targets.wasm.inputs.module import FUNCTION, GLOBAL, MEMORY, TABLE
from fuzzfarm.targets.wasm.inputs.opcodes import CODES
from fuzzfarm.targets.wasm.interface import FAILED, HOST, Budget, CallOutcome, HostError, host_call
from fuzzfarm.targets.wasm.reference import operations as code_operations
from fuzzfarm.targets.wasm.reference.numeric import Trap, Undetermined
from fuzzfarm.targets.wasm.reference.store import Function, GlobalCell, Memory, References
from fuzzfarm.targets.wasm.reference.validator import Checked

MAX_DEPTH: Final = 60
"""The maximum call depth. Real engines overflow their stack far above it."""
MAX_FUEL: Final = 8_000
_REF_NULL: Final = CODES["ref.null"]
_REF_FUNC: Final = CODES["ref.func"]
_GLOBAL_GET: Final = CODES["global.get"]


class Instance:
    """A module instance. The instructions of all calls count against the same `fuel`."""

    def __init__(
        self,
        checked: Checked,
        budget: Budget = Budget(),  # noqa: B008 - the default is frozen and sets no limits
        fault: str = "",
        recorded: dict[int, list[tuple[Any, ...]]] | None = None,
    ) -> None:
        module = checked.module
        self.checked = checked
        self.fuel = MAX_FUEL if budget.fuel is None else budget.fuel
        self.calls: list[tuple[Any, ...]] = []
        """The calls of host functions, in order."""
        self.operands = recorded
        """If given, this collects the operands of each computing instruction by opcode."""
        self.types = module.types
        self.functions: list[Function] = []
        self.tables: list[References] = []
        self.memories: list[Memory] = []
        self.globals: list[GlobalCell] = []
        for item in module.imports:
            self._import(item.module, item.name, item.kind, item.description)
        prepare = code_operations.Preparation(self.types, fault)
        for flat in checked.functions:
            self.functions.append(
                Function(flat.signature, flat.locals, prepare.code(flat.code), "")
            )
        memory_bytes = None if fault == "memory-limit" else budget.memory_bytes
        self.tables += [References(table, budget.table_elements) for table in module.tables]
        self.memories += [Memory(limits, memory_bytes) for limits in module.memories]
        for found in module.globals:
            self.globals.append(GlobalCell(found.type.type, self.constant(found.init)))
        self.elements = [
            [self.constant(item) for item in segment.items] for segment in module.elements
        ]
        self.data = [segment.content for segment in module.data]
        self.exports = {item.name: (item.kind, item.index) for item in module.exports}
        self._initialize(checked)

    def _import(self, module: str, name: str, kind: int, description: Any) -> None:
        if kind == FUNCTION:
            signature = HOST.get((module, name))
            if signature is None or self.types[description] != signature:
                raise Undetermined("unknown import")
            self.functions.append(Function(signature, "", (), name))
        else:
            raise Undetermined("import that is no function")

    def constant(self, found: tuple[Any, ...]) -> Any:
        """Evaluate a constant expression."""
        code = found[0]
        if code == _REF_NULL:
            return None
        if code == _REF_FUNC:
            return self.functions[found[1]]
        if code == _GLOBAL_GET:
            return self.globals[found[1]].value
        return found[1]

    def _initialize(self, checked: Checked) -> None:
        module = checked.module
        for index, segment in enumerate(module.elements):
            if segment.offset is not None:
                items = self.elements[index]
                offset = self.constant(segment.offset)
                self.tables[segment.table].write(offset, items)
            if segment.mode != "passive":
                self.elements[index] = []
        for index, part in enumerate(module.data):
            if part.offset is not None:
                self.memories[0].write(self.constant(part.offset), part.content)
                self.data[index] = b""
        if module.start is not None:
            self.invoke(self.functions[module.start], (), 0)

    def call(self, name: str, arguments: Sequence[Any]) -> CallOutcome:
        """Call an exported function. Raise Undetermined if the result is up to the engine."""
        kind, index = self.exports[name]
        if kind != FUNCTION:
            raise KeyError(name)
        return self.outcome(lambda: self.invoke(self.functions[index], arguments, 0))

    @staticmethod
    def outcome(run: Callable[[], Sequence[Any]]) -> CallOutcome:
        """Call `run` and convert its results, trap or host error to an `CallOutcome`."""
        try:
            return CallOutcome("values", tuple(run()))
        except Trap as trap:
            return CallOutcome(f"trap: {trap}")
        except HostError:
            return CallOutcome(FAILED)

    def invoke(self, function: Function, arguments: Sequence[Any], depth: int) -> Sequence[Any]:
        """Call a function and return its results."""
        while True:
            if function.host:
                self.calls.append((function.host, *arguments))
                return host_call(function.host, arguments)
            if depth > MAX_DEPTH:
                raise Undetermined("deep recursion")
            result = code_operations.run(self, function, arguments, depth)
            if isinstance(result, code_operations.TailCall):
                function, arguments = result.function, result.arguments
                continue
            return result

    def memory(self, name: str) -> bytes:
        """Return the content of an exported memory."""
        return bytes(self.memories[self._exported(name, MEMORY)].content)

    def value(self, name: str) -> Any:
        """Return the value of an exported global."""
        return self.globals[self._exported(name, GLOBAL)].value

    def table_size(self, name: str) -> int:
        """Return the number of elements in an exported table."""
        return len(self.tables[self._exported(name, TABLE)].items)

    def _exported(self, name: str, wanted: int) -> int:
        kind, index = self.exports[name]
        if kind != wanted:
            raise KeyError(name)
        return index
