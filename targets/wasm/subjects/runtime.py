"""The adapter of the user's own runtime, which runs a module within limits on time and memory."""

from __future__ import annotations

import ast
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.definitions import Sources
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.kit import binding
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.sampling import Sampler
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.source import locating
from fuzzfarm.targets.toolkit.contracts import Contract
from fuzzfarm.targets.toolkit.kinds import Described
from fuzzfarm.targets.toolkit.program import settings as program_settings
from fuzzfarm.targets.toolkit.program.glue import generated
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.wasm.inputs.module import Module
from fuzzfarm.targets.wasm.subjects import conventions
from fuzzfarm.targets.wasm.subjects.program import INTERFACES, RUN

SHAPE: Final = "run(module, milliseconds, memory_bytes)"
MEMORY_BYTES: Final = 16 << 20
AMPLE_MS: Final = 10_000
"""The time limit of a module that has to finish, even on a busy machine."""
SHORT_MS: Final = 50
"""The time limit of a module that may never end."""
NOT_A_RUNTIME: Final = (
    f"a loader runs no module, so add a function {SHAPE} as a second subject, or use "
    "`fuzz new wasm --language NAME --operation run`"
)
_WHOLE_SECOND_MS: Final = 1000
_ATTEMPTS: Final = 3
NOT_A_LOADER: Final = "it runs modules, which only the check limits tests"


class OwnRuntime:
    """The user's function, and the exports that it calls."""

    def __init__(self, sampler: Sampler) -> None:
        self.code = sampler.code
        self.convention = conventions.learned(sampler, lambda data: self.succeeds(data, AMPLE_MS))
        self.short_ms = self._shortest_limit_ms()

    def _shortest_limit_ms(self) -> int:
        """Return a time in which an empty module runs. With less, every loop would pass unrun."""
        empty = self.convention.applied(Module(), [])
        for milliseconds in (SHORT_MS, _WHOLE_SECOND_MS):
            if any(self.succeeds(empty, milliseconds) for _ in range(_ATTEMPTS)):
                return milliseconds
        raise FarmError(
            f"{self.code.name} does not run an empty module within {_WHOLE_SECOND_MS} ms, so its "
            "time limit cannot be tested: let it accept that limit"
        )

    def succeeds(self, data: bytes, milliseconds: int) -> bool:
        """Return whether the runtime runs a module to its end."""
        try:
            return self.code(data, milliseconds, MEMORY_BYTES) is not False
        except RejectionError:
            return False


def is_runtime(code: Code) -> bool:
    """Return whether the imported code is a runtime, and no loader."""
    required = binding.match(code.function, (), leading=int(code.is_method)).unknown
    return _is_declared(code.contract) or len(required) == len(RUN.parameters)


def unfit_checks(described: Described) -> dict[str, str]:
    """Return the check that is for the other kind of code, with the reason. Nothing is imported."""
    if _is_declared(Contract.of(described.settings)) or _defines_runtime(described):
        return {"load": NOT_A_LOADER}
    return {"limits": NOT_A_RUNTIME}


def _is_declared(contract: Contract) -> bool:
    return contract.shape.startswith(conventions.PREFIX)


def _defines_runtime(described: Described) -> bool:
    if program := program_settings.in_record(described.settings):
        return generated.offered(program, INTERFACES) == RUN.name
    folders = locating.search_folders(described.folders)
    settings = FunctionSettings.of(described.settings)
    module = locating.find(settings.module, folders)
    name, *methods = settings.qualname.split(".")
    definition = module and Sources(folders).lookup(module, name)
    node = definition.node if definition else None
    for method in methods:
        members = node.body if isinstance(node, ast.ClassDef) else ()
        node = next((member for member in members if getattr(member, "name", "") == method), None)
    if not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
        return False
    # A loader has one required parameter, or two with that of an instance.
    required = len(node.args.posonlyargs) + len(node.args.args) - len(node.args.defaults)
    return required >= len(RUN.parameters)
