"""The settings and the events of the preloaded library. They must agree with `preload.c`."""

from __future__ import annotations

import enum
import mmap
import os
import pathlib
import re
import struct
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.libfuzzer.binary import Binary
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.toolkit.binaries.elf import Elf

GIVE_UP: Final = 79
"""The exit code with which the library asks for a new process."""
NO_PIPE: Final = 78
"""The exit code of the library after the target has closed the pipe for its events."""
_DRIVER: Final = "_ZN6fuzzer12FuzzerDriverEPiPPPcPFiPKhmE"
_COVERAGE: Final = ("_ZN6fuzzer3TPCE", "_ZN6fuzzer7TracePC19ClearInlineCountersEv")
_MUTATE: Final = "_ZN6fuzzer18MutationDispatcher6MutateEPhmm"
_JUMP_BYTES: Final = 12
"""The size of the jump that the library writes over the start of that function."""
_ALLOCATORS: Final = ("_ZN6__asan", "_ZN6__lsan", "_ZN11__sanitizer")
_RESET_DEPTH: Final = "_ZN6fuzzer7TracePC18RecordInitialStackEv"
_ACCESS_ERROR: Final = "_ZN6__asan18ReportGenericErrorEmmmmbmjb"
_SANITIZER: Final = (
    "__asan_unpoison_memory_region",
    "__asan_handle_no_return",
    "__sanitizer_install_malloc_and_free_hooks",
    "_ZN6__asan22FindHeapChunkByAddressEm",
    "_ZNK6__asan13AsanChunkView15GetAllocStackIdEv",
    "_ZN11__sanitizer13StackDepotGetEj",
    "_ZN6__asanL19malloc_context_sizeE",
)
"""The symbols with which the library cleans the stack and locates leaks."""
_HANDLERS: Final = (
    "_ZN6fuzzerL11SegvHandlerEiP9siginfo_tPv",
    "_ZN6fuzzerL21upstream_segv_handlerE",
    "_ZN6fuzzerL12CrashHandlerEiP9siginfo_tPv",
    "_ZN6__asan18AsanOnDeadlySignalEiPvS0_",
    "_ZN6__lsan18LsanOnDeadlySignalEiPvS0_",
    "_ZN7__ubsanL19UBsanOnDeadlySignalEiPvS0_",
)
"""The symbols by which the library distinguishes a target's signal handlers from the usual ones."""
_ASAN_ERRORS: Final = re.compile(
    r"_ZN6__asan\d+Report(?:GenericError|DoubleFree|FreeNotMalloced|AllocTypeMismatch"
    r"|NewDeleteTypeMismatch|StringFunction\w+?|CallocOverflow|AllocationSizeTooBig)E\w+"
)
_SUPPRESSIBLE_ERRORS: Final = re.compile(
    r"__ubsan_handle_(?!dynamic_type|cfi|function_type)\w+|(?:_R\w+)?rust_begin_unwind"
)
"""The functions that report an error which the binary may turn out to ignore or to catch."""
_HEADER: Final = struct.Struct("<4I")
_SHARED: Final = struct.Struct("<7Q")
_TURN: Final = struct.Struct("<2Q")
"""The last fields of `_SHARED`."""
_BATCH_BYTES: Final = 1 << 20
_HISTORY: Final = _SHARED.size + _BATCH_BYTES
_HISTORY_BYTES: Final = 1 << 19
_INPUT: Final = _HISTORY + _HISTORY_BYTES
"""The position of the current input in the shared memory."""


class PreloadMode(enum.IntEnum):
    """The task of the library in one process."""

    FUZZ = 0
    WATCH = 1
    SERVE = 2


class EventKind(enum.IntEnum):
    """The kind of an event."""

    MODULE = 0
    TRAP = 1
    SIGNAL = 2
    OVERFLOW = 3
    HANG = 4
    LEAK = 5
    SAMPLE = 6
    BEGAN = 7
    ENDED = 8


class Event(NamedTuple):
    """One report of the library. `stack` holds addresses, the innermost first."""

    kind: int
    detail: int
    stack: tuple[int, ...]
    data: bytes


def obstacle(elf: Elf) -> str:
    """Return why the library cannot be loaded into a binary, or "" if it can."""
    if not elf.is_x86_64 or not elf.is_dynamic:
        return "it is not a dynamically linked x86-64 program"
    if not elf.symbols:
        return "it is stripped"
    names = {symbol.name for symbol in elf.symbols}
    # These runtimes keep state about the stack and signals, which a jump would invalidate.
    if not names.isdisjoint(("__msan_init", "__tsan_init", "__hwasan_init", "runtime.main")):
        return "it uses MSan, TSan, HWASan or Go"
    return "" if names >= {_DRIVER, *_COVERAGE} else "libFuzzer's symbols are missing"


class Preload:
    """The library and the addresses that it needs in one binary."""

    def __init__(self, binary: Binary, library: str) -> None:
        self._binary = binary
        # LD_PRELOAD cannot hold a path with a space or a colon, so it names this descriptor.
        self.fd = os.open(library, os.O_RDONLY)
        addresses = {symbol.name: symbol.address for symbol in binary.elf.symbols}
        needed = (_DRIVER, *_COVERAGE, _RESET_DEPTH, _ACCESS_ERROR, *_SANITIZER, *_HANDLERS)
        self._addresses = [addresses.get(name, 0) for name in needed]
        self._traps = {at for name, at in addresses.items() if _ASAN_ERRORS.fullmatch(name)}
        self.optional_traps = {
            at for name, at in addresses.items() if _SUPPRESSIBLE_ERRORS.fullmatch(name)
        }
        """The breakpoints to remove if the binary survives their errors."""
        mutators = (it for it in binary.elf.symbols if it.name == _MUTATE)
        self._mutate = next((it.address for it in mutators if it.size >= _JUMP_BYTES), 0)
        self.takes_turns = bool(self._mutate and binary.format)
        """Whether the library asks for the inputs of a grammar."""
        code = binary.elf.addresses(".text")
        runtime = [at for it, at in addresses.items() if it.startswith(_ALLOCATORS) and at in code]
        self._sanitizer = (min(runtime, default=0), max(runtime, default=0))

    @classmethod
    def of(cls, binary: Binary) -> Preload | None:
        """Return the library for a binary, or None if it cannot be used."""
        library = binary.settings.preload
        if not library or not pathlib.Path(library).is_file() or obstacle(binary.elf):
            return None
        return cls(binary, library)

    def variables(
        self, mode: PreloadMode, events: int, shared: int, requests: int
    ) -> dict[str, str]:
        """Return the environment variables that load the library, given its descriptors."""
        binary, is_fuzzing = self._binary, mode == PreloadMode.FUZZ
        numbers = [
            mode,
            events,
            shared,
            requests,
            binary.check.max_size_bytes,
            int(binary.check.timeout_s * 1000),
            is_fuzzing and binary.finds_leaks,
            not binary.prints_stacks,
            self._mutate if self.takes_turns else 0,
            *self._sanitizer,
            *self._addresses,
            *sorted(self._traps | self.optional_traps if is_fuzzing else ()),
        ]
        others = binary.variables.get("LD_PRELOAD", "")
        return {
            "LD_PRELOAD": f"{others} /proc/self/fd/{self.fd}".strip(),
            "FUZZFARM_PRELOAD": " ".join(str(int(number)) for number in numbers),
            **({"FUZZFARM_OTHER_PRELOADS": others} if others else {}),
        }


class Shared:
    """The memory in which a fuzzing process counts its executions and keeps its current input."""

    def __init__(self, capacity: int) -> None:
        self.fd = host.memory_file("input")
        os.ftruncate(self.fd, _INPUT + capacity)
        self._memory = mmap.mmap(self.fd, 0)

    def reset(self, data: bytes = b"") -> None:
        """Prepare the memory for a new process, which may take its input from there."""
        _SHARED.pack_into(self._memory, 0, 0, 0, len(data), 0, 0, 0, 0)
        self._memory[_INPUT : _INPUT + len(data)] = data

    def plan_turn(self, inputs: Iterable[bytes], own_executions: int) -> None:
        """Store the next inputs, or else the number of libFuzzer's own mutations that are due."""
        batch = b"".join(len(data).to_bytes(4, "little") + data for data in inputs)
        self._memory[_SHARED.size : _SHARED.size + len(batch)] = batch
        _TURN.pack_into(self._memory, _SHARED.size - _TURN.size, len(batch), own_executions)

    @property
    def executions(self) -> int:
        """The number of executions that have begun."""
        return int(_SHARED.unpack_from(self._memory)[0])

    @property
    def slowest_s(self) -> float:
        """The CPU seconds of the slowest execution that passed, in steps of the library's timer."""
        return int(_SHARED.unpack_from(self._memory)[3]) / 1000

    @property
    def input(self) -> bytes | None:
        """The input that is running, or None between executions."""
        _, is_running, size, *_ = _SHARED.unpack_from(self._memory)
        return self._memory[_INPUT : _INPUT + size] if is_running else None

    def history(self, most: int) -> list[bytes]:
        """Return the latest inputs before the first failure of the process, the oldest first."""
        total = _SHARED.unpack_from(self._memory)[4]
        ring, start = self._memory[_HISTORY:_INPUT], total % _HISTORY_BYTES
        log = ring[:total] if total < _HISTORY_BYTES else ring[start:] + ring[:start]
        inputs: list[bytes] = []
        end = len(log) - 4
        while end >= 0 and len(inputs) < most:
            size = int.from_bytes(log[end : end + 4], "little")
            if size > end:  # its start has been overwritten
                break
            inputs.append(log[end - size : end])
            end -= size + 4
        return inputs[::-1]


def take_events(buffer: bytearray) -> Iterator[Event]:
    """Remove the complete events from the start of a buffer, and yield them."""
    while len(buffer) >= _HEADER.size:
        kind, detail, depth, size = _HEADER.unpack_from(buffer)
        start = _HEADER.size + 8 * depth
        if len(buffer) < start + size:
            return
        stack = struct.unpack_from(f"<{depth}Q", buffer, _HEADER.size)
        data = bytes(buffer[start : start + size])
        del buffer[: start + size]
        yield Event(kind, detail, stack, data)
