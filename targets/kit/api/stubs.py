"""Reads the operations of a kit from its interface: a function or a class without a body."""

from __future__ import annotations

import dataclasses
import inspect
import textwrap
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.program.operations import Kind, Operation
from fuzzfarm.targets.toolkit.scripts import block

_DOCSTRING_COLUMNS: Final = 92
_KINDS: Final = {"str": Kind.TEXT, "bytes": Kind.BYTES, "int": Kind.NUMBER}


@dataclasses.dataclass(frozen=True, slots=True)
class Stub:
    """One operation that the code under test has to offer."""

    name: str
    parameters: dict[str, str]
    """The type hint of each parameter, which may be empty."""
    task: str

    @classmethod
    def of(cls, name: str, function: Callable[..., object], *, is_method: bool = False) -> Stub:
        """Read a function. Raise TypeError unless all its arguments can be passed by position."""
        hints = {}
        for parameter in [*inspect.signature(function).parameters.values()][is_method:]:
            if parameter.kind > parameter.POSITIONAL_OR_KEYWORD:
                raise TypeError(f"{function.__qualname__} has {parameter}: use plain parameters")
            hint = "" if parameter.annotation is parameter.empty else parameter.annotation
            hints[parameter.name] = hint.__name__ if isinstance(hint, type) else str(hint)
        return cls(name, hints, " ".join((function.__doc__ or "").split()))

    def __str__(self) -> str:
        """Return the name with those of the parameters."""
        return f"{self.name}({', '.join(self.parameters)})"

    def definition(self, name: str, *first: str) -> str:
        """Return the source of a function whose body the user has to write."""
        typed = (
            f"{key}: {hint}" if hint in _KINDS else key for key, hint in self.parameters.items()
        )
        docstring = textwrap.wrap(f'"""{self.task}"""', _DOCSTRING_COLUMNS) if self.task else []
        body = [*docstring, 'raise NotImplementedError("call your code here")']
        return block(f"def {name}({', '.join((*first, *typed))}):", *body)

    def request(self, owner: str = "") -> Operation:
        """Return the operation of a program. Raise FarmError if a parameter cannot be sent."""
        for name, hint in self.parameters.items():
            if hint not in _KINDS:
                raise FarmError(
                    f"a program cannot take the parameter {name} of {self}: give it the type "
                    "hint str, bytes or int in the kit"
                )
        kinds = {name: _KINDS[hint] for name, hint in self.parameters.items()}
        name = f"{owner}.{self.name}" if owner else self.name
        return Operation(name, kinds, self.task or f"Call {self.name}.")
