"""The part of the check `load` that only the reference loader promises.

It covers the size limit, the magic bytes, imports, the hash and a missing handler.
"""

from __future__ import annotations

import hashlib
import zlib
from typing import Any, Final

from fuzzfarm.targets.toolkit import resource
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.wasm.checks import rules
from fuzzfarm.targets.wasm.inputs.module import FUNCTION, MAGIC
from fuzzfarm.targets.wasm.interface import HOST
from fuzzfarm.targets.wasm.reference.loader import HANDLER, MISSING, Loader, Rejected
from fuzzfarm.targets.wasm.reference.validator import Checked

PEAK: Final = resource.Bound(fixed=2 << 20, per_byte=2000)
"""The memory that loading may use."""


def require(data: bytes, loader: Loader, expected: Checked | str | None) -> None:
    """Raise Violation if the loader breaks its contract. `expected` is the validator's verdict."""
    if expected is None:
        return
    reason = _reason(data, expected)
    if resource.due() or resource.due_peak():
        used = resource.peak(lambda: loader.verdicts(data))
        if used > PEAK.at(len(data)):
            raise Violation(
                "load: memory use is out of proportion to the module's size",
                f"loading {len(data)} bytes uses {used} bytes",
                key="load: memory is not bounded by the bytes given",
            )
    try:
        deployed = loader.deploy(data)
    except Rejected as rejected:
        if not reason:
            raise rules.ACCEPTS.broken(
                Violation(
                    "load: rejects a valid module",
                    str(rejected),
                    key="load: refuses a valid module",
                )
            ) from rejected
        if rejected.status != 400:
            raise Violation(
                "load: a rejection has the wrong status",
                rejected.reason,
                key="load: wrong status of a rejection",
                expected=400,
                actual=rejected.status,
            ) from rejected
        return
    if reason:
        with rules.VALIDATES:
            raise Violation(
                f"load: accepts a module that must be rejected: {reason}",
                key=f"load: accepts what must be rejected: {reason}",
            )
    if deployed.wasm_hash != hashlib.sha256(data).hexdigest():
        raise Violation(
            "load: the hash is not the SHA-256 of the module",
            key="load: the hash is not that of the bytes",
            expected=hashlib.sha256(data).hexdigest(),
            actual=deployed.wasm_hash,
        )
    _sizes(data, loader)
    exports = [(item.name, item.kind) for item in deployed.checked.module.exports]
    if (HANDLER, FUNCTION) not in exports:
        outcome = loader.invoke(deployed)
        if outcome != MISSING and outcome.kind == "values":
            raise Violation("load: calling a handler that is missing succeeds")


def _reason(data: bytes, expected: Checked | str) -> str:
    """Return why the loader's contract rejects the bytes, or "" if it accepts them."""
    if data[:4] != MAGIC:
        return "not a binary"
    if not isinstance(expected, Checked):
        return expected
    for item in expected.module.imports:
        if item.kind != FUNCTION:
            return "an import that is no function"
        signature: Any = HOST.get((item.module, item.name))
        if signature != expected.module.types[item.description]:
            return "an unknown function is imported"
    return ""


def _sizes(data: bytes, loader: Loader) -> None:
    """Check that the size limit is exact, with limits at and just below the input's size."""
    if zlib.crc32(data) % 8 and resource.every > 1:
        return
    if not loader.limited(len(data)).verdicts(data)["deploy"]:
        raise Violation(
            "load: rejects a module of exactly the maximum size",
            key="load: refuses a module of exactly the largest size",
        )
    if loader.limited(len(data) - 1).verdicts(data)["deploy"]:
        raise Violation("load: accepts a module above the largest size")


class CheckedLoader(Loader):
    """The reference loader as a subject, which brings its own rules for `load`."""

    def require_contract(self, data: bytes, expected: Checked | str | None) -> None:
        """Raise Violation if the loader breaks its contract for this module."""
        require(data, self, expected)
