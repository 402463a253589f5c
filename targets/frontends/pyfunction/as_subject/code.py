"""The user's function or class in a worker, with the rules that recognize its rejections."""

from __future__ import annotations

import functools
import inspect
import pkgutil
from collections.abc import Callable, Mapping, Sequence
from typing import Any, TypeVar

from fuzzfarm.targets.frontends.pyfunction import callee, preparation, rejections
from fuzzfarm.targets.frontends.pyfunction.names import Name
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import awaiting, caveats, features
from fuzzfarm.targets.toolkit.oracles import shown
from fuzzfarm.targets.toolkit.results import RejectionError

T = TypeVar("T")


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
        except Exception as error:
            rejection = self._rules.verdict(error)
            if rejection is None:
                raise
            if rejection.rule == rejections.ALLOWED:
                caveats.add(caveats.Kind.ALLOWED_ERROR, rejection.exception)
            raise RejectionError(error, rejection.message) from error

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
        return FarmError(
            f"{self.name} does not fit the target {target}: {call} {outcome}. The target takes "
            f"{'; or '.join(shapes)}. For any other shape, `fuzz new {target}` writes an adapter"
        )
