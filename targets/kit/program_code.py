"""The user's program in a worker, which the adapters of all targets take for Python code."""

from __future__ import annotations

import contextlib
import pathlib
import sys
import types
from collections.abc import Mapping, Sequence
from typing import Any

from fuzzfarm.targets.frontends.pyfunction import rejections
from fuzzfarm.targets.frontends.pyfunction.names import Name
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.toolkit import remarks, resource
from fuzzfarm.targets.toolkit.binaries import elf
from fuzzfarm.targets.toolkit.contracts import Contract
from fuzzfarm.targets.toolkit.program import calling, languages, settings
from fuzzfarm.targets.toolkit.program.errors import ErrorRules
from fuzzfarm.targets.toolkit.program.operations import Interface
from fuzzfarm.targets.toolkit.program.outcomes import InputError, ProgramError
from fuzzfarm.targets.toolkit.program.settings import ProgramSettings
from fuzzfarm.targets.toolkit.program.stand_ins import Remote, RemoteObject
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.remarks import Rejection


class ProgramCode(Code):
    """The stand-in for one function or kind of object of a program."""

    def __init__(self, record: Mapping[str, Any], program: ProgramSettings) -> None:
        """Start the program. Raise FarmError if it fails to, or offers the target nothing."""
        self.program = calling.shared(program)
        listed = self.program.greeting.operations
        self.interface = _interface(program, load(record[settings.INTERFACES]), listed)
        self.language = languages.named(self.program.greeting.language)
        self.name = Name(settings.MODULE, f"{program.name}.{self.interface.name}")
        self.function = Remote.of(self.program, self.interface).stand_in
        self.contract = Contract.of(record)
        self.owner = None
        self.methods = {}
        self.modules = ()
        self.allow = tuple(record.get("allow", ()))
        self.only_allow = tuple(record.get("only-allow", ()))
        self.program.rules = ErrorRules(self.allow, self.only_allow, program.glue_files)
        # The scripts of findings import the code, and running them yields the calls to show.
        module = sys.modules[settings.MODULE] = types.ModuleType(settings.MODULE)
        setattr(module, program.name, types.SimpleNamespace(**{self.interface.name: self.function}))
        resource.every = resource.NEVER  # only the stand-in would be measured
        if not program.build and _is_compiled(program):
            remarks.unchecked("whether the program has today's source", 'build = "COMMAND"')

    def rejection(self, error: Exception) -> Rejection | None:
        """Return the rejection that an exception amounts to. `Program` has judged it."""
        if not isinstance(error, InputError):
            return None
        return Rejection(type(error).__name__, "", rejections.OWN, rejections.brief_message(error))

    def deliberate_errors(self) -> tuple[Sequence[str], Sequence[type]]:
        """Return the class with which the stand-in passes a rejection on."""
        return (), (InputError,)

    def advice_on_shapes(self, target: str, shapes: Sequence[str]) -> tuple[str, str]:
        """Return the words for the operations that the program owes, and the user's next step."""
        name = self.interface.name
        expected = f"`{name}` in {languages.PAGE}"
        if shapes:
            expected = f"the kit {target}"
        return expected, f"correct the calls that your adapter makes for `{name}`"

    def limited_to(self, seconds: float) -> contextlib.AbstractContextManager[None]:
        """Return the context in which a call may take this much longer, and else raises Overrun."""
        return self.program.limited_to(seconds)

    def expect_stream(self, chunks: Sequence[bytes]) -> None:
        """Send all chunks in one request, which spares a round trip for each."""
        Remote.of(self.program, self.interface).expect_stream(chunks)

    def release(self, parser: object) -> None:
        """Close a parser in the program."""
        if isinstance(parser, RemoteObject):
            parser._close()

    @property
    def process_id(self) -> int:
        """The process in which the code runs."""
        return self.program.process_id

    @property
    def has_threads(self) -> bool:
        """Whether the program takes the request for that."""
        return self.program.greeting.has_threads

    def end_samples(self) -> None:
        """Raise FarmError if a sample has met an obstacle to any verdict, which it hides."""
        if self.program.mistake is not None:
            raise self.program.mistake


def code_of(record: Mapping[str, Any]) -> Code:
    """Return the code that the settings of a subject describe, in Python or in a program."""
    program = settings.in_record(record)
    if program is None:
        return Code(record)
    return ProgramCode(record, program)


def _is_compiled(program: ProgramSettings) -> bool:
    file = pathlib.Path(program.project, program.file)
    return file.is_relative_to(program.project) and elf.is_elf(file)


def _interface(
    program: ProgramSettings, interfaces: Sequence[Interface], listed: frozenset[str]
) -> Interface:
    """Return the interface to test. Raise ProgramError unless exactly one is meant, and listed."""
    wanted = [interface for interface in interfaces if program.operation in ("", interface.name)]
    offered = [
        interface
        for interface in wanted
        if any(operation.name in listed for operation in interface.operations)
    ]
    if not offered:
        needed = " or ".join(each.operations[0].name for each in wanted)
        raise ProgramError(
            f"{program.subject} lists {', '.join(sorted(listed)) or 'no operation'}, but this "
            f"target needs {needed}: see {languages.PAGE}"
        )
    first, *others = offered
    if others:
        raise ProgramError(
            f"{program.subject} offers {' and '.join(each.name for each in offered)}: give each "
            f'one an entry with a key such as operation = "{first.name}"'
        )
    known = [operation.name for operation in first.operations]
    for name in sorted(listed):
        if name.startswith(f"{first.name}.") and name not in known:
            raise ProgramError(
                f"{program.subject} lists the unknown operation {name}: use {', '.join(known)}"
            )
    if missing := first.missing(listed):
        raise ProgramError(f"{program.subject} does not list {' or '.join(missing)}: add that")
    return first
