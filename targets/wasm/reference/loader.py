"""The reference loader, which accepts exactly the binary modules that it knows to be valid."""

from __future__ import annotations

from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.wasm.inputs.module import Invalid, Module, Unsupported
from fuzzfarm.targets.wasm.reference.decoder import decode
from fuzzfarm.targets.wasm.reference.validator import validate


def load(data: bytes) -> Module:
    """Return the decoded module. Raise ValueError if it is invalid or needs a later proposal."""
    if faults.on("text-format") and data.lstrip().startswith(b"(module"):
        return Module()
    try:
        return validate(decode(data, fault=faults.name())).module
    except (Invalid, Unsupported) as error:
        raise ValueError(error) from None
