"""Finds out whether a job's binaries are still built with the sanitizer that reported a crash."""

from __future__ import annotations

import functools
import pathlib
import re
from typing import Final

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.targets.discovery import server_subjects
from fuzzfarm.targets.toolkit.front_ends import CommonSettings

_UNDEFINED: Final = "UndefinedBehaviorSanitizer"
_SYMBOLS: Final = {
    "AddressSanitizer": (b"__asan_init\0",),
    "HWAddressSanitizer": (b"__hwasan_init\0",),
    "LeakSanitizer": (b"__asan_init\0", b"__hwasan_init\0", b"__lsan_init\0", b"liblsan.so"),
    "MemorySanitizer": (b"__msan_init\0",),
    "ThreadSanitizer": (b"__tsan_init\0",),
    _UNDEFINED: (b"__ubsan_handle_",),
}
NAMES: Final = frozenset(_SYMBOLS)
_X86_64: Final = 62
_CALL: Final = re.compile(rb"\xe8(?=(....))", re.DOTALL)


def needed_for(failure: Failure) -> str:
    """Return the sanitizer without which a failure goes unnoticed, or "" if it needs none."""
    is_own_finding = failure.kind == "leak" or failure.type.startswith(failure.tool)
    return failure.tool if failure.tool in NAMES and is_own_finding else ""


def lacks(job: Job, sanitizer: str) -> bool:
    """Return whether the job's binaries are known, and none is built with the sanitizer."""
    from fuzzfarm.harness.engines.server_digest import binaries_of

    subject = job.selected.subject
    binaries = []
    if binary := CommonSettings.of_subject(subject).binary:
        binaries = [pathlib.Path(binary)]
    elif (entry := server_subjects.entry_of(subject)) and entry.command:
        binaries = binaries_of(entry)
    found = [_has(path, path.stat().st_mtime_ns, sanitizer) for path in binaries if path.is_file()]
    return bool(found) and not any(found)


@functools.cache
def _has(path: pathlib.Path, _modified_ns: int, sanitizer: str) -> bool:
    content = path.read_bytes()
    if not any(symbol in content for symbol in _SYMBOLS[sanitizer]):
        return False
    return sanitizer != _UNDEFINED or _may_call_handlers(path)


def _may_call_handlers(path: pathlib.Path) -> bool:
    """Return whether code may call UBSan, whose runtime Clang links into every fuzz target."""
    from fuzzfarm.targets.toolkit.binaries import elf

    binary = elf.read(path)
    if binary is None or binary.machine != _X86_64:
        return True
    handlers = {
        symbol.address
        for symbol in binary.symbols
        if symbol.name.startswith("__ubsan_handle_") and "cfi" not in symbol.name
    }
    after_call = binary.addresses(".text").start + 5
    return not handlers or any(
        after_call + call.start() + int.from_bytes(call[1], "little", signed=True) in handlers
        for call in _CALL.finditer(binary.section(".text"))
    )
