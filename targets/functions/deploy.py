"""The check `deploy`: a runtime must accept exactly the modules that the `wasm` validator
accepts."""

from __future__ import annotations

import contextlib
import hashlib
import zlib
from typing import Final

from fuzzfarm.targets.functions.runtime import Runtime
from fuzzfarm.targets.support.errors import ServerGoneError
from fuzzfarm.targets.toolkit import custom_coverage
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.wasm.checks.load import verdict
from fuzzfarm.targets.wasm.inputs.module import HEADER

LARGEST_BYTES: Final = 10 << 20
ENDS: Final = (200, 403, 500, 504, 507)
"""The HTTP statuses that a call to a valid module may return."""


def check(data: bytes, runtime: Runtime) -> None:
    """Deploy `data`, and check the verdict, the reported hash and the status of one call."""
    with runtime.watch():
        runtime.begin_recording()
        _check(data, runtime)


def _check(data: bytes, runtime: Runtime) -> None:
    expected = verdict(data)
    note("module", data)
    note("validation error", expected if isinstance(expected, str) else None)
    try:
        response = runtime.deploy("a", data, config={"timeout_s": 1, "memory_mb": 16})
        custom_coverage.reach(response.status, expected if isinstance(expected, str) else "")
        if isinstance(expected, str) or (expected is None and response.status != 201):
            response.expect(
                400,
                f"deploy: an invalid module ({expected or 'it uses a WebAssembly proposal'})",
                key=f"deploy: an invalid module ({expected or 'of a proposal'})",
            )
            runtime.invoke("a").expect(
                404, "deploy: calling a rejected module", key="deploy: a call of what was refused"
            )
            return
        shown = response.expect(201, "deploy: a valid module")
        if shown.get("wasm_hash") != hashlib.sha256(data).hexdigest():
            raise Violation(
                "deploy: wasm_hash is not the SHA-256 of the module",
                key="deploy: the hash is not that of the bytes",
                expected=hashlib.sha256(data).hexdigest(),
                actual=shown.get("wasm_hash"),
            )
        # A mutated module can run any query, so it is called as a user who owns no rows.
        status = runtime.invoke("a", user=runtime.named("user")).status
        records = len(runtime.records("a"))
        if status not in ENDS or records != 1:
            raise Violation(
                f"deploy: a call returns status {status} and leaves {records} records",
                f"it must return one of {ENDS} and leave 1 record",
                key=f"deploy: a call ends with {status} and {records} records",
            )
        if data == HEADER or zlib.crc32(data) % 512 == 0:  # sampled, because it is very slow
            runtime.deploy("b", _padded(data, LARGEST_BYTES + 1)).expect(413, "deploy: above 10 MB")
            runtime.deploy("b", _padded(data, LARGEST_BYTES)).expect(201, "deploy: exactly 10 MB")
    finally:
        runtime.end_recording()
        # This error would hide the crash of a module that killed the runtime.
        with contextlib.suppress(ServerGoneError):
            for name in "ab":
                runtime.ask("DELETE", runtime.named(name))


def _padded(wasm: bytes, size: int) -> bytes:
    """Return the module padded to `size` bytes with a custom section."""
    room = size - len(wasm) - 6
    length = bytes(room >> shift & 0x7F | 0x80 for shift in (0, 7, 14, 21)) + b"\0"
    return wasm + b"\0" + length + bytes(room)
