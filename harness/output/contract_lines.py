"""Shows the promises that the user's subjects keep: in one line, or on request as a table."""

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
from fuzzfarm.targets.toolkit.rules import Severity

MOST_DETAIL: Final = 400
MOST_CALLS: Final = 5
MOST_HARMFUL: Final = 2
"""The number of the worst broken promises that show their call."""
MOST_WORDS: Final = 2
"""The number of words of one feature that get a line each."""


def worst_lines(contracts: Sequence[ContractChecked], *, is_verbose: bool) -> Iterator[str]:
    """Yield the optional promises of each subject whose breach does the most harm."""
    for contract in contracts:
        subject = short_form(contract.subject)
        if harmful := [*filter(_is_harmful, contract.features)]:
            shown = harmful if is_verbose else _examples(harmful)
            rows = [*map(_broken_row, shown)]
            if others := [result for result in harmful if result not in shown]:
                rows.append((Holding.DIFFERS, f"{_joined(others)}; -v shows a call for each"))
            yield from _table(
                f"possible security bugs of {subject}, unless they are intended", rows
            )
        elif not (is_verbose or contract.saved_in):  # their table has all promises
            rows = [*map(_broken_row, _examples(_worst(contract.features)))]
            yield from _table(f"the worst of the optional promises that {subject} breaks", rows)


def lines(contracts: Sequence[ContractChecked], *, is_verbose: bool = False) -> Iterator[str]:
    """Yield a line for each subject with news, or its table after `-v` or `--save`."""
    for contract in contracts:
        if not (is_verbose or contract.saved_in):
            yield from _news(contract)
            continue
        others = tuple(result for result in contract.features if not _is_harmful(result))
        rows = _rows(contract._replace(features=others), folds=not is_verbose)
        title = f"the promises of {short_form(contract.subject)} (one that differs fails nothing)"
        yield from _table(title, [*rows])


def _news(contract: ContractChecked) -> Iterator[str]:
    subject = short_form(contract.subject)
    if contract.former_shape:
        if news := [*_changes(contract)]:
            yield f"{subject}: {'; '.join(news)}"
    elif contract.features:
        kept = len(features.held(contract.features))
        tried = counted(len(contract.features), "optional promise")
        yield f"{subject} keeps {kept:,} of {tried}; -v lists them"


def _changes(contract: ContractChecked) -> Iterator[str]:
    """Yield a clause for each way in which a subject differs from the last run, or the base."""
    if contract.former_shape != contract.shape:
        yield f'its signature has changed from "{contract.former_shape}" to "{contract.shape}"'
    if contract.lost:
        setting = features.declaration("lacks", contract.lost)
        yield f"it no longer provides {', '.join(contract.lost)} (if intended, set {setting})"
    if contract.gained:
        yield f"it now provides {', '.join(contract.gained)}"
    changed = [result for result in contract.features if result["declaration"] in contract.changed]
    for verdict, verb in ((Holding.DIFFERS, "breaks"), (Holding.HOLDS, "keeps")):
        results = [result for result in changed if result["verdict"] == verdict]
        if len(results) > MOST_WORDS:
            yield f"it {verb} {len(results):,} more optional promises, which -v lists"
        elif results:
            yield f"it {verb} the optional {_joined(results)}"


def _table(title: str, rows: Sequence[tuple[str, str]]) -> Iterator[str]:
    if rows:
        yield title
    for label, text in rows:
        start = f"  {label:<10} "
        indent = " " * (len(start) + 2)
        yield from textwrap.wrap(
            start + text,
            WIDTH,
            subsequent_indent=indent,
            break_on_hyphens=False,
            break_long_words=False,
        )


def _is_harmful(result: FeatureResult) -> bool:
    return result["verdict"] == Holding.DIFFERS and result.get("may_be_security_bug", False)


def _worst(results: Sequence[FeatureResult]) -> list[FeatureResult]:
    """Return the broken promises of the highest severity, unless another value of theirs holds."""
    held = {_key_of(it) for it in results if it["verdict"] == Holding.HOLDS and not _is_word(it)}
    broken = [result for result in results if _key_of(result) not in held]
    tiers = ([it for it in broken if it.get("severity") == severity] for severity in Severity)
    return next(filter(None, tiers), [])


def _examples(results: Sequence[FeatureResult]) -> list[FeatureResult]:
    """Return the results that show their call, each of another setting."""
    firsts = {_key_of(result): result for result in reversed(results)}
    return [result for result in results if result in firsts.values()][:MOST_HARMFUL]


def _broken_row(result: FeatureResult) -> tuple[str, str]:
    return Holding.DIFFERS, f"{result['declaration']}: {_cut(result['detail'])}"


def _is_word(result: FeatureResult) -> bool:
    return result["declaration"].endswith("]")


def _key_of(result: FeatureResult) -> str:
    return result["declaration"].partition(" = ")[0]


def comparison(contract: ContractChecked) -> Iterator[str]:
    """Yield the lines about a comparison with the base."""
    if not (contract.compared_inputs or contract.other_results):
        return
    subject = short_form(contract.subject)
    inputs = counted(contract.compared_inputs, "input")
    if contract.other_results:
        verdict = "only a broken promise fails the gate"
        yield f"{subject} answers differently than the base ({inputs} compared; {verdict}):"
        yield from (f"  {_cut(call)}" for call in contract.other_results[:MOST_CALLS])
    else:
        yield f"{subject}: {inputs} compared with the base; no other answer has changed"
    if places := contract.not_compared:
        more = f" and {len(places) - MOST_CALLS:,} more" if places[MOST_CALLS:] else ""
        yield f"  no compared input has reached {', '.join(places[:MOST_CALLS])}{more}"


def _rows(contract: ContractChecked, *, folds: bool) -> Iterator[tuple[str, str]]:
    if contract.former_shape in ("", contract.shape):
        yield "shape", contract.shape
    else:
        yield "shape", f'has changed from "{contract.former_shape}" to "{contract.shape}"'
    if contract.provides:
        yield "provides", ", ".join(contract.provides)
    for trait in contract.lost:
        yield "lost", f'{trait}: if that is intended, declare lacks = ["{trait}"]'
    yield from _features(contract.features, folds=folds)
    if contract.saved_in:
        yield "saved", f"{', '.join(contract.saved) or 'nothing new'} in {contract.saved_in}"


def _features(results: Sequence[FeatureResult], *, folds: bool) -> Iterator[tuple[str, str]]:
    alike: dict[tuple[str, str], list[FeatureResult]] = {}
    for result in sorted(results, key=_holding_first):
        verdict = result["verdict"]
        common = result["detail"] if verdict == Holding.UNDECIDED else _key_of(result)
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
            yield from map(_broken_row, own)
    if has_folded:
        yield "", "-v shows a counterexample for each entry of these lists"


def _holding_first(result: FeatureResult) -> tuple[bool, str]:
    return result["verdict"] != Holding.HOLDS, result["verdict"]


def _joined(results: Sequence[FeatureResult]) -> str:
    return ", ".join(features.joined(result["declaration"] for result in results))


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
