"""What a loader provides and can declare, and what an engine adds: instances and outcomes."""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Mapping, Sequence
from typing import Any, Final, Protocol

from fuzzfarm.targets.toolkit.features import feature
from fuzzfarm.targets.wasm.inputs.module import Signature
from fuzzfarm.targets.wasm.reference.numeric import is_nan

NOTHING = "nothing"
HEADER = "header"
SECTIONS = "sections"
ALL = "all"
"""The depths to which a loader validates a module."""
MVP: Final = "mvp"
PROPOSALS: Final = (
    "bulk-memory",
    "multi-value",
    "reference-types",
    "saturating",
    "sign-extension",
    "simd",
    "tail-call",
)
FLAWS: Final = (
    "code-index", "custom-name", "cut-module", "cut-section", "data-count", "data-form",
    "early-end", "element-form", "endless-constant", "endless-integer", "export-index",
    "export-kind", "extra-body", "extra-bytes", "import-kind", "initializer", "large-constant",
    "large-integer", "limit-flags", "limit-order", "long-constant", "long-integer", "memory-size",
    "missing-body", "missing-end", "missing-entry", "mutability", "opcode", "repeated-export",
    "repeated-section", "section-id", "section-order", "segment-index", "start", "table-type",
    "type-form", "type-index", "typing", "utf-8", "value-type",
)  # fmt: skip
VALUES: Final = (
    "bulk-data", "bulk-elements", "bulk-indices", "code-floats", "code-indices", "code-integers",
    "custom-bytes", "custom-names", "data-bytes", "data-offsets", "element-expressions", "elements",
    "export-counts", "export-indices", "export-names", "function-counts", "function-names",
    "function-types", "global-floats", "global-indices", "global-integers", "global-type-names",
    "import-counts", "import-limits", "import-names", "import-types", "kind-names", "labels",
    "lanes", "later-opcodes", "local-counts", "local-names", "memory-limits", "memory-offsets",
    "mode-names", "opcodes", "other-counts", "simd-opcodes", "start", "table-limits", "type-counts",
    "type-names",
)  # fmt: skip
DIFFERENCES: Final = (
    "alignments", "block-types", "code", "data", "element-modes", "export-kinds", "global-types",
    "import-kinds", "initializers", "limits", "local-types", "mutability", "references",
    "signatures", "table-types", "vectors",
)  # fmt: skip
Content = list[int | float | bytes | str | None]
"""The scalars in a loader's result."""
FAILED: Final = "trap: host"
OUT_OF_FUEL: Final = "stopped: fuel"
OUT_OF_TIME: Final = "stopped: epoch"
OUT_OF_STACK: Final = "stopped: stack"

HOST: Final[Mapping[tuple[str, str], Signature]] = {
    ("env", "log"): Signature("iii", ""),
    ("env", "db_query"): Signature("ii", "i"),
    ("env", "env"): Signature("ii", "i"),
    ("env", "http_fetch"): Signature("IF", "I"),
    ("env", "turn"): Signature("iIfF", "FfIi"),
    ("env", "keep"): Signature("x", "x"),
}
"""The host functions, which are all that a module may import.

`turn` returns its arguments in reverse order. `keep` returns its argument after a garbage
collection.
"""
REFUSED_LEVEL: Final = 1 << 31


class HostError(Exception):
    """A host function rejected its arguments. This is a documented error that ends the call."""


class HostStop(BaseException):
    """A host function aborts the program. Like an interrupt, it bypasses `except Exception`."""


def host_call(name: str, arguments: Sequence[Any]) -> tuple[Any, ...]:
    """Run a host function and return its results. Raise HostError for an invalid `log` level."""
    if name == "log":
        if arguments[0] & REFUSED_LEVEL:
            raise HostError("no such level")
        return ()
    if name == "keep":
        return tuple(arguments)
    if name == "turn":
        one, two, three, four = arguments
        return (1 if is_nan(four, 64) else four, 1 if is_nan(three, 32) else three, two, one)
    if name == "db_query":
        return ((arguments[0] * 31 + arguments[1]) & 0xFFFFFFFF,)
    if name == "env":
        return ((arguments[0] ^ arguments[1]) & 0xFFFFFFFF,)
    return ((arguments[0] + 1) & 0xFFFFFFFFFFFFFFFF,)


@dataclasses.dataclass(frozen=True, slots=True)
class CallOutcome:
    """The result of a call. `kind` is `values`, `trap: …` or `stopped: …`.

    Integers are unsigned, floats are their bits, null is `None`, and other externrefs are numbers.
    """

    kind: str
    values: tuple[Any, ...] = ()
    error: Exception | None = dataclasses.field(default=None, compare=False)
    """The exception that the engine raised, if the engine does not name its traps (`trap: ?`)."""

    @property
    def trapped(self) -> bool:
        """Whether the program ended with a trap."""
        return self.kind.startswith("trap")


class Refused(Exception):
    """The engine rejected the bytes with a documented error."""


class Unlinkable(Exception):
    """The engine cannot provide what the module imports."""


@dataclasses.dataclass(frozen=True, slots=True)
class Budget:
    """The resource limits of a program. None leaves the engine's own limit in place."""

    fuel: int | None = None
    memory_bytes: int | None = None
    table_elements: int | None = None
    epoch: bool = False
    """Whether the program can be interrupted from outside by an epoch deadline."""
    stops: bool = False
    """Whether a host function that rejects its arguments raises HostStop instead of HostError."""


class ModuleInstance(Protocol):
    """An instance of a module."""

    def call(self, name: str, arguments: Sequence[Any]) -> CallOutcome:
        """Call an exported function."""

    def memory(self, name: str) -> bytes:
        """Return the content of an exported memory."""

    def value(self, name: str) -> Any:
        """Return the value of an exported global."""

    def table_size(self, name: str) -> int:
        """Return the number of elements in an exported table."""


class Trait(enum.StrEnum):
    """The abilities of a loader that samples show, and that it must keep."""

    SMALL_MODULES = "small-modules"
    """The loader accepts a module that only exports an empty function."""


@dataclasses.dataclass(frozen=True, slots=True)
class Features:
    """The promises of a loader that go beyond rejecting what has no WebAssembly header."""

    validates: str = feature(HEADER, choices=(NOTHING, HEADER, SECTIONS, ALL))
    accepts: tuple[str, ...] = feature((), choices=(MVP, *PROPOSALS))
    """The parts of the specification of which it accepts every module."""
    max_bytes: int = feature(0)
    """The size above which it may reject a module."""
    rejects: tuple[str, ...] = feature((), choices=FLAWS)
    """The kinds of flaws whose examples it rejects."""
    exposes: tuple[str, ...] = feature((), choices=VALUES)
    """The kinds of values that its result shows."""
    distinguishes: tuple[str, ...] = feature((), choices=DIFFERENCES)
    """The kinds of fields on which its result depends."""


class ModuleLoader(Protocol):
    """A subject of the check `load`."""

    @property
    def declared(self) -> Features:
        """The loader's promises."""

    @property
    def has_policy(self) -> bool:
        """Whether it may reject a valid module for its imports, its exports or its sizes."""

    def verdicts(self, data: bytes) -> Mapping[str, bool]:
        """Return, for each way of loading a module, whether it accepts the bytes."""

    def proposed(self, data: bytes) -> Mapping[str, bool]:
        """Return `verdicts` with proposals enabled, and instantiate an accepted module."""


class ModuleReader(ModuleLoader, Protocol):
    """A loader that can declare `exposes` and `distinguishes`."""

    def contents(self, modules: Sequence[bytes]) -> list[Content | None]:
        """Return the result for each module, or None if there is none."""


class WasmEngine(ModuleLoader, Protocol):
    """A subject that also runs modules."""

    name: str
    lives_on: bool
    """Whether an instance can be used after a trap."""

    @property
    def features(self) -> frozenset[str]:
        """The names of the proposals that the engine supports (see `validator.Checked`)."""

    def imported(self, data: bytes) -> ModuleInstance | None:
        """Load the module through Python's `import`. Return None if the engine cannot do that."""

    def start(self, data: bytes, budget: Budget) -> ModuleInstance | CallOutcome:
        """Return an instance, or the outcome of a failed start. May raise Refused or Unlinkable."""


def same(letter: str, mine: Any, theirs: Any) -> bool:
    """Return whether two values of a type are equal, treating all NaNs as equal.

    Conversion to a Python float may change the bits of a NaN. Programs still compare those bits
    internally.
    """
    if letter in "fF":
        bits = 32 if letter == "f" else 64
        return bool(mine == theirs) or (is_nan(mine, bits) and is_nan(theirs, bits))
    if letter == "r":
        return (mine is None) == (theirs is None)
    return bool(mine == theirs)
