"""The `embedding` check: the host API for a module's exports behaves as documented.

Between calls of exported functions, the host reads and writes memory, changes globals and table
elements, and grows memories and tables. A host function can also interrupt the program. The
reference interpreter performs the same steps, and all results and later behavior must match.
"""

from __future__ import annotations

import contextlib
import io
import random
import zlib
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.wasm.checks import differential
from fuzzfarm.targets.wasm.checks.expectations import Unboxed
from fuzzfarm.targets.wasm.inputs.module import (
    FUNCTION,
    GLOBAL,
    MEMORY,
    TABLE,
    Export,
    Invalid,
    Unsupported,
)
from fuzzfarm.targets.wasm.interface import (
    Budget,
    CallOutcome,
    Refused,
    Unlinkable,
    WasmEngine,
    same,
)
from fuzzfarm.targets.wasm.reference.decoder import decode
from fuzzfarm.targets.wasm.reference.exports import (
    BOXED,
    REFUSED,
    UNKNOWN,
    Exports,
    Named,
    described,
)
from fuzzfarm.targets.wasm.reference.interpreter import Instance
from fuzzfarm.targets.wasm.reference.numeric import Undetermined
from fuzzfarm.targets.wasm.reference.validator import Checked, validate

STEPS: Final = 24
PLAIN: Final = Budget()
STOPPED: Final = Budget(stops=True)
Step = tuple[str, str, tuple[Any, ...], str]
"""A host action: a method of `Exports`, an export name, arguments and the result type."""


def check(data: bytes, subject: WasmEngine) -> None:
    """Raise Violation if a host action gives a different result than on the interpreter."""
    try:
        checked = validate(decode(data))
    except (Invalid, Unsupported):
        return
    if not checked.features <= subject.features:
        return
    rng = random.Random(zlib.crc32(data))
    try:
        instance = Instance(checked)
    except Exception:  # the start function trapped or is undetermined; `differential` covers that
        return
    with _silent():
        if _importable(checked) and rng.random() < 0.3:
            imported = subject.imported(data)
            if imported is not None:
                _compare_calls(checked, Instance(checked), imported, drawing.from_random(rng))
        try:
            program = subject.start(data, STOPPED if rng.random() < 0.08 else PLAIN)
        except (Refused, Unlinkable):
            return
        if isinstance(program, CallOutcome):
            return
        if rng.random() < 0.3:
            _require_described(checked, program, vectors=rng.random() < 0.1)
        try:
            _compare(checked, instance, program, drawing.from_random(rng))
        except Undetermined:
            return


@contextlib.contextmanager
def _silent() -> Iterator[None]:
    """Raise Violation if the package writes to standard output, which belongs to the host."""
    written = io.StringIO()
    with contextlib.redirect_stdout(written):
        yield
    if written.getvalue():
        text = written.getvalue().split("\n", 1)[0]
        raise Violation("embedding: the package writes to standard output", text)


def _compare(checked: Checked, instance: Instance, program: Any, draw: Draw) -> None:
    exports = [item for item in checked.module.exports if _usable(checked, item)]
    model = Exports(instance)
    boxes: list[Violation] = []
    # A boxed null equals None, and reporting it every time would hide other bugs.
    strict = draw.chance(0.1)
    for _ in range(STEPS if exports else 0):
        export = draw.choice(exports)
        if export.kind == FUNCTION:
            _call(checked, instance, program, export, draw)
            continue
        method, name, arguments, letter = _KINDS[export.kind](
            checked, export, model.size(export.name), draw
        )
        note("host action", (method, name, *arguments))
        theirs = getattr(program, method)(name, *arguments)
        if theirs == UNKNOWN:
            continue
        mine = getattr(model, method)(name, *arguments)
        what = f"{method} of a {_NAMES[export.kind]}"
        if BOXED in theirs.values and mine.values:
            expected = mine.values[0]
            if expected is None and not strict:
                continue
            of = "null" if expected is None else "a value"
            boxes.append(
                Violation(
                    f"embedding: {what} returns its own wrapper object instead of {of}",
                    f"with the arguments {arguments}",
                    key=f"embedding: {what} gives a box around {of}",
                    owed=Unboxed(method, is_null=expected is None),
                )
            )
        else:
            _require(mine, theirs, letter, what, arguments)
    differential.require_state(checked, instance, program)
    if boxes:  # raised last, because a boxed value does not invalidate the later steps
        raise boxes[0]


def _importable(checked: Checked) -> bool:
    """Return whether a module is cheap and safe to `import`, which keeps it alive forever."""
    module = checked.module
    return not (module.memories or module.imports or module.start is not None)


def _compare_calls(checked: Checked, instance: Instance, program: Any, draw: Draw) -> None:
    for export in checked.module.exports:
        if export.kind == FUNCTION and _usable(checked, export):
            try:
                _call(checked, instance, program, export, draw)
            except Undetermined:
                return


def _require_described(checked: Checked, program: Any, *, vectors: bool) -> None:
    names = [
        item.name for item in checked.module.exports if vectors or not _has_vector(checked, item)
    ]
    for expected, found in zip(described(checked, names), program.described(names), strict=True):
        if expected != found:
            raise Violation(
                f"embedding: the type of an exported {expected[1]} is reported wrongly",
                key=f"embedding: the type of a {expected[1]} is told wrongly",
                expected=expected,
                actual=found,
            )


def _usable(checked: Checked, item: Export) -> bool:
    function = item.kind == FUNCTION
    return not (
        _has_vector(checked, item)
        or (function and "r" in checked.context.functions[item.index].params)
    )


def _has_vector(checked: Checked, item: Export) -> bool:
    if item.kind == FUNCTION:
        signature = checked.context.functions[item.index]
        return "V" in signature.params + signature.results
    return item.kind == GLOBAL and checked.context.globals[item.index].type == "V"


def _call(checked: Checked, instance: Instance, program: Any, export: Export, draw: Draw) -> None:
    signature = checked.context.functions[export.index]
    arguments = differential.arguments(draw, signature.params)
    mine = instance.call(export.name, arguments)
    note("call", (export.name, arguments))
    theirs = program.call(export.name, arguments)
    if mine.kind != theirs.kind:
        what = f"{mine.kind} expected, not {theirs.kind}"
        raise Violation(
            f"embedding: {what}",
            f"{export.name}{tuple(arguments)}",
            expected=mine.kind,
            actual=theirs.kind,
        )
    if mine.kind == "values":
        for letter, expected, found in zip(
            signature.results, mine.values, theirs.values, strict=True
        ):
            if not same(letter, expected, found):
                raise Violation(
                    "embedding: results differ",
                    f"in {export.name}{tuple(arguments)}",
                    expected=expected,
                    actual=found,
                )


def _require(
    mine: CallOutcome, theirs: CallOutcome, letter: str, what: str, arguments: tuple[Any, ...]
) -> None:
    if mine.kind != theirs.kind:
        detail = "is refused" if theirs == REFUSED else "is not refused"
        raise Violation(
            f"embedding: {what} is wrongly {'rejected' if theirs == REFUSED else 'accepted'}",
            f"with the arguments {arguments}",
            key=f"embedding: {what} {detail}",
            expected=mine.kind,
            actual=theirs.kind,
        )
    for expected, found in zip(mine.values, theirs.values, strict=True):
        alike = same(letter, expected, found) if letter else expected == found
        if not alike:
            raise Violation(
                f"embedding: {what} differs",
                f"with the arguments {arguments}",
                expected=expected,
                actual=found,
            )


def _of_global(checked: Checked, export: Export, _size: int, draw: Draw) -> Step:
    kind = checked.context.globals[export.index]
    if not kind.mutable or draw.chance(0.5):
        return "get", export.name, (), kind.type
    return "set", export.name, (_value(checked, kind.type, draw),), kind.type


def _of_memory(_checked: Checked, export: Export, size: int, draw: Draw) -> Step:
    pick = draw.integer(0, 5)
    if pick == 0:
        return "grow", export.name, (draw.choice((0, 1, 1, 2, 70000)),), "i"
    at = draw.choice((0, 1, size - 9, size - 1, size, size + 1, -1, -8, -size, -size - 1))
    if pick <= 2:
        content = bytes(draw.integer(0, 255) for _ in range(draw.choice((0, 1, 3, 6, 9))))
        return "write", export.name, (content, at), ""
    stop = draw.choice((None, 0, at, at + 1, at + 20, -1, size, 1 << 40))
    return "read", export.name, (draw.choice((at, at, None)), stop), ""


def _of_table(checked: Checked, export: Export, size: int, draw: Draw) -> Step:
    letter = checked.context.tables[export.index].type
    at = draw.choice((0, 0, 1, max(size - 1, 0), max(size - 1, 0), size, size + 9, 0xFFFFFFFF))
    pick = draw.integer(0, 5)
    if pick <= 1:
        return "element", export.name, (at,), letter
    value = _value(checked, letter, draw)
    if pick <= 4:
        return "put", export.name, (at, value), letter
    return "fill", export.name, (draw.choice((0, 1, 2, 5)), value), "i"


def _value(checked: Checked, letter: str, draw: Draw) -> Any:
    """Generate a value for the host to pass. Python floats cannot hold a signaling NaN."""
    if letter == "x":
        return 0 if draw.chance(0.03) else draw.choice((None, 1, 7, 1000))
    if letter != "r":
        return differential.argument(draw, letter)
    names = [item.name for item in checked.module.exports if item.kind == FUNCTION]
    return Named(draw.choice(names)) if names and draw.chance(0.7) else None


_KINDS: Final[dict[int, Callable[[Checked, Export, int, Draw], Step]]] = {
    GLOBAL: _of_global, MEMORY: _of_memory, TABLE: _of_table,
}  # fmt: skip
_NAMES: Final = {GLOBAL: "global", MEMORY: "memory", TABLE: "table"}
