"""Fits the constants of the estimate to pairs, by maximum likelihood on a grid."""

from __future__ import annotations

import itertools
import math
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.runs.estimate import Model, chance_of, weight_of
from fuzzfarm.reports.bench.estimate.pairs import Pair

DECAYS: Final = (0.5, 1.0, 1.5, 2.0, 3.0)
PRIORS: Final = (0.025, 0.05, 0.1, 0.2, 0.3, 0.5, 1.0)
RATES: Final = tuple(step / 20 for step in range(1, 61))


def fit(pairs: Sequence[Pair]) -> Model:
    """Return the model under which the outcomes of the pairs are most likely."""
    weights = {decay: [weight_of(it.history, decay) for it in pairs] for decay in DECAYS}

    def likelihood(model: Model) -> float:
        chances = (chance_of(weight, model) for weight in weights[model.decay])
        return sum(
            math.log(chance if pair.came_true else 1.0 - chance)
            for chance, pair in zip(chances, pairs, strict=True)
        )

    grid = itertools.product(DECAYS, PRIORS, RATES)
    return max(itertools.starmap(Model, grid), key=likelihood)
