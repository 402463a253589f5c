"""Finds out which form of input a function takes, by calling it with a few fixed samples.

The samples never change, so every worker and every replay comes to the same result.
"""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction import hints
from fuzzfarm.targets.frontends.pyfunction.arguments import Plan
from fuzzfarm.targets.frontends.pyfunction.callee import Callee
from fuzzfarm.targets.frontends.pyfunction.contents import Form
from fuzzfarm.targets.frontends.pyfunction.layout import FIELD
from fuzzfarm.targets.frontends.pyfunction.rejections import innermost
from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.toolkit import cpu_time

SAMPLES: Final = (b"a", b"1", b"a = 1\n", b"[1, 2]", b"<a>b</a>", b"1.2.3", b"ab12" * 64)
_OPEN: Final = (Form.TEXT, Form.BYTES, Form.BINARY_FILE, Form.TEXT_FILE)
_BYTES_NAME: Final = re.compile(r"b|bs|buf|buffer|blob|packet|wire|octets|(\w+_)?bytes")
_FILE_NAME: Final = re.compile(r"f|fp|fh|fd|(in|input_)?file(_?obj(ect)?)?|reader")
_PATH_NAME: Final = re.compile(r"(?i)\w*(file|path|fname)\w*")
_WRONG_TYPE: Final = re.compile(
    r"(?i)\b(must|should|expect\w*|need\w*|requir\w*|only|not)\b.{0,30}"
    r"\b(str|bytes|bytearray|binary mode|text mode|file-like|file object)\b"
)


@dataclasses.dataclass(slots=True)
class _Trial:
    """The outcomes of the samples under one plan."""

    plan: Plan
    mistakes: list[BaseException] = dataclasses.field(default_factory=list)
    """The errors that indicate an argument of the wrong type."""
    returned: int = 0
    not_found: int = 0
    """The number of samples that the function took for the name of a file."""
    locations: set[object] = dataclasses.field(default_factory=set)

    @property
    def rank(self) -> tuple[int, bool]:
        """A key that is lower for a better fit. A wrong type fails alike for all samples."""
        return len(self.mistakes), not self.returned and len(self.locations) < 2


def probed(callee: Callee, plan: Plan, *, may_take_file_name: bool) -> Plan:
    """Return the plan with the forms that the function takes.

    Raise FarmError if the function has no hints, and every call fails because of a wrong type.
    """
    main = plan.main
    if main is None:
        return plan
    if may_take_file_name and Form.PATH in plan.forms and _PATH_NAME.fullmatch(main.name):
        # Next to a path, text and bytes are names of files, too.
        named_by = (
            Form.FILE_NAME if it is Form.TEXT else it for it in plan.forms if it is not Form.BYTES
        )
        plan = dataclasses.replace(plan, forms=tuple(named_by))
    trials = [_tried(callee, candidate) for candidate in _candidates(plan)]
    for index, trial in enumerate(trials):
        if may_take_file_name and 2 * trial.not_found > len(SAMPLES):
            named = dataclasses.replace(trial.plan, forms=(Form.FILE_NAME,))
            trials[index] = _tried(callee, named)
    best = min(trials, key=lambda trial: trial.rank)
    if len(best.mistakes) == len(SAMPLES) and _is_guess(plan):
        error = best.mistakes[0]
        raise FarmError(
            f"every call of {callee.name.qualname} fails, for text, bytes and files alike "
            f"({type(error).__name__}: {one_line(error)}): add type hints to its parameters, or "
            "fuzz a small function that calls it"
        )
    equals = [trial.plan for trial in trials if trial.rank == best.rank]
    if plan.forms:
        forms = tuple(dict.fromkeys(it.forms[0] for it in equals))
        is_union = len(hints.members(main.hint)) > 1
        return dataclasses.replace(best.plan, forms=forms if is_union else forms[:1])
    binary = next((it for it in equals if it.forms == (Form.BYTES,)), None)
    if binary and best.plan.forms == (Form.TEXT,) and _compares_with_bytes(callee, best.plan):
        return binary
    return best.plan


def _is_guess(plan: Plan) -> bool:
    return not plan.forms or any(it.is_required and hints.is_open(it.hint) for it in plan.decoders)


def _candidates(plan: Plan) -> Iterator[Plan]:
    """Yield the plans to try, with the most likely one first."""
    name = plan.main.name.lower() if plan.main else ""
    likely = (
        (Form.BYTES,)
        if _BYTES_NAME.fullmatch(name)
        else hints.FILES * bool(_FILE_NAME.fullmatch(name))
    )
    has_unhinted = any(it.is_required and hints.is_open(it.hint) for it in plan.decoders)
    for form in plan.forms or dict.fromkeys((*likely, *_OPEN)):
        alike = (Form.TEXT, Form.BYTES) if form.is_text else (Form.BYTES, Form.TEXT)
        for unhinted in (*alike, None) if has_unhinted else alike[:1]:
            yield dataclasses.replace(plan, forms=(form,), unhinted=unhinted)


def _input(plan: Plan, sample: bytes) -> bytes:
    fields = (b"1" if it.is_required else b"" for it in plan.decoders)
    return FIELD.join((sample, *fields))


def _tried(callee: Callee, plan: Plan) -> _Trial:
    trial = _Trial(plan)

    def run(sample: bytes) -> None:
        arguments = plan.decode(_input(plan, sample))
        try:
            if arguments is not None:
                callee.call(arguments)
                trial.returned += 1
        except (Exception, SystemExit) as error:  # fuzzing finds a real bug again, and reports it
            entry = innermost(error)
            trial.locations.add((type(error), entry.tb_frame.f_code, entry.tb_lineno))
            trial.not_found += _is_missing_file(error, sample)
            if is_mistake(error):
                trial.mistakes.append(error)

    for sample in SAMPLES:
        if cpu_time.timed(run, sample) >= cpu_time.CAP_S / 2:
            break  # the function may hang for every sample
    return trial


def _chain(error: BaseException) -> list[BaseException]:
    return [error, *filter(None, [error.__cause__ or error.__context__])]


def _is_missing_file(error: BaseException, sample: bytes) -> bool:
    missing = (it for it in _chain(error) if isinstance(it, FileNotFoundError))
    return any(it.filename in (sample, sample.decode()) for it in missing)


def is_mistake(error: BaseException) -> bool:
    """Return whether an error indicates an argument of the wrong type."""
    if any(isinstance(link, TypeError | AttributeError) for link in _chain(error)):
        return True
    return any(isinstance(text, str) and _WRONG_TYPE.search(text) for text in error.args)


def _compares_with_bytes(callee: Callee, plan: Plan) -> bool:
    """Return whether the function compares parts of a text with bytes or numbers.

    Such a comparison raises no error, but it is never true, so the function needs bytes.
    """
    seen: list[object] = []

    class Watched(str):
        __slots__ = ()
        __hash__ = str.__hash__

        def __eq__(self, other: object) -> bool:
            if isinstance(other, bytes | bytearray) or type(other) is int:
                seen.append(other)
            return str.__eq__(self, other)

        def __ne__(self, other: object) -> bool:
            return not self == other

        def __getitem__(self, key: Any) -> str:
            return Watched(str.__getitem__(self, key))

        def __iter__(self) -> Iterator[str]:
            return map(Watched, str.__iter__(self))

    def run(sample: bytes) -> None:
        arguments = plan.decode(_input(plan, sample))
        try:
            if arguments is not None and plan.main is not None:
                callee.call(arguments | {plan.main: Watched(sample.decode())})
        except (Exception, SystemExit):  # only the comparisons matter
            return

    for sample in SAMPLES:
        if cpu_time.timed(run, sample) >= cpu_time.CAP_S / 2:
            break
    return bool(seen)
