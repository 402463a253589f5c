"""Watches the executions of a check for injection, and stops each dangerous call before it runs.

The code under test may catch whatever the audit hook raises. The outcome is therefore recorded
here, and replaces the result of the execution when that ends.
"""

from __future__ import annotations

import functools
import sys
import threading
from collections.abc import Callable, Iterable
from types import FrameType
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.sandbox import audit
from fuzzfarm.harness.workers.injection import callers, canaries, commands, pickles, python_code
from fuzzfarm.harness.workers.injection.evidence import InjectionEvidence
from fuzzfarm.harness.workers.injection.paths import Paths
from fuzzfarm.harness.workers.injection.sinks import DangerousCall
from fuzzfarm.harness.workers.injection.steering import ProbeSteering, Values
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.oracles import Violation, shown

WITHHELD: Final = (
    "the input seemed to control a dangerous call, which was not executed; fix the injection, or "
    "turn off the `{}` detector if the call is intended"
)
_SITE_DEPTH: Final = 3
"""The number of innermost calls of the tested code that distinguish the sites to be probed."""

Examine = Callable[..., DangerousCall | None]


class Stopped(BaseException):
    """The exception that replaces a dangerous call in the main thread."""


class DetectorSettings(NamedTuple):
    """The configuration of the detectors for one check."""

    kinds: tuple[str, ...]
    paths: Paths
    own: tuple[str, ...]
    """The prefixes of the subject's modules."""
    only_own: bool
    """Whether to ignore calls in which the subject takes no part, such as those of an oracle."""
    max_size_bytes: int


class Detectors:
    """The detectors of one check. `late` receives the findings of threads that outlive an input."""

    def __init__(self, settings: DetectorSettings, late: list[BaseException]) -> None:
        tables = {
            "shell": commands.EVENTS,
            "eval": python_code.EVENTS,
            "pickle": pickles.EVENTS,
            "path": settings.paths.events(),
        }
        self._events: dict[str, tuple[str, Examine]] = {
            event: (kind, it) for kind in settings.kinds for event, it in tables[kind].items()
        }
        self._settings = settings
        self._late = late
        unseen: dict[str, tuple[bytes, ...]] = {}
        if "pickle" in settings.kinds:
            unseen |= {"pickle": canaries.PICKLES, "yaml": canaries.YAML}
        if "path" in settings.kinds and settings.paths.has_roots:
            unseen["os"] = settings.paths.canaries
        self.steering = ProbeSteering(settings.max_size_bytes, unseen)
        self._input: bytes | Callable[[], Values] | None = None
        """The latest input, or a function that returns its values. It is None while loading."""
        self._outcome: Violation | str | None = None
        """The finding of this execution, or the reason for a call that was withheld."""
        self._examining: set[int] = set()
        """The threads that are inside the hook, whose own events are ignored."""
        audit.listen(self._events, self._on_event)

    def around(
        self,
        run: Callable[[bytes, Any], object],
        values_of: Callable[[bytes], Values] | None = None,
    ) -> Callable[[bytes, Any], object]:
        """Return a function that runs a check of bytes under the detectors.

        `values_of` returns the values in an input, if the code does not receive its bytes.
        """

        def watched(data: bytes, subject: Any) -> object:
            self._input = data if values_of is None else functools.partial(values_of, data)
            self._outcome = None
            try:
                result = run(data, subject)
            except BaseException as error:  # the code may turn a stopped call into any error
                if not self._has_stopped():
                    raise
                self._keep_notes(error)
                result = None
            return result if self._outcome is None else self._conclude()

        return watched

    def run_test(self, test: Callable[[], object], values: Callable[[], Iterable[object]]) -> None:
        """Run a Hypothesis test case under the detectors. `values` returns its values so far."""
        self._input, self._outcome = lambda: tuple(values()), None
        try:
            test()
        except BaseException as error:  # the code may turn a stopped call into any error
            if not self._has_stopped():
                raise
            self._keep_notes(error)
        if self._has_stopped():
            self._conclude()

    def close(self) -> None:
        """Let all later calls of this process pass."""
        self._input = None

    def _has_stopped(self) -> bool:
        return self._outcome is not None

    def _keep_notes(self, error: BaseException) -> None:
        """Move to the finding what a check has noted on its way out, such as its requests."""
        if isinstance(self._outcome, Violation) and isinstance(error, Stopped | SystemExit):
            for note in getattr(error, "__notes__", ()):
                self._outcome.add_note(note)

    def _conclude(self) -> None:
        outcome, self._outcome = self._outcome, None
        self._late.clear()  # errors that follow from the stopped call are not the subject's
        if isinstance(outcome, Violation):
            raise outcome
        remarks.remark("dangerous calls not executed")
        if outcome:
            remarks.untested(outcome)

    def _on_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        thread = threading.get_ident()
        if self._input is None or thread in self._examining:
            return
        self._examining.add(thread)
        try:
            stops = self._stops(event, arguments, audit.caller_of(sys._getframe(2)))
        except (OSError, ValueError, TypeError, LookupError):
            return  # a malformed argument, which the call rejects itself
        finally:
            self._examining.discard(thread)
        if stops:
            self._stop()

    def _stop(self) -> None:
        """Raise the exception that replaces the call."""
        # Another thread may outlive the execution, and only SystemExit ends it silently.
        is_main = threading.get_ident() == threading.main_thread().ident
        raise (Stopped if is_main else SystemExit)(
            "fuzzfarm stopped a call that the input controls"
        )

    def _stops(self, event: str, arguments: tuple[Any, ...], caller: FrameType) -> bool:
        """Examine a call, record the outcome, and return whether the call must not run."""
        own = self._settings.own
        frames, tested = callers.stack_of(caller, own)
        if not tested:
            return False
        if self._settings.only_own and not any(callers.is_own(it, own) for it in frames):
            return False
        values = self._input() if callable(self._input) else (self._input,)
        kind, examine = self._events[event]
        sink = examine(InjectionEvidence(values, tested), caller, *arguments)
        if sink is None:
            return False
        site = (kind, *((it.f_code.co_filename, it.f_lineno) for it in tested[:_SITE_DEPTH]))
        if sink.proof is None:
            if not callers.is_importing(frames):  # a module runs once, so no probe would get there
                self.steering.reached(site, sink, values)
            if sink.is_suspect and self._outcome is None:
                is_known = self.steering.is_probing or self.steering.is_proven(site)
                self._outcome = "" if is_known else WITHHELD.format(kind)
            return sink.is_suspect
        self.steering.proven(site)
        if not isinstance(self._outcome, Violation):
            name, description = sink.proof
            detail = f"{description}\n  not executed: {event} {shown(sink.text)}"
            found = Violation(
                name, detail, key=f"{name} in {callers.location(frames, tested, own)}"
            )
            self._outcome = found.with_traceback(callers.traceback_of(frames))
            self._late.append(found)
        return True
