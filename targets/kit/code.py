"""The user's function or class in a worker, with the rules that recognize its rejections."""

from __future__ import annotations

import builtins
import contextlib
import dis
import inspect
import os
import pkgutil
import sys
import tracemalloc
from collections.abc import Callable, Mapping, Sequence
from types import BuiltinFunctionType, ModuleType, TracebackType
from typing import Any, Protocol, TypeVar

from fuzzfarm.targets.frontends.pyfunction import callee, preparation, rejections
from fuzzfarm.targets.frontends.pyfunction.names import Name
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.kit import acceptance, binding
from fuzzfarm.targets.support import signatures
from fuzzfarm.targets.support.call_labels import labelled, of_callable
from fuzzfarm.targets.toolkit import awaiting, calls, caveats, features
from fuzzfarm.targets.toolkit.calls import Call, Ending
from fuzzfarm.targets.toolkit.contracts import Contract, method_names
from fuzzfarm.targets.toolkit.remarks import Rejection
from fuzzfarm.targets.toolkit.results import RejectionError

T = TypeVar("T")


class VirtualTime(Protocol):
    """The simulated surroundings in which a call runs."""

    @property
    def elapsed_s(self) -> float:
        """The virtual seconds since the test case began."""

    def run(self, function: Callable[..., Any], *arguments: object) -> Any:
        """Call a function, and return its result."""


class Code:
    """The callable that a `code://` subject names."""

    def __init__(self, record: Mapping[str, Any]) -> None:
        """Import the code. Raise FarmError if an allowed error is no exception class."""
        settings = FunctionSettings.of(record)
        preparation.set_up(settings.project, settings.django, settings.conftests)
        self.name = Name(settings.module, settings.qualname)
        self.modules = tuple(settings.own)
        self.contract = Contract.of(record)
        self.methods = method_names(record)
        """The method that the settings name for an operation. An empty name leaves it out."""
        # `names.resolve` would hide the error of a failed import, which may be a crash.
        holder, _, self._attribute = str(self.name).rpartition(".")
        self.function: Any = pkgutil.resolve_name(str(self.name))
        self.owner: Any = None
        """The class whose instance the method needs, or None."""
        if "." in settings.qualname:
            owner = pkgutil.resolve_name(holder)
            self.owner = owner if callee.needs_instance(owner, self._attribute) else None
        self.allow = tuple(settings.allow)
        self.only_allow = tuple(settings.only_allow)
        self._rules = rejections.Rejections(self, settings.own, settings.allow, settings.only_allow)

    def features(self, kind: type[T]) -> T:
        """Return the features that the user has declared."""
        return features.declared(kind, self.contract.features)

    def bound(self, *for_instance: object) -> Callable[..., Any]:
        """Return the callable. A method gets a new instance, which is made from the arguments."""
        found: Callable[..., Any] = self.function
        if self.is_method:
            found = getattr(self.call(self.owner, *for_instance, may_reject=False), self._attribute)
        return found

    @property
    def is_method(self) -> bool:
        """Whether the code is a method that needs an instance."""
        return self.owner is not None

    @property
    def hints(self) -> dict[str, str]:
        """The type hints as text, including those of the constructor of a method's class."""
        functions = [self.owner.__init__, self.function] if self.is_method else [self.function]
        found = (signatures.annotations_of(function) for function in functions)
        return {name: str(hint) for hints in found for name, hint in hints.items()}

    def hints_of_required(self, operation: str) -> list[str]:
        """Return the type hints of an operation's required parameters, if it is the code's own."""
        is_class = inspect.isclass(self.function)
        function: Any = self.function
        if is_class:
            function = getattr(self.function, operation, None)
        if getattr(function, "__name__", "") != operation:
            return []
        takes_self = is_class or self.is_method
        required = binding.match(function, (), leading=1 if takes_self else 0).unknown
        hints = signatures.annotations_of(function)
        return [str(hints.get(name, "")) for name in required]

    @property
    def is_asynchronous(self) -> bool:
        """Whether the code is a coroutine function or an asynchronous generator."""
        function = self.function
        return inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function)

    def call(
        self,
        function: Callable[..., Any],
        *arguments: object,
        time: VirtualTime | None = None,
        may_reject: bool = True,
    ) -> Any:
        """Call a part of the code, and await its result. Every call of an adapter comes here.

        Raise RejectionError if it rejects the input. Any other exception is a crash, and passes.
        """
        call = None
        is_awaited = False
        for listener in calls.listeners:
            listener(Call.of(function, arguments, None))
        # A record keeps the arguments alive, which would add to a measured peak of memory.
        if calls.recordings and not tracemalloc.is_tracing():
            time_s = None if time is None else time.elapsed_s
            call = Call.of(function, arguments, time_s)
        if time is not None:
            arguments = (function, *arguments)
            function = time.run
        try:
            result = labelled(callee.applied, of_callable(function))(function, arguments)
            if may_reject and inspect.isawaitable(result):
                is_awaited = True
                result = awaiting.made(result)
        except Exception as error:  # all but rejections are raised again
            rejection = self.rejection(error) if may_reject else None
            if call is not None:
                ending = Ending.EXCEPTION if rejection is None else Ending.REJECTION
                calls.recordings[-1].append(call.ended(ending, error, is_awaited=is_awaited))
            if rejection is None:
                raise
            # The rejection is cached for its statement, and has the message of an earlier input.
            raise RejectionError(error, rejections.brief_message(error)) from error
        if call is not None:
            calls.recordings[-1].append(call.ended(Ending.RESULT, result, is_awaited=is_awaited))
        return result

    def rejection(self, error: Exception) -> Rejection | None:
        """Return the rejection that an exception amounts to, or None if it is an accident."""
        rejection = self._rules.verdict(error)
        if rejection is None and self._is_from_extension(error):
            rejection = rejections.rejection_of(error, rejections.NATIVE)
        if rejection is not None and rejection.rule == rejections.ALLOWED:
            caveats.add(caveats.Kind.ALLOWED_ERROR, rejection.exception)
        return rejection

    def deliberate_errors(self) -> tuple[Sequence[str], Sequence[type]]:
        """Return the packages whose own errors are rejections, and the other such classes."""
        rules = self._rules
        if rules.is_exclusive:
            return (), rules.allowed
        named = (getattr(builtins, name, None) for name in sorted(rules.documented))
        classes = [*rules.allowed, *filter(rejections.is_exception, named)]
        adapter = vars(sys.modules[self.name.module])
        if any(map(self._is_compiled, (self.function, *adapter.values()))):
            classes.append(ValueError)  # compiled code has no `raise` statement to observe
        return [name for name in rules.packages if name in sys.modules], classes

    def _is_compiled(self, thing: Any) -> bool:
        """Return whether something is a compiled function or module under test."""
        # `isinstance` would read `__class__`, which runs the code of a lazy global.
        if issubclass(type(thing), ModuleType):
            return self.is_own(thing.__name__) and any(
                map(self._is_compiled_function, vars(thing).values())
            )
        return self._is_compiled_function(thing)

    def _is_compiled_function(self, thing: object) -> bool:
        return issubclass(type(thing), BuiltinFunctionType) and self.is_own(thing.__module__)

    def _is_from_extension(self, error: Exception) -> bool:
        """Return whether a compiled function under test has raised a ValueError in an adapter."""
        entry = rejections.innermost(error)
        is_in_adapter = entry.tb_frame.f_globals.get("__name__") == self.name.module
        if self._rules.is_exclusive or type(error) is not ValueError or not is_in_adapter:
            return False
        return self._is_compiled_function(_called_at(entry))

    def advice_on_shapes(self, target: str, shapes: Sequence[str]) -> tuple[str, str]:
        """Return the words for the shapes that the code lacks, and the user's next step."""
        expected = f"a signature in docs/reference/targets/{target}.md"
        if shapes:  # a user's kit has no page
            expected = " or ".join(shapes)
        if self.name.module.endswith(f"{target}_adapter"):  # `fuzz new` would not overwrite it
            return expected, "correct this adapter, as in docs/guides/write-an-adapter.md"
        return expected, f"write an adapter with `{self.adapter_command(target)}`"

    def adapter_command(self, target: str) -> str:
        """Return the command that writes the outline of an adapter for the code."""
        return f"fuzz new {target} --for {self.name}"

    def limited_to(self, seconds: float) -> contextlib.AbstractContextManager[None]:
        """Return the context of a call that has a time limit. In Python, an overrun is a hang."""
        del seconds
        return contextlib.nullcontext()

    def expect_stream(self, chunks: Sequence[bytes]) -> None:
        """Announce that a new object is about to get these chunks. Python code needs no notice."""

    def release(self, parser: object) -> None:
        """Free an object that has no life cycle. In Python, that happens by itself."""

    @property
    def process_id(self) -> int:
        """The process in which the code runs."""
        return os.getpid()

    @property
    def has_threads(self) -> bool:
        """Whether several threads can call the code. A program's glue may not allow that."""
        return True

    def end_samples(self) -> None:
        """Raise FarmError if the samples have shown that the code cannot be called at all."""

    def is_own(self, module: object) -> bool:
        """Return whether the module with this name is under test."""
        return f"{module}.".startswith(tuple(f"{name}." for name in self.modules))

    def __call__(self, *arguments: object) -> Any:
        """Call the code itself, like `call`."""
        return self.call(self.bound(), *arguments)

    def note_rejection(self, argument: object, rejection: object = acceptance.NO_RESULT) -> None:
        """Record that the code has rejected an input. Raise Violation if it must accept that."""
        acceptance.note_rejection(self.contract, argument, str(rejection))

    def missing_method(self) -> str:
        """Return the advice to name a method if the code is a class without `feed`, or else ""."""
        if not inspect.isclass(self.function) or hasattr(self.function, "feed"):
            return ""
        routines = inspect.getmembers_static(self.function, inspect.isroutine)
        methods = [name for name, _ in routines if not name.startswith("_")]
        if not methods:
            return ""
        return f"it is a class, so name one of its methods, as in {self.name}.{methods[0]}"


def _called_at(entry: TracebackType) -> object:
    """Return the function that the failed instruction has called, if it has a dotted name.

    A compiled function has no frame. Its name is loaded by the instructions whose source begins
    where that of the call does.
    """
    frame = entry.tb_frame
    instructions = [*dis.get_instructions(frame.f_code)]
    *earlier, failed = (each for each in instructions if each.offset <= entry.tb_lasti)
    if "CALL" not in failed.opname:
        return None
    called: object = None
    for instruction in earlier:
        if _start_of(instruction) != _start_of(failed):
            continue
        if instruction.opname in ("LOAD_ATTR", "LOAD_METHOD"):
            called = inspect.getattr_static(called, instruction.argval, None)
        elif instruction.opname.startswith("LOAD_") and isinstance(instruction.argval, str):
            called = {**frame.f_globals, **frame.f_locals}.get(instruction.argval)
    return called


def _start_of(instruction: dis.Instruction) -> tuple[int | None, int | None]:
    positions = instruction.positions or dis.Positions()
    return positions.lineno, positions.col_offset
