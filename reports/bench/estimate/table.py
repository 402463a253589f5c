"""Scores the estimate on pairs, and formats the calibration table as Markdown."""

from __future__ import annotations

import statistics
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.runs.estimate import HORIZON, predict
from fuzzfarm.reports.bench.estimate.pairs import HOUR_S, Pair

RANGES: Final = ((5, 20), (25, 45), (50, 75), (80, 95))
"""The rows of the table, in percent. Predictions come in steps of 5."""


def brier(pairs: Sequence[Pair], chance: Callable[[Pair], float]) -> float:
    """Return the mean squared difference between the chances and the outcomes."""
    return statistics.fmean((chance(pair) - pair.came_true) ** 2 for pair in pairs)


def estimate_of(pair: Pair) -> float:
    """Return the chance that the product reports at the end of the short run."""
    return predict(pair.history)


def base_rate(pairs: Sequence[Pair]) -> float:
    """Return the share of the continuations that reached a new branch."""
    return statistics.fmean(pair.came_true for pair in pairs)


def lines(pairs: Sequence[Pair]) -> Iterator[str]:
    """Yield the calibration table, and the scores of the estimate and of its baselines."""
    yield "| predicted chance | pairs | mean prediction | came true |"
    yield "|---|--:|--:|--:|"
    for low, high in RANGES:
        within = [it for it in pairs if low <= round(100 * estimate_of(it)) <= high]
        yield _row(f"{low} to {high} %", within)
    yield _row("all", pairs)
    yield _row("first runs, from the seeds", [it for it in pairs if it.is_first])
    yield _row("later runs, from a corpus", [it for it in pairs if not it.is_first])
    rate = base_rate(pairs)
    rivals: dict[str, Callable[[Pair], float]] = {
        "the estimate": estimate_of,
        "always the base rate of these pairs": lambda _: rate,
        "Good–Turing on features, for the same horizon": (
            lambda it: it.good_turing(HORIZON * it.history.active_s)
        ),
        "Good–Turing on features, for one hour": lambda it: it.good_turing(HOUR_S),
    }
    yield ""
    yield "| prediction | Brier score (lower is better) |"
    yield "|---|--:|"
    yield from (f"| {name} | {brier(pairs, chance):.3f} |" for name, chance in rivals.items())
    sizes = [it.history.executions for it in pairs]
    yield ""
    yield (
        f"{len(pairs)} pairs on {len({it.check for it in pairs})} checks. The predictions were "
        f"made after {min(sizes):,} to {max(sizes):,} executions."
    )


def _row(title: str, pairs: Sequence[Pair]) -> str:
    if not pairs:
        return f"| {title} | 0 | – | – |"
    mean, true = statistics.fmean(map(estimate_of, pairs)), sum(it.came_true for it in pairs)
    outcome = f"{100 * true / len(pairs):.0f} % ({true})"
    return f"| {title} | {len(pairs)} | {100 * mean:.0f} % | {outcome} |"
