"""The user's function or class in a worker, with the rules that recognize its rejections."""

from __future__ import annotations

import functools
import inspect
import linecache
import pathlib
import pkgutil
import re
import signal
import traceback
import types
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, TypeVar

from fuzzfarm.targets.frontends.pyfunction import callee, preparation, rejections
from fuzzfarm.targets.frontends.pyfunction.names import Name
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support.call_labels import labelled, of_callable
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import awaiting, caveats, features
from fuzzfarm.targets.toolkit.oracles import shown
from fuzzfarm.targets.toolkit.results import RejectionError

T = TypeVar("T")
SAMPLE_CPU_S: Final = 2.0
"""The CPU time that a call on a sample may always take. It is stopped within twice that."""


class Code:
    """The callable that a `code://` subject names."""

    def __init__(self, record: Mapping[str, Any]) -> None:
        """Import the code. Raise FarmError if an allowed error is no exception class."""
        settings = FunctionSettings.of(record)
        preparation.set_up(settings.project, settings.django, settings.conftests)
        self.name = Name(settings.module, settings.qualname)
        self.modules = tuple(settings.own)
        self._declared = record["features"]
        # An exported test has a copy of this code, which `Callee` would make much longer.
        holder, _, self._attribute = str(self.name).rpartition(".")
        self.function: Any = pkgutil.resolve_name(str(self.name))
        self.owner: Any = None
        """The class whose instance the method needs, or None."""
        if "." in settings.qualname:
            owner = pkgutil.resolve_name(holder)
            self.owner = owner if callee.needs_instance(owner, self._attribute) else None
        self._rules = rejections.Rejections(self, settings.own, settings.allow, settings.only_allow)
        self._attempts: list[tuple[str, str, bool]] = []
        """Each sample call, its outcome, and whether it returned."""
        self._crash = ""
        """The first error inside the code that a wrong type of argument does not explain."""

    def features(self, kind: type[T]) -> T:
        """Return the features that the user has declared."""
        return features.declared(kind, self._declared)

    def bound(self, *for_instance: object) -> Callable[..., Any]:
        """Return the callable. A method gets a new instance, which is made from the arguments."""
        found: Callable[..., Any] = self.function
        return getattr(self.owner(*for_instance), self._attribute) if self.is_method else found

    @property
    def is_method(self) -> bool:
        """Whether the code is a method that needs an instance."""
        return self.owner is not None

    @property
    def hints(self) -> dict[str, str]:
        """The type hints as text, including those of the constructor of a method's class."""
        functions = [self.owner.__init__, self.function] if self.is_method else [self.function]
        found = (getattr(function, "__annotations__", {}) for function in functions)
        return {name: str(hint) for hints in found for name, hint in hints.items()}

    @property
    def is_asynchronous(self) -> bool:
        """Whether the code is a coroutine function or an asynchronous generator."""
        return inspect.iscoroutinefunction(self.function) or inspect.isasyncgenfunction(
            self.function
        )

    def call(self, function: Callable[..., Any], *arguments: object) -> Any:
        """Call a part of the code, and await its result.

        Raise RejectionError if it rejects the input. Any other exception is a crash, and passes.
        """
        try:
            result = labelled(callee.applied, of_callable(function))(function, arguments)
            return awaiting.made(result) if inspect.isawaitable(result) else result
        except Exception as error:  # all but rejections are raised again
            rejection = self._rules.verdict(error)
            if rejection is None and self._is_from_extension(error):
                rejection = rejections.rejection_of(error, rejections.NATIVE)
            if rejection is None:
                self._crash = self._crash or self._described(error)
                raise
            if rejection.rule == rejections.ALLOWED:
                caveats.add(caveats.Kind.ALLOWED_ERROR, rejection.exception)
            raise RejectionError(error, rejection.message) from error

    def _is_from_extension(self, error: Exception) -> bool:
        """Return whether a compiled function under test has raised a ValueError in an adapter.

        Such a function has no frame, so the line that calls it is the only evidence.
        """
        entry = rejections.innermost(error)
        frame = entry.tb_frame
        is_in_adapter = frame.f_globals.get("__name__") == self.name.module
        if self._rules.is_exclusive or type(error) is not ValueError or not is_in_adapter:
            return False
        line = linecache.getline(frame.f_code.co_filename, entry.tb_lineno)
        for dotted in re.findall(r"([\w.]+)\(", line):
            first, *attributes = dotted.split(".")
            called = frame.f_globals.get(first)
            for attribute in attributes:
                called = inspect.getattr_static(called, attribute, None)
            if inspect.isbuiltin(called) and self._is_own(called.__module__):
                return True
        return False

    def _is_own(self, module: object) -> bool:
        return f"{module}.".startswith(tuple(f"{name}." for name in self.modules))

    def _described(self, error: Exception) -> str:
        *_, (frame, line) = traceback.walk_tb(error.__traceback__)
        is_own = self._is_own(frame.f_globals.get("__name__"))
        if not is_own or isinstance(error, TypeError | AttributeError):
            return ""
        return f"{shown(error)[:120]} at {pathlib.Path(frame.f_code.co_filename).name}:{line}"

    def __call__(self, *arguments: object) -> Any:
        """Call the code itself, like `call`."""
        return self.call(self.bound(), *arguments)

    def sample(self, *arguments: object) -> Any:
        """Return the result of a sample call, or the exception that it raised."""
        return self.attempt(
            f"{self.name.qualname}({', '.join(map(repr, arguments))})",
            functools.partial(self, *arguments),
        )

    def attempt(self, description: str, action: Callable[[], T]) -> T | Exception:
        """Try one way to use the code. The message about a wrong shape shows the best attempt."""
        try:
            result = action()
        except Exception as error:  # a wrong shape can fail in any way
            cause = error.error if isinstance(error, RejectionError) else error
            self._attempts.append((description, f"raises {shown(cause)[:120]}", False))
            return error
        self._attempts.append((description, f"returns {shown(result)[:120]}", True))
        return result

    def forget_attempts(self) -> None:
        """Drop the attempts so far, because the next one comes closer to the code's shape."""
        self._attempts.clear()

    def wrong_shape(self, target: str, shapes: Sequence[str], reason: str = "") -> FarmError:
        """Return the error for code that has none of the shapes that a target accepts.

        Without a `reason`, the message shows the best attempt.
        """
        # Each worker reports this, and only equal messages are merged.
        cause = re.sub(r" at 0x[0-9a-f]+", "", reason or self._best_attempt())
        verdict = "does not fit" if reason else "has a bug or does not fit"
        return FarmError(
            f"{self.name} {verdict} the target {target}: {cause}. The target takes "
            f"{'; or '.join(shapes)}. For any other shape, `fuzz new {target}` writes an adapter"
        )

    def _best_attempt(self) -> str:
        returned = [attempt for attempt in self._attempts if attempt[2]]
        if self._crash and not returned:
            return f"a sample raises {self._crash}"
        call, outcome, _ = (returned or self._attempts)[0]
        if self._crash:
            return f"{call} {outcome}, and a sample raises {self._crash}"
        return f"{call} {outcome}"

    def missing_method(self) -> str:
        """Return the advice to name a method if the code is a class without `feed`, or else ""."""
        if not inspect.isclass(self.function) or hasattr(self.function, "feed"):
            return ""
        routines = inspect.getmembers_static(self.function, inspect.isroutine)
        methods = [name for name, _ in routines if not name.startswith("_")]
        if not methods:
            return ""
        return f"it is a class, so name one of its methods, as in {self.name}.{methods[0]}"


class _Hang(BaseException):
    """A sample call does not end. The search for a shape must not catch this."""


def sampling(adapt: Callable[[Mapping[str, Any]], T]) -> Callable[[Mapping[str, Any]], T]:
    """Return an adapter that raises FarmError if the user's code hangs on a sample."""

    @functools.wraps(adapt)
    def limited(settings: Mapping[str, Any]) -> T:
        calls: list[types.FrameType | None] = [None]

        def tick(_signal: int, frame: types.FrameType | None) -> None:
            frames = (found for found, _ in traceback.walk_stack(frame))
            call = next((it for it in frames if it.f_code is Code.call.__code__), None)
            if frame is not None and call is not None and call is calls[0]:
                raise _Hang(f"{pathlib.Path(frame.f_code.co_filename).name}:{frame.f_lineno}")
            calls[0] = call

        handler = signal.signal(signal.SIGVTALRM, tick)
        timer = signal.setitimer(signal.ITIMER_VIRTUAL, SAMPLE_CPU_S, SAMPLE_CPU_S)
        try:
            return adapt(settings)
        except _Hang as hang:
            raise FarmError(
                f"{settings['module']}:{settings['qualname']} hangs on a small sample, at {hang}: "
                "fix that, or write an adapter if it expects another kind of input"
            ) from None
        finally:
            signal.setitimer(signal.ITIMER_VIRTUAL, *timer)
            signal.signal(signal.SIGVTALRM, handler or signal.SIG_DFL)

    return limited
