"""The checks `machine` and `deploy` on the user's runtime, which play operations on a model."""

from __future__ import annotations

import dataclasses
import hashlib
import json
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.targets.functions.own import guests, rules
from fuzzfarm.targets.functions.own.guests import Guest
from fuzzfarm.targets.functions.own.histories import FORMAT, SECRET, WORDS
from fuzzfarm.targets.functions.own.judging import FAILS, SUCCEEDS, require
from fuzzfarm.targets.functions.own.row_security import Tables
from fuzzfarm.targets.functions.secrets import pieces
from fuzzfarm.targets.functions.subjects.code import Failure, OwnRuntime
from fuzzfarm.targets.kit.operations import Log, Operation
from fuzzfarm.targets.toolkit import custom_coverage, remarks
from fuzzfarm.targets.toolkit.oracles import Overrun
from fuzzfarm.targets.toolkit.owed import Holds, Returns
from fuzzfarm.targets.wasm.checks.load import verdict
from fuzzfarm.targets.wasm.inputs.module import HEADER
from fuzzfarm.targets.wasm.subjects.runtime import AMPLE_MS, SHORT_MS

UPLOAD: Final = "upload"
"""The step that deploys any bytes. No history has it."""
_SHORT_TEXT: Final = 100
"""The length above which a runtime may reject a payload, or cut a line of its log."""


@dataclasses.dataclass(slots=True)
class _Function:
    """The model of one deployed function."""

    guest: Guest
    limit_mb: int | None = None
    trigger: tuple[str, str] | None = None
    has_secret: bool = False
    is_enabled: bool = True
    records: list[bool] | None = None
    """Whether each call has succeeded, or None once runtimes may differ in what they record."""
    logged: set[str] = dataclasses.field(default_factory=set)

    @property
    def statuses(self) -> tuple[int, ...]:
        """The HTTP statuses that a call may end with while the function is enabled."""
        return guests.statuses(self.guest, self.limit_mb)


def check(data: bytes, subject: OwnRuntime) -> None:
    """Raise Violation if an answer to the operations of a history breaks a rule."""
    play(FORMAT.decode(data), subject)


def check_deployment(data: bytes, subject: OwnRuntime) -> None:
    """Raise Violation if an invalid module is deployed. A valid one may loop, so it is not run."""
    play([Operation(UPLOAD, (data,))], subject)


def play(story: Sequence[Operation], subject: OwnRuntime) -> None:
    """Take the steps for which a new runtime has the operations."""
    log = Log()
    with subject.opened() as runtime:
        player = _Player(subject, runtime)
        for name, arguments in story:
            if name == UPLOAD or {"create": "query"}.get(name, name) in subject.operations:
                log.add(name, *arguments)
                getattr(player, name)(*arguments)


class _Player:
    """A runtime with its model, and a method for each step."""

    def __init__(self, subject: OwnRuntime, runtime: object) -> None:
        self._subject = subject
        self._runtime = runtime
        self._functions: dict[str, _Function] = {}
        self._sent: dict[str, set[str]] = {}
        """The words in the payloads for each name that has ever been deployed."""
        tables = Tables(subject, runtime)
        self.create = tables.create
        self.query = tables.query

    def _call(self, operation: str, *arguments: object) -> Any:
        return self._subject.call(self._runtime, operation, *arguments)

    def upload(self, module: bytes) -> None:
        flaw = verdict(module)
        is_accepted = not isinstance(self._call("deploy", "a", module), Failure)
        custom_coverage.reach(is_accepted, flaw if isinstance(flaw, str) else "")
        if isinstance(flaw, str) and self._subject.features.validates:
            kind = "an invalid module" if module.startswith(HEADER) else "data without the header"
            owed = dataclasses.replace(FAILS, wording=f"a rejection, because of this flaw: {flaw}")
            require(not is_accepted, rules.VALIDATES, f"{kind} is deployed", owed)
        elif isinstance(flaw, str):
            has_failed = isinstance(self._call("invoke", "a", "{}"), Failure)
            owed = dataclasses.replace(FAILS, wording=f"an error, because of this flaw: {flaw}")
            require(has_failed, rules.INVOKES, "the call of an invalid module succeeds", owed)
        if is_accepted and "module_hash" in self._subject.operations:
            self._require_hash("a", module)
        elif not is_accepted:
            self.invoke("a", WORDS[0], 1)

    def deploy(self, name: str, guest: str) -> None:
        self._register(name, _Function(Guest(guest)), "deploy")

    def deploy_with_limits(self, name: str, guest: str, limit_mb: int) -> None:
        milliseconds = SHORT_MS if guest in guests.ENDLESS else AMPLE_MS
        function = _Function(Guest(guest), limit_mb)
        self._register(name, function, "deploy_with_limits", milliseconds, limit_mb)

    def deploy_with_secret(self, name: str, key: str) -> None:
        function = _Function(Guest.LOG, has_secret=True)
        self._register(name, function, "deploy_with_secret", key, SECRET)

    def deploy_with_trigger(self, name: str, kind: int, source: str) -> None:
        if trigger := self._trigger(kind, source):
            function = _Function(Guest.EMPTY, trigger=trigger)
            self._register(name, function, "deploy_with_trigger", *trigger)

    def _trigger(self, kind: int, source: str) -> tuple[str, str] | None:
        kinds = self._subject.trigger_kinds
        return (kinds[kind % len(kinds)], source) if kinds else None

    def _register(self, name: str, new: _Function, operation: str, *more: object) -> None:
        supplier = guests.OF_USER.get(new.guest)
        if supplier is not None and supplier not in self._subject.operations:
            return
        old = self._functions.get(name)
        if old is not None and not (old.is_enabled or self._subject.has_unique_names):
            return  # the function that replaces it may be disabled too
        module = self._subject.module(new.guest)
        is_accepted = not isinstance(self._in_time(new, operation, name, module, *more), Failure)
        # One path may be allowed only one function.
        is_rival = new.trigger and any(
            new.trigger == other.trigger for other in self._functions.values()
        )
        if old is not None and self._subject.has_unique_names:
            require(not is_accepted, rules.UNIQUE_NAMES, "a name that is taken is deployed", FAILS)
        elif new.statuses == (200,) and not is_rival:
            require(is_accepted, rules.REGISTRY, "a working module is rejected", SUCCEEDS)
        elif new.guest is Guest.LOOP and not is_accepted:
            remarks.remark(f"loops not tested, because a limit of {SHORT_MS} ms was rejected")
        if is_accepted:
            if name not in self._sent:  # records may outlive their function
                new.records = []
            self._sent.setdefault(name, set())
            self._functions[name] = new

    def _in_time(self, function: _Function | None, operation: str, *arguments: object) -> Any:
        """Make a call that may run a guest. Raise Violation if that is not stopped."""
        if function is None or function.guest not in guests.ENDLESS:
            return self._call(operation, *arguments)
        result = None
        has_ended = True
        try:
            with self._subject.code.limited_to(SHORT_MS / 1000):
                result = self._call(operation, *arguments)
        except Overrun:
            has_ended = False
        owed = dataclasses.replace(FAILS, wording=f"an error soon after {SHORT_MS} ms")
        summary = "a function outlasts its time limit"
        require(has_ended, rules.LIMITS, summary, owed, function.guest)
        return result

    def invoke(self, name: str, word: str, repeats: int) -> None:
        function = self._functions.get(name)
        if function is not None and function.trigger:
            return
        text = " ".join([word] * repeats)
        result = self._in_time(function, "invoke", name, json.dumps({"text": text}))
        has_failed = isinstance(result, Failure)
        self._sent.get(name, set()).add(word)
        if function is not None and has_failed and len(text) > _SHORT_TEXT:
            function.records = None
            return
        self._require_outcome(function, has_failed=has_failed)
        if function is None or has_failed:
            return
        if function.guest is Guest.ECHO:
            _require_echo(str(result), word, repeats)
        if function.guest is Guest.LOG and word != SECRET and len(text) <= _SHORT_TEXT:
            function.logged.add(word)

    def _require_outcome(self, function: _Function | None, *, has_failed: bool) -> None:
        if function is None:
            require(has_failed, rules.REGISTRY, "a function that is not deployed runs", FAILS)
            return
        guest = function.guest
        custom_coverage.reach(guest, function.limit_mb, function.is_enabled)
        if not function.is_enabled:
            require(has_failed, rules.DISABLES, "a disabled function runs", FAILS)
        elif function.statuses == (200,):
            require(not has_failed, rules.INVOKES, "a working function fails", SUCCEEDS, guest)
        elif guest in guests.HUNGRY:
            owed = dataclasses.replace(FAILS, wording=f"an error, with {function.limit_mb} MB")
            require(has_failed, rules.LIMITS, "a function exceeds its memory limit", owed, guest)
        else:
            require(has_failed, rules.INVOKES, "a failed call counts as a success", FAILS, guest)
        if not function.is_enabled or guest is Guest.NO_HANDLER:
            function.records = None
        if function.records is not None:
            function.records.append(not has_failed)

    def status(self, name: str) -> None:
        function = self._functions.get(name)
        if function is not None and (function.trigger or not function.is_enabled):
            return
        found = self._in_time(function, "status", name)
        wanted = (404,) if function is None else function.statuses
        if (found == 200) is not (wanted == (200,)):  # this is the same bug as in `invoke`
            self._require_outcome(function, has_failed=found != 200)
        summary = f"a call has another status than {wanted[0]}"
        require(found in wanted, rules.STATUSES, summary, Returns(wanted))
        self._require_outcome(function, has_failed=found != 200)

    def remove(self, name: str) -> None:
        self._change(name, "remove")
        self._functions.pop(name, None)

    def disable(self, name: str) -> None:
        if function := self._change(name, "disable"):
            function.is_enabled = False

    def enable(self, name: str) -> None:
        if function := self._change(name, "enable"):
            function.is_enabled = True

    def _change(self, name: str, operation: str) -> _Function | None:
        """Make a call that must succeed if it changes something, and return the function."""
        function = self._functions.get(name)
        has_failed = isinstance(self._call(operation, name), Failure)
        if function and (operation == "remove" or function.is_enabled == (operation == "disable")):
            summary = f"{operation} fails for a deployed function"
            require(not has_failed, rules.REGISTRY, summary, SUCCEEDS)
        return function

    def names(self) -> None:
        enabled = sorted(name for name, function in self._functions.items() if function.is_enabled)
        allowed = [sorted(self._functions), enabled]
        found = self._call("names")
        is_right = not isinstance(found, Failure) and sorted(found or ()) in allowed
        owed = Holds(f"sorted(result) in {allowed}", wording=json.dumps(allowed[0]))
        require(is_right, rules.LISTS, "the list of functions is wrong", owed)

    def module_hash(self, name: str) -> None:
        if function := self._functions.get(name):
            self._require_hash(name, self._subject.module(function.guest))

    def _require_hash(self, name: str, module: bytes) -> None:
        digest = hashlib.sha256(module).hexdigest()
        is_right = str(self._call("module_hash", name)).lower() == digest
        owed = Holds(f"result.lower() == {digest!r}", wording=digest)
        require(is_right, rules.HASHES, "the hash is not that of the module", owed)

    def records(self, name: str) -> None:
        function = self._functions.get(name)
        if function is None or function.records is None:
            return
        found = self._call("records", name)
        is_right = not isinstance(found, Failure) and [*(found or ())] == function.records
        owed = Holds(f"list(result) == {function.records}", wording=str(function.records))
        require(is_right, rules.RECORDS, "the records differ from the calls", owed)

    def logs(self, name: str) -> None:
        function = self._functions.get(name)
        if function is None:
            return
        log = str(self._call("logs", name))
        for piece in pieces(SECRET, "plain") if function.has_secret else ():
            owed = Holds(f"{piece!r} not in str(result)", wording=f"no part of {SECRET!r}")
            require(piece not in log, rules.SECRETS, "a log discloses a secret", owed)
        for word in WORDS:
            if word in function.logged:
                require(word in log, rules.LOGS, "a logged line is missing", _with(word))
            elif word not in self._sent[name]:
                summary = "a log has the line of another function"
                require(word not in log, rules.LOGS, summary, _without(word))

    def fire(self, kind: int, source: str) -> None:
        trigger = self._trigger(kind, source)
        if trigger is None:
            return
        bound = {name: each for name, each in self._functions.items() if each.trigger == trigger}
        due = sorted(name for name, function in bound.items() if function.is_enabled)
        found = self._call("fire", *trigger)
        ran = [] if isinstance(found, Failure) else [*(found or ())]
        for function in bound.values():
            function.records = None
        words = f"one run of {' or '.join(due)}, and no other" if due else "no run"
        condition = (
            f"set(result) <= {{*{due}}} and len(set(result)) == len(result) >= {bool(due):d}"
        )
        owed = Holds(condition, may_reject=not due, wording=words)
        # Which of several functions with one trigger run depends on its kind.
        summary = f"an event of the kind {trigger[0]} runs"
        require(set(ran) <= set(due), rules.TRIGGERS, f"{summary} the wrong function", owed)
        require(len(set(ran)) == len(ran), rules.TRIGGERS, f"{summary} a function twice", owed)
        # A disabled function may still claim its path.
        is_served = bool(ran) or not due or len(due) < len(bound)
        require(is_served, rules.TRIGGERS, f"{summary} no function", owed)


def _require_echo(response: str, word: str, repeats: int) -> None:
    owed = Holds(f"str(result).count({word!r}) >= {repeats}", wording="the whole payload")
    require(response.count(word) >= repeats, rules.PAYLOADS, "a response lacks its payload", owed)
    for other in WORDS:
        if other != word:
            summary = "a response has the payload of another call"
            require(other not in response, rules.PAYLOADS, summary, _without(other))


def _with(word: str) -> Holds:
    return Holds(f"{word!r} in str(result)", wording=f"a line with {word!r}")


def _without(word: str) -> Holds:
    return Holds(f"{word!r} not in str(result)", wording=f"nothing with {word!r}")
