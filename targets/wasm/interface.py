"""The interface of a loader, and the promises that it can declare."""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Sequence
from typing import Final, Protocol

from fuzzfarm.targets.toolkit.features import feature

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
FLAWS: Final = {
    "code-index": "An instruction with an index that is out of range.",
    "custom-name": "A custom section with a malformed name.",
    "cut-module": "A module that ends within a section.",
    "cut-section": "A section that ends within an entry.",
    "data-count": "A wrong count of data segments.",
    "data-form": "An unknown form of data segment.",
    "early-end": "A function body that goes on after its end.",
    "element-form": "An unknown form of element segment.",
    "endless-constant": "A constant with 15 bytes too many.",
    "endless-integer": "A size or an index with 15 bytes too many.",
    "export-index": "An export with an index that is out of range.",
    "export-kind": "An unknown kind of export.",
    "extra-body": "More function bodies than functions.",
    "extra-bytes": "Bytes after the last entry of a section.",
    "import-kind": "An unknown kind of import.",
    "initializer": "An initializer that is not constant.",
    "large-constant": "A constant that does not fit its type.",
    "large-integer": "An index that needs more than 32 bits.",
    "limit-flags": "Limits with unknown flags.",
    "limit-order": "A maximum below its minimum.",
    "long-constant": "A constant with one byte too many.",
    "long-integer": "A size or an index with one byte too many.",
    "memory-size": "A memory of more than 4 GiB.",
    "missing-body": "Fewer function bodies than functions.",
    "missing-end": "A function body without its end.",
    "missing-entry": "A section with fewer entries than it counts.",
    "mutability": "A global with an unknown mutability.",
    "opcode": "An unknown instruction.",
    "repeated-export": "Two exports with one name.",
    "repeated-section": "A section that occurs twice.",
    "section-id": "An unknown section.",
    "section-order": "Sections in the wrong order.",
    "segment-index": "A segment for a missing table, memory or function.",
    "start": "A start function that is missing or has parameters.",
    "table-type": "A table with an unknown type of element.",
    "type-form": "A type of an unknown form.",
    "type-index": "A type index that is out of range.",
    "typing": "Code or an initializer that fails validation.",
    "utf-8": "A name that is not UTF-8.",
    "value-type": "An unknown value type.",
}
VALUES: Final = {
    "bulk-data": "The offset of a data segment with a memory index.",
    "bulk-elements": "The numbers in the element segments of bulk-memory.",
    "bulk-indices": "The indices in the instructions of bulk-memory.",
    "code-floats": "The float constants in code.",
    "code-indices": "The indices of functions, locals, globals and types in code.",
    "code-integers": "The integer constants in code.",
    "custom-bytes": "The content of a custom section.",
    "custom-names": "The name of a custom section.",
    "data-bytes": "The content of a data segment.",
    "data-offsets": "The offset of a data segment.",
    "element-expressions": "The functions in an element segment with expressions.",
    "elements": "The offset and the functions of an element segment.",
    "export-counts": "The number of exports.",
    "export-indices": "The index of an export.",
    "export-names": "The name of an export.",
    "function-counts": "The number of functions.",
    "function-names": "The names of functions in the name section.",
    "function-types": "The type index of a function.",
    "global-floats": "The float that initializes a global.",
    "global-indices": "The index of the global that initializes another.",
    "global-integers": "The integer that initializes a global.",
    "global-type-names": "The type of a global, by its name.",
    "import-counts": "The number of imports.",
    "import-limits": "The limits of an imported memory or table.",
    "import-names": "The module and the name of an import.",
    "import-types": "The type index of an imported function.",
    "kind-names": "The kind of an import or export, by its name.",
    "labels": "The label of a branch.",
    "lanes": "The lane of a SIMD instruction.",
    "later-opcodes": "The instructions of later proposals, by their names.",
    "local-counts": "The number of locals.",
    "local-names": "The names of locals in the name section.",
    "memory-limits": "The limits of a memory.",
    "memory-offsets": "The offset of a load or a store.",
    "mode-names": "The mode of a segment, by its name.",
    "opcodes": "The instructions of WebAssembly 1.0, by their names.",
    "other-counts": "The numbers of globals and segments.",
    "simd-opcodes": "The SIMD instructions, by their names.",
    "start": "The index of the start function.",
    "table-limits": "The limits of a table.",
    "type-counts": "The number of types.",
    "type-names": "The value types, by their names.",
}
DIFFERENCES: Final = {
    "alignments": "The alignment of a load.",
    "block-types": "The type of a block.",
    "code": "The instructions of a function.",
    "data": "The content of a data segment.",
    "element-modes": "The mode of an element segment.",
    "export-kinds": "The kind of an export.",
    "global-types": "The type of a global.",
    "import-kinds": "The kind of an import.",
    "initializers": "The initializer of a global.",
    "limits": "The limits of a memory or a table.",
    "local-types": "The type of a local.",
    "mutability": "The mutability of a global.",
    "references": "The reference in an expression.",
    "signatures": "The parameters and results of a type.",
    "table-types": "The element type of a table.",
    "vectors": "The bytes of a SIMD constant or shuffle.",
}
_DEPTHS: Final = {
    NOTHING: "It may accept any input.",
    HEADER: "It rejects a wrong magic number or version.",
    SECTIONS: "It also rejects malformed sections.",
    ALL: "It rejects all invalid modules.",
}
_PARTS: Final = {MVP: "WebAssembly 1.0."} | dict.fromkeys(PROPOSALS, "The proposal of this name.")
Content = list[int | float | bytes | str | None]
"""The scalars in a loader's result."""


class Trait(enum.StrEnum):
    """The abilities of a loader that samples show, and that it must keep."""

    SMALL_MODULES = "small-modules"
    """The loader accepts a module that only exports an empty function."""


@dataclasses.dataclass(frozen=True, slots=True)
class Features:
    """The promises of a loader that go beyond rejecting what has no WebAssembly header."""

    validates: str = feature(HEADER, choices=_DEPTHS)
    accepts: tuple[str, ...] = feature((), choices=_PARTS)
    """The loader loads every small valid module that uses only these parts of the specification."""
    max_bytes: int = feature(0)
    """The size above which it may reject a module."""
    rejects: tuple[str, ...] = feature((), choices=FLAWS)
    """The loader rejects the examples of these flaws. `validates = "all"` implies them."""
    exposes: tuple[str, ...] = feature((), choices=VALUES)
    """Its result shows these values of the examples."""
    distinguishes: tuple[str, ...] = feature((), choices=DIFFERENCES)
    """Its results differ for examples that differ only in these fields."""


class ModuleLoader(Protocol):
    """A subject of the check `load`."""

    @property
    def declared(self) -> Features:
        """The loader's promises."""

    def accepts(self, data: bytes) -> bool:
        """Return whether the loader accepts the bytes."""

    def contents(self, modules: Sequence[bytes]) -> list[Content | None]:
        """Return the result for each module, or None if there is none."""
