"""Calls the user's program, and restarts it after a crash."""

from __future__ import annotations

import collections
import contextlib
import itertools
import os
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.platform import procfs
from fuzzfarm.targets.toolkit import caveats
from fuzzfarm.targets.toolkit.oracles import Overrun
from fuzzfarm.targets.toolkit.program import (
    bubbles,
    errors,
    known_stacks,
    languages,
    outcomes,
    together,
    wire,
)
from fuzzfarm.targets.toolkit.program.connection import Connection
from fuzzfarm.targets.toolkit.program.known_stacks import KnownStacks
from fuzzfarm.targets.toolkit.program.operations import CLOSE, NEW, Operation
from fuzzfarm.targets.toolkit.program.outcomes import (
    Cause,
    Exchange,
    InputError,
    ProgramCrash,
    ProgramError,
)
from fuzzfarm.targets.toolkit.program.settings import ProgramSettings
from fuzzfarm.targets.toolkit.program.wire import ErrorReport, Reply, Request, Status
from fuzzfarm.targets.toolkit.world import surroundings

NIL_MARK: Final = b" nil:"
_EMPTY: Final = {b"nil:bytes": b"x", b"nil:list": b"[ ]", b"nil:map": b"{ }"}
_SPARE_OBJECT: Final = 0xFFFF
EARLY_S: Final = 0.2
EARLY_FACTOR: Final = 10
"""A repeat of a stopped call gets `EARLY_S`, or this many times the time of the slowest call."""
SAMPLES_S: Final = (0.04, 0.06, 0.08, 0.1)
"""The times at which further runs of a hang are stopped, to find the function that never ends."""
MOST_RETRIES: Final = 4
"""The number of runs that may follow a stopped call whose stack does not show where it was."""
WEIGHING_INTERVAL: Final = 256
"""The number of calls between two looks at the memory that earlier calls have left in use."""
LEAKED_SHARE: Final = 0.25
"""The share of the memory limit which that memory may reach before the program is restarted."""
MOST_HANDLES: Final = 200
MOST_OBJECTS: Final = 4096
"""The threads and files, and the objects so far, beyond which a burst restarts the program."""


class Program:
    """The user's program. It starts at the first call, and each fork gets one of its own."""

    def __init__(self, settings: ProgramSettings) -> None:
        self.settings = settings
        self.starts = 0
        """The number of starts so far. An object does not outlive the run that has made it."""
        self.mistake: FarmError | None = None
        """The first reason why no verdict is possible. The program then gets no further call."""
        self.rules = errors.ErrorRules(glue_files=settings.glue_files)
        self.operations: dict[str, Operation] = {}
        """The declarations of the operations that targets have asked for."""
        self._ahead = collections.deque[tuple[bytes, bytes]]()
        """The lines that were sent before their calls, each with its reply."""
        self._nulls: dict[str, frozenset[bytes]] = {}
        self._connection: Connection | None = None
        self._greeting: wire.Greeting | None = None
        self._hangs: list[Sequence[str]] = []
        self._answered: set[str] = set()
        """The operations that have had a well-formed reply."""
        self._stacks = KnownStacks()
        self._slowest_s = 0.0
        self._own_limit_s: float | None = None
        self._has_overrun = False
        self._unweighed = 0
        self._objects = 0
        """The number of objects that bursts have made in this run."""
        self._latest_ms = 0
        self._latest_line = b""
        """The last reply as it has arrived."""
        self._simulation: object = None

    @property
    def greeting(self) -> wire.Greeting:
        """The program's language and operations. Raise FarmError if it does not start."""
        if self._greeting is None:
            self._greeting = self._running().greeting
        return self._greeting

    @property
    def process_id(self) -> int:
        """The process that answers. Raise FarmError if it does not start."""
        return self._running().pid

    def close(self) -> None:
        """End the program and its guardian."""
        connection = self._connection
        self._connection = None
        if connection is not None and connection.owner == os.getpid():
            connection.close()

    def finish(self) -> None:
        """Let the program end by itself, if it runs."""
        if self._connection is not None:
            self._connection.finish()

    def is_running(self, start: int) -> bool:
        """Return whether the run with this value of `starts` is still going on."""
        connection = self._connection
        if connection is None or connection.owner != os.getpid():
            return False
        return start == self.starts and connection.pid != 0

    def prepare(self, time_ms: int, *, has_objects: bool) -> None:
        """Start the program, or start it again if it is unfit for a new object or function call."""
        connection = self._running()
        simulation = surroundings.current()
        is_new_case = simulation is not self._simulation
        self._simulation = simulation
        has_jumped = is_new_case and self._latest_ms not in (0, time_ms)
        if connection.greeting.is_forward_only and has_jumped:
            # Even a jump ahead would run the timers of earlier test cases, perhaps for years.
            connection.stop()
        elif self._unweighed >= WEIGHING_INTERVAL and not has_objects:
            # A leak, often in the glue, would otherwise be blamed on some innocent call.
            self._unweighed = 0
            limit_bytes = self.settings.memory_mib << 20
            if procfs.resident_bytes(connection.pid) > LEAKED_SHARE * limit_bytes:
                connection.stop()
        self._running()

    def send_ahead(self, requests: Sequence[Request]) -> None:
        """Send the next calls in one line. After one without a result, only the last is made."""
        connection = self._running()
        lines = [request.line() for request in requests]
        batch = wire.SEPARATOR.join(line[:-1] for line in lines) + b"\n"
        try:
            replies = connection.exchange(batch, self._limit_s()).split(wire.SEPARATOR)
        except BaseException as error:
            connection.stop()
            # The calls are then made one by one, which shows the one that is to blame.
            if not isinstance(error, ProgramCrash | wire.MalformedError):
                raise
            return
        made = [*lines[: len(replies) - 1], lines[-1]]
        self._ahead = collections.deque(zip(made, replies, strict=False))
        if connection.used_s:
            self._unweighed = WEIGHING_INTERVAL

    def call(self, request: Request, earlier: list[Exchange] | None = None) -> object:
        """Return the result of a call, and append the call to the `earlier` ones of its object.

        Raise InputError, ProgramCrash or ProgramError.
        """
        try:
            line = request.line()
        except UnicodeEncodeError:
            raise errors.rejection_class("")("the text is no valid Unicode") from None
        history = [] if earlier is None else earlier
        self._unweighed += 1
        self._latest_ms = request.time_ms
        try:
            reply = self._exchange(request, line, self._limit_s())
            kind = ""
            if isinstance(report := reply.value, ErrorReport):
                self._require_rejection(report)
                reply = Reply(Status.REJECT, report.message)
                kind = errors.name_of(report)
        except ProgramCrash as crash:
            crash.glue_files = self.rules.glue_files
            crash.exchanges = [*history, _recorded(Exchange(request, None))]
            self._complete(crash)
            raise
        history.append(_recorded(Exchange(request, reply, line=self._latest_line)))
        if reply.status is Status.REJECT:
            raise errors.rejection_class(kind)(reply.value)
        return reply.value

    @contextlib.contextmanager
    def limited_to(self, seconds: float) -> Iterator[None]:
        """Give each call further time, and raise Overrun for a hang, whose stack is not needed."""
        connection = self._running()
        self._own_limit_s = seconds
        connection.needs_stack_of_hang = False
        try:
            yield
        except ProgramCrash as crash:
            if crash.cause is not Cause.HANG:
                raise
            self._has_overrun = True
            raise Overrun from None
        finally:
            self._own_limit_s = None
            connection.needs_stack_of_hang = True

    def require_threads(self) -> None:
        """Raise ProgramError unless the program can make calls from several threads."""
        if self.greeting.has_threads:
            return
        advice = f"implement the request `{wire.TOGETHER}`, as in {languages.PAGE}"
        if self.settings.glue and self.greeting.language == languages.Rust.name:
            advice = (
                f"let each method in {self.settings.glue} take `&self` instead of `&mut self`, "
                "and make its type `Sync`"
            )
        raise ProgramError(f"{self.settings.subject} cannot be called from threads: {advice}")

    def prepare_for_burst(self, time_ms: int, objects: int) -> None:
        """Make the program fit for many new objects, while no other object is in use."""
        connection = self._running()
        self._stacks.switch_off()  # the crash of a race cannot be repeated for its stack
        # Closing an object may leave its threads, files, goroutines and timers behind.
        handles = len(procfs.threads(connection.pid)) + len(procfs.open_files([connection.pid]))
        if connection.is_brief or handles > MOST_HANDLES or self._objects > MOST_OBJECTS:
            connection.stop()
        self._simulation = object()  # time jumps as it does for a new test case
        self._unweighed = WEIGHING_INTERVAL
        self.prepare(time_ms, has_objects=False)
        self._objects += objects

    def call_together(self, rounds: Sequence[together.Round]) -> together.Answers:
        """Make rounds of calls, each from its threads at once. `reply_to` reads an answer.

        Raise ProgramCrash, whose `exchanges` are left to the caller, or ProgramError.
        """
        self.require_threads()
        connection = self._running()
        whole = Request(wire.TOGETHER, rounds[0][0][0].time_ms, ())
        self._latest_ms = whole.time_ms
        try:
            with self._stopping_at_errors(whole):
                limit_s = self.settings.call_seconds + (self._own_limit_s or 0)
                line = connection.exchange(together.line_of(rounds), limit_s)
                if line.startswith(Status.FAIL.value):  # no caller has got this error
                    raise _crash_of(wire.reply_in(line).value)
                answers = together.reply_in(line, rounds)
        except ProgramCrash as crash:
            crash.glue_files = self.rules.glue_files
            raise
        self._answered.add(wire.TOGETHER)
        self._latest_ms += answers.late_ms
        return answers

    def reply_to(self, request: Request, answer: together.Answer) -> Reply:
        """Return the reply to one of those calls. Raise ProgramCrash for an accidental error."""
        with self._stopping_at_errors(request):
            nulls = self._nulls.get(request.operation, frozenset())
            reply = wire.reply_in(with_resolved_nils(answer.line, request, lambda: nulls))
        self._require_answer(request, reply)
        if isinstance(reply.value, ErrorReport):
            self._require_rejection(reply.value)
            return Reply(Status.REJECT, reply.value.message)
        return reply

    def replay(self, requests: Sequence[Request]) -> list[Exchange]:
        """Send requests to a new run of the program. Raise ProgramCrash if one has no reply."""
        self._running().stop()
        done: list[Exchange] = []
        for request in requests:
            try:
                self.call(request, done)
            except InputError:
                continue
        return done

    def _require_rejection(self, report: ErrorReport) -> None:
        """Raise ProgramCrash unless an error rejects the input."""
        if not self.rules.is_rejection(report):
            raise _crash_of(report)
        if self.rules.is_allowed(report):
            caveats.add(caveats.Kind.ALLOWED_ERROR, errors.name_of(report) or outcomes.UNNAMED)

    def _limit_s(self) -> float:
        """Return the time limit of a call. Waiting for each repeat of a hang would end a search."""
        if self._own_limit_s is not None:
            slack_s = self._early_s() if self._has_overrun else self.settings.call_seconds
            return self._own_limit_s + slack_s
        if not self._hangs:
            return self.settings.call_seconds
        return self._early_s()

    def _early_s(self) -> float:
        return min(max(EARLY_S, EARLY_FACTOR * self._slowest_s), self.settings.call_seconds)

    def _complete(self, crash: ProgramCrash) -> None:
        """Give a crash the stacks that name it, and make its repeats cheaper."""
        assert self._connection is not None, "it has had the crash"
        if crash.cause is not Cause.DIED and not crash.cause.is_limit:
            return  # the call had ended, so no stack shows it
        if crash.cause is Cause.HANG and self._own_limit_s is not None:
            return
        if self._is_due_to_clock(crash):
            self.mistake = MissingError(f"{self.settings.subject} {bubbles.OBSTACLE}")
            raise self.mistake from None
        if self._connection.is_brief:
            crash.outputs = [self._full_report(crash)]
        elif crash.cause is Cause.DIED and languages.named(self.greeting.language).has_slow_stacks:
            self._stacks.count()
        if crash.cause is Cause.MEMORY:
            self._connection.filling_s = self._early_s()
        if crash.cause is not Cause.DIED:
            self._replace_inconclusive_stack(crash)
        if crash.cause is Cause.HANG and self._hangs:
            crash.earlier_hangs = self._hangs
        elif crash.cause is Cause.HANG:
            # One stack alone may end in any function that the endless loop calls.
            repeats = (self._repeated(crash, limit_s) for limit_s in SAMPLES_S)
            stacks = (again.outputs[0] for again in repeats if again is not None)
            crash.outputs += itertools.filterfalse(known_stacks.is_inconclusive, stacks)
            self._hangs.append(crash.outputs)

    def _is_due_to_clock(self, crash: ProgramCrash) -> bool:
        assert self._connection is not None, "it has had the crash"
        if bubbles.is_certain(crash):
            return True
        is_known = crash.cause is Cause.HANG and bool(self._hangs)
        if is_known or not (self.settings.glue and bubbles.is_possible(crash)):
            return False
        self._connection.variables = bubbles.REAL_CLOCK
        try:
            return self._crash_of_repeat(crash, self.settings.call_seconds) is None
        finally:
            self._connection.variables = {}

    def _replace_inconclusive_stack(self, crash: ProgramCrash) -> None:
        for _ in range(MOST_RETRIES):
            if not known_stacks.is_inconclusive(crash.outputs[0]):
                return
            if again := self._repeated(crash, self._early_s()):
                crash.outputs = again.outputs

    def _full_report(self, crash: ProgramCrash) -> str:
        (brief,) = crash.outputs
        if crash.cause is not Cause.DIED:
            self._stacks.switch_off()
        elif (known := self._stacks.full_report(crash.code, brief)) is not None:
            return known
        again = self._repeated(crash, self._limit_s())
        if again is None:  # it depends on more than its calls, so only its own run can name it
            self._stacks.switch_off()
            return brief
        self._stacks.add(crash.code, brief, again.outputs[0])
        return again.outputs[0]

    def _repeated(self, crash: ProgramCrash, limit_s: float) -> ProgramCrash | None:
        """Return the same kind of crash in a new run with full reports, if its calls cause one."""
        again = self._crash_of_repeat(crash, limit_s)
        return again if again is not None and again.cause is crash.cause else None

    def _crash_of_repeat(self, crash: ProgramCrash, limit_s: float) -> ProgramCrash | None:
        assert self._connection is not None, "it has had the crash"
        self._connection.start()
        self._ahead.clear()
        *earlier, last = (exchange.request for exchange in crash.exchanges)
        try:
            for request in earlier:
                self._exchange(request, request.line(), self.settings.call_seconds)
            self._exchange(last, last.line(), limit_s)
        except ProgramCrash as again:
            return again
        finally:
            self._connection.stop()
        return None

    def _exchange(self, request: Request, line: bytes, limit_s: float) -> Reply:
        connection = self._running()
        try:
            answer = self._answer_ahead(line) or connection.exchange(line, limit_s)
            self._latest_line = answer
            if NIL_MARK in answer:
                answer = with_resolved_nils(answer, request, lambda: self._nulls_of(request))
            reply = wire.reply_in(answer)
        except BaseException:  # entering that block for each call would cost a tenth of the call
            with self._stopping_at_errors(request):
                raise
        self._require_answer(request, reply)
        self._slowest_s = max(self._slowest_s, connection.used_s)
        if connection.used_s:  # a slow call may have left much garbage behind
            self._unweighed = WEIGHING_INTERVAL
        return reply

    @contextlib.contextmanager
    def _stopping_at_errors(self, request: Request) -> Iterator[None]:
        connection = self._connection
        assert connection is not None, "it gets the request"
        try:
            yield
        except wire.MalformedError as error:
            connection.stop()
            raise self._verdict_on_reply(request, error) from None
        except BaseException:  # a late reply would be taken for that of the next call
            connection.stop()
            raise

    def _require_answer(self, request: Request, reply: Reply) -> None:
        """Raise ProgramError if the glue cannot answer."""
        if reply.status is Status.UNFILLED:
            reason = f"fill it in, in {self.settings.glue or 'its adapter'}"
            raise self.mistaken(f"cannot answer {request.operation}: {reason}")
        if reply.status is Status.ERROR:
            reason = " ".join(str(reply.value).split())[:200]
            raise self.mistaken(f"cannot answer {request.operation}: {reason}")
        self._answered.add(request.operation)

    def _answer_ahead(self, line: bytes) -> bytes:
        """Return the reply that `send_ahead` has received for a line, or none."""
        while self._ahead:
            sent, answer = self._ahead.popleft()
            if sent == line:
                return answer
        return b""

    def _nulls_of(self, request: Request) -> frozenset[bytes]:
        """Return the words with which the operation of a request answers where a null is due."""
        name = request.operation
        if name not in self._nulls and name in self.operations:
            connection = self._running()
            words: list[bytes] = []
            try:
                for probe in nil_probes(self.operations[name], request):
                    words += connection.exchange(probe.line(), self.settings.call_seconds).split()
            except ProgramCrash:  # the checks will find this crash with an input of its own
                connection.stop()
            self._nulls[name] = frozenset(words)
        return self._nulls.get(name, frozenset())

    def _verdict_on_reply(self, request: Request, error: wire.MalformedError) -> Exception:
        """Return the crash for an unreadable reply, or the mistake if the glue never worked."""
        reason = f"its reply to {request.operation} {error}"
        if isinstance(error, wire.OversizedError):
            return ProgramCrash(Cause.HUGE_REPLY, reason)
        if request.operation in self._answered:
            return ProgramCrash(Cause.MALFORMED_REPLY, reason)
        return self.mistaken(f"breaks the protocol: {reason}: see {languages.PAGE}")

    def mistaken(self, reason: str) -> FarmError:
        """Record a breach of the protocol, and return the error that ends the job."""
        self.mistake = ProgramError(f"{self.settings.subject} {reason}")
        return self.mistake

    def _running(self) -> Connection:
        if self.mistake is not None:
            raise type(self.mistake)(str(self.mistake))
        connection = self._connection
        if connection is None or connection.owner != os.getpid():
            connection = self._connection = Connection(self.settings)
        if not connection.pid:
            connection.start(is_brief=self._stacks.wants_brief_reports)
            self.starts += 1
            self._ahead.clear()
            self._latest_ms = self._unweighed = self._objects = 0
        return connection


_programs: Final[dict[ProgramSettings, Program]] = {}


def shared(settings: ProgramSettings) -> Program:
    """Return the one program for these settings. Each check and each trial adapts it anew."""
    if settings not in _programs:
        _programs[settings] = Program(settings)
    return _programs[settings]


def are_used() -> bool:
    """Return whether this process tests a program."""
    return bool(_programs)


def close_all() -> None:
    """End the programs of this process, which starts them again when it needs them."""
    for program in _programs.values():
        program.close()


def has_restarted() -> bool:
    """Return whether a run of a program has been stopped."""
    return any(it.starts and not it.is_running(1) for it in _programs.values())


def finish_all() -> None:
    """Let the programs of this process end by themselves."""
    for program in _programs.values():
        program.finish()


def _recorded(exchange: Exchange) -> Exchange:
    outcomes.record(exchange)
    return exchange


def _crash_of(report: object) -> ProgramCrash:
    assert isinstance(report, ErrorReport), "each reply `fail` has one"
    kind = errors.name_of(report) or outcomes.UNNAMED
    crash = ProgramCrash(Cause.ERROR, f"{kind}: {report.message}{report.stack}")
    crash.report = report
    return crash


# Go's nil often means a null, and often an empty value. Calls that must give a null show which.
def nil_probes(operation: Operation, request: Request) -> list[Request]:
    """Return the calls that reveal the nulls of an operation, and disturb no object in use."""
    found: list[Request] = []
    for sample in operation.null_samples:
        probe = request._replace(arguments=(sample,))
        if operation.reads_stream:
            probe = probe._replace(number=_SPARE_OBJECT)
            creation, closing = (
                probe._replace(operation=f"{operation.owner}.{method}", arguments=())
                for method in (NEW, CLOSE)
            )
            found += (creation, probe, closing)
        else:
            found.append(probe)
    return found


def with_resolved_nils(
    reply: bytes, request: Request, nulls: Callable[[], frozenset[bytes]]
) -> bytes:
    """Return a reply without nils. `nulls` returns the words in the replies to the probes.

    >>> nulls = lambda: frozenset([b"nil:bytes"])
    >>> resolved(b"ok [ nil:bytes nil:list ]", Request("parse", 0, ()), nulls)
    b'ok [ null [ ] ]'
    """
    if request.number is None and reply == b"ok nil:list":
        return b"ok null"  # no function has an empty list as its result
    for word, empty in _EMPTY.items():
        reply = reply.replace(word, b"null" if word in nulls() else empty)
    return reply
