"""Explains the failures of the user's loader."""

from __future__ import annotations

import io
from typing import Final

from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.toolkit import same_failure
from fuzzfarm.targets.toolkit.contracts import BrokenSampleError
from fuzzfarm.targets.toolkit.explanations import Explanation, FailedCase
from fuzzfarm.targets.toolkit.outcomes import of_value
from fuzzfarm.targets.toolkit.owed import Answers, Avoids, Holds, Returns, Source
from fuzzfarm.targets.wasm.checks import spellings
from fuzzfarm.targets.wasm.checks.expectations import (
    Accepts,
    Distinguishes,
    Ends,
    Exposes,
    RejectsFlaw,
    Respelled,
)
from fuzzfarm.targets.wasm.checks.load import verdict
from fuzzfarm.targets.wasm.explaining import loader_contents, needs, verdicts
from fuzzfarm.targets.wasm.explaining.loader_calls import LoaderCalls
from fuzzfarm.targets.wasm.explaining.shrinking import plainest, shrunk
from fuzzfarm.targets.wasm.inputs.assembly import SECTION_IDS, WITH_SECTION, joined
from fuzzfarm.targets.wasm.reference.decoder import sections
from fuzzfarm.targets.wasm.reference.validator import Checked
from fuzzfarm.targets.wasm.subjects.code import SAMPLES, STREAM_SHAPE, OwnLoader
from fuzzfarm.targets.wasm.subjects.runtime import is_runtime

_CUSTOM_ID: Final = SECTION_IDS["custom"]


def explain(failed: FailedCase, loader: OwnLoader) -> Explanation:
    """Return the calls that show a failure."""
    calls = LoaderCalls(loader, failed.calls)
    data = failed.data
    if isinstance(failed.attempt, bytes):
        data = failed.attempt
    match failed.owed:
        case Exposes() as owed:
            return loader_contents.for_value(owed, calls)
        case Distinguishes() as owed:
            return loader_contents.for_difference(owed, calls)
        case RejectsFlaw(flaw):
            return _for_invalid(failed.data, flaw, calls)
        case Accepts():
            return _for_valid(verdicts.smallest_rejected(failed.data, loader), calls)
        case Respelled() as owed:
            return _for_spelling(owed, calls)
        case Answers():  # only this module is known to have been accepted
            return _for_valid(data, calls)
        case Ends(most):
            count = f"len(list(itertools.islice({calls.lazy_call('module')}, {most})))"
            ends = Holds(f"count < {most}", may_reject=True, wording="an iterator that ends")
            return calls.explanation(calls.setting(module=data), {"count": count}, ends, ())
    return _for_accident(data, failed.error, calls)


def explain_sample(code: Code, broken: BrokenSampleError) -> Explanation | None:
    """Return the call for the module that exports one empty function."""
    if is_runtime(code):
        return None
    loader = OwnLoader(code, io.BytesIO if broken.shape == STREAM_SHAPE else bytes)
    results: list[object] = []
    same_failure.error_of(lambda: results.append(loader.load(SAMPLES[0])))
    calls = LoaderCalls(loader, broken.calls)
    setting = calls.setting(module=SAMPLES[0])
    call = calls.call("module")
    if not results:
        return calls.explanation(setting, call, Answers(wording=verdicts.ACCEPTANCE), ())
    # The mark of an acceptance is unknown, so any other answer passes.
    owed = Avoids(of_value(results[0]), wording=verdicts.ACCEPTANCE)
    return calls.explanation(setting, f"repr({call})", owed, (), [call])


def _for_invalid(data: bytes, flaw: str, calls: LoaderCalls) -> Explanation:
    data = verdicts.smallest_accepted(data, calls.loader)
    condition = calls.rejection(calls.loader.load(data))
    owed = Holds(condition, may_reject=True, wording=verdicts.rejection_of(data, flaw))
    results = {"result": calls.call("module")}
    return calls.explanation(calls.setting(module=data), results, owed, needs.of(data))


def _for_valid(data: bytes, calls: LoaderCalls) -> Explanation:
    owed = Holds(calls.acceptance(), wording=verdicts.ACCEPTANCE)
    results = {"result": calls.call("module")}
    return calls.explanation(calls.setting(module=data), results, owed, needs.of(data))


def _is_added(id_: int, content: bytes, change: str) -> bool:
    """Return whether a section is one that a change of spelling adds."""
    if change == spellings.CUSTOM:
        return id_ == _CUSTOM_ID and content.startswith(spellings.NOTE)
    return change == spellings.EMPTY and id_ in WITH_SECTION and content == b"\0"


def _for_spelling(owed: Respelled, calls: LoaderCalls) -> Explanation:
    def plain(data: bytes) -> bytes:
        return joined(part for part in sections(data) if not _is_added(*part, owed.change))

    def fails(data: bytes) -> bool:
        return (
            isinstance(verdict(data), Checked)
            and verdicts.answer(calls.loader, data) is False
            and verdicts.answer(calls.loader, plain(data)) is True
        )

    data = owed.rejected
    if owed.change == spellings.CUSTOM:
        with_empty_notes = joined(
            (id_, spellings.NOTE if id_ == _CUSTOM_ID else content)
            for id_, content in sections(data)
        )
        if fails(with_empty_notes):
            data = with_empty_notes
    data = shrunk(data, fails)
    words = f"the same verdict, because the modules differ only in {owed.change}"
    return calls.explanation(
        calls.setting(plain=plain(data), module=data),
        "is_accepted(module)",
        Returns((Source("is_accepted(plain)"),), wording=words),
        (owed.change,),
        [calls.call("plain"), calls.call("module")],
    )


def _for_accident(data: bytes, error: BaseException, calls: LoaderCalls) -> Explanation:
    """Explain an exception, a hang or a lack of memory."""
    is_valid = isinstance(verdict(data), Checked)

    def fails(smaller: bytes) -> bool:
        if is_valid and not isinstance(verdict(smaller), Checked):
            return False
        return same_failure.is_same(same_failure.error_of(calls.loader.load, smaller), error)

    if same_failure.is_cheap(error):
        data = plainest(data, fails) if is_valid else shrunk(data, fails)
    flaw = verdict(data)
    words = "a result or a rejection"
    if isinstance(flaw, str):
        words = verdicts.rejection_of(data, flaw)
    owed = Answers(error, may_reject=True, wording=words)
    return calls.explanation(calls.setting(module=data), calls.call("module"), owed, needs.of(data))
