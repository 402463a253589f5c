"""Opens, reopens and closes the user's store or scheduler, in a scratch folder if it wants one."""

from __future__ import annotations

import contextlib
import dataclasses
import enum
import functools
import inspect
import os
import pathlib
import shutil
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.targets.kit import binding
from fuzzfarm.targets.kit.binding import Role
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.sampling import MisfitError, Sampler
from fuzzfarm.targets.kit.timeline import Timeline

OPERATIONS: Final = ("open", "close")
"""The keys of the setting `methods` that concern the life cycle."""
FILE_NAME: Final = "data"
_FOLDER: Final = Role("folder", r"(\w+_|db|data|cache)?(folder|directory|dir|dirname)")
_PATH: Final = Role(
    "path",
    r"(\w+_|db|data|cache)?(path|file|filename|file_name|filepath)|fname|location|root|database|db",
)
_OPENING: Final = ("__aenter__", "open", "connect", "start", "init", "initialize")
_CLOSING: Final = ("aclose", "close", "shutdown", "stop", "disconnect", "__aexit__", "__exit__")
_EXITS: Final = ("__aexit__", "__exit__")
"""The closing methods that take the three arguments of an exception."""


class Location(enum.Enum):
    """The kind of path that a subject takes for its data."""

    NONE = enum.auto()
    FOLDER = enum.auto()
    FILE = enum.auto()


@dataclasses.dataclass(frozen=True, slots=True)
class LifeCycle:
    """The way in which the instances of one subject are opened and closed."""

    code: Code
    location: Location = Location.NONE
    parameter: inspect.Parameter | None = None
    """The parameter of the code that takes the path."""
    takes_path_object: bool = False
    opening: str = ""
    closing: str = ""
    """The names of the methods, each of which is empty if there is none."""
    is_asynchronous: bool = False
    """Whether one of those methods is a coroutine function."""

    def open(
        self, make: Callable[..., object], timeline: Timeline, *, may_reject: bool = False
    ) -> Instance:
        """Return a new instance, which is closed with the timeline at the latest.

        `make` is the code with all arguments but the path.
        """
        folder = None
        if self.location is not Location.NONE:
            folder = timeline.new_folder()
        instance = Instance(self, make, timeline, folder)
        timeline.before_exit(instance.close)
        instance.start(may_reject=may_reject)
        return instance

    def with_path(self, make: Callable[..., object], folder: pathlib.Path) -> Callable[..., object]:
        """Return the call that makes an instance whose data are in a folder."""
        path = folder / FILE_NAME if self.location is Location.FILE else folder
        return self.given(make, path if self.takes_path_object else str(path))

    def given(self, make: Callable[..., object], value: object) -> functools.partial[object]:
        """Return the call that has a value in the place of the path."""
        assert self.parameter is not None, "only a subject with a location gets a folder"
        if self.parameter.kind is self.parameter.POSITIONAL_ONLY:
            return functools.partial(make, value)
        return functools.partial(make, **{self.parameter.name: value})

    def spelled_path(self, folder: str) -> str:
        """Return the expression for the path, given that for a `pathlib.Path` of its folder."""
        path = folder
        if self.location is Location.FILE:
            path = f'{folder} / "{FILE_NAME}"'
        return path if self.takes_path_object else f"str({path})"

    def spelled_arguments(self, folder: str = "tmp_path") -> list[str]:
        """Return the path as an argument in a script, given the name of a `pathlib.Path`."""
        if self.parameter is None:
            return []
        value = self.spelled_path(folder)
        if self.parameter.kind is self.parameter.POSITIONAL_ONLY:
            return [value]
        return [f"{self.parameter.name}={value}"]

    def spelled_opening(self, value: object, variable: str) -> list[str]:
        """Return the statement, if any, that opens an instance like `value` in a script."""
        return _spelled(value, variable, self.opening)

    def spelled_closing(self, value: object, variable: str) -> list[str]:
        """Return the statement, if any, that closes it."""
        return _spelled(value, variable, self.closing)


class Instance:
    """One store or scheduler of the user's. `value` is replaced when it is reopened."""

    def __init__(
        self,
        life: LifeCycle,
        make: Callable[..., object],
        timeline: Timeline,
        folder: pathlib.Path | None,
    ) -> None:
        self.life = life
        self.folder = folder
        self.value: Any = None
        self.is_open = False
        self._make = make if folder is None else life.with_path(make, folder)
        self._timeline = timeline

    def start(self, *, may_reject: bool = False) -> None:
        """Make and open the user's object."""
        self.value = self.life.code.call(self._make, time=self._timeline, may_reject=may_reject)
        if self.life.opening:
            self._call(bound(self.value, self.life.opening))
        self.is_open = True

    def close(self) -> None:
        """Close the user's object, unless it is closed."""
        was_open = self.is_open
        self.is_open = False  # if closing fails, the timeline must not try it again
        if was_open and self.life.closing:
            self._call(bound(self.value, self.life.closing))

    def reopen(self) -> None:
        """Close the object, and open a new one on its data."""
        self.close()
        self.start()

    def reopen_unclosed(self) -> None:
        """Open a new object on the files as they are now, as if the process had been killed.

        The old object still has to release its locks and threads. What it writes then is discarded.
        """
        assert self.folder is not None, "a persistent subject has a folder"
        copy = self._timeline.new_folder()
        shutil.copytree(self.folder, copy, dirs_exist_ok=True, copy_function=_copy_if_there)
        self.close()
        self.value = None  # its finalizer may write too
        shutil.rmtree(self.folder, ignore_errors=True)
        copy.rename(self.folder)
        self.start()

    def _call(self, function: Callable[..., object]) -> Any:
        return self.life.code.call(function, time=self._timeline, may_reject=False)


def _copy_if_there(source: str, target: str) -> None:
    with contextlib.suppress(FileNotFoundError):  # a thread of the subject may remove a journal
        shutil.copy2(source, target)


def bound(value: object, method: str) -> functools.partial[Any]:
    """Return the call of a method that opens or closes an object."""
    arguments = (None, None, None) if method in _EXITS else ()
    return functools.partial(getattr(value, method), *arguments)


def _spelled(value: object, variable: str, method: str) -> list[str]:
    if not method:
        return []
    arguments = "None, None, None" if method in _EXITS else ""
    call = f"{variable}.{method}({arguments})"
    if inspect.iscoroutinefunction(getattr(value, method)):
        call = f"await {call}"
    return [call]


def learn(
    sampler: Sampler, make: Callable[..., object], timeline: Timeline, *, is_persistent: bool
) -> Instance:
    """Return a first, open instance, whose `life` is the life cycle of the subject.

    Raise MisfitError if none can be made.
    """
    for candidate in locations(sampler.code, make, is_persistent=is_persistent):
        opened = sampler.attempt(functools.partial(_first_instance, candidate, make, timeline))
        if isinstance(opened, MisfitError):
            raise opened
        if not isinstance(opened, Exception):
            return opened
    if unknown := binding.match(make, [_FOLDER, _PATH]).unknown:
        raise MisfitError(
            f"it needs the argument {unknown[0]!r}, so name a function or subclass that passes one"
        )
    raise MisfitError


def _first_instance(life: LifeCycle, make: Callable[..., object], timeline: Timeline) -> Instance:
    # A deliberate error shows that the arguments do not fit, and is no crash.
    instance = life.open(make, timeline, may_reject=True)
    value = instance.value
    # An object that only has `open(key)` or `start(job)` needs no opening.
    opening = _method(life.code, value, "open", _OPENING)
    preferred: tuple[str, ...] = ()
    if opening == "__aenter__":
        preferred = ("__aexit__",)
    elif not opening and _is_plain(value, "close"):
        preferred = ("close",)  # synchronous code, such as Django's caches, may also offer `aclose`
    closing = _method(life.code, value, "close", (*preferred, *_CLOSING))
    if opening and "open" not in life.code.methods and not _may_open(value, opening, closing):
        opening = ""
    methods = [getattr(value, name) for name in (opening, closing) if name]
    instance.life = dataclasses.replace(
        life,
        opening=opening,
        closing=closing,
        is_asynchronous=any(map(inspect.iscoroutinefunction, methods)),
    )
    if opening:
        instance.is_open = False  # an object that fails to open must not be closed
        life.code.call(bound(value, opening), time=timeline, may_reject=False)
        instance.is_open = True
    return instance


def _is_plain(value: object, name: str) -> bool:
    return _needs_nothing(value, name) and not inspect.iscoroutinefunction(getattr(value, name))


def _may_open(value: object, opening: str, closing: str) -> bool:
    """Return whether to call a method that the settings do not name.

    A constructor cannot await, so asynchronous code is opened by a method. A synchronous `start`
    may be a main loop that never returns.
    """
    return bool(closing) and inspect.iscoroutinefunction(getattr(value, opening))


def _method(code: Code, value: object, operation: str, usual: tuple[str, ...]) -> str:
    """Return the name of the method for an operation, or an empty string."""
    if (declared := code.methods.get(operation)) is not None:
        if declared and not _needs_nothing(value, declared):
            raise MisfitError(
                f"methods.{operation} names {declared!r}, but {type(value).__name__} has no such "
                "method that needs no arguments"
            )
        return declared
    # `stop` may just as well be mapped to another operation.
    free = (name for name in usual if name not in code.methods.values())
    return next((name for name in free if _needs_nothing(value, name)), "")


def _needs_nothing(value: object, name: str) -> bool:
    if inspect.getattr_static(value, name, None) is None:  # `__getattr__` may invent any method
        return False
    if binding.is_only_forwarded(value, name):
        return False
    method = getattr(value, name)
    return callable(method) and (name in _EXITS or not binding.match(method, ()).unknown)


def is_awaited(code: Code) -> bool:
    """Return whether a coroutine function of a class may open or close its instances."""
    for operation, usual in (("open", _OPENING), ("close", ("close", *_CLOSING))):
        names: tuple[str, ...] = usual
        if operation in code.methods:
            names = (code.methods[operation],)
        methods = (inspect.getattr_static(code.function, name, None) for name in names)
        if inspect.iscoroutinefunction(next(filter(None, methods), None)):
            return True
    return False


def takes_path(make: Callable[..., object]) -> bool:
    """Return whether a subject has the parameter that it needs to be persistent."""
    return bool(binding.match(make, [_FOLDER, _PATH]).assigned)


def locations(
    code: Code, make: Callable[..., object], *, is_persistent: bool
) -> Iterator[LifeCycle]:
    """Yield the ways to pass a path, beginning with the likeliest."""
    found = binding.match(make, [_FOLDER, _PATH])
    folder = found.parameter("folder")
    path = found.parameter("path")
    if path is not None and not is_persistent and not _writes_by_default(path):
        path = None
    parameter = min(filter(None, (folder, path)), key=_is_optional, default=None)
    if parameter is None:
        if is_persistent:
            raise MisfitError(
                "the promise `persistent` needs a parameter such as `folder` or `path`"
            )
        yield LifeCycle(code)
        return
    kinds = [Location.FOLDER]
    if parameter is not folder:  # a name such as `path` may stand for either
        kinds = [Location.FILE, Location.FOLDER]
    hint = str(parameter.annotation)
    wants_object = "Path" in hint and "str" not in hint
    for location in kinds:
        for takes_path_object in (wants_object, not wants_object):
            yield LifeCycle(code, location, parameter, takes_path_object)
    if _is_optional(parameter) and not is_persistent:
        yield LifeCycle(code)


def _is_optional(parameter: inspect.Parameter) -> bool:
    return parameter.default is not parameter.empty


def _writes_by_default(parameter: inspect.Parameter) -> bool:
    """Return whether a subject uses a file of its own choice unless this parameter gets one."""
    default = parameter.default
    if default is parameter.empty:
        return True
    return isinstance(default, str | os.PathLike) and default not in ("", ":memory:")
