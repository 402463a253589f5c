"""Keeps the exceptions that the user's nodes survive, and selects the cause of a broken rule.

A correct node may reject a stale message, and only the node knows which messages are stale. A
rejection therefore fails no history by itself. It becomes the finding once a rule is broken.
"""

from __future__ import annotations

import asyncio
import dataclasses
import enum
import pathlib
import traceback
import weakref
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction import rejections
from fuzzfarm.targets.gossip.interface import STRANGER, Envelope, content_of
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.story_scripts import raising_line
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.oracles import Violation, shown
from fuzzfarm.targets.toolkit.outcomes import of_exception
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.toolkit.source_lines import SourceLine
from fuzzfarm.targets.toolkit.world.hosts import World
from fuzzfarm.targets.toolkit.world.loop import Arrival, Life

OF_THE_NETWORK: Final = (OSError, EOFError)
"""The errors that injected failures cause in correct code. They include timeouts."""
Views = Mapping[str, set[str]]
"""The members that each running node considers alive."""


class Route(enum.Enum):
    """The places at which an exception can end up."""

    CALLER = enum.auto()
    """The caller of `receive`, in a node without I/O."""
    EVENT_LOOP = enum.auto()
    TASK = enum.auto()
    HANDLER = enum.auto()
    """An `except` clause of the node."""


@dataclasses.dataclass(slots=True, kw_only=True, eq=False)
class Incident:
    """An exception in a node, with the message that the node was handling, if that is known."""

    error: Exception
    route: Route
    line: SourceLine | None
    life: Life
    node: str
    sender: str
    message: object
    time_s: float
    is_rejection: bool
    """Whether the node has raised it on purpose, on a message."""
    is_provoked: bool
    """Whether the message came from a stranger, or may have been duplicated or delayed."""
    is_repeated: bool = False
    task: weakref.ref[asyncio.Task[Any]] | None = None
    """The task that it has ended. A strong reference would keep asyncio from reporting that."""

    @property
    def site(self) -> object:
        """A value that all exceptions of one statement share."""
        return type(self.error), self.line

    @property
    def is_uncaught(self) -> bool:
        """Whether it has reached the event loop, or has ended a task that nothing has awaited."""
        task = None if self.task is None else self.task()
        # asyncio clears this flag once anything has retrieved the task's exception.
        return self.route is Route.EVENT_LOOP or getattr(task, "_log_traceback", False)

    @property
    def is_due_to_network(self) -> bool:
        """Whether an injected failure may cause it in a correct node."""
        if self.is_rejection:
            return self.is_provoked
        return isinstance(self.error, OF_THE_NETWORK)

    @property
    def summary(self) -> str:
        """A description that does not quote the input."""
        kind = type(self.error).__name__
        if self.is_rejection:
            return f"a node rejects a peer's message with {kind}"
        if self.sender:
            return f"a node raises {kind} on a peer's message"
        return f"a node raises {kind}"

    def __str__(self) -> str:
        verb = "catches" if self.route is Route.HANDLER else "raises"
        text = f"{self.node} {verb} {of_exception(self.error)}"
        if self.line is not None:
            text += f" ({pathlib.PurePath(self.line.file).name}:{self.line.line})"
        if self.sender:
            text += f" on the message {shown(self.message)} from {self.sender}"
        return text

    def added_to(self, symptom: Violation) -> Violation:
        """Return a violation that begins with this incident, and has the symptom's crash ID."""
        symptom.symptom = f"{self.summary}, and {symptom.symptom}"
        symptom.summary = f"gossip: {symptom.symptom}"
        symptom.detail = f"{self}; then {symptom.detail}"
        symptom.args = (f"{symptom.summary}: {symptom.detail}",)
        symptom.facts = self
        return symptom


class NodeErrors:
    """The incidents of one world. Without `judges`, the event loop tolerates no exception."""

    def __init__(self, world: World, code: Code | None, *, judges: bool) -> None:
        self.judges = judges
        self.is_disturbed = False
        """Whether the network may deliver duplicated, late or damaged messages now."""
        self._world = world
        self._code = code
        self._incidents: dict[int, Incident] = {}
        """The incidents by the identities of their exceptions, oldest first."""
        self._lines: dict[object, SourceLine | None] = {}
        self._repeats: dict[object, Incident] = {}
        self._harmless: set[object] = set()
        """The sites in spite of which the cluster has converged."""
        self._agreed_s = 0.0
        if code is not None:
            world.tolerates = self._tolerates
            world.loop.on_failed_task = self._note_task

    def add(self, error: Exception, life: Life, route: Route) -> Incident:
        """Record an exception, or the further way of one that is known."""
        if (known := self._incidents.get(id(error))) is not None:
            known.route = route
            return known
        assert self._code is not None, "only the user's nodes are watched"
        now_s = self._world.loop.time()
        names = {address: name for name, address in self._world.network.names.items()}
        arrival = _handled_message(error, life, now_s)
        if arrival is None:
            sender = ""
            message = None
            has_message = any(candidate.time_s == now_s for candidate in life.arrivals)
        else:
            sender = names.get(arrival.source, arrival.source)
            message = content_of(arrival.data)
            has_message = True
        incident = self._incidents[id(error)] = Incident(
            error=error,
            route=route,
            line=self._line_of(error, self._code),
            life=life,
            node=names.get(life.address, life.address),
            sender=sender,
            message=message,
            time_s=now_s,
            is_rejection=has_message and self._code.rejection(error) is not None,
            is_provoked=self.is_disturbed or STRANGER in (sender, names.get(life.address)),
        )
        self._replace_repeat(incident)
        return incident

    def _line_of(self, error: Exception, code: Code) -> SourceLine | None:
        entries = traceback.walk_tb(error.__traceback__)
        key = tuple((frame.f_code.co_filename, line) for frame, line in entries)
        if key not in self._lines:
            self._lines[key] = raising_line(error, code.modules)
        return self._lines[key]

    def _replace_repeat(self, new: Incident) -> None:
        """Keep only the latest of like incidents, because each traceback holds much memory."""
        key = (new.life, new.sender, new.site, new.is_provoked)
        old = self._repeats.get(key)
        self._repeats[key] = new
        if old is None:
            return
        new.is_repeated = old.is_repeated = True
        is_crash = old.route is Route.EVENT_LOOP and not (old.is_rejection and self.judges)
        if not is_crash and old.route is not Route.TASK:  # those two may still be reported
            del self._incidents[id(old.error)]

    def of(self, error: BaseException) -> Incident | None:
        """Return the incident of an exception, if it has one."""
        return self._incidents.get(id(error))

    def _tolerates(self, error: Exception, life: Life | None) -> bool:
        if (known := self.of(error)) is not None:
            life = known.life  # the garbage collector reports a task from anywhere
        if life is None or isinstance(error, Violation):
            return False
        if isinstance(error, RejectionError):
            self.add(error.error, life, Route.CALLER)
            return True
        return self.add(error, life, Route.EVENT_LOOP).is_rejection and self.judges

    def _note_task(self, task: asyncio.Task[Any], error: Exception, life: Life) -> None:
        if not isinstance(error, Violation):
            self.add(error, life, Route.TASK).task = weakref.ref(task)

    def raise_unnoticed(self) -> None:
        """Raise an exception that has ended a background task, and is no rejection."""
        if not self.judges:
            return
        for incident in self._all():
            is_expected = incident.is_rejection or isinstance(incident.error, OF_THE_NETWORK)
            if incident.is_uncaught and not is_expected:
                raise incident.error

    def note_agreement(self) -> None:
        """Record that the cluster has converged in spite of all incidents so far."""
        self._harmless.update(incident.site for incident in self._all())
        self._agreed_s = self._world.loop.time()

    def remark(self) -> None:
        """Add the rejections that no injected failure explains to the summary of the run."""
        texts = {
            f"histories in which {incident.summary}, at {incident.line.module}:{incident.line.line}"
            for incident in self._all()
            if incident.is_rejection and not incident.is_provoked and incident.line is not None
        }
        for text in sorted(texts):
            remarks.remark(text)

    def _all(self) -> list[Incident]:
        """Return a copy, because the garbage collector may report a failed task at any time."""
        return [*self._incidents.values()]

    def _current(self) -> list[Incident]:
        """Return the incidents of the running members, latest first."""
        return [
            incident
            for incident in reversed(self._all())
            if not incident.life.is_dead and incident.node != STRANGER
        ]

    def _recent(self) -> list[Incident]:
        """Return the incidents since the last agreement that the network does not explain."""
        return [
            incident
            for incident in self._current()
            if incident.time_s >= self._agreed_s and not incident.is_due_to_network
        ]

    def raise_if_shutting_out(self, views: Views, within_s: float) -> None:
        """Raise an uncaught exception of the latest seconds that keeps a cluster split."""
        incident = self._shutting_out(views)
        if incident is None or not (self.judges and incident.is_uncaught):
            return
        # The first messages after a pause are old ones, which a correct node may reject.
        if incident.time_s > self._world.loop.time() - within_s / 2:
            raise incident.error

    def _shutting_out(self, views: Views) -> Incident | None:
        """Return an incident on a message from a running member that its receiver misses."""
        for incident in self._recent():
            are_running = incident.sender in views and incident.node in views
            if are_running and incident.sender not in views[incident.node]:
                return incident
        return None

    def behind(self, views: Views) -> Incident | None:
        """Return the incident that best explains a broken rule, or None if none fits it."""
        # A task that serves the node for life ends once, unlike the tasks for single messages.
        fatal = [
            incident
            for incident in self._current()
            if incident.task is not None and incident.is_uncaught and not incident.is_repeated
        ]
        unusual = [incident for incident in self._recent() if incident.site not in self._harmless]
        if stopped := set[str]().union(*views.values()) - views.keys():
            # Of all rejections, only that of a farewell explains why a member stays listed.
            unusual = [
                incident
                for incident in unusual
                if not incident.is_rejection or incident.sender in stopped
            ]
        unusual.sort(key=lambda incident: incident.is_rejection)  # accidents come first
        return self._shutting_out(views) or next(iter([*unusual, *fatal]), None)


def _handled_message(error: Exception, life: Life, now_s: float) -> Arrival | None:
    """Return the message on which an exception was raised, or None if that is not clear.

    A task may take messages from a queue, so the variables of the traceback are the best evidence.
    """
    latest = life.arrivals[-1] if life.arrivals else None
    if latest is not None and isinstance(latest.data, Envelope):  # `receive` gets it at once
        return latest if latest.time_s == now_s else None
    frames = rejections.frames_of(error)
    variables = (value for frame in frames for value in frame.f_locals.values())
    held = [value for value in variables if issubclass(type(value), bytes)]
    identities = {*map(id, held)}
    for arrival in reversed(life.arrivals):
        if id(arrival.data) in identities:
            return arrival
    fresh = [arrival for arrival in life.arrivals if arrival.time_s == now_s]
    longest = max(held, key=len, default=b"")  # a stream's reader returns a copy of a part
    fresh = [arrival for arrival in fresh if longest in arrival.data] or fresh
    senders = {arrival.source for arrival in fresh}
    return fresh[-1] if len(senders) == 1 else None
