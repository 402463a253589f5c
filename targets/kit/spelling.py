"""Writes calls to the user's function or class as Python."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable
from typing import Final

from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.toolkit.calls import Call

_NAMES_IN_SCRIPTS: Final = frozenset(
    (
        *("again", "buffer", "count", "data", "digest", "file", "first", "label", "module", "now"),
        *("packet", "packets", "parser", "plain", "reader", "result", "root", "scheduler"),
        *("second", "seconds", "size", "start", "store", "stream", "value", "values"),
        *("asyncio", "collect", "contextlib", "io", "os", "re", "signal", "time", "Socket"),
    )
)


@dataclasses.dataclass(frozen=True, slots=True)
class Spelling:
    """The way in which a script names the user's code."""

    module: str
    defined_as: str
    """The qualified name in that module."""
    is_method: bool
    """Whether the code is a method that needs an instance."""
    is_awaited: bool

    @classmethod
    def of(cls, code: Code, made: Iterable[Call] = ()) -> Spelling:
        """Return the spelling. Recorded calls reveal a coroutine function that is decorated."""
        is_awaited = code.is_asynchronous or any(call.is_awaited for call in made)
        return cls(code.name.module, code.name.qualname, code.is_method, is_awaited)

    @property
    def qualname(self) -> str:
        """The name of the code in a script, which none of the script's own names may hide."""
        is_hidden = self.defined_as.partition(".")[0] in _NAMES_IN_SCRIPTS
        return f"tested_{self.defined_as}" if is_hidden else self.defined_as

    @property
    def function(self) -> str:
        """The dotted name, for the title of a finding."""
        return f"{self.module}.{self.defined_as}"

    @property
    def imports(self) -> tuple[str, ...]:
        """The import statements that the calls may need."""
        name, alias = (text.partition(".")[0] for text in (self.defined_as, self.qualname))
        statement = f"from {self.module} import {name}"
        if alias != name:
            statement += f" as {alias}"
        return "import asyncio", statement

    def bound(self, *for_instance: str) -> str:
        """Return the callable. A method gets a new instance, which is made from the arguments."""
        if not self.is_method:
            return self.qualname
        owner, _, method = self.qualname.rpartition(".")
        return f"{owner}({', '.join(for_instance)}).{method}"

    def call(self, *arguments: str, for_instance: Iterable[str] = ()) -> str:
        """Return a call with these expressions as its arguments."""
        return self.awaited(f"{self.bound(*for_instance)}({', '.join(arguments)})")

    def awaited(self, call: str) -> str:
        """Return an expression for the result of a call, which is awaited if the code needs it."""
        return f"asyncio.run({call})" if self.is_awaited else call
