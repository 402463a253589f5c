"""Explains what keeps a binary from being fuzzed at full strength."""

from __future__ import annotations

import functools

from fuzzfarm.harness.engines.libfuzzer import preload
from fuzzfarm.harness.engines.libfuzzer.binary import Binary
from fuzzfarm.harness.failures.native import symbolizer


def note(binary: Binary, *, can_continue: bool, fault: str) -> str:
    """Return a remark for the job's summary, or "" if there is nothing to improve.

    `fault` is a failure that has occurred only with the preloaded library.
    """
    return _note(binary, can_continue, fault, binary.finds_leaks)


@functools.cache
def _note(binary: Binary, can_continue: bool, fault: str, finds_leaks: bool) -> str:
    if not binary.elf.symbols:
        return (
            "the binary is stripped, so every crash restarts it and crash IDs change with each "
            "build: build it with -g and do not strip it"
        )
    remarks = []
    if not can_continue:
        reason = preload.obstacle(binary.elf) or binary.settings.no_preload
        if fault:
            reason = f"it failed only with the library that avoids this ({fault})"
        remarks.append(
            f"every crash restarts the binary, because {reason or 'continuing proved unreliable'}"
        )
    if binary.wants_leaks and not finds_leaks:
        remarks.append("leaks are not detected, because LeakSanitizer may not use ptrace here")
    if not symbolizer.find_program():
        remarks.append("stacks lack source lines and inlined calls: install llvm-symbolizer")
    return "; ".join(remarks)
