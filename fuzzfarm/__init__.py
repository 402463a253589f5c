"""A coverage-guided fuzzer for Python libraries, Hypothesis tests and network servers.

This module is the public API (see docs/reference/api.md). It runs first in every process, so it
imports nothing until a name is used. A new name goes into `__all__`, `_EXPORTS` and the typed
imports.
"""

__all__ = [
    "Call",
    "Draw",
    "Equals",
    "FarmError",
    "Fault",
    "FunctionKit",
    "Fuzz",
    "Grammar",
    "Holds",
    "Inputs",
    "Machine",
    "MissingError",
    "ObjectKit",
    "Permissions",
    "Property",
    "Rejected",
    "Rejects",
    "Rule",
    "RunRequest",
    "ServerGoneError",
    "Severity",
    "Subject",
    "Suite",
    "Target",
    "Violation",
    "Wire",
    "check_contract",
    "note",
    "run",
]

_EXPORTS = {
    "Call": "fuzzfarm.targets.kit.api.judging",
    "Draw": "fuzzfarm.targets.toolkit.drawing",
    "Equals": "fuzzfarm.targets.kit.api.judging",
    "FarmError": "fuzzfarm.targets.support.errors",
    "Fault": "fuzzfarm.targets.toolkit.kinds",
    "FunctionKit": "fuzzfarm.targets.kit.api.functions",
    "Fuzz": "fuzzfarm.targets.toolkit.kinds",
    "Grammar": "fuzzfarm.targets.toolkit.grammar",
    "Holds": "fuzzfarm.targets.toolkit.owed",
    "Inputs": "fuzzfarm.targets.toolkit.kinds",
    "Machine": "fuzzfarm.targets.toolkit.kinds",
    "MissingError": "fuzzfarm.targets.support.errors",
    "ObjectKit": "fuzzfarm.targets.kit.api.objects",
    "Permissions": "fuzzfarm.targets.toolkit.permissions",
    "Property": "fuzzfarm.targets.toolkit.kinds",
    "Rejected": "fuzzfarm.targets.frontends.cluster.interfaces",
    "Rejects": "fuzzfarm.targets.toolkit.owed",
    "Rule": "fuzzfarm.targets.toolkit.rules",
    "RunRequest": "fuzzfarm.harness.planning.request",
    "ServerGoneError": "fuzzfarm.targets.support.errors",
    "Severity": "fuzzfarm.targets.toolkit.rules",
    "Subject": "fuzzfarm.targets.toolkit.kinds",
    "Suite": "fuzzfarm.targets.toolkit.kinds",
    "Target": "fuzzfarm.targets.toolkit.kinds",
    "Violation": "fuzzfarm.targets.toolkit.oracles",
    "Wire": "fuzzfarm.targets.toolkit.kinds",
    "check_contract": "fuzzfarm.targets.discovery.contract_check",
    "note": "fuzzfarm.targets.toolkit.notes",
    "run": "fuzzfarm.harness.runs.api",
}
"""Public name → the module that defines it. `fuzz gate` and `triage export` read this table."""

TYPE_CHECKING = False  # importing `typing` would delay every process
if TYPE_CHECKING:
    from fuzzfarm.harness.planning.request import RunRequest
    from fuzzfarm.harness.runs.api import run
    from fuzzfarm.targets.discovery.contract_check import check_contract
    from fuzzfarm.targets.frontends.cluster.interfaces import Rejected
    from fuzzfarm.targets.kit.api.functions import FunctionKit
    from fuzzfarm.targets.kit.api.judging import Call, Equals
    from fuzzfarm.targets.kit.api.objects import ObjectKit
    from fuzzfarm.targets.support.errors import FarmError, MissingError, ServerGoneError
    from fuzzfarm.targets.toolkit.drawing import Draw
    from fuzzfarm.targets.toolkit.grammar import Grammar
    from fuzzfarm.targets.toolkit.kinds import (
        Fault,
        Fuzz,
        Inputs,
        Machine,
        Property,
        Subject,
        Suite,
        Target,
        Wire,
    )
    from fuzzfarm.targets.toolkit.notes import note
    from fuzzfarm.targets.toolkit.oracles import Violation
    from fuzzfarm.targets.toolkit.owed import Holds, Rejects
    from fuzzfarm.targets.toolkit.permissions import Permissions
    from fuzzfarm.targets.toolkit.rules import Rule, Severity
else:
    # A type checker that saw `__getattr__` would accept every misspelled name.

    def __getattr__(name: str) -> object:
        """Import a public name on its first use."""
        if name not in _EXPORTS:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        value = globals()[name] = getattr(__import__(_EXPORTS[name], fromlist=[name]), name)
        return value

    def __dir__() -> list[str]:
        """List the public names, including those that are not imported yet."""
        return sorted({*globals(), *__all__} - {"TYPE_CHECKING"})


if "FUZZ_PACKAGES" in __import__("os").environ:  # the farm runs as a tool in a project's Python
    __import__("fuzzfarm.targets.support.farm_packages", fromlist=["lend"]).lend()
