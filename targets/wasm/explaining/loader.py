"""Explains the failures of the user's loader."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.toolkit import same_failure, scripts
from fuzzfarm.targets.toolkit.contracts import ACCEPTS_VALID_INPUT
from fuzzfarm.targets.toolkit.explanations import Explanation, FailedCase
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.wasm.checks import spellings
from fuzzfarm.targets.wasm.checks.expectations import (
    Accepts,
    Distinguishes,
    Ends,
    Exposes,
    Rejects,
    Respelled,
)
from fuzzfarm.targets.wasm.checks.load import verdict
from fuzzfarm.targets.wasm.explaining import loader_contents, needs, verdicts
from fuzzfarm.targets.wasm.explaining.loader_calls import LoaderCalls
from fuzzfarm.targets.wasm.explaining.shrinking import plainest, shrunk
from fuzzfarm.targets.wasm.inputs.assembly import SECTION_IDS, WITH_SECTION, joined
from fuzzfarm.targets.wasm.reference.decoder import sections
from fuzzfarm.targets.wasm.reference.validator import Checked
from fuzzfarm.targets.wasm.subjects.code import OwnLoader

_CUSTOM_ID: Final = SECTION_IDS["custom"]


def explain(failed: FailedCase, loader: OwnLoader) -> Explanation:
    """Return the calls that show a failure."""
    calls = LoaderCalls(loader, Spelling.of(loader.code, failed.calls))
    data = failed.data
    if isinstance(failed.attempt, bytes):
        data = failed.attempt
    match failed.facts:
        case Exposes() as facts:
            return loader_contents.for_value(facts, calls)
        case Distinguishes() as facts:
            return loader_contents.for_difference(facts, calls)
        case Rejects(flaw):
            return _for_invalid(failed.data, flaw, calls)
        case Accepts():
            return _for_valid(verdicts.smallest_rejected(failed.data, loader), calls)
        case Respelled() as facts:
            return _for_spelling(facts, calls)
    if failed.violation is not None and failed.violation.broken is ACCEPTS_VALID_INPUT:
        return _for_valid(data, calls)  # only this module is known to have been accepted
    return _for_accident(data, failed.error, calls)


def _explanation(
    calls: LoaderCalls, expected: str, needed: tuple[str, ...], script: scripts.Script
) -> Explanation:
    function = calls.spelling.function
    return Explanation(function=function, expected=expected, needs=needed, script=script)


def _for_invalid(data: bytes, flaw: str, calls: LoaderCalls) -> Explanation:
    data = verdicts.smallest_accepted(data, calls.loader)
    results = {"result": calls.call("module")}
    assertion = calls.rejection(calls.loader.load(data))
    script = scripts.asserting(calls.setting(module=data), results, assertion, may_reject=True)
    return _explanation(calls, verdicts.rejection_of(data, flaw), needs.of(data), script)


def _for_valid(data: bytes, calls: LoaderCalls) -> Explanation:
    results = {"result": calls.call("module")}
    script = scripts.asserting(calls.setting(module=data), results, calls.acceptance())
    return _explanation(calls, verdicts.ACCEPTANCE, needs.of(data), script)


def _is_added(id_: int, content: bytes, change: str) -> bool:
    """Return whether a section is one that a change of spelling adds."""
    if change == spellings.CUSTOM:
        return id_ == _CUSTOM_ID and content.startswith(spellings.NOTE)
    return change == spellings.EMPTY and id_ in WITH_SECTION and content == b"\0"


def _for_spelling(facts: Respelled, calls: LoaderCalls) -> Explanation:
    def plain(data: bytes) -> bytes:
        return joined(part for part in sections(data) if not _is_added(*part, facts.change))

    def fails(data: bytes) -> bool:
        return (
            isinstance(verdict(data), Checked)
            and verdicts.answer(calls.loader, data) is False
            and verdicts.answer(calls.loader, plain(data)) is True
        )

    data = facts.rejected
    if facts.change == spellings.CUSTOM:
        with_empty_notes = joined(
            (id_, spellings.NOTE if id_ == _CUSTOM_ID else content)
            for id_, content in sections(data)
        )
        if fails(with_empty_notes):
            data = with_empty_notes
    data = shrunk(data, fails)
    script = calls.setting(plain=plain(data), module=data).script(
        [calls.call("plain"), calls.call("module")],
        ["assert is_accepted(module) == is_accepted(plain)"],
    )
    expected = f"the same verdict, because the modules differ only in {facts.change}"
    return _explanation(calls, expected, (facts.change,), script)


def _for_accident(data: bytes, error: BaseException, calls: LoaderCalls) -> Explanation:
    """Explain an exception, a hang, a lack of memory, or an iterator without an end."""
    is_valid = isinstance(verdict(data), Checked)
    ends = error.facts if isinstance(error, Violation) else None
    if same_failure.is_cheap(error) and not ends:

        def fails(smaller: bytes) -> bool:
            if is_valid and not isinstance(verdict(smaller), Checked):
                return False
            found = same_failure.error_of(lambda: calls.loader.load(smaller))
            return same_failure.is_same(found, error)

        data = plainest(data, fails) if is_valid else shrunk(data, fails)
    setting = calls.setting(module=data)
    if isinstance(ends, Ends):
        count = f"len(list(itertools.islice({calls.lazy_call('module')}, {ends.most})))"
        script = scripts.asserting(
            setting, {"count": count}, f"count < {ends.most}", may_reject=True
        )
        return _explanation(calls, "an iterator that ends", (), script)
    script = scripts.raising(setting, calls.call("module"), error, may_reject=True)
    flaw = verdict(data)
    expected = "a result or a rejection"
    if isinstance(flaw, str):
        expected = verdicts.rejection_of(data, flaw)
    return _explanation(calls, expected, needs.of(data), script)
