"""Builds stubs: code that stands in for a function until its first call.

A stub is the function's own code behind a prologue. The prologue asks a trigger for the call to
make instead, and returns its result, so the body never runs. The body is kept for code that
inspects the function's constants, names or lines.

The code under test must not notice the extra frame, because it may look at its caller, and its
tracebacks decide crash IDs. Python omits a frame from the stack and from tracebacks for as long as
it runs instructions before its first RESUME. The prologue therefore jumps back there for the call.
A stub lacks RETURN_GENERATOR too, so it returns the generator or coroutine of that call as it is.

A tracer or a profiler still sees one more call. Since Python 3.13, faulthandler ends a stack at a
stub, so only a replay has the whole stack of a fatal signal in a first call.
"""

from __future__ import annotations

import dis
import functools
import inspect
import opcode
import types
from collections.abc import Hashable, Sequence
from typing import Any, Final, Protocol

from fuzzfarm.targets.support.bytecode import SUBSCRIPT
from fuzzfarm.targets.support.libraries.atheris_internals import PATCHED

_NO_LOCATION: Final = bytes([0x80 | 15 << 3])
_FIRST_LINE: Final = bytes([0x80 | 13 << 3, 0])
"""The entries of a line table for one code unit: without a line, and on the function's first."""
_EDITABLE: Final = (
    "co_argcount",
    "co_posonlyargcount",
    "co_kwonlyargcount",
    "co_flags",
    "co_names",
    "co_varnames",
    "co_freevars",
    "co_filename",
    "co_name",
    "co_qualname",
    "co_firstlineno",
)
"""The attributes, besides the constants, that decorators such as `types.coroutine` replace."""


class NegatedCall(functools.partial[Any]):
    """A call that is made by negating it, which takes one instruction and adds no Python frame."""

    __neg__ = functools.partial.__call__


class Trigger(Protocol):
    """The object that a stub asks for the call to make."""

    def __getitem__(self, slots: tuple[Any, ...], /) -> NegatedCall:
        """Return the call for the stub's arguments, which are followed by its closure's cells."""


def stub_of(code: types.CodeType, trigger: Trigger) -> types.CodeType:
    """Return the stub for the code of a function."""
    free, arguments = len(code.co_freevars), _argument_count(code)
    first_free = len({*code.co_varnames, *code.co_cellvars})
    slots = (*range(arguments), *range(first_free, first_free + free))
    prologue, lines, handler = _prologue(slots, free, len(code.co_consts))
    return code.replace(
        co_code=prologue + code.co_code,
        co_linetable=lines + code.co_linetable,
        co_exceptiontable=handler,
        co_consts=(*code.co_consts, trigger, PATCHED),
        co_stacksize=max(code.co_stacksize, len(slots) + 2),
    )


def trigger_of(code: types.CodeType) -> object:
    """Return the trigger of a stub. For other code, return None or an ordinary constant."""
    constants = code.co_consts
    return constants[-2] if len(constants) > 1 else None


def call_of(code: types.CodeType, namespace: dict[str, Any], slots: Sequence[Any]) -> NegatedCall:
    """Return the call of this code with the slots that its stub has passed to the trigger."""
    count = _argument_count(code)
    function = types.FunctionType(code, namespace, closure=tuple(slots[count:]))
    # A frame holds the positional arguments, the keyword-only ones, `*args` and `**kwargs`.
    positional = list(slots[: code.co_argcount])
    end = code.co_argcount + code.co_kwonlyargcount
    named = {code.co_varnames[index]: slots[index] for index in range(code.co_argcount, end)}
    if code.co_flags & inspect.CO_VARARGS:
        positional += slots[end]
    if code.co_flags & inspect.CO_VARKEYWORDS:
        named.update(slots[count - 1])
    return NegatedCall(function, *positional, **named)


def edits_of(stub: types.CodeType) -> Hashable:
    """Return a key that is equal for copies of a stub with the same edits, while one is alive."""
    return (*(getattr(stub, name) for name in _EDITABLE), *map(id, stub.co_consts))


def edited_like(code: types.CodeType, stub: types.CodeType) -> types.CodeType:
    """Return the code with the edits that `replace` has made to a copy of its stub."""
    edits = {name: getattr(stub, name) for name in _EDITABLE}
    return code.replace(co_consts=stub.co_consts[: len(code.co_consts)], **edits)


def _argument_count(code: types.CodeType) -> int:
    starred = code.co_flags & (inspect.CO_VARARGS | inspect.CO_VARKEYWORDS)
    return code.co_argcount + code.co_kwonlyargcount + starred.bit_count()


@functools.cache
def _prologue(slots: tuple[int, ...], free: int, trigger: int) -> tuple[bytes, bytes, bytes]:
    """Return the instructions for `return -constants[trigger][slots]`, with their tables.

    The layout is: the hidden call, a RESUME that only marks the end of the hidden part, the two
    exits, and the request for the call. The exits are visible, because a tracer expects to see the
    frame end.
    """
    call = _instruction("UNARY_NEGATIVE") + _instruction("JUMP_FORWARD", 1)
    exits = _instruction("RESUME") + _instruction("RETURN_VALUE") + _instruction("RERAISE")
    ask = _instruction("RESUME") + _instruction("LOAD_CONST", trigger)
    ask += b"".join(_instruction("LOAD_FAST", slot) for slot in slots)
    ask += _instruction("BUILD_TUPLE", len(slots)) + _instruction(*SUBSCRIPT)
    # The jump back always has an EXTENDED_ARG, so that its size does not depend on its distance.
    ask += _instruction("JUMP_BACKWARD_NO_INTERRUPT", _units(call + exits + ask) + 2, is_wide=True)
    start = _instruction("COPY_FREE_VARS", free) if free else b""
    start += _instruction("JUMP_FORWARD", _units(call + exits))
    lines = _NO_LOCATION * _units(start + call) + _FIRST_LINE * _units(exits + ask)
    # An entry has the first protected unit, their number, the handler and the depth of the stack.
    handler = bytes([0x80 | _units(start), 1, _units(start + call + exits) - 1, 0])
    return start + call + exits + ask, lines, handler


def _units(instructions: bytes) -> int:
    return len(instructions) // 2


def _instruction(name: str, argument: int = 0, *, is_wide: bool = False) -> bytes:
    """Assemble one instruction with its prefixes and its inline cache."""
    number = dis.opmap[name]
    size = max((argument.bit_length() + 7) // 8, 2 if is_wide else 1)
    *high, low = argument.to_bytes(size)
    prefixes = b"".join(bytes([dis.EXTENDED_ARG, part]) for part in high)
    caches: Any = vars(opcode)["_inline_cache_entries"]  # a list until Python 3.12
    units = caches.get(name, 0) if isinstance(caches, dict) else caches[number]
    return prefixes + bytes([number, low]) + bytes(2 * units)
