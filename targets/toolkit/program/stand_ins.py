"""The Python functions and classes that pass the calls of a target's checks on to a program."""

from __future__ import annotations

import functools
import inspect
import itertools
import weakref
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, ClassVar, Final, NamedTuple

from fuzzfarm.targets.toolkit.program import outcomes, together
from fuzzfarm.targets.toolkit.program.calling import Program
from fuzzfarm.targets.toolkit.program.operations import (
    CLOSE,
    CONSTRUCTORS,
    NEW,
    OPEN,
    TYPES,
    Interface,
    Operation,
)
from fuzzfarm.targets.toolkit.program.outcomes import Exchange, ProgramCrash
from fuzzfarm.targets.toolkit.program.wire import Reply, Request
from fuzzfarm.targets.toolkit.world import surroundings
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

PARSERS_TIME_MS: Final = 1_700_000_000_000
"""The time of the requests of a target that has no virtual clock."""


class TimedReply(NamedTuple):
    """The reply to one of several concurrent calls, which all count their events on one counter."""

    began: int
    ended: int
    reply: Reply


class Remote:
    """The operations of one interface in one program."""

    def __init__(self, program: Program, interface: Interface) -> None:
        self.program = program
        self.interface = interface
        self.operations = {operation.method: operation for operation in interface.operations}
        program.operations |= {operation.name: operation for operation in interface.operations}
        self.objects = weakref.WeakValueDictionary[int, RemoteObject]()
        """The open objects by their numbers."""

    @classmethod
    def of(cls, program: Program, interface: Interface) -> Remote:
        """Return the one instance for an interface, so that no two objects share a number."""
        key = (program, interface.name)
        if key not in _remotes:
            _remotes[key] = cls(program, interface)
        return _remotes[key]

    def lists(self, method: str) -> bool:
        """Return whether the program offers an operation."""
        return self.operations[method].name in self.program.greeting.operations

    def __call__(self, *arguments: object) -> Any:
        """Call the function."""
        (operation,) = self.interface.operations
        request = Request(operation.name, _now_ms(), operation.checked(arguments))
        self.program.prepare(request.time_ms, has_objects=False)
        return self.program.call(request)

    def request(self, method: str, *arguments: object, number: int = 0) -> Request:
        """Return the request that calls a method of an object now."""
        operation = self.operations[method]
        return Request(operation.name, _now_ms(), operation.checked(arguments), number)

    def prepare_for_object(self) -> int:
        """Make the program fit for a new object, and return the number for that."""
        is_alive = (self.program.is_running(other._start) for other in self.objects.values())
        self.program.prepare(_now_ms(), has_objects=any(is_alive))
        # Numbers are used again, so that a program needs no message about an abandoned object.
        return next(number for number in itertools.count() if number not in self.objects)

    def expect_stream(self, chunks: Sequence[bytes]) -> None:
        """Send the whole life of the next object at once, if it reads a stream."""
        feed = next((each for each in self.interface.operations if each.reads_stream), None)
        if feed is None or not self.program.greeting.takes_batches:
            return
        time_ms, number = _now_ms(), self.prepare_for_object()
        calls: list[tuple[str, tuple[bytes, ...]]] = [(self.operations[NEW].name, ())]
        calls += ((feed.name, (chunk,)) for chunk in chunks)
        calls.append((self.operations[CLOSE].name, ()))
        self.program.send_ahead([Request(name, time_ms, given, number) for name, given in calls])

    @functools.cached_property
    def stand_in(self) -> Callable[..., object]:
        """The function, or the class with only the methods that the program offers."""
        declared = self.interface.stand_in or _function_for(self.interface.operations[0])
        if isinstance(declared, type) and issubclass(declared, RemoteObject):
            return type(self.interface.name.title(), (RemoteObject,), declared._members(self))
        passing: Callable[..., object] = declared

        @functools.wraps(declared)
        def function(*arguments: object, **keywords: object) -> object:
            return passing(self, *arguments, **keywords)

        _, *parameters = inspect.signature(declared).parameters.values()
        vars(function)["__signature__"] = inspect.Signature(parameters)
        return function


_remotes: Final[dict[tuple[Program, str], Remote]] = {}


class RemoteObject:
    """An object in a program. A subclass defines the methods that do more than pass a call on."""

    _remote: ClassVar[Remote]
    _start: int
    """The run of the program that has this object."""

    @classmethod
    def _members(cls, remote: Remote) -> dict[str, object]:
        """Return the attributes of the class for one program."""
        unlisted = {method for method in remote.operations if not remote.lists(method)}
        own = {
            method: _passing_on(operation)
            for method, operation in remote.operations.items()
            if method not in (*CONSTRUCTORS, CLOSE)
        }
        own |= {name: member for name, member in vars(cls).items() if inspect.isfunction(member)}
        unlisted.discard(CLOSE)  # it also frees the object's number
        found: dict[str, object] = {name: own[name] for name in own.keys() - unlisted}
        if OPEN in found:  # its parameter `folder` makes the target pass one
            found["__init__"] = found.pop(OPEN)
        return found | {"_remote": remote}

    def _create(self, constructor: str, *arguments: object) -> None:
        assert constructor in CONSTRUCTORS, "the adapter stores only the results of those"
        remote = self._remote
        self._number = remote.prepare_for_object()
        self._start = remote.program.starts
        self._exchanges: list[Exchange] = []
        self._crash: ProgramCrash | None = None
        self._call(constructor, *arguments)
        remote.objects[self._number] = self

    def _call(self, method: str, *arguments: object) -> Any:
        request = self._remote.request(method, *arguments, number=self._number)
        self._require_program()
        try:
            return self._remote.program.call(request, self._exchanges)
        except ProgramCrash as crash:
            self._share(crash)
            raise

    def _together(self, lists: Sequence[Sequence[Sequence[Any]]]) -> list[list[TimedReply]]:
        """Make each list of calls, such as `[("get", "a")]`, from a thread of its own, once.

        A rejection is a reply. Raise ProgramCrash, or ProgramError if the program has no threads.
        To look for a race, which takes many rounds, use `kit.races.bursts`.
        """
        remote = self._remote
        threads = [[remote.request(*call, number=self._number) for call in each] for each in lists]
        self._require_program()
        made: list[Exchange] = []
        replies: list[list[TimedReply]] = [[] for _ in threads]
        try:
            (part,) = remote.program.call_together([threads]).rounds
            for index, answers in enumerate(together.answers_in(part)):
                for request, answer in zip(threads[index], answers, strict=True):
                    reply = remote.program.reply_to(request, answer)
                    made.append(Exchange(request, reply, index + 1))
                    replies[index].append(TimedReply(answer.began, answer.ended, reply))
        except ProgramCrash as crash:
            crash.exchanges = [*self._exchanges, *together.unanswered(threads)]
            self._share(crash)
            raise
        self._exchanges += made
        outcomes.record(*made)
        return replies

    def _require_program(self) -> None:
        if not self._remote.program.is_running(self._start):
            raise self._crash or Undecided("calls on an object whose program has been restarted")

    def _share(self, crash: ProgramCrash) -> None:
        for other in self._remote.objects.values():
            other._crash = other._crash or crash

    def _close(self) -> None:
        remote = self._remote
        if remote.objects.get(self._number) is not self:
            return
        del remote.objects[self._number]
        if remote.lists(CLOSE) and remote.program.is_running(self._start):
            self._call(CLOSE)


def _function_for(operation: Operation) -> Callable[..., object]:
    """Return a stand-in with the name, the parameters and the type hints of an operation."""
    kind = inspect.Parameter.POSITIONAL_OR_KEYWORD
    hints = {name: TYPES[each].__name__ for name, each in operation.parameters.items()}
    parameters = [inspect.Parameter(name, kind, annotation=hint) for name, hint in hints.items()]
    signature = inspect.Signature([inspect.Parameter("_remote", kind), *parameters])

    def function(*arguments: Any, **keywords: object) -> object:
        remote, *values = _in_order(signature, arguments, keywords)
        return remote(*values)

    function.__name__ = function.__qualname__ = operation.name
    function.__annotations__ = hints
    vars(function)["__signature__"] = signature
    return function


def _passing_on(operation: Operation) -> Callable[..., object]:
    """Return a method with the parameters of an operation, which the samples read."""
    kind = inspect.Parameter.POSITIONAL_OR_KEYWORD
    name, names = operation.method, ("self", *operation.parameters)
    signature = inspect.Signature([inspect.Parameter(each, kind) for each in names])

    def method(*arguments: object, **keywords: object) -> object:
        instance, *values = _in_order(signature, arguments, keywords)
        return instance._call(name, *values)

    method.__name__ = method.__qualname__ = name
    vars(method)["__signature__"] = signature
    return method


def _in_order(
    signature: inspect.Signature, arguments: Sequence[Any], keywords: Mapping[str, object]
) -> Iterable[Any]:
    """Return the arguments by their positions. Raise TypeError if they do not fit."""
    if keywords or len(arguments) != len(signature.parameters):
        return signature.bind(*arguments, **keywords).arguments.values()
    return arguments


def milliseconds(seconds: float) -> int:
    """Return a time or a duration as it is sent. Raise TypeError if it is no number."""
    return round(1000.0 * seconds)


def _now_ms() -> int:
    simulation = surroundings.current()
    if simulation is None:
        return PARSERS_TIME_MS
    return milliseconds(simulation.clock.time())
