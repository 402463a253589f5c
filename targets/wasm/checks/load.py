"""The `load` check: every way of loading accepts a module exactly if it is valid.

The reference validator decides validity. If it has no verdict, the ways of loading must still agree
and raise only documented errors. The reference loader is also checked against its contract for
size, magic bytes, imports, hash and a missing handler.
"""

from __future__ import annotations

import hashlib
import zlib
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.toolkit import resource
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.wasm.interface import HOST, WasmEngine
from fuzzfarm.targets.wasm.module import FUNCTION, MAGIC, Invalid, Unsupported
from fuzzfarm.targets.wasm.reference.decoder import decode
from fuzzfarm.targets.wasm.reference.loader import HANDLER, MISSING, Loader, Rejected
from fuzzfarm.targets.wasm.reference.validator import Checked, validate

PEAK: Final = resource.Bound(fixed=2 << 20, per_byte=2000)
"""The memory that loading may use."""


def verdict(data: bytes) -> Checked | str | None:
    """Return the validated module, the rule that it breaks, or None if there is no verdict."""
    try:
        return validate(decode(data))
    except Invalid as invalid:
        return str(invalid) or "invalid"
    except Unsupported:
        return None


def check(data: bytes, subject: WasmEngine) -> None:
    """Raise Violation for a wrong verdict or a broken contract. Undocumented errors propagate."""
    expected = verdict(data)
    if isinstance(subject, Loader):
        _contract(data, subject, expected)
        return
    found = subject.verdicts(data)
    first = next(iter(found.values()))
    _require_agreement(found)
    if isinstance(expected, Checked):
        if not first and expected.features <= subject.features:
            raise Violation(
                "load: rejects a valid module",
                f"it uses the features {sorted(expected.features)}",
                key="load: refuses a valid module",
            )
    elif expected is None:
        _require_agreement(subject.proposed(data))
    elif first and subject.validates:
        raise Violation(f"load: accepts an invalid module: {expected}")


def _require_agreement(found: Mapping[str, bool]) -> None:
    first = next(iter(found.values()))
    for way, accepted in found.items():
        if accepted != first:
            raise Violation(f"load: {next(iter(found))} and {way} disagree", str(found))


def _contract(data: bytes, loader: Loader, expected: Checked | str | None) -> None:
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
            raise Violation(
                "load: rejects a valid module", str(rejected), key="load: refuses a valid module"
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
