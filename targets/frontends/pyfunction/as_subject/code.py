"""The user's function or class in a worker, with the rules that recognize its rejections."""

from __future__ import annotations

import functools
import inspect
import pathlib
import pkgutil
import signal
import traceback
import types
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, TypeVar

from fuzzfarm.targets.frontends.pyfunction import callee, preparation, rejections
from fuzzfarm.targets.frontends.pyfunction.names import Name
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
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
            result = callee.applied(function, arguments)
            return awaiting.made(result) if inspect.isawaitable(result) else result
        except Exception as error:  # all but rejections are raised again
            rejection = self._rules.verdict(error)
            if rejection is None:
                self._crash = self._crash or self._described(error)
                raise
            if rejection.rule == rejections.ALLOWED:
                caveats.add(caveats.Kind.ALLOWED_ERROR, rejection.exception)
            raise RejectionError(error, rejection.message) from error

    def _described(self, error: Exception) -> str:
        *_, (frame, line) = traceback.walk_tb(error.__traceback__)
        module = f"{frame.f_globals.get('__name__')}."
        is_own = module.startswith(tuple(f"{name}." for name in self.modules))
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

    def wrong_shape(self, target: str, shapes: Sequence[str]) -> FarmError:
        """Return the error for code that has none of the shapes that a target accepts."""
        returned = [attempt for attempt in self._attempts if attempt[2]]
        call, outcome, _ = (returned or self._attempts)[0]
        crash = f", and a sample raises {self._crash}" if self._crash and returned else ""
        if self._crash and not returned:
            call, outcome = "a sample", f"raises {self._crash}"
        return FarmError(
            f"{self.name} has a bug or does not fit the target {target}: {call} {outcome}{crash}. "
            "The target takes "
            f"{'; or '.join(shapes)}. For any other shape, `fuzz new {target}` writes an adapter"
        )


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
