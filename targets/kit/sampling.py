"""Finds out with samples how to call the user's code, and holds that against its contract.

Code that fits no shape is the user's mistake on first contact, and a crash from then on.
"""

from __future__ import annotations

import collections
import contextlib
import functools
import pathlib
import signal
import traceback
import types
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple, TypeVar

from fuzzfarm.targets.kit import accidents, misfits
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.program_code import code_of
from fuzzfarm.targets.toolkit import calls, contracts
from fuzzfarm.targets.toolkit.calls import Call, Ending, FatalCall
from fuzzfarm.targets.toolkit.contracts import KEEPS_CONTRACT, BrokenSampleError, Contract
from fuzzfarm.targets.toolkit.oracles import Violation, shown
from fuzzfarm.targets.toolkit.results import RejectionError

T = TypeVar("T")
Settings = Mapping[str, Any]
SHOWN_CALLS: Final = 4
SHOWN_CHARACTERS: Final = 120
SAMPLE_CPU_S: Final = 2.0
"""The CPU time that a call on a sample may always take. It is stopped within twice that."""


class _Attempt(NamedTuple):
    """One way in which the code was used on a sample."""

    shape: str
    description: str
    calls: Sequence[Call]
    outcome: object
    has_returned: bool

    def __str__(self) -> str:
        if not self.description and self.calls:
            return ", and ".join(map(str, self.calls[-SHOWN_CALLS:]))
        outcome = self.outcome
        if isinstance(outcome, RejectionError):
            outcome = outcome.error
        verb = "returns" if self.has_returned else "raises"
        return f"{self.description or 'a trial call'} {verb} {shown(outcome)[:SHOWN_CHARACTERS]}"

    def as_evidence(self) -> list[str]:
        """Return the lines that show the attempt to a user whose code fits no shape."""
        if not self.calls:
            answer = misfits.answered(self.outcome, self.has_returned)
            return [f"tried: {self.description or 'a call'}", answer]
        if self.calls[-1].value is None and self.outcome is not None:  # a job runs later
            return misfits.tried(self.calls, f"the outcome was {shown(self.outcome)}")
        return misfits.tried(self.calls)


class MisfitError(Exception):
    """The code has none of a target's shapes. The message is the reason, if there is a sure one."""

    def __init__(self, reason: str = "", closest: Sequence[Call] = ()) -> None:
        super().__init__(reason)
        self.closest = closest
        """The calls to show, if the target knows better than the sampler which came closest."""


class Sampler:
    """The samples of one subject, and the shape and the traits that they have shown."""

    def __init__(self, code: Code) -> None:
        self.code = code
        self._owed = code.contract
        self._shape = code.contract.shape
        self._observed: set[str] = set()
        self._lost: set[str] = set()
        self._attempts: list[_Attempt] = []

    @property
    def contract(self) -> Contract:
        """The shape that fits, and all traits that the code has or owes."""
        provides = self._owed.provides | self._observed
        return Contract(
            self._shape, provides, accepted=self._owed.accepted, lost=frozenset(self._lost)
        )

    def attempt(
        self, action: Callable[[], T], *, shape: str = "", description: str = ""
    ) -> T | Exception:
        """Return the result of one way to use the code, or its exception.

        If nothing fits, the message shows the attempt with the contract's shape, or else one with
        a description.
        """
        with calls.recording() as made:
            try:
                result = action()
            except Exception as error:  # a wrong shape can fail in any way
                self._attempts.append(
                    _Attempt(shape, description, [*made], error, has_returned=False)
                )
                return error
        self._attempts.append(_Attempt(shape, description, [*made], result, has_returned=True))
        return result

    def sample(self, *arguments: object, shape: str = "") -> Any:
        """Attempt a call of the code itself."""
        description = f"{self.code.name.qualname}({', '.join(map(repr, arguments))})"
        call = functools.partial(self.code, *arguments)
        return self.attempt(call, shape=shape, description=description)

    def choose(self, fitting: Iterable[tuple[str, T]], advice: str = "") -> T:
        """Return the value for the contract's shape if that fits, and else for the first that does.

        Raise MisfitError with `advice` if none fits.
        """
        chosen = None
        for name, value in fitting:
            if self._owed.shape in ("", name):
                chosen = (name, value)
                break
            chosen = chosen or (name, value)
        if chosen is None:
            raise MisfitError(advice)
        self._shape = chosen[0]
        return chosen[1]

    def owes(self, trait: str, *, is_observed: bool) -> bool:
        """Return whether the checks must demand a trait. They then find it if it was lost."""
        if trait in self._owed.lacks:
            return False
        if is_observed:
            self._observed.add(str(trait))
        elif trait in self._owed.provides:
            self._lost.add(str(trait))
        return is_observed or trait in self._owed.provides

    def require(self, trait: str, *, is_observed: bool, evidence: str = "") -> None:
        """Raise BrokenSampleError if the code has lost a trait without which checks cannot run."""
        if not self.owes(trait, is_observed=is_observed) or is_observed:
            return
        self._shape = self._owed.shape
        advice = f'if that is intended, declare lacks = ["{trait}"]'
        broken = _broken(
            f"the code no longer provides {trait}",
            advice,
            evidence or self._closest(),
            key=f"the code has lost the trait {trait}",
        )
        broken.trait = str(trait)
        if evidence:
            raise broken
        raise self._with_closest_calls(broken)

    def verdict_on(self, misfit: MisfitError, target: str, shapes: Sequence[str]) -> Exception:
        """Return the crash or the usage error for code that fits no shape."""
        self._shape = self._owed.shape
        reason = str(misfit)
        accident = None if reason else self._accident()
        if accident is not None:
            return accident
        cause = reason or self._closest()
        if self._owed.shape:
            detail = f'its signature was "{self._owed.shape}"'
            broken = _broken(
                "the code no longer answers a trial call",
                detail,
                cause,
                key="the code no longer answers its sample",
            )
            return self._with_closest_calls(broken)
        attempt = self._closest_attempt()
        if misfit.closest and reason:
            evidence = misfits.with_call(reason, misfit.closest)
        elif misfit.closest:
            evidence = misfits.tried(misfit.closest)
        elif attempt and not reason:
            evidence = attempt.as_evidence()
        else:
            evidence = misfits.with_call(cause, attempt.calls if attempt else ())
        return misfits.error(self.code, target, shapes, evidence)

    def verdict_on_fatal(self, fatal: FatalCall, target: str, shapes: Sequence[str]) -> Exception:
        """Return the crash or the usage error for a sample that has never returned."""
        ending = "does not return" if fatal.is_hang else f"ends the process with {fatal}"
        sample = f"{fatal.calls[-1].without_outcome()} {ending}"
        # A wrong argument may kill compiled code, and a guessed method may wait on purpose.
        if not self._owed.shape and (fatal.is_first or fatal.is_hang):
            evidence = misfits.tried(fatal.calls, f"it {ending}")
            return misfits.error(self.code, target, shapes, evidence)
        broken = BrokenSampleError(fatal.error, sample)
        broken.calls = self._with_creation(fatal.calls)
        return broken

    def _of_owed_shape(self) -> list[_Attempt]:
        """Return the attempts with the contract's shape, or with the call before its arrow."""
        names = (self._owed.shape, self._owed.shape.partition(" -> ")[0])
        return [each for each in self._attempts if each.shape and each.shape in names]

    def _closest_attempt(self) -> _Attempt | None:
        """Return the attempt that came closest to a shape."""
        described = [each for each in self._attempts if each.description]
        attempts = self._of_owed_shape() or described or self._attempts
        returned = [each for each in attempts if each.has_returned]
        return next(iter(returned or attempts), None)

    def _closest(self) -> str:
        """Describe that attempt."""
        return str(self._closest_attempt() or "no call fits its parameters")

    def _with_closest_calls(self, broken: BrokenSampleError) -> BrokenSampleError:
        attempt = self._closest_attempt()
        broken.calls = self._with_creation(attempt.calls) if attempt else ()
        return broken

    def _with_creation(self, made: Sequence[Call]) -> list[Call]:
        """Return calls after the one that has made their instance, if an earlier attempt has."""
        receivers = {id(getattr(call.function, "__self__", call)) for call in made}
        receivers -= {id(call.value) for call in made}
        earlier = (call for attempt in self._attempts for call in attempt.calls)
        return [*(call for call in earlier if id(call.value) in receivers), *made]

    def _as_crash(self, attempt: _Attempt, error: Exception) -> BrokenSampleError:
        broken = BrokenSampleError(error, str(attempt))
        broken.calls = self._with_creation(attempt.calls)
        broken.shape = attempt.shape
        return broken

    def _accident(self) -> BrokenSampleError | None:
        """Return the crash of a fitting call that shows a bug, if there is one."""
        owed = self._of_owed_shape()
        answering: set[str] = set()
        for attempt in owed or self._attempts:
            error = attempt.outcome
            if attempt.has_returned:
                answering.update(call.operation for call in attempt.calls)
                continue
            if not isinstance(error, Exception) or isinstance(error, RejectionError):
                continue
            # A wrong argument explains neither a NameError nor an error in the contract's shape.
            if (owed or isinstance(error, NameError)) and accidents.is_inside(self.code, error):
                return self._as_crash(attempt, error)
            # An operation that has answered another kind of argument was not meant for this one.
            failed = (call for call in attempt.calls if call.ending is Ending.EXCEPTION)
            for call in failed:
                if call.operation not in answering and accidents.is_accident(self.code, call):
                    return self._as_crash(attempt, error)
        return None


def _broken(summary: str, detail: str, sample: str, *, key: str) -> BrokenSampleError:
    violation = KEEPS_CONTRACT.broken(Violation(summary, detail, key=key))
    return BrokenSampleError(violation, calls.without_addresses(sample))


def adapter(
    target: str, shapes: Sequence[str] = (), load: Callable[[Settings], Code] = code_of
) -> Callable[[Callable[[Sampler], T]], Callable[[Settings], T]]:
    """Return a decorator that makes a target's adapter from a function that takes the samples.

    The adapter raises BrokenSampleError for a crash, and FarmError for a mistake of the user's.
    `shapes` describes the code that a kit takes. A built-in target has a page for that instead.
    """

    def decorate(learn: Callable[[Sampler], T]) -> Callable[[Settings], T]:
        @functools.wraps(learn)
        def adapt(settings: Settings) -> T:
            sampler = Sampler(_imported(load, settings))
            try:
                return _learned(sampler, learn, target, shapes)
            except BrokenSampleError as broken:
                broken.module = settings["module"]
                broken.code = sampler.code
                broken.shape = sampler.code.contract.shape or broken.shape
                raise
            finally:
                contracts.announce(sampler.contract)
                sampler.code.end_samples()

        return adapt

    return decorate


def _learned(
    sampler: Sampler, learn: Callable[[Sampler], T], target: str, shapes: Sequence[str]
) -> T:
    try:
        with _stopping_hangs(sampler, target, shapes):
            return learn(sampler)
    except MisfitError as misfit:
        verdict = sampler.verdict_on(misfit, target, shapes)
        raise verdict from getattr(verdict, "failure", None)
    except FatalCall as fatal:
        raise sampler.verdict_on_fatal(fatal, target, shapes) from None
    except SystemExit as error:
        raise _broken(
            "the code exits on a trial call",
            "",
            shown(error),
            key="the code exits on a small sample",
        ) from error
    except BaseException as error:
        if isinstance(error, Exception) or type(error).__module__.startswith("fuzzfarm."):
            raise
        raises = f"the code raises {type(error).__name__}"
        raise _broken(
            f"{raises} on a trial call", "", shown(error), key=f"{raises} on a small sample"
        ) from error


def _imported(load: Callable[[Settings], Code], settings: Settings) -> Code:
    """Import the code. An error in a module that has worked before is a crash."""
    owed = Contract.of(settings)
    # A crash in the import needs a contract too, and no sample has announced one yet.
    contracts.announce(Contract(owed.shape, owed.provides))
    try:
        return load(settings)
    except Exception as error:  # a module can raise anything
        if owed.shape and accidents.is_of_module(error, settings["module"]):
            broken = BrokenSampleError(error, f"import {settings['module']}")
            broken.module = settings["module"]
            raise broken from error
        raise


class _Hang(BaseException):
    """A sample call does not end. The search for a shape must not catch this."""


@contextlib.contextmanager
def _stopping_hangs(sampler: Sampler, target: str, shapes: Sequence[str]) -> Iterator[None]:
    """Stop a call that is running at two ticks of a CPU timer in a row.

    The limit thus applies to each call and not to all samples, and a busy machine cannot reach it.
    """
    previous: types.FrameType | None = None

    def tick(_signal: int, frame: types.FrameType | None) -> None:
        nonlocal previous
        frames = (found for found, _ in traceback.walk_stack(frame))
        call = next((found for found in frames if found.f_code is Code.call.__code__), None)
        if frame is not None and call is not None and call is previous:
            raise _Hang(f"{pathlib.Path(frame.f_code.co_filename).name}:{frame.f_lineno}")
        previous = call

    handler = signal.signal(signal.SIGVTALRM, tick)
    timer = signal.setitimer(signal.ITIMER_VIRTUAL, SAMPLE_CPU_S, SAMPLE_CPU_S)
    begun: collections.deque[Call] = collections.deque(maxlen=1)
    try:
        with calls.announcing(begun.append):
            yield
    except _Hang as hang:
        if sampler.contract.shape:  # the sample was of the kind that the code takes
            raise _broken(
                "the code hangs on a trial call",
                "",
                f"it is still running at {hang}",
                key="the code hangs on a small sample",
            ) from None
        evidence = misfits.tried(begun, f"it hangs at {hang}")
        raise misfits.error(sampler.code, target, shapes, evidence) from None
    finally:
        signal.setitimer(signal.ITIMER_VIRTUAL, *timer)
        signal.signal(signal.SIGVTALRM, handler or signal.SIG_DFL)
