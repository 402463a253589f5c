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
MOST_CALLS: Final = 3
MOST_WORDS: Final = 2
"""The number of words of one feature that get a line each."""


def lines(contracts: Sequence[ContractChecked], *, is_verbose: bool = False) -> Iterator[str]:
    """Yield a table for each subject that has news."""
    for contract in contracts:
        rows = [
            *_rows(contract, is_whole=is_verbose or bool(contract.saved_in), folds=not is_verbose)
        ]
        if rows:
            yield f"the contract of {short_form(contract.subject)}"
        for label, text in rows:
            start = f"  {label:<10} "
            indent = " " * (len(start) + 2)
            yield from textwrap.wrap(
                start + text, WIDTH, subsequent_indent=indent, break_on_hyphens=False
            )


def changes(contract: ContractChecked) -> Iterator[str]:
    """Yield a notice for each change of a subject that was known before."""
    for label, text in _rows(contract, is_whole=False) if contract.former_shape else ():
        yield f"the contract of {short_form(contract.subject)}: {label} {text}"


def _rows(
    contract: ContractChecked, *, is_whole: bool, folds: bool = True
) -> Iterator[tuple[str, str]]:
    if contract.former_shape not in ("", contract.shape):
        yield "shape", f'has changed from "{contract.former_shape}" to "{contract.shape}"'
    elif is_whole or not contract.former_shape:
        yield "shape", contract.shape
    if traits := contract.provides if is_whole else contract.gained:
        yield "provides", ", ".join(traits)
    for trait in contract.lost:
        yield "lost", f'{trait}: if that is intended, declare lacks = ["{trait}"]'
    results = [
        one for one in contract.features if is_whole or one["declaration"] in contract.changed
    ]
    yield from _features(results, folds=folds)
    if contract.other_results:
        yield "results", "have changed, which fails nothing by itself; `fuzz diff` shows more"
        yield from (("", _cut(call)) for call in contract.other_results[:MOST_CALLS])
    if contract.saved_in:
        yield "saved", f"{', '.join(contract.saved) or 'nothing new'} in {contract.saved_in}"


def _features(results: Sequence[FeatureResult], *, folds: bool) -> Iterator[tuple[str, str]]:
    alike: dict[tuple[str, str], list[FeatureResult]] = {}
    for result in sorted(
        results, key=lambda one: (one["verdict"] != Holding.HOLDS, one["verdict"])
    ):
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
            yield from (
                (verdict, f"{one['declaration']} ({counted(one['cases'], 'case')})") for one in own
            )
        else:
            yield from ((verdict, f"{one['declaration']}: {_cut(one['detail'])}") for one in own)
    if has_folded:
        yield "", "-v shows a counterexample for each word that differs"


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
    return f"{detail[:MOST_DETAIL]} …" if len(detail) > MOST_DETAIL else detail


def worth_saving(contracts: Sequence[ContractChecked]) -> bool:
    """Return whether this run has learned something that `--save` would keep."""
    for contract in contracts:
        held = set(features.held(contract.features))
        has_news = contract.shape != contract.former_shape or held.intersection(contract.changed)
        if has_news and not contract.saved_in:
            return True
    return False
