"""Decides which parameters of a function get values, and decodes the values from an input."""

from __future__ import annotations

import dataclasses
import re
import struct
import types
from collections.abc import Callable, Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction import hints
from fuzzfarm.targets.frontends.pyfunction.callee import Arguments, Callee, Parameter
from fuzzfarm.targets.frontends.pyfunction.contents import Content, Form, text_of
from fuzzfarm.targets.frontends.pyfunction.layout import FIELD
from fuzzfarm.targets.support.errors import FarmError

Decode = Callable[[bytes], Sequence[Any]]
"""A function that returns the one value that a field encodes, or none to pass no value."""
_HAZARDOUS: Final = re.compile(
    r"(?i)safe|secure|trust|pickle|shell|eval|exec|debug|verbose|interactive|^_"
)
"""The names of flags that keep their default, because they may turn off a protection."""


@dataclasses.dataclass(frozen=True, slots=True)
class Plan:
    """The way in which an input becomes the arguments of a call."""

    parameters: tuple[Parameter, ...]
    """The parameters that get values, in their order."""
    main: Parameter | None
    """The parameter that takes the input itself, or None if no parameter takes text or bytes."""
    forms: tuple[Form, ...] = ()
    """The forms that `main` takes. The first is the usual one."""
    unhinted: Form | None = Form.TEXT
    """The form for other required parameters without a hint, or None for an integer."""
    decoders: dict[Parameter, Decode] = dataclasses.field(default_factory=dict, init=False)

    def __post_init__(self) -> None:
        others = (it for it in self.parameters if it is not self.main)
        self.decoders.update({it: _decoder(it, self.unhinted) for it in others})

    @property
    def field_count(self) -> int:
        """The number of fields that may follow the main argument."""
        return len(self.decoders) + (len(self.forms) > 1) - (self.main is None)

    @property
    def option_fields(self) -> tuple[int, ...]:
        """The indexes of the fields after the main argument that select one of a few values."""
        first = 0 if self.main is not None else -1
        few = (hints.choices(it.hint) or options_of(it) for it in self.decoders)
        return tuple(index for index, values in enumerate(few, first) if values and index >= 0)

    def decode(self, data: bytes) -> Arguments | None:
        """Return the arguments that an input encodes, or None if it encodes none."""
        main = self.main
        if main is not None and not self.decoders and len(self.forms) == 1:
            return {main: Content(self.forms[0], data)}
        fields = data.split(FIELD, self.field_count)
        fields += [b""] * (self.field_count + 1 - len(fields))
        rest = iter(fields if main is None else fields[1:])
        arguments: Arguments = {}
        for parameter in self.parameters:
            if parameter is main:
                # A function that prefers text takes bytes only as encoded text.
                data_or_text = text_of(fields[0]) if self.forms[0].is_text else fields[0]
                arguments[parameter] = Content(_chosen(self.forms, fields[-1]), data_or_text)
            elif values := self.decoders[parameter](next(rest)):
                arguments[parameter] = values[0]
            elif parameter.is_required:
                return None
        return arguments


def first_plan(callee: Callee, *, varies_options: bool) -> Plan:
    """Return the plan that the signature suggests, before any probing.

    Raise FarmError if the function has no parameter.
    """
    own = [it for it in callee.parameters if not it.of_constructor]
    made = [it for it in callee.parameters if it.of_constructor]
    required = [it for it in (*own, *made) if it.is_required]
    first = (own or made)[:1] if not any(it.is_required for it in own or made) else []
    if not required and not first:
        raise FarmError(f"{callee.name} takes no arguments: name a function that takes input")
    candidates = [*required, *first]
    main = next((it for it in candidates if hints.forms(it.hint) or _may_be_text(it)), None)
    chosen = [
        it
        for it in callee.parameters
        if it.is_required or it is main or (it in first and main is None)
        or (varies_options and not it.is_positional and options_of(it))
    ]  # fmt: skip
    return Plan(tuple(chosen), main, hints.forms(main.hint) if main else ())


def is_hazardous(parameter: Parameter) -> bool:
    """Return whether an optional parameter keeps its default, because it may be a protection."""
    return _HAZARDOUS.search(parameter.name) is not None


def options_of(parameter: Parameter) -> tuple[Any, ...]:
    """Return the few values that an optional parameter may take, or none to keep its default."""
    if is_hazardous(parameter):
        return ()
    hint = type(parameter.default) if hints.is_open(parameter.hint) else parameter.hint
    return tuple(it for it in hints.choices(hint) if it is not parameter.default)


def _may_be_text(parameter: Parameter) -> bool:
    return hints.is_open(parameter.hint) and not isinstance(parameter.default, int | float)


def _chosen(values: Sequence[Any], field: bytes) -> Any:
    return values[field[0] % len(values) if field else 0]


def _decoder(parameter: Parameter, unhinted: Form | None) -> Decode:
    if not parameter.is_required and (options := options_of(parameter)):
        return lambda field: [_chosen(options, field)] if field else []
    if values := hints.choices(parameter.hint):
        return lambda field: [_chosen(values, field)]
    members = hints.members(parameter.hint)
    is_open = hints.is_open(parameter.hint)
    form = (
        unhinted
        if is_open and parameter.is_required
        else next(iter(hints.forms(parameter.hint)), None)
    )
    decode: Decode
    if form is not None:
        decode = lambda field: [Content(form, field)]  # noqa: E731 - one of several alternatives
    elif is_open or int in members:
        decode = _integer
    elif float in members:
        decode = _float
    else:
        from fuzzfarm.targets.frontends.pyfunction import strategies  # Hypothesis is slow to import

        return strategies.decoder(strategies.of_parameter(parameter))
    if types.NoneType in members:
        return lambda field: decode(field) if field else [None]
    return decode


def _integer(field: bytes) -> list[int]:
    return [int.from_bytes(field[:4], "little", signed=True)]


def _float(field: bytes) -> Sequence[float]:
    return struct.unpack(">d", field[:8].ljust(8, b"\0"))
