"""Shows what a run has learned about the user's subjects. Later runs show only what has changed."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.events.events import ContractChecked
from fuzzfarm.harness.output.job_lines import WIDTH
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.toolkit import features
from fuzzfarm.targets.toolkit.features import FeatureResult, Holding

MOST_DETAIL: Final = 400
MOST_CALLS: Final = 5
MOST_HARMFUL: Final = 4
MOST_WORDS: Final = 2
"""The number of words of one feature that get a line each."""


def lines(contracts: Sequence[ContractChecked], *, is_verbose: bool = False) -> Iterator[str]:
    """Yield the possible security bugs of the subjects, and a table for each that has news."""
    for contract in contracts:
        title = (
            f"possible security bugs of {short_form(contract.subject)}, unless they are intended"
        )
        yield from _table(title, [*_harmful(contract, is_verbose=is_verbose)])
    for contract in contracts:
        is_whole = is_verbose or bool(contract.saved_in)
        others = tuple(result for result in contract.features if not _is_harmful(result))
        rows = _rows(contract._replace(features=others), is_whole=is_whole, folds=not is_verbose)
        yield from _table(f"the contract of {short_form(contract.subject)}", [*rows])


def _table(title: str, rows: Sequence[tuple[str, str]]) -> Iterator[str]:
    if rows:
        yield title
    for label, text in rows:
        start = f"  {label:<10} "
        indent = " " * (len(start) + 2)
        yield from textwrap.wrap(
            start + text, WIDTH, subsequent_indent=indent, break_on_hyphens=False
        )


def _is_harmful(result: FeatureResult) -> bool:
    return result["verdict"] == Holding.DIFFERS and result.get("may_be_security_bug", False)


def _harmful(contract: ContractChecked, *, is_verbose: bool) -> Iterator[tuple[str, str]]:
    """Yield the rows for the differences that may leak data. The first ones show their call."""
    results = [result for result in contract.features if _is_harmful(result)]
    if not (is_verbose or contract.saved_in):
        results = [result for result in results if result["declaration"] in contract.changed]
    most = len(results) if is_verbose else MOST_HARMFUL
    for result in results[:most]:
        yield Holding.DIFFERS, f"{result['declaration']}: {_cut(result['detail'])}"
    if results[most:]:
        yield Holding.DIFFERS, f"{_joined(results[most:])}; -v shows a call for each"


def comparison(contract: ContractChecked) -> Iterator[str]:
    """Yield the lines about a comparison with the base."""
    if not (contract.compared_inputs or contract.other_results):
        return
    subject = short_form(contract.subject)
    inputs = counted(contract.compared_inputs, "input")
    if contract.other_results:
        yield f"{subject} answers differently, which fails nothing by itself ({inputs} compared):"
        yield from (f"  {_cut(call)}" for call in contract.other_results[:MOST_CALLS])
    else:
        yield f"{subject}: {inputs} compared with the base; no other answer has changed"
    if places := contract.not_compared:
        more = f" and {len(places) - MOST_CALLS:,} more" if places[MOST_CALLS:] else ""
        yield f"  no compared input has reached {', '.join(places[:MOST_CALLS])}{more}"


def changes(contract: ContractChecked) -> Iterator[str]:
    """Yield a notice for each change of a subject that was known before."""
    if not contract.former_shape:
        return
    for label, text in _rows(contract, is_whole=False):
        yield f"the contract of {short_form(contract.subject)}: {label} {text}"


def _rows(
    contract: ContractChecked, *, is_whole: bool, folds: bool = True
) -> Iterator[tuple[str, str]]:
    if contract.former_shape not in ("", contract.shape):
        yield "shape", f'has changed from "{contract.former_shape}" to "{contract.shape}"'
    elif is_whole or not contract.former_shape:
        yield "shape", contract.shape
    traits = contract.provides if is_whole else contract.gained
    if traits:
        yield "provides", ", ".join(traits)
    for trait in contract.lost:
        yield "lost", f'{trait}: if that is intended, declare lacks = ["{trait}"]'
    results = contract.features
    if not is_whole:
        results = tuple(result for result in results if result["declaration"] in contract.changed)
    yield from _features(results, folds=folds)
    if contract.saved_in:
        yield "saved", f"{', '.join(contract.saved) or 'nothing new'} in {contract.saved_in}"


def _features(results: Sequence[FeatureResult], *, folds: bool) -> Iterator[tuple[str, str]]:
    alike: dict[tuple[str, str], list[FeatureResult]] = {}
    for result in sorted(results, key=_holding_first):
        verdict = result["verdict"]
        key = result["declaration"].partition(" = ")[0]
        common = result["detail"] if verdict == Holding.UNDECIDED else key
        alike.setdefault((verdict, common), []).append(result)
    has_folded = False
    for (verdict, common), own in alike.items():
        if verdict == Holding.UNDECIDED:
            yield verdict, f"{_joined(own)}: {common}"
        elif folds and len(own) > MOST_WORDS:
            has_folded |= verdict == Holding.DIFFERS
            yield verdict, _joined(own)
        elif verdict == Holding.HOLDS:
            for result in own:
                yield verdict, f"{result['declaration']} ({counted(result['cases'], 'case')})"
        else:
            for result in own:
                yield verdict, f"{result['declaration']}: {_cut(result['detail'])}"
    if has_folded:
        yield "", "-v shows a counterexample for each word that differs"


def _holding_first(result: FeatureResult) -> tuple[bool, str]:
    return result["verdict"] != Holding.HOLDS, result["verdict"]


def _joined(results: Sequence[FeatureResult]) -> str:
    """Return the declarations, with one list for all words of a key."""
    words: dict[str, list[str]] = {}
    others = []
    for result in results:
        key, is_list, word = result["declaration"].partition(" = [")
        if is_list:
            words.setdefault(key, []).append(word.removesuffix("]"))
        else:
            others.append(result["declaration"])
    return ", ".join((*others, *(f"{key} = [{', '.join(own)}]" for key, own in words.items())))


def _cut(detail: str) -> str:
    if len(detail) <= MOST_DETAIL:
        return detail
    return f"{detail[:MOST_DETAIL]} …"


def worth_saving(contracts: Sequence[ContractChecked]) -> bool:
    """Return whether this run has learned something that `--save` would keep."""
    for contract in contracts:
        held = set(features.held(contract.features))
        has_news = contract.shape != contract.former_shape or held.intersection(contract.changed)
        if has_news and not contract.saved_in:
            return True
    return False
