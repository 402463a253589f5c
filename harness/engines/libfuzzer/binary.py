"""A libFuzzer binary with the flags and the sanitizer options under which the farm runs it."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.discovery.harness_arguments import END_OF_FLAGS
from fuzzfarm.targets.frontends.libfuzzer.settings import BinarySettings
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit.binaries import elf
from fuzzfarm.targets.toolkit.front_ends import CommonSettings
from fuzzfarm.targets.toolkit.kinds import Check

_SANITIZERS: Final = ("ASAN", "MSAN", "TSAN", "LSAN", "UBSAN")
"""The sanitizers, in the order in which a runtime reads the options that they have in common."""
_OPTION: Final = re.compile(r"""(\w+)=(?:"([^"]*)"|'([^']*)'|([^\s:,]*))""")
_FALSE: Final = ("0", "no", "false")
_DEFAULTS: Final = {
    "ASAN": "detect_odr_violation=0:verify_asan_link_order=0",
    "UBSAN": "silence_unsigned_overflow=1",
}
"""The options that the user's own may override."""
_REQUIRED: Final = "log_path=stderr:color=never:print_summary=1:abort_on_error=0:strip_path_prefix="
_FATAL: Final = {
    "ASAN": "halt_on_error=1",
    "UBSAN": "halt_on_error=1:print_stacktrace=1:report_error_type=1",
    "MSAN": "halt_on_error=1",
    "TSAN": "halt_on_error=1",
}
"""The options that end the process at the first report, even if it was built to continue."""
NO_TIMEOUT: Final = 100_000_000
"""A `-timeout` that never expires. With 0, libFuzzer would leave SIGALRM to end the process."""
_LIBFUZZER_MIB: Final = 64
"""A bound for the blocks that libFuzzer itself allocates."""


class Binary:
    """The program of one job. Raise MissingError if the file is no executable."""

    def __init__(self, record: Mapping[str, Any], check: Check) -> None:
        settings = BinarySettings.of(record)
        self.settings, self.check = settings, check
        self.path = settings.binary
        self.flags = settings.flags
        self.format = CommonSettings.of(record).format
        """The name of the format whose grammar makes inputs, or "" if there is none."""
        found = elf.read(self.path)
        if found is None:
            raise MissingError(f"{self.path} is missing or damaged: build it again")
        self.elf = found
        self.variables: Mapping[str, str] = _joined(settings.environment)
        self.prints_stacks = found.mentions(b"Sanitizer") and found.mentions(b"    #%n ")
        """Whether a sanitizer's runtime is linked in, without which libFuzzer prints no stack."""
        self.prints_stacks |= b"libclang_rt." in found.section(".dynstr")
        text = ":".join(self.variables.get(f"{name}_OPTIONS", "") for name in _SANITIZERS)
        pairs = [(name, "".join(values)) for name, *values in _OPTION.findall(text)]
        options = dict(pairs)
        self._has_suppressions = any(name == "suppressions" and it for name, it in pairs) or (
            b"_default_suppressions\0" in found.section(".dynstr") and self._defines_suppressions()
        )
        self.wants_leaks = options.get("detect_leaks") not in _FALSE
        self.wants_leaks &= bool(self.flags.get("detect_leaks", 1))
        self.finds_leaks = self.wants_leaks
        """Whether leaks are wanted, and LeakSanitizer has not turned out to be unusable."""
        self._may_return_null = options.get("allocator_may_return_null", "0") not in _FALSE
        self.malloc_limit_mib = self.flags.get("malloc_limit_mb") or check.memory_mib

    @property
    def has_own_mutator(self) -> bool:
        """Whether the target defines a custom mutator."""
        return any(symbol.name == "LLVMFuzzerCustomMutator" for symbol in self.elf.symbols)

    def _defines_suppressions(self) -> bool:
        """Return whether the binary replaces a sanitizer's empty list of suppressions."""
        return any(
            it.name.endswith("san_default_suppressions") and it.size > 8 for it in self.elf.symbols
        )

    def command(self, folder: str, *arguments: str) -> list[str]:
        """Return the command line with the memory limits. libFuzzer saves failures in `folder`."""
        own = self.settings.arguments
        return [
            self.path,
            f"-rss_limit_mb={self.check.memory_mib}",
            f"-malloc_limit_mb={self.malloc_limit_mib}",
            f"-artifact_prefix={folder}/",
            *arguments,
            *((END_OF_FLAGS, *own) if own else ()),
        ]

    def environment(self, *, leaks: bool, asan: str = "") -> dict[str, str]:
        """Return the environment variables. `asan` holds further options for ASan."""
        variables = {**self.variables, "RUST_BACKTRACE": "0", "LLVM_PROFILE_FILE": os.devnull}
        # Suppressions match function names, so the sanitizer has to look them up by itself.
        required = f"{_REQUIRED}:symbolize={self._has_suppressions:d}:stack_trace_format=DEFAULT"
        if not (leaks and self.finds_leaks):
            required += ":detect_leaks=0"
        if not self._may_return_null:
            # ASan then rejects a huge block at once, instead of first marking it for seconds.
            asan += f":max_allocation_size_mb={max(self.malloc_limit_mib, _LIBFUZZER_MIB)}"
        for name in _SANITIZERS:
            own = self.variables.get(f"{name}_OPTIONS")
            options = (
                _DEFAULTS.get(name),
                own,
                required,
                _FATAL.get(name),
                name == "ASAN" and asan,
            )
            variables[f"{name}_OPTIONS"] = ":".join(it for it in options if it)
        return variables


def _joined(own: Mapping[str, str]) -> dict[str, str]:
    """Return the user's environment with the variables of a target.

    The target's sanitizer options follow the user's, as under cargo-fuzz and in OSS-Fuzz.
    """
    variables = {**os.environ, **own}
    for name in (f"{it}_OPTIONS" for it in _SANITIZERS):
        if own.get(name) and os.environ.get(name):
            variables[name] = f"{os.environ[name]}:{own[name]}"
    return variables
